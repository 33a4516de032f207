package task

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// FailedTask is what a new task.failed event tells, redacted.
type FailedTask struct {
	ProjectNo  int64
	ProjectID  uuid.UUID
	AgentNo    int64
	EventNo    int64 // position of the event in the log
	EventID    uuid.UUID
	Engine     string
	TaskID     string
	TaskName   string // "" when no event of the task has named it
	Queue      string // "" when the event names none
	Exception  string // class and message as the agent reports them; "" when it reports none
	Traceback  string // "" when it reports none
	OccurredAt time.Time
	ReceivedAt time.Time
}

// FailureHook is told of the new failures of tasks, inside the transaction that stores their events and at its end: never of
// a replay, and once for each event. They are of one project, at least one, in the order of their events. It returns none but
// the store's errors.
type FailureHook func(tx *store.Tx, failed []FailedTask) error
