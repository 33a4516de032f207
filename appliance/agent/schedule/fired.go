package schedule

import (
	"encoding/json"
	"slices"
	"time"

	"signalbox/store"
)

// maxFiredRanges bounds a schedule's row. Merging two ranges only makes the skipped slots between them count as fired.
const maxFiredRanges = 16

// firedRanges covers every slot that a schedule has fired, also after its runs were pruned. Each range is a first and a last slot
// in Unix microseconds, in order. One high-water mark would stop a schedule for years after a single run under a clock far ahead.
type firedRanges [][2]int64

func (s *Schedule) firedRanges() (ranges firedRanges, err error) {
	if s.fired != "" {
		err = store.FromJSON(s.fired, &ranges)
	}
	return ranges, err
}

// recordFired notes the slots that a plan fires. Call it before DecidedAt moves.
func (s *Schedule) recordFired(p plan) error {
	ranges, err := s.firedRanges()
	if err != nil || len(p.fires) == 0 {
		return err
	}
	first := p.fires[0].slot.UnixMicro()
	last := p.fires[len(p.fires)-1].slot.UnixMicro()
	decided := s.DecidedAt.UnixMicro()
	if p.misfire == nil && ranges.find(decided) >= 0 {
		first = decided
	}
	text, err := json.Marshal(ranges.add(first, last))
	s.fired = string(text)
	return err
}

// forgetFired frees the slots from the first to the last of these. One between them that was sent still has its fire.
func (s *Schedule) forgetFired(slots []time.Time) error {
	if len(slots) == 0 {
		return nil
	}
	ranges, err := s.firedRanges()
	if err != nil {
		return err
	}
	first, last := slices.MinFunc(slots, time.Time.Compare).UnixMicro(), slices.MaxFunc(slots, time.Time.Compare).UnixMicro()
	var left firedRanges
	for _, r := range ranges {
		if r[0] < first {
			left = append(left, [2]int64{r[0], min(r[1], first-1)})
		}
		if r[1] > last {
			left = append(left, [2]int64{max(r[0], last+1), r[1]})
		}
	}
	if s.TotalRuns -= int64(len(slots)); s.TotalRuns == 0 {
		s.LastRunAt = nil
	}
	text, err := json.Marshal(left)
	s.fired = string(text)
	return err
}

func (f firedRanges) find(slot int64) int {
	return slices.IndexFunc(f, func(r [2]int64) bool { return r[0] <= slot && slot <= r[1] })
}

func (f firedRanges) add(first, last int64) firedRanges {
	var before, after firedRanges
	for _, r := range f {
		switch {
		case r[1] < first:
			before = append(before, r)
		case r[0] > last:
			after = append(after, r)
		default:
			first, last = min(first, r[0]), max(last, r[1])
		}
	}
	all := slices.Concat(before, firedRanges{{first, last}}, after)
	if len(all) > maxFiredRanges {
		return all.mergeClosest(len(before))
	}
	return all
}

// mergeClosest spares the gaps beside the current range, whose slots may be still to come.
func (f firedRanges) mergeClosest(current int) firedRanges {
	gapAfter := func(i int) int64 { return f[i+1][0] - f[i][1] }
	best := -1
	for i := range len(f) - 1 {
		if i != current && i+1 != current && (best < 0 || gapAfter(i) < gapAfter(best)) {
			best = i
		}
	}
	f[best][1] = f[best+1][1]
	return slices.Delete(f, best+1, best+2)
}

// unfiredSlots is the schedule's timing without the slots that it has fired.
func (s *Schedule) unfiredSlots() (Timing, error) {
	t, err := s.Timing()
	if err != nil {
		return nil, err
	}
	ranges, err := s.firedRanges()
	return unfired{t, ranges}, err
}

type unfired struct {
	all   Timing
	fired firedRanges
}

func (u unfired) Next(after time.Time) (time.Time, bool) {
	for {
		next, ok := u.all.Next(after)
		i := u.fired.find(next.UnixMicro())
		if !ok || i < 0 {
			return next, ok
		}
		after = time.UnixMicro(u.fired[i][1]).Add(time.Microsecond - time.Nanosecond).UTC()
	}
}
