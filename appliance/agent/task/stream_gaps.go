package task

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/agent/engine"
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

// StreamStatus is how the server listens to a project's Celery events.
type StreamStatus struct {
	State      string
	Since      time.Time
	Problem    string // why it is interrupted, or what it misses while it listens
	Unreadable int64  // the skipped messages and events that Problem counts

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

func keysOf[V any](m map[string]V) []string { return slices.Collect(maps.Keys(m)) }
