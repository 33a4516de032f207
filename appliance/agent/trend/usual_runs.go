package trend

import (
	"slices"
	"time"

	"signalbox/store"
)

const (
	// manyRuns is how many runs show what is usual for a task.
	manyRuns = 20
	// fewRuns is how many give a rough idea.
	fewRuns = 3
	// outlierFactor times as long as nine in ten of its runs is not usual.
	outlierFactor = 10
)

// UsualRun is how long a task may take.
type UsualRun struct {
	Longest    time.Duration // 0: no run is known
	IsReliable bool          // it rests on many runs
	IsRough    bool          // it rests on a few
}

// runTimes collects those of one task name.
type runTimes struct {
	count   int64
	longest []int64 // of each period
	all     histogram
}

// usual leaves out the longest runs of one period if nothing else comes near them. Otherwise a hang that has ended would hide the next.
func (r *runTimes) usual() UsualRun {
	slices.Sort(r.longest)
	longest := r.longest[len(r.longest)-1]
	if r.count >= manyRuns {
		others := max(1, r.all.at(r.count*9/10))
		if len(r.longest) > 1 {
			others = max(others, r.longest[len(r.longest)-2])
		}
		if longest > outlierFactor*others {
			longest = others
		}
	}
	return UsualRun{
		Longest:    time.Duration(longest) * time.Millisecond,
		IsReliable: r.count >= manyRuns,
		IsRough:    r.count >= fewRuns && r.count < manyRuns,
	}
}

// UsualRuns goes by the last eight days. For a name that had no run in them, it looks as far back as trends are kept.
func UsualRuns(tx store.Reader, projectNo int64, names []string) (map[string]UsualRun, error) {
	usual := map[string]UsualRun{}
	for _, within := range []time.Duration{longestWithin, Kept} {
		wanted := map[string]*runTimes{}
		for _, name := range names {
			if usual[name].Longest == 0 {
				wanted[name] = &runTimes{}
			}
		}
		if err := readRunTimes(tx, projectNo, within, wanted); err != nil {
			return nil, err
		}
		for name, r := range wanted {
			if r.count > 0 {
				usual[name] = r.usual()
			}
		}
	}
	return usual, nil
}

func readRunTimes(tx store.Reader, projectNo int64, within time.Duration, wanted map[string]*runTimes) error {
	if len(wanted) == 0 {
		return nil
	}
	_, buckets, err := load(tx, projectNo, ByTask, Range{Last: within, Step: 6 * time.Hour})
	for i := 0; i < len(buckets) && err == nil; i++ {
		err = eachCell(buckets[i], func(name []byte, n *counts, runtimes []byte) error {
			r := wanted[string(name)]
			if r == nil || n.timed <= 0 {
				return nil
			}
			r.count += n.timed
			r.longest = append(r.longest, n.maxMS)
			return r.all.addEncoded(runtimes)
		})
	}
	return err
}
