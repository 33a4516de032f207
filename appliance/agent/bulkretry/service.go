package bulkretry

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Options are the settings of a Service.
type Options struct {
	MaxInFlight   int           // most children of one parent that are issued and not ended
	ParentTimeout time.Duration // without any child ending, after which a parent is given up
	Scan          time.Duration // interval of the slow look while a bulk retry is open
	ScanBatch     int           // open bulk retries read at once
	ConfirmAbove  int           // more tasks than this need confirm_count
	Clock         clock.Clock
	Trouble       func(op string, err error) // takes failures that nobody is told of; nil drops them
}

// Service starts bulk retries and carries them on. Safe for concurrent use.
type Service struct {
	st       store.Lane
	commands *command.Commands
	hub      *wake.Hub
	opts     Options
	slice    int // tasks written in one transaction

	advancing sync.Mutex  // Run and Supply take turns, or one would store a reason to wait that the other has just ended
	swept     atomic.Bool // Supply has ended the children whose time ran out while the server was down

	changes atomic.Int64 // counts what Run must look at
	idleAt  atomic.Int64 // the count at which Run last found nothing to carry on
}

// New returns the service and lets commands tell it what becomes of them. It starts nothing: Run carries bulk retries on.
func New(st store.Lane, commands *command.Commands, hub *wake.Hub, opts Options) *Service {
	if opts.Clock == nil {
		opts.Clock = clock.System()
	}
	if opts.Trouble == nil {
		opts.Trouble = func(string, error) {}
	}
	s := &Service{st: st, commands: commands, hub: hub, opts: opts, slice: writeSlice}
	s.changes.Store(1) // what the last run has left
	commands.AddHook(s)
	return s
}

// changed has Run look at the bulk retries.
func (s *Service) changed() {
	s.changes.Add(1)
	s.hub.Wake(Changed{})
}

func (s *Service) isIdle() bool { return s.idleAt.Load() == s.changes.Load() }

// Get returns a bulk retry of the project by the id of its parent; NotFound when there is none.
func (s *Service) Get(ctx context.Context, projectNo int64, id uuid.UUID) (b BulkRetry, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		b, err = find(tx, projectNo, id)
		if err != nil {
			return err
		}
		return b.readOutcomes(tx)
	})
	return b, err
}

func find(tx store.Reader, projectNo int64, id uuid.UUID) (b BulkRetry, err error) {
	cmd, err := command.ByID(tx, projectNo, id)
	if err == nil {
		b, err = bulkRetryOf(tx, cmd.No)
	}
	b.Parent = cmd
	return b, fault.Named(err, "bulk retry")
}

// List returns a page of the project's bulk retries, newest first; the cursor's id is that of a parent.
func (s *Service) List(ctx context.Context, projectNo int64, open bool, page agent.Page) (list []BulkRetry, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		if list, err = listBulkRetries(tx, projectNo, open, page); err != nil {
			return err
		}
		for i := range list {
			if list[i].Parent, err = command.ByNo(tx, list[i].CommandNo); err != nil {
				return err
			}
			if err := list[i].readOutcomes(tx); err != nil {
				return err
			}
		}
		return nil
	})
	return list, err
}

// Tasks returns tasks of a bulk retry after a position, by position.
func (s *Service) Tasks(ctx context.Context, projectNo int64, id uuid.UUID, f TaskFilter, after, limit int) (rows []TaskRow, err error) {
	err = s.st.View(ctx, func(tx store.Reader) error {
		b, err := find(tx, projectNo, id)
		if err != nil {
			return err
		}
		rows, err = b.tasks(tx, f, after, limit)
		return err
	})
	return rows, err
}

// Cancel gives up a bulk retry: tasks that wait and children that nobody took are cancelled, children that an agent has
// go on and are still counted. Conflict when it has ended.
func (s *Service) Cancel(ctx context.Context, p access.Principal, projectNo int64, id uuid.UUID) (BulkRetry, error) {
	if _, err := s.Get(ctx, projectNo, id); err != nil {
		return BulkRetry{}, err
	}
	_, refusal := s.commands.Cancel(ctx, p, projectNo, id)
	if refusal != nil && !fault.Is(refusal, fault.Conflict) {
		return BulkRetry{}, refusal
	}
	b, err := s.Get(ctx, projectNo, id)
	if err == nil && refusal != nil {
		return BulkRetry{}, fault.New(fault.Conflict, "bulk retry %s is %s: it cannot be cancelled", id, b.Parent.Status).
			With("status", string(b.Parent.Status))
	}
	return b, err
}

// Counts returns how much is open, over all projects.
func (s *Service) Counts(ctx context.Context) (n OpenCounts, err error) {
	return store.Get(ctx, s.st, bulkRetryCounts)
}

// result is the result of a parent: how its tasks ended.
func (b *BulkRetry) result() []byte {
	counts := map[string]any{"cancelled": b.Cancelled, "completed": b.Completed, "failed": b.Failed, "in_flight": b.InFlight,
		"refused": b.Refused, "timeout": b.TimedOut, "total": b.Total, "waiting": b.Waiting()}
	if b.Unconfirmed > 0 {
		counts["unconfirmed"] = b.Unconfirmed
	}
	return command.JSON(counts)
}
