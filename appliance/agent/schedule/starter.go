package schedule

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// Origin says what made a fire.
type Origin string

// The origins.
const (
	OriginSlot    Origin = "slot"     // the slot came due
	OriginCatchUp Origin = "catch_up" // a missed slot, by the schedule's catch_up
	OriginTrigger Origin = "trigger"  // a person or script asked for it
)

// NewFire asks for one fire of a schedule.
type NewFire struct {
	Schedule     Schedule // as it is in the transaction, before the fire is counted
	Origin       Origin
	SlotAt       *time.Time // nil for OriginTrigger
	ScheduledFor time.Time  // the slot, or the time of the trigger
	FireID       uuid.UUID  // never nil: for a slot it is SlotFireID, so that a repeat is recognised
	By           access.Principal
}

// Fired is what became of it.
type Fired struct {
	FireID    uuid.UUID
	Buffered  bool       // no agent can take it now
	CommandID *uuid.UUID // of the schedule.fire command; nil when buffered
	Repeated  bool       // the fire, or one of the same slot, was there already: nothing was stored
}

// Starter makes fires. StartFire runs inside the caller's transaction and stores everything through it.
// It counts nothing on the schedule: the caller does that. A fire whose
// id or slot is there already is no error but Repeated.
type Starter interface {
	StartFire(tx *store.Tx, f NewFire) (Fired, error)
	// TriggeredAs finds the fire that a trigger of the schedule made under the id; nil when nothing has the id. Conflict
	// naming fire_id when it is that of another schedule's fire or of a slot's.
	TriggeredAs(tx *store.Tx, scheduleNo int64, fireID uuid.UUID) (*Fired, error)
	// DropBuffered ends the fires that wait for an agent, of a schedule that a user has disabled.
	DropBuffered(tx *store.Tx, scheduleNo int64) error
	// TakeBack deletes the fires of slots after the time that were never sent, and returns those slots.
	TakeBack(tx *store.Tx, scheduleNo int64, after time.Time) ([]time.Time, error)
	// OpenRuns counts the schedule's fires that may still run.
	OpenRuns(tx store.Reader, scheduleNo int64) (OpenRuns, error)
	// FollowUpdate keeps the runs that no agent has received from going out at a one-time schedule's old time, or with a task or
	// arguments that were replaced. It returns what it withdrew and what may still run.
	FollowUpdate(tx *store.Tx, before, after *Schedule) (OpenRuns, error)
	// CancelUnacknowledged cancels the commands of the schedule's fires that no agent has acknowledged.
	CancelUnacknowledged(tx *store.Tx, scheduleNo int64, why string) error
}

// fireSpace is the name space of the ids of slots' fires.
var fireSpace = uuid.MustParse("6b1f2a6e-6a34-5d0c-9a53-2f3f0c2d9b41")

// SlotFireID is the id of the fire of a slot: a UUID (version 5) of the schedule and the slot, so that two decisions on one
// slot make one fire.
func SlotFireID(schedule uuid.UUID, slot time.Time) uuid.UUID {
	return uuid.NewSHA1(fireSpace, append(schedule[:], slot.UTC().Format(time.RFC3339Nano)...))
}

// OpenRuns counts the fires of a schedule that came due and have no result yet.
type OpenRuns struct {
	Waiting int // no agent has them
	Sent    int
	// The rest is set only after an update.
	Withdrawn  int
	Unfinished uuid.UUID // the newest run that was or may have been submitted, unless its task has finished
}
