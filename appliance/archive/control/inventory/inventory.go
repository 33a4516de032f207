package inventory

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Options of an Inventory.
type Options struct {
	Commands *command.Queue
	// Fence refuses the write of a link that no longer owns its generation.
	Fence func(tx *store.Tx, link archive.Link) error
	Clock clock.Clock
	Hub   *wake.Hub
	// OnRoutes is given the complete answer of a ROUTES request, in the transaction that completes it. May be nil.
	OnRoutes func(tx *store.Tx, link archive.Link, requestNo int64, routes []*pb.RouteSnapshot) error
	// OnListed is given resources, and OnAbsent the IDs of those that an answer lacks, in the transaction that stores that. asked
	// is when the request was made. Both may be nil.
	OnListed func(tx *store.Tx, d archive.DaemonRef, asked time.Time, list []*pb.ResourceSummary) error
	OnAbsent func(tx *store.Tx, daemonNo int64, asked time.Time, ids []string) error
	// Absences may be nil.
	Absences Absences
	// Upkeep runs retention in small slices beside other writes; nil: the ordinary store.
	Upkeep store.Lane
	// Observer may be nil.
	Observer Observer
}

// Observer counts. Its methods must not block.
type Observer interface {
	// Completed is one complete request with its entries.
	Completed(scope pb.InventoryScope, entries int64)
	// Ended is a request that failed.
	Ended(scope pb.InventoryScope, code pb.ErrorCode)
	// Trouble is a background write that did not succeed and is tried again.
	Trouble(what string, err error)
}

type nobody struct{}

func (nobody) Completed(pb.InventoryScope, int64)    {}
func (nobody) Ended(pb.InventoryScope, pb.ErrorCode) {}
func (nobody) Trouble(string, error)                 {}

// Inventory asks daemons what they hold. Safe for concurrent use.
type Inventory struct {
	store store.Lane
	o     Options
	large chan struct{} // full while large trees are in memory

	mu      sync.Mutex
	due     map[int64]time.Time   // open queries that were answered in part, or accepted: when they time out
	move    chan struct{}         // due changed
	waiters map[int64]chan Result // of open requests that Query made: see handOver
}

// ErrBusy is in the chain of the error for a daemon with too many requests open.
var ErrBusy = errors.New("too many open requests")

// New makes an Inventory. Start must be called before daemons may register, and Run runs beside it.
func New(store store.Lane, o Options) *Inventory {
	if o.Upkeep == nil {
		o.Upkeep = store
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	return &Inventory{store: store, o: o, large: make(chan struct{}, 1), due: map[int64]time.Time{}, move: make(chan struct{}, 1), waiters: map[int64]chan Result{}}
}

// Query asks a daemon, for the purpose, and returns at once. wait blocks until the request has ended or ctx has; its error
// is a *QueryError when the request failed. It is followed through all its pages.
// Invalid names the field that breaks a rule (archive 5.1); NotFound: no such daemon; Unavailable:
// the daemon is offline, or has too many requests open.
func (i *Inventory) Query(ctx context.Context, daemon uuid.UUID, q *pb.InventoryQuery, purpose pb.InventoryPurpose) (
	id uuid.UUID, wait func(context.Context) (Result, error), err error) {
	var r Request
	var ended <-chan Result
	err = i.store.Update(ctx, "ask for inventory", func(tx *store.Tx) error {
		d, ok, err := selectDaemon(tx, daemon)
		switch {
		case err != nil:
			return err
		case !ok:
			return fault.New(fault.NotFound, "there is no daemon %s", daemon)
		case !d.Online:
			return fault.New(fault.Unavailable, "daemon %s is offline", d.Name)
		}
		r, err = i.Ask(tx, d.Ref, q, purpose)
		ended = i.awaited(tx, r.No)
		return err
	})
	if err != nil {
		return uuid.Nil, nil, err
	}
	return r.ID, func(ctx context.Context) (Result, error) { return i.await(ctx, r.No, ended) }, nil
}

// Ask is Query within the caller's transaction, also for a daemon that is offline: the question then waits for it. It is
// refused with Unavailable (BUSY) when the daemon has too many requests open.
func (i *Inventory) Ask(tx *store.Tx, daemon archive.DaemonRef, q *pb.InventoryQuery, purpose pb.InventoryPurpose) (Request, error) {
	r := Request{ID: uuid.New(), DaemonNo: daemon.No, Scope: q.GetScope(), Purpose: purpose, State: Open, CreatedAt: tx.Now(),
		Query: proto.CloneOf(q)}
	r.Query.QueryId, r.Query.Purpose, r.Query.PageSize = r.ID.String(), purpose, treePage
	if r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
		r.Query.PageSize = DefaultPage
	}
	if err := valid.AsError(valid.Message(r.Query)); err != nil {
		return r, err.Fault()
	}
	open, err := countOpenRequests(tx, daemon.No)
	if err != nil {
		return r, err
	}
	if open >= MaxWaiting {
		e := fault.Wrap(fault.Unavailable, ErrBusy, "the daemon has %d inventory requests open (BUSY)", open)
		e.Retry = ChunkIdle
		return r, e
	}
	if err := insertRequest(tx, &r); err != nil {
		return r, err
	}
	return r, i.send(tx, daemon, &r, Query{AfterIndex: -1})
}

// send stores the query for the next page of the request; at says where it begins.
func (i *Inventory) send(tx *store.Tx, daemon archive.DaemonRef, r *Request, at Query) error {
	q := at
	q.ID, q.RequestNo, q.DaemonNo, q.State, q.CreatedAt = uuid.New(), r.No, r.DaemonNo, Open, tx.Now()
	q.LastIndex, q.ContentRevision = q.AfterIndex, q.AfterRevision
	wire := proto.Clone(r.Query).(*pb.InventoryQuery)
	wire.QueryId = q.ID.String()
	if q.Page > 0 {
		wire.PageToken, wire.ExpectedRevision = r.NextPage, r.Revision
		if r.Scope == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE {
			wire.ExpectedContentRevision = q.AfterRevision
		}
	}
	c := &pb.Command{Operation: &pb.Command_InventoryQuery{InventoryQuery: wire}}
	row, err := i.o.Commands.Enqueue(tx, command.New{Daemon: daemon, Command: c})
	if err != nil {
		return err
	}
	q.CommandNo, q.CommandID = row.No, row.ID
	if err := insertQuery(tx, &q); err != nil || q.Page > 0 {
		return err
	}
	r.FirstQuery = q.No
	return setFirstQuery(tx, r)
}

// QueryError is a request that failed.
type QueryError struct {
	Daemon uuid.UUID
	Detail *pb.ErrorDetail
}

// Error names the code and the message.
func (e *QueryError) Error() string {
	return fmt.Sprintf("inventory: %s: %s", archiveCode(e.Detail.GetCode()), e.Detail.GetMessage())
}

// Unwrap gives the fault that callers without a use for details see.
func (e *QueryError) Unwrap() error {
	code := fault.Conflict
	switch e.Detail.GetCode() {
	case pb.ErrorCode_ERROR_CODE_NOT_FOUND:
		code = fault.NotFound
	case pb.ErrorCode_ERROR_CODE_TIMEOUT:
		code = fault.Timeout
	case pb.ErrorCode_ERROR_CODE_STALE_REVISION, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT:
		code = fault.Stale
	case pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT:
		code = fault.Invalid
	default:
		if e.Detail.GetRetryable() {
			code = fault.Unavailable
		}
	}
	return fault.New(code, "%s: %s", archiveCode(e.Detail.GetCode()), e.Detail.GetMessage())
}

func archiveCode(c pb.ErrorCode) string {
	const prefix = "ERROR_CODE_"
	return c.String()[len(prefix):]
}
