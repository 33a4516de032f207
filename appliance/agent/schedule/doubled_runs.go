package schedule

import (
	"slices"
	"time"
)

// No task says who sent it, and extra runs also come from the application, or from a backlog. Only a second scheduler repeats the
// schedule's own rhythm.

const (
	// together is how far apart runs may reach a worker that were sent at one time.
	together = 3 * time.Second
	// settling is how long the second run of a slot may take to be recorded.
	settling = 20 * time.Second
	// slotsInARow rules out chance for a task that the application sends too.
	slotsInARow = 3
	// intervalsInARow does that for intervals under an hour.
	intervalsInARow = 4
)

// rhythm is what a schedule's latest runs show. It is zero if they show neither one scheduler nor several.
type rhythm struct {
	doubledSince time.Time
	doubledAt    time.Time // the latest run of a doubled slot
	ranOnce      bool      // in its latest slot
}

func (r rhythm) isDoubled() bool { return !r.doubledAt.IsZero() }

// rhythmOf takes the runs oldest first, and how many processes may have sent them.
func (s *Schedule) rhythmOf(runs []time.Time, processes int, now time.Time) rhythm {
	if every, ok := s.period(); ok {
		// Runs of an earlier, shorter interval would look like those of several schedulers.
		runs = slices.DeleteFunc(runs, s.UpdatedAt.After)
		return intervalRhythm(runs, every, processes)
	}
	t, err := s.Timing()
	if err != nil || s.Kind != Cron {
		return rhythm{}
	}
	return cronRhythm(t, bySlot(t, runs), processes, now)
}

// intervalRhythm allows for any offset between schedulers, since each counts from its own last run.
func intervalRhythm(runs []time.Time, every time.Duration, processes int) rhythm {
	last := len(runs) - 1
	isInterval := func(from, to int) bool { return (runs[to].Sub(runs[from]) - every).Abs() <= min(every/10, together) }
	needed := intervalsInARow
	if every >= time.Hour {
		needed = 1
	}
	for senders := 2; senders <= processes; senders++ {
		i := last
		for i >= senders && isInterval(i-senders, i) {
			i--
		}
		if last-i >= needed*senders {
			return rhythm{doubledSince: runs[i], doubledAt: runs[last]}
		}
	}
	return rhythm{ranOnce: last > 0 && isInterval(last-1, last)}
}

// slotRuns are the runs between one slot and the next.
type slotRuns struct {
	first, last time.Time
	count       int
	nextSlot    time.Time
}

func (r slotRuns) isScattered() bool { return r.last.Sub(r.first) > together }

// bySlot leaves out the slots without a run.
func bySlot(t Timing, runs []time.Time) (slots []slotRuns) {
	for _, at := range runs {
		next, _ := t.Next(at.Add(together))
		if len(slots) == 0 || !slots[len(slots)-1].nextSlot.Equal(next) {
			slots = append(slots, slotRuns{first: at, nextSlot: next})
		}
		slot := &slots[len(slots)-1]
		slot.last = at
		slot.count++
	}
	return slots
}

func cronRhythm(t Timing, slots []slotRuns, processes int, now time.Time) rhythm {
	if n := len(slots); n > 0 && slots[n-1].count == 1 && now.Sub(slots[n-1].last) < settling {
		slots = slots[:n-1]
	}
	if len(slots) == 0 {
		return rhythm{}
	}
	isDoubled := func(i int) bool {
		return slots[i].count > 1 && slots[i].count <= processes && !slots[i].isScattered() && !mayBeBacklog(t, slots, i)
	}
	last := len(slots) - 1
	i := last
	for i >= 0 && isDoubled(i) {
		i--
	}
	needed := 1
	if slices.ContainsFunc(slots, slotRuns.isScattered) {
		needed = slotsInARow
	}
	if last-i >= needed {
		return rhythm{doubledSince: slots[i+1].first, doubledAt: slots[last].last}
	}
	return rhythm{ranOnce: slots[last].count == 1}
}

// mayBeBacklog reports whether the slot before has no run. The oldest known slot is trusted if its runs were on time.
func mayBeBacklog(t Timing, slots []slotRuns, i int) bool {
	if i == 0 {
		slot, _ := t.Next(slots[0].first.Add(-together))
		return slot.Equal(slots[0].nextSlot)
	}
	next, _ := t.Next(slots[i-1].nextSlot)
	return !next.Equal(slots[i].nextSlot)
}
