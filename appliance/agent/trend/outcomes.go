package trend

import (
	"cmp"
	"slices"
	"time"

	"signalbox/store"
)

// longestWithin is how far back LongestRuns looks first, so that it knows a weekly job.
const longestWithin = 8 * day

// Outcomes counts attempts. One that its engine retries has neither succeeded nor failed.
type Outcomes struct{ Succeeded, Failed, Retried int64 }

// Plus adds two counts.
func (o Outcomes) Plus(other Outcomes) Outcomes {
	return Outcomes{o.Succeeded + other.Succeeded, o.Failed + other.Failed, o.Retried + other.Retried}
}

// Total counts those that succeeded or failed.
func (o Outcomes) Total() int64 { return o.Succeeded + o.Failed }

// OutcomesOf returns, for each of the task names, its outcomes in each step of the range.
func OutcomesOf(tx store.Reader, projectNo int64, tasks []string, r Range) (map[string][]Outcomes, error) {
	w, buckets, err := load(tx, projectNo, ByTask, r)
	byTask := map[string][]Outcomes{}
	for _, name := range tasks {
		byTask[name] = make([]Outcomes, w.Steps)
	}
	return byTask, cmp.Or(err, eachCount(buckets, func(i int, name []byte, n *counts) {
		if steps := byTask[string(name)]; steps != nil {
			steps[i] = Outcomes{n.succeeded, n.failed, n.retried}
		}
	}))
}

// RetriesByTask counts the retried attempts of each task name that has any, from the hour that holds the time.
func RetriesByTask(tx store.Reader, projectNo int64, since time.Time) (map[string]int64, error) {
	retries := map[string]int64{}
	return retries, eachCellIn(tx, projectNo, ByTask, Range{Since: since, Step: time.Hour}, func(name []byte, n *counts) {
		if n.retried > 0 && string(name) != otherName {
			retries[string(name)] += n.retried
		}
	})
}

// AllOutcomes returns those of all tasks in each step of the range.
func AllOutcomes(tx store.Reader, projectNo int64, r Range) ([]Outcomes, error) {
	w, buckets, err := load(tx, projectNo, ByQueue, r)
	steps := make([]Outcomes, w.Steps)
	return steps, cmp.Or(err, eachCount(buckets, func(i int, _ []byte, n *counts) {
		steps[i] = steps[i].Plus(Outcomes{n.succeeded, n.failed, n.retried})
	}))
}

// LongestRuns returns, by task name, the longest run of the last eight days. For those of the names that had none, it looks as far back
// as trends are kept.
func LongestRuns(tx store.Reader, projectNo int64, names []string) (map[string]time.Duration, error) {
	recent, err := longestRuns(tx, projectNo, longestWithin)
	if err != nil || !slices.ContainsFunc(names, func(name string) bool { return recent[name] == 0 }) {
		return recent, err
	}
	all, err := longestRuns(tx, projectNo, Kept)
	for _, name := range names {
		recent[name] = cmp.Or(recent[name], all[name])
	}
	return recent, err
}

func longestRuns(tx store.Reader, projectNo int64, within time.Duration) (map[string]time.Duration, error) {
	longest := map[string]time.Duration{}
	return longest, eachCellIn(tx, projectNo, ByTask, Range{Last: within, Step: 6 * time.Hour}, func(name []byte, n *counts) {
		longest[string(name)] = max(longest[string(name)], time.Duration(n.maxMS)*time.Millisecond)
	})
}

// QueueEnds counts the attempts that ended, by queue.
type QueueEnds map[string]int64

// Of returns the count of one queue. The empty name has the attempts whose queue is not known.
func (e QueueEnds) Of(engine, queue string) int64 { return e[queueKey(engine, queue)] }

// EndsSince counts from the minute that holds the time, which must be within the last hours.
func EndsSince(tx store.Reader, projectNo int64, since time.Time) (QueueEnds, error) {
	ends := QueueEnds{}
	return ends, eachCellIn(tx, projectNo, ByQueue, Range{Since: since, Step: time.Minute}, func(key []byte, n *counts) {
		ends[string(key)] += n.attempts()
	})
}
