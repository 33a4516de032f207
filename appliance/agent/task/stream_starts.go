package task

import (
	"math"
	"time"
	"unicode/utf8"

	"signalbox/store"
)

// A task that ran during a gap looks like one that the broker lost. Heartbeats tell the two apart by number: each says how many
// tasks its process has started, so the starts that were not heard can be counted. They are stored with the gap. Where the number
// is in doubt, the lower one is taken, because a start too many would hide a loss.

// maxUnheardAtOnce keeps an absurd total in a heartbeat from overflowing the stored sum.
const maxUnheardAtOnce = math.MaxInt32

// startCounter counts the unheard starts of a project's workers for one subscription. Its changes are part of the subscription's
// next commit and cause none of their own. So the stored counts always match the stored events, however the subscription ends.
type startCounter struct {
	projectNo int64
	gapEnd    time.Time // when the subscription began
	processes map[countedProcess]*startCount
	// knewAll says that the processes from before the gap are all known. Any other has then started its tasks since.
	knewAll bool

	unsaved map[countedProcess]bool // changed or forgotten
	unheard int64                   // not yet added to the gap
}

type countedProcess struct {
	worker string
	pid    int64
}

type startCount struct {
	reported   *int64    // by its latest heartbeat; nil: there is nothing to compare the next one with
	reportedAt time.Time // by the worker's clock
	heardSince int64     // starts after that heartbeat
	heardAt    time.Time
}

// loadStartCounter continues from the last commit of the previous subscription.
func loadStartCounter(tx store.Reader, projectNo int64, gapEnd time.Time) (*startCounter, error) {
	countingSince, err := selectCountingSince(tx, projectNo)
	if err != nil {
		return nil, err
	}
	processes, err := selectStartCounts(tx, projectNo)
	if err != nil {
		return nil, err
	}
	for _, count := range processes {
		count.heardAt = gapEnd // Silence during a gap means nothing.
	}
	return &startCounter{
		projectNo: projectNo,
		gapEnd:    gapEnd,
		processes: processes,
		knewAll:   !countingSince.IsZero(),
		unsaved:   map[countedProcess]bool{},
	}, nil
}

// hearStart counts a start that has an event.
func (c *startCounter) hearStart(e *Heard) {
	process, count := c.countOf(e)
	if count == nil {
		return
	}
	count.heardSince++
	c.unsaved[process] = true
}

// hearWorker compares the total in a worker's event with the starts that were heard.
func (c *startCounter) hearWorker(e *Heard) {
	process, count := c.countOf(e)
	if count == nil || e.Processed == nil || e.At.Before(count.reportedAt) {
		return
	}
	total := *e.Processed
	isIdle := count.reported != nil && *count.reported == total && count.heardSince == 0
	if !isIdle {
		c.unsaved[process] = true
	}
	c.unheard += min(count.unheardOf(total), maxUnheardAtOnce)
	count.reported = &total
	count.reportedAt = e.At
	count.heardSince = 0
}

// unheardOf returns how many starts in a new total had no event. A heartbeat can overtake a start that it counts, so the result
// may be negative, which corrects the previous one.
func (count *startCount) unheardOf(total int64) int64 {
	switch {
	case count.reported == nil:
		return 0
	case total < *count.reported: // A pid repeats in containers and after a reboot, but a new process counts from zero.
		return max(total-count.heardSince, 0)
	}
	return total - *count.reported - count.heardSince
}

// countOf returns the event's process and its count, which is nil beyond the limits on workers.
func (c *startCounter) countOf(e *Heard) (countedProcess, *startCount) {
	process := countedProcess{e.Hostname, e.PID}
	count := c.processes[process]
	if count == nil {
		if len(c.processes) >= maxStreamWorkers || utf8.RuneCountInString(e.Hostname) > maxRowNameChars {
			return process, nil
		}
		count = &startCount{}
		if c.knewAll {
			count.reported = new(int64(0))
		}
		c.processes[process] = count
		c.unsaved[process] = true // Also if it stays idle: see MisplacedWorkers.
	}
	count.heardAt = e.Arrived
	return process, count
}

// forgetSilent drops the processes that have not been heard since the time.
func (c *startCounter) forgetSilent(since time.Time) {
	for process, count := range c.processes {
		if count.heardAt.Before(since) {
			delete(c.processes, process)
			c.unsaved[process] = true
		}
	}
}

// save writes what has changed since the last commit.
func (c *startCounter) save(tx *store.Tx) error {
	for process := range c.unsaved {
		if err := setStartCount(tx, c.projectNo, process, c.processes[process]); err != nil {
			return err
		}
	}
	tx.AfterCommit(func() {
		clear(c.unsaved)
		c.unheard = 0
	})
	if c.unheard == 0 {
		return nil
	}
	return addUnheardStarts(tx, c.projectNo, c.gapEnd, c.unheard)
}

// unknownStarts hands out, in one transaction, the unheard starts that may belong to any task. Those that an agent has reported
// belong to known tasks.
type unknownStarts struct {
	tx        *store.Tx
	projectNo int64
	byAgents  map[time.Time]int64 // by the beginning of the gap
}

// take uses up a start from the first gap in which a task was due, and reports whether there was one.
func (u *unknownStarts) take(dueAt time.Time) (bool, error) {
	gaps, err := selectGapsWithStarts(u.tx, u.projectNo, dueAt)
	if err != nil {
		return false, err
	}
	for _, g := range gaps {
		if _, isCounted := u.byAgents[g.since]; !isCounted {
			u.byAgents[g.since], err = countStartsByAgents(u.tx, u.projectNo, g)
			if err != nil {
				return false, err
			}
		}
		if g.unheard > u.byAgents[g.since] {
			return true, useUpUnheardStart(u.tx, u.projectNo, g)
		}
	}
	return false, nil
}
