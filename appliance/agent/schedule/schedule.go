package schedule

import (
	"time"

	"github.com/google/uuid"
)

// Own is the scheduler whose schedules are fired here. Schedules of any other scheduler are records of an adapter's or an
// external process's: they are never fired by us (agents G.6).
const Own = "signalbox"

// External stands for whoever sends a task that a user only expects. There is no scheduler to ask, and any arguments count.
const External = "external"

// Kind tells how an expression is read.
type Kind string

// The kinds of agents G.1.
const (
	Cron     Kind = "cron"
	Interval Kind = "interval"
	Clocked  Kind = "clocked"
	Solar    Kind = "solar" // refused for our own scheduler
)

// CatchUp says what becomes of missed slots (agents G.1, G.4).
type CatchUp string

// The three ways.
const (
	Skip    CatchUp = "skip"
	FireOne CatchUp = "fire_one_missed"
	FireAll CatchUp = "fire_all_missed"
)

// Schedule is one schedule (agents G.1).
type Schedule struct {
	No        int64 // key inside the database, never shown
	ID        uuid.UUID
	ProjectNo int64
	ProjectID uuid.UUID
	Scheduler string
	IsEnabled bool
	Spec
	// Sealed has the real arguments, encrypted, if Args or Kwargs mask a secret.
	Sealed []byte
	// AnchorAt is where an interval counts from; slots lie strictly after it.
	AnchorAt time.Time
	// DecidedAt is the last slot that was decided, or the time from which slots count: the next lies after it.
	DecidedAt           time.Time
	NextRunAt           *time.Time // nil: there is no further slot, it is disabled, or the scheduler is not ours
	LastRunAt           *time.Time // scheduled time of the last fire
	TotalRuns           int64
	ConsecutiveFailures int
	DisabledReason      *string // why it was disabled by itself; nil: by a person, or not at all
	CreatedAt           time.Time
	UpdatedAt           time.Time
	ReportedBy          *uuid.UUID // the agent that reports it; nil: a user made it
	Expectation

	// activeSince is when it was last created, enabled, given a new timing or restored. No earlier slot counts as missed.
	activeSince time.Time
	fired       string   // firedRanges as JSON; empty before the first run
	replaced    []string // the fields whose real arguments an edit changes, which their masks may not show
}

// Reported reports whether the schedule mirrors what an agent reports, and so is read-only.
func (s *Schedule) Reported() bool { return s.ReportedBy != nil }

// Ours reports whether the schedule is fired here.
func (s *Schedule) Ours() bool { return s.Scheduler == Own }

// OnlyExpects reports whether it is a user's record of the scheduler External.
func (s *Schedule) OnlyExpects() bool { return s.Scheduler == External && !s.Reported() }

// hasOtherScheduler reports whether changes have to be asked of that scheduler.
func (s *Schedule) hasOtherScheduler() bool { return !s.Ours() && !s.OnlyExpects() }

// MisfireReason says why slots were passed over.
type MisfireReason string

// The reasons.
const (
	MisfireSkip MisfireReason = "catch_up_skip" // catch_up skip
	MisfireOne  MisfireReason = "catch_up_one"  // catch_up fire_one_missed: a later slot was fired for them
	MisfireCap  MisfireReason = "catch_up_cap"  // catch_up fire_all_missed beyond the cap
)

// Misfire is a run of slots that were not fired.
type Misfire struct {
	No         int64
	ScheduleNo int64
	At         time.Time // when it was decided
	FirstSlot  time.Time
	LastSlot   time.Time
	Slots      int64
	Reason     MisfireReason
}
