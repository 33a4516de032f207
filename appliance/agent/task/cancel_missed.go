package task

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// maxMissedCancels bounds the list of a project.
const maxMissedCancels = 100

// MissedCancel is a task that ran after a user's cancel had been issued and, by now, confirmed.
type MissedCancel struct {
	Engine, TaskID, Name, State string
	CommandID                   uuid.UUID
	CancelledAt, RanAt          time.Time
}

// MissedCancels lists the project's latest since a time, newest first. A run that was known at the cancel does not count, because
// the user was told that its stop is not confirmed.
func MissedCancels(tx store.Reader, projectNo int64, since time.Time) (missed []MissedCancel, err error) {
	runs, err := runsAfterCancels(tx, projectNo, since)
	if err != nil {
		return nil, err
	}
	for _, m := range runs {
		cancel, err := CancelOf(tx, projectNo, m.Engine, m.TaskID)
		if err != nil {
			return nil, err
		}
		head, err := findTask(tx, projectNo, m.Engine, m.TaskID)
		if err != nil {
			return nil, err
		}
		if cancel.CommandNo == 0 || historyOf(m.Engine, &head).wasReusedAfter(m.CancelledAt) {
			continue
		}
		m.CommandID = cancel.CommandID
		if missed = append(missed, m); len(missed) == maxMissedCancels {
			break
		}
	}
	return missed, nil
}

// wasReusedAfter reports whether the task was revoked or succeeded after the time, and then started anew: that is other work under its id.
func (h *history) wasReusedAfter(at time.Time) bool {
	start := h.last(func(s *step) bool { return s.kind == stepStarted })
	return start != nil && h.last(func(s *step) bool {
		isFinal := s.kind == stepRevoked || s.kind == stepSucceeded
		return isFinal && s.heard >= at.UnixMicro() && s.reports[0].at < start.reports[0].at
	}) != nil
}
