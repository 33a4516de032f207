package trend

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// FailuresOfDay counts the failures of each group in this hour and the 23 before it.
func FailuresOfDay(tx store.Reader, projectNo int64) (map[uuid.UUID]int64, error) {
	of := map[uuid.UUID]int64{}
	return of, eachCellIn(tx, projectNo, byFailure, Range{Last: day, Step: time.Hour}, func(name []byte, n *counts) {
		if len(name) == len(uuid.Nil) {
			of[uuid.UUID(name)] += n.failed
		}
	})
}

// LastHour sums up the attempts that ended in this minute and the 59 before it.
func LastHour(tx store.Reader, projectNo int64) (Numbers, error) {
	_, buckets, err := load(tx, projectNo, ByQueue, Range{Last: time.Hour, Step: time.Minute})
	if err != nil {
		return Numbers{}, err
	}
	total, _, err := sum(buckets, nil, &Query{})
	return total.Numbers, err
}

// Successes counts how often tasks succeeded between two times. It reads the widest buckets, and narrower ones only where one of
// those times cuts a bucket, each once. It is valid during its transaction.
type Successes struct {
	tx        store.Reader
	projectNo int64
	journal   *tally
	all       Window
	loaded    map[Window]map[string][]int64 // by task name, step by step
}

// ReadSuccesses prepares counts that begin at since or later.
func ReadSuccesses(tx store.Reader, projectNo int64, since time.Time) (*Successes, error) {
	widest := tiers[len(tiers)-1]
	s := &Successes{tx: tx, projectNo: projectNo, journal: newTally(ByTask), loaded: map[Window]map[string][]int64{},
		all: Window{From: widest.oldest(tx.Now()), Step: widest.width}}
	if since.After(s.all.From) {
		s.all.From = since.UTC().Truncate(widest.width)
	}
	s.all.Steps = max(0, s.all.index(tx.Now())+1)
	entries, err := journalOfProject(tx, projectNo)
	if err != nil {
		return nil, err
	}
	return s, s.journal.read(projectNo, entries)
}

// Between counts the task's successes that are known to lie between the times. It leaves out the narrowest buckets that hold
// either time, because the order within a bucket is not stored.
func (s *Successes) Between(task string, from, until time.Time) (int64, error) {
	return s.within(len(tiers)-1, s.all, task, from, until)
}

func (s *Successes) within(tier int, w Window, task string, from, until time.Time) (total int64, err error) {
	byTask, err := s.read(w)
	for i, n := range byTask[task] {
		start := w.From.Add(time.Duration(i) * w.Step)
		switch end := start.Add(w.Step); {
		case err != nil:
			return 0, err
		case n == 0, !end.After(from), !start.Before(until):
		case start.After(from) && !end.After(until):
			total += n
		case tier > 0:
			step := tiers[tier-1].width
			n, err = s.within(tier-1, Window{From: start, Step: step, Steps: int(w.Step / step)}, task, from, until)
			total += n
		}
	}
	return total, err
}

func (s *Successes) read(w Window) (map[string][]int64, error) {
	if byTask, ok := s.loaded[w]; ok {
		return byTask, nil
	}
	byTask := map[string][]int64{}
	add := func(step int, task string, n int64) {
		if task != otherName && n != 0 {
			if byTask[task] == nil {
				byTask[task] = make([]int64, w.Steps)
			}
			byTask[task][step] += n
		}
	}
	buckets, err := selectBuckets(s.tx, s.projectNo, ByTask, w)
	if err == nil {
		err = eachCount(buckets, func(i int, name []byte, n *counts) { add(i, string(name), n.succeeded) })
	}
	for m, b := range s.journal.minutes {
		if at := time.Unix(m.since1970*60, 0); !at.Before(w.From) && at.Before(w.Until()) {
			for task, c := range b {
				add(w.index(at), task, c.succeeded)
			}
		}
	}
	s.loaded[w] = byTask
	return byTask, err
}
