package schedule

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Issuer issues commands and awaits their ends; *command.Commands is one.
type Issuer interface {
	IssueIn(tx *store.Tx, p access.Principal, r command.IssueRequest) (command.Issued, error)
	Await(ctx context.Context, projectNo int64, id uuid.UUID, wait time.Duration) (command.Command, error)
}

// Options are the settings of Schedules.
type Options struct {
	Clock clock.Clock
	// Arguments encrypts the secrets in a schedule's arguments.
	Arguments *argument.Sealer
	// TriggerEvery is the least time between two triggers of one schedule; 0 does not throttle.
	TriggerEvery time.Duration
	// Trouble is told of failures of RunPurge, which tries again. nil tells nobody. It must not block.
	Trouble func(op string, err error)
	// Refresh asks an agent to report its schedules again, and LeftOut says why reported ones are not listed. Either may be nil;
	// neither may block.
	Refresh func(agentID uuid.UUID)
	LeftOut func(scheduler string, why error)
}

// Schedules keeps schedules for people and scripts (agents G.1, G.6, H.6). Its methods are safe for concurrent use;
// those that write return only when the write is durable, and have written their audit row with it.
type Schedules struct {
	st      store.Lane
	starter Starter
	issuer  Issuer
	log     *audit.Log
	hub     *wake.Hub
	opts    Options
	beats   beatReports

	mu        sync.Mutex
	triggered map[int64]time.Time // when a schedule was triggered last, while that still matters
}

// NewSchedules returns the service.
func NewSchedules(st store.Lane, starter Starter, issuer Issuer, log *audit.Log, hub *wake.Hub,
	opts Options) *Schedules {
	if opts.Clock == nil {
		opts.Clock = clock.System()
	}
	if opts.Trouble == nil {
		opts.Trouble = func(string, error) {}
	}
	if opts.Refresh == nil {
		opts.Refresh = func(uuid.UUID) {}
	}
	if opts.LeftOut == nil {
		opts.LeftOut = func(string, error) {}
	}
	return &Schedules{st: st, starter: starter, issuer: issuer, log: log, hub: hub, opts: opts, triggered: map[int64]time.Time{}}
}

// Shown is a schedule with what is counted for it.
type Shown struct {
	Schedule
	SkippedSlots24h int64   // slots passed over in the last 24 hours
	LastTaskState   *string // of its newest run; nil: no worker has reported that
	LastTaskLost    bool
	At              time.Time // when it was read
	// Asked is the command that a call has just sent to the schedule's own scheduler, for Await; nil: none.
	Asked *uuid.UUID
	// OpenRuns are those that may still happen after a call has disabled the schedule, or changed when or what it runs.
	OpenRuns OpenRuns
}

// shownMisfires is how many misfires Get returns.
const shownMisfires = 20

// Get finds a schedule and its newest misfires, newest first.
func (s *Schedules) Get(ctx context.Context, projectNo int64, id uuid.UUID) (out Shown, misfires []Misfire, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		row, err := find(tx, projectNo, id)
		if err != nil {
			return err
		}
		if out, err = show(tx, row); err != nil {
			return err
		}
		misfires, err = scheduleMisfires(tx, row.No, shownMisfires)
		return err
	})
	return out, misfires, err
}

// List returns a page of the project's schedules by name.
func (s *Schedules) List(ctx context.Context, projectNo int64, f Filter, page Page) (out []Shown, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		rows, err := listSchedules(tx, projectNo, f, page)
		if err != nil {
			return err
		}
		out = make([]Shown, len(rows))
		for i, row := range rows {
			if out[i], err = show(tx, row); err != nil {
				return err
			}
		}
		return nil
	})
	return out, err
}

// Resolve returns ids of the project's schedules that begin with the prefix of at least 4 hex digits, or that of the
// schedule of the name; at most 10. If there is none, it tries the removed ones that a user is asked to delete.
func (s *Schedules) Resolve(ctx context.Context, projectNo int64, text string) (ids []uuid.UUID, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		rows, err := scheduleIDsNamed(tx, projectNo, text, 10)
		if err != nil || len(rows) > 0 {
			ids = rows
			return err
		}
		from, to, ok := access.IDRange(text)
		if ok {
			ids, err = scheduleIDsBetween(tx, projectNo, from, to, 10)
		} else {
			from, to = uuid.Nil, uuid.Nil
		}
		if err == nil && len(ids) == 0 {
			ids, err = unexpectedIDs(tx, projectNo, text, from, to, 10)
		}
		return err
	})
	return ids, err
}

func find(tx store.Reader, projectNo int64, id uuid.UUID) (Schedule, error) {
	row, err := ByID(tx, projectNo, id)
	return row, fault.Named(err, "schedule")
}

func show(tx store.Reader, row Schedule) (Shown, error) {
	n, err := scheduleMissed(tx, row.No, tx.Now().Add(-24*time.Hour))
	if err != nil {
		return Shown{}, err
	}
	state, lost, err := lastTaskState(tx, &row)
	return Shown{Schedule: row, SkippedSlots24h: n, LastTaskState: state, LastTaskLost: lost, At: tx.Now()}, err
}

// record audits a change that a principal made.
func (s *Schedules) record(tx *store.Tx, who access.Principal, action string, row *Schedule, more map[string]any) error {
	id := row.ID.String()
	meta := map[string]any{"name": row.Name, "scheduler": row.Scheduler}
	maps.Copy(meta, more)
	return s.log.Append(tx, who.Did(audit.Entry{ProjectNo: row.ProjectNo, Action: action, TargetType: "schedule",
		TargetID: &id, Metadata: command.JSON(meta)}))
}

// wakeAfter lets the Scheduler look again once the transaction is durable.
func (s *Schedules) wakeAfter(tx *store.Tx) { tx.Hint(func() { s.hub.Wake(Key{}) }) }
