package schedule

import (
	"time"

	"github.com/google/uuid"
)

// Filter narrows a list. Zero fields do not filter.
type Filter struct {
	Engine    string
	Scheduler string
	Source    string
	Enabled   *bool
}

// Page asks for one page of a list, by name.
type Page struct {
	Limit     int
	AfterName string // start after this name and id; "" is the beginning
	AfterID   uuid.UUID
}

// Controller is an online agent that lists a scheduler adapter.
type Controller struct {
	AgentID    uuid.UUID
	Schedulers []string
}

// DueQuery asks for schedules whose next slot lies in (After, UpTo].
type DueQuery struct {
	After, UpTo time.Time // the zero After is the beginning
	FireAll     *bool     // only those whose catch_up is, or is not, fire_all_missed; nil: any
	Limit       int
}

// Due is a schedule that has come due.
type Due struct {
	Schedule      Schedule
	ProjectActive bool
}
