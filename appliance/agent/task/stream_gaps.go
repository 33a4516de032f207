package task

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

const streamEngine = engine.Celery

// The states of a project's event stream. They are stored.
const (
	StreamListening   = "listening"
	StreamInterrupted = "interrupted"
	StreamOff         = "off"
)

const (
	// gapTaskWindow is how many of the newest tasks are searched for those that waited when a gap began. No index finds them.
	gapTaskWindow = 100000
	// gapTasksAtOnce bounds those that one transaction changes.
	gapTasksAtOnce = 1000
)

// StreamStatus is how the server listens to a project's Celery events.
type StreamStatus struct {
	State      string
	Since      time.Time
	Problem    string // while it is interrupted
	Unreadable int64  // messages of this subscription that were no JSON

	agentNo    int64
	heardUntil time.Time // zero: it has never listened
	cause      string    // of the open gap
}

// Gap is a time in which the server did not listen. Celery has no replay, so whatever it announced then is missing.
type Gap struct {
	Since, Until time.Time // Until is zero while the gap is open
	Cause        string
}

// Sentence states the gap.
func (g *Gap) Sentence() string {
	if g.Until.IsZero() {
		return fmt.Sprintf("Signalbox has not been listening to Celery's events since %s: %s.", rawjson.FormatTime(g.Since), g.Cause)
	}
	return fmt.Sprintf("Signalbox was not listening to Celery's events from %s to %s: %s.", rawjson.FormatTime(g.Since),
		rawjson.FormatTime(g.Until), g.Cause)
}

// Gaps are those of a period.
type Gaps struct {
	Latest   []Gap // the newest first
	Count    int64
	Duration time.Duration // of all, within the period
}

// listedGaps bounds Gaps.Latest.
const listedGaps = 20

// Gaps returns the gaps that overlap a period. Zero times do not bound it.
func (r *Records) Gaps(ctx context.Context, projectNo int64, from, to time.Time) (gaps Gaps, err error) {
	err = r.st.View(ctx, func(tx store.Reader) (err error) {
		gaps, err = SelectGaps(tx, projectNo, from, to)
		return err
	})
	return gaps, err
}

// gapOf returns the first gap after a task's last step, unless its worker has an agent that makes up for that.
func gapOf(tx store.Reader, projectNo int64, h *history) (*Gap, error) {
	if !h.restsOnStream() {
		return nil, nil
	}
	return gapAfter(tx, projectNo, time.UnixMicro(h.steps[len(h.steps)-1].heard))
}

// gapOfTask is gapOf for any task that has not ended. One that has only been sent has no steps.
func gapOfTask(tx store.Reader, projectNo int64, t *Task) (gap *Gap, err error) {
	head, err := findTask(tx, projectNo, t.Engine, t.TaskID)
	if err != nil || t.Engine != streamEngine {
		return nil, err
	}
	if h := historyOf(t.Engine, &head); len(h.steps) > 0 {
		gap, err = gapOf(tx, projectNo, h)
	} else {
		gap, err = gapAfter(tx, projectNo, t.CreatedAt)
	}
	if gap != nil && t.State == Unknown && gap.Since.After(t.UpdatedAt) {
		return nil, err
	}
	return gap, err
}

// hasGapWithin reports whether attempts may be missing between a task's first step and its last.
func hasGapWithin(tx store.Reader, projectNo int64, h *history) (bool, error) {
	if !h.restsOnStream() {
		return false, nil
	}
	gap, err := gapAfter(tx, projectNo, time.UnixMicro(h.steps[0].heard))
	return gap != nil && gap.Since.Before(time.UnixMicro(h.steps[len(h.steps)-1].heard)), err
}

// gapTask is a task that waited when a gap began, and so may have run unheard.
type gapTask struct {
	no        int64
	queue     string // "": not known
	updatedAt time.Time
}

// findGapTasks collects the tasks that were due by the time the subscription began, and of which it has heard nothing.
func (s *Stream) findGapTasks(ctx context.Context) error {
	return s.r.st.View(ctx, func(tx store.Reader) error {
		gaps, err := SelectGaps(tx, s.peer.ProjectNo, time.Time{}, time.Time{})
		if err != nil || gaps.Count == 0 {
			return err
		}
		return eachWaitingTask(tx, s.peer.ProjectNo, s.peer.SessionStartedAt, func(t gapTask, stored []byte) {
			if h := historyOf(streamEngine, &Head{History: stored}); len(h.steps) == 0 || h.restsOnStream() {
				s.gapTasks = append(s.gapTasks, t)
			}
		})
	})
}

// settleGapTasks gives such tasks the state Unknown once the broker shows that they no longer wait.
func (s *Stream) settleGapTasks(tx *store.Tx) error {
	if len(s.gapTasks) == 0 {
		return nil
	}
	queues, err := queuesSeenSince(tx, s.peer.ProjectNo, s.peer.SessionStartedAt)
	if err != nil {
		return err
	}
	empty := map[string]bool{}
	for _, q := range queues {
		if q.Engine == streamEngine && !q.CountedAt.IsZero() {
			empty[q.Name] = optional.Value(q.PendingCount)+optional.Value(q.ReservedCount) == 0
		}
	}
	empty[""] = !slices.ContainsFunc(keysOf(empty), func(name string) bool { return !empty[name] })
	var waiting []gapTask
	ended := 0
	for _, t := range s.gapTasks {
		isEmpty, isCounted := empty[t.queue]
		if isCounted && !isEmpty || !isCounted && !empty[""] || ended == gapTasksAtOnce {
			waiting = append(waiting, t)
			continue
		}
		ended++
		if err := endUnheard(tx, t); err != nil {
			return err
		}
	}
	tx.AfterCommit(func() { s.gapTasks = waiting })
	return nil
}

func keysOf[V any](m map[string]V) []string { return slices.Collect(maps.Keys(m)) }
