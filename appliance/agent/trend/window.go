package trend

import (
	"cmp"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	// MaxSteps bounds a window; the widest buckets fit all that is kept into it.
	MaxSteps = 500
	// chosenSteps bounds a window whose step was left open.
	chosenSteps = 200
)

// Range is the time that somebody asks about. The zero Range is the last 24 hours.
type Range struct {
	Since, Until time.Time     // Until is now when zero
	Last         time.Duration // in place of Since
	Step         time.Duration // zero: the finest that fits
}

// Window is a Range in whole buckets. The last may still be filling.
type Window struct {
	From  time.Time
	Step  time.Duration
	Steps int
	// CountedSince is set when the project had events after From that are in no bucket: they were stored by a version
	// without trends.
	CountedSince time.Time
}

// Until is the end of the last bucket.
func (w Window) Until() time.Time { return w.From.Add(time.Duration(w.Steps) * w.Step) }

func (w Window) index(start time.Time) int { return int(start.Sub(w.From) / w.Step) }

func (r Range) window(now time.Time) (Window, error) {
	end := now // the last instant that is in the range
	if !r.Until.IsZero() && !r.Until.After(now) {
		end = r.Until.UTC().Add(-1)
	}
	switch {
	case r.Last != 0 && !r.Since.IsZero():
		return Window{}, fault.Field("last", "cannot be combined with since")
	case r.Last < 0 || r.Last > Kept:
		return Window{}, fault.Field("last", "must be positive and at most %d days", Kept/day)
	case end.Before(now.Add(-Kept)):
		return Window{}, fault.Field("until", "must be within the last %d days", Kept/day)
	case r.Since.After(end):
		return Window{}, fault.Field("since", "must be in the past, and before until")
	}
	for _, t := range tiers {
		w := Window{From: r.Since.UTC().Truncate(t.width), Step: t.width}
		if r.Since.IsZero() {
			w.From = end.Truncate(t.width).Add(t.width - cmp.Or(r.Last, day)).Truncate(t.width)
		}
		widest, gone := t.kept == Kept, w.From.Before(t.oldest(now))
		if gone && widest {
			w.From, gone = t.oldest(now), false
		}
		w.Steps = w.index(end) + 1
		switch {
		case r.Step == t.width && gone:
			return Window{}, fault.Field("step", "is kept for %d hours only: choose a longer one", t.kept/time.Hour)
		case r.Step == t.width && w.Steps > MaxSteps:
			return Window{}, fault.Field("step", "gives more than %d points: choose a longer one", MaxSteps)
		case r.Step == t.width, r.Step == 0 && (widest || !gone && w.Steps <= chosenSteps):
			return w, nil
		}
	}
	return Window{}, fault.Field("step", "must be one of 1m, 10m, 1h, 6h")
}

// load returns an encoded bucket for each step of the range, as it will be once the journal is folded.
func load(tx store.Reader, projectNo int64, by Dimension, r Range) (w Window, buckets [][]byte, err error) {
	if w, err = r.window(tx.Now()); err != nil {
		return w, nil, err
	}
	if w.CountedSince, err = countedSince(tx, projectNo, w.From); err != nil {
		return w, nil, err
	}
	if buckets, err = selectBuckets(tx, projectNo, by, w); err != nil {
		return w, nil, err
	}
	entries, err := journalOfProject(tx, projectNo)
	if err != nil {
		return w, nil, err
	}
	t := newTally(by)
	if err := t.read(projectNo, entries); err != nil {
		return w, nil, err
	}
	for p, b := range t.buckets(w.Step, w.From) {
		if i := w.index(p.start); i < w.Steps {
			if buckets[i], err = b.mergedWith(buckets[i], by); err != nil {
				return w, nil, err
			}
		}
	}
	return w, buckets, nil
}

// eachCellIn calls fn for each name in each step of the range.
func eachCellIn(tx store.Reader, projectNo int64, by Dimension, r Range, fn func(name []byte, n *counts)) error {
	_, buckets, err := load(tx, projectNo, by, r)
	return cmp.Or(err, eachCount(buckets, func(_ int, name []byte, n *counts) { fn(name, n) }))
}

// eachCount calls fn for each name in each of the buckets, which are those of consecutive steps.
func eachCount(buckets [][]byte, fn func(step int, name []byte, n *counts)) (err error) {
	for i := 0; i < len(buckets) && err == nil; i++ {
		err = eachCell(buckets[i], func(name []byte, n *counts, _ []byte) error {
			fn(i, name, n)
			return nil
		})
	}
	return err
}
