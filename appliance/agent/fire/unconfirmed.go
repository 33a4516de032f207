package fire

import (
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

// A run is unconfirmed when an agent got it and nothing says whether its task was submitted: no result came, or the agent's call to
// the broker timed out. Its stored status does not change, and it is never sent again.

const (
	// indeterminate is the word by which agents mark a failure that may have taken effect.
	indeterminate = "INDETERMINATE"
	// unconfirmedFor is how long an unconfirmed run needs attention, whatever later slots do.
	unconfirmedFor = 24 * time.Hour
	// longestWait bounds the search for unconfirmed runs: a run may have been buffered this long before it was sent.
	longestWait = 7 * 24 * time.Hour
)

// checkFirst is the advice for an unconfirmed run whose task no worker has reported.
const checkFirst = "Check whether the task ran, or still waits in the broker, before you run it again."

// UnconfirmedRun is an unconfirmed run that needs attention.
type UnconfirmedRun struct {
	submission
	scheduleNo int64
}

// Since is when it became unconfirmed.
func (u UnconfirmedRun) Since() time.Time { return u.endedAt }

// Why says what is known, and what to do.
func (u UnconfirmedRun) Why() string { return u.failure() }

// UnconfirmedSchedule is a schedule with its newest unconfirmed run.
type UnconfirmedSchedule struct {
	schedule.Schedule
	Run UnconfirmedRun
}

// ListUnconfirmed returns the project's schedules that have an unconfirmed run that needs attention, each once.
func ListUnconfirmed(tx store.Reader, projectNo int64) ([]UnconfirmedSchedule, error) {
	runs, err := unconfirmedOfProject(tx, projectNo)
	if err != nil {
		return nil, err
	}
	var list []UnconfirmedSchedule
	listed := map[int64]bool{}
	for _, run := range runs {
		if listed[run.scheduleNo] {
			continue
		}
		listed[run.scheduleNo] = true
		s, err := schedule.ByNo(tx, run.scheduleNo)
		if err != nil {
			return nil, err
		}
		list = append(list, UnconfirmedSchedule{Schedule: s, Run: run})
	}
	return list, nil
}
