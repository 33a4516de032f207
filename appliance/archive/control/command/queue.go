package command

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Handler is the part that a kind of command belongs to. Its methods run inside the queue's transactions: they touch only
// tx, and an error rolls everything back.
type Handler interface {
	// CommandAcked is told of the first answer, also of a late one; row has the new state, row.Before the old one. A
	// CONFLICT may follow an earlier answer that it contradicts.
	CommandAcked(tx *store.Tx, link archive.Link, row Row, ack *pb.CommandAck) error
	// CommandExhausted is told when the attempts are used up and the command was parked.
	CommandExhausted(tx *store.Tx, row Row) error
	// MaySend reports whether the command, whose payload is not loaded, may be sent on the link now. False leaves it as it is: whoever makes it sendable
	// later wakes archive.DaemonKey after the commit. For a command that was sent on an earlier connection, true also says
	// that it was compared with what the daemon reported (archive 4.3).
	MaySend(tx store.Reader, link archive.Link, row Row) (bool, error)
}

// Explainer is a Handler that can tell why MaySend says no.
type Explainer interface {
	// HeldBecause returns one sentence for an operator, or "" when it knows of nothing.
	HeldBecause(tx store.Reader, row Row) (string, error)
}

// Owners is what the queue asks of the registry; *registry.Registry is one.
type Owners interface {
	Owned(tx *store.Tx, link archive.Link) (registry.Owner, error)
	// Owner is Owned for what control does by itself: it notes no use of the generation.
	Owner(tx *store.Tx, link archive.Link) (registry.Owner, error)
	Current(daemonNo int64) (archive.Link, bool)
	Liveness() registry.Liveness
	RaiseAlert(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64, detail string) error
}

// Observer counts. Its methods must not block.
type Observer interface {
	Claimed(kind Kind, again bool)
	Answered(kind Kind, state State)
	Parked(kind Kind)
	// UnknownAck is an answer to a command that is not in the database.
	UnknownAck()
}

type nobody struct{}

func (nobody) Claimed(Kind, bool)   {}
func (nobody) Answered(Kind, State) {}
func (nobody) Parked(Kind)          {}
func (nobody) UnknownAck()          {}

// Options of a Queue.
type Options struct {
	Clock    clock.Clock
	Hub      *wake.Hub // required: woken with archive.DaemonKey after each commit that may have made something sendable
	Observer Observer  // may be nil
}

// Queue stores commands and hands them to connections. Its methods are safe for concurrent use; those that take a
// transaction belong to the function that runs it. Handlers must be set before the first connection.
type Queue struct {
	store    store.Lane
	owners   Owners
	clock    clock.Clock
	hub      *wake.Hub
	observer Observer
	handlers map[Kind]Handler

	poke  chan struct{}
	mu    sync.Mutex
	open  map[*Sending]time.Duration // when, by Clock.Elapsed, each is to look again; zero: only when woken
	armed time.Duration              // when Run looks at them again; zero: only when poked
}

// NewQueue returns a queue without handlers.
func NewQueue(store store.Lane, owners Owners, o Options) *Queue {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Hub == nil {
		o.Hub = wake.New()
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	return &Queue{store: store, owners: owners, clock: o.Clock, hub: o.Hub, observer: o.Observer, handlers: map[Kind]Handler{},
		poke: make(chan struct{}, 1), open: map[*Sending]time.Duration{}}
}

// Handle makes h the handler of the kind.
func (q *Queue) Handle(kind Kind, h Handler) { q.handlers[kind] = h }

// Enqueue stores a command in the caller's transaction and wakes its daemon's connection after the commit. Conflict when
// its id, or the step attempt, exists.
func (q *Queue) Enqueue(tx *store.Tx, n New) (Row, error) {
	c := n.Command
	kind := archive.KindOf(c)
	if q.handlers[kind] == nil {
		return Row{}, fault.New(fault.Internal, "no handler for commands of kind %s", kind)
	}
	id, err := commandID(c)
	if err != nil {
		return Row{}, err
	}
	c.CommandId, c.ClientId, c.IssuedAt, c.Attempt = id.String(), n.Daemon.ID.String(), timestamppb.New(tx.Now()), 0
	row := Row{ID: id, Daemon: n.Daemon, JobNo: n.JobNo, Kind: kind, Step: c.GetExecuteStep().GetStep(),
		StepAttempt:      c.GetExecuteStep().GetStepAttempt(),
		ExpectedRevision: c.GetPrecondition().GetExpectedRevision(), ExpectedSequence: c.GetPrecondition().GetExpectedLastEventSequence(),
		Allowance: q.owners.Liveness().CommandAttempts, State: Pending, Lease: pb.LeaseState_LEASE_STATE_NONE, IssuedAt: tx.Now()}
	row.Payload, row.SHA256 = frame.PayloadIdentity(c)
	row.Size = len(row.Payload)
	if err := insertCommand(tx, &row); err != nil {
		return Row{}, err
	}
	q.queuedAfter(tx, row.Daemon.No)
	return row, nil
}

func commandID(c *pb.Command) (uuid.UUID, error) {
	if c.CommandId == "" {
		return uuid.NewV7()
	}
	id, err := uuid.Parse(c.CommandId)
	if err != nil || id == uuid.Nil {
		return uuid.Nil, fault.Field("command_id", "must be a UUID")
	}
	return id, nil
}

func (q *Queue) wakeAfter(tx *store.Tx, daemonNo int64) {
	tx.Hint(func() { q.hub.Wake(archive.DaemonKey(daemonNo)) })
}

// queuedAfter is wakeAfter for a command that has come to want sending.
func (q *Queue) queuedAfter(tx *store.Tx, daemonNo int64) {
	tx.Hint(func() { q.hub.Wake(queuedKey(daemonNo)) })
	q.wakeAfter(tx, daemonNo)
}

// Withdraw takes an unanswered command back: it is never sent again. One that was answered is left as it is.
func (q *Queue) Withdraw(tx *store.Tx, commandNo int64) error {
	return q.takeBack(tx, commandNo, Withdrawn)
}

// Supersede ends an unanswered command that a newer decision replaces.
func (q *Queue) Supersede(tx *store.Tx, commandNo int64) error {
	return q.takeBack(tx, commandNo, Superseded)
}

func (q *Queue) takeBack(tx *store.Tx, commandNo int64, state State) error {
	row, err := ByNo(tx, commandNo)
	if err != nil || !row.State.Unanswered() {
		return err
	}
	row.State = state
	return q.update(tx, &row)
}

// Retire ends the lease of a command, after its retirement was acknowledged, and closes it.
func (q *Queue) Retire(tx *store.Tx, commandNo int64) error {
	row, err := ByNo(tx, commandNo)
	if err != nil {
		return err
	}
	row.Lease, row.State, row.ClosedAt = pb.LeaseState_LEASE_STATE_RETIRED, Closed, tx.Now()
	return q.update(tx, &row)
}

// Close ends a command whose work is done or that can no longer matter. An open lease is settled.
func (q *Queue) Close(tx *store.Tx, commandNo int64) error {
	daemonNo, err := closeCommand(tx, commandNo)
	if daemonNo != 0 {
		q.wakeAfter(tx, daemonNo)
	}
	return err
}

// Grant allows an unanswered command that many more sends; a parked one is sent again. Conflict when it was answered or
// taken back.
func (q *Queue) Grant(tx *store.Tx, commandNo int64, attempts uint32) error {
	row, err := ByNo(tx, commandNo)
	if err != nil {
		return err
	}
	if !row.State.Unanswered() {
		return fault.New(fault.Conflict, "command %s is %s: there is nothing to send", row.ID, row.State)
	}
	row.Allowance = uint32(min(uint64(row.Attempts)+uint64(attempts), math.MaxInt32))
	if row.State == Parked {
		row.State = Sent
	}
	q.queuedAfter(tx, row.Daemon.No)
	return UpdateRow(tx, &row)
}

// MarkAccepted records an acknowledgement that was found in a cursor of the daemon: the command is listed there as open or
// settled (archive 4.3). Answered and closed commands are left as they are.
func (q *Queue) MarkAccepted(tx *store.Tx, commandNo int64) error {
	row, err := ByNo(tx, commandNo)
	if err != nil || row.State.Answered() || row.State == Closed {
		return err
	}
	q.wakeAfter(tx, row.Daemon.No)
	return answered(tx, &row, Accepted, "found in the daemon's cursor")
}

func (q *Queue) update(tx *store.Tx, row *Row) error {
	q.wakeAfter(tx, row.Daemon.No)
	return UpdateRow(tx, row)
}

// Prune deletes the closed commands of no job that ended before the time, in transactions of slice commands, and returns
// how many. It takes all of them: what waits for space asks once a minute, and more may come in an hour than one slice has.
func (q *Queue) Prune(ctx context.Context, before time.Time, slice int) (total int64, err error) {
	return sliced.Update(ctx, q.store, "archive.prune_commands", int64(slice), func(tx *store.Tx) (int64, error) {
		return pruneCommands(tx, before, slice)
	})
}
