package inventory

import (
	"context"
	"errors"
	"fmt"
	"strings"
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
	return &Inventory{store: store, o: o, large: make(chan struct{}, 1)}
}

// Query asks a daemon, for the purpose, and returns at once. wait blocks until the request has ended or ctx has; its error
// is a *QueryError when the request failed. It is followed through all its pages.
// Invalid names the field that breaks a rule (archive 5.1); NotFound: no such daemon; Unavailable:
// the daemon is offline, or has too many requests open.
func (i *Inventory) Query(ctx context.Context, daemon uuid.UUID, q *pb.InventoryQuery, purpose pb.InventoryPurpose) (
	id uuid.UUID, wait func(context.Context) (Result, error), err error) {
	var r Request
	err = i.store.Update(ctx, "ask for inventory", func(tx *store.Tx) error {
		d, err := daemonOf(tx, daemon)
		if err != nil {
			return err
		}
		if !d.Online {
			return fault.New(fault.Unavailable, "daemon %s is offline", d.Name)
		}
		r, err = i.Ask(tx, d.Ref, q, purpose)
		return err
	})
	if err != nil {
		return uuid.Nil, nil, err
	}
	return r.ID, func(ctx context.Context) (Result, error) { return i.Wait(ctx, r.No) }, nil
}

// Querier is an Inventory, as far as Fetch needs one.
type Querier interface {
	Query(ctx context.Context, daemon uuid.UUID, q *pb.InventoryQuery, purpose pb.InventoryPurpose) (
		id uuid.UUID, wait func(context.Context) (Result, error), err error)
}

// Fetch asks a daemon, and waits until its answer is stored.
func Fetch(ctx context.Context, i Querier, daemon uuid.UUID, q *pb.InventoryQuery, purpose pb.InventoryPurpose) error {
	_, wait, err := i.Query(ctx, daemon, q, purpose)
	if err == nil {
		_, err = wait(ctx)
	}
	return err
}

// ResourcesQuery asks for all resources if no ID is given.
func ResourcesQuery(ids ...string) *pb.InventoryQuery {
	return &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, ResourceIds: ids}
}

// TreeQuery asks for the content tree of a resource.
func TreeQuery(id string) *pb.InventoryQuery {
	return &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE, ResourceIds: []string{id}}
}

// Ask is Query within the caller's transaction, also for a daemon that is offline: the question then waits for it. It is
// refused with Unavailable (BUSY) when the daemon has too many requests open.
func (i *Inventory) Ask(tx *store.Tx, daemon archive.DaemonRef, q *pb.InventoryQuery, purpose pb.InventoryPurpose) (Request, error) {
	r := Request{ID: uuid.New(), Daemon: daemon, Scope: q.GetScope(), Purpose: purpose, State: Open, CreatedAt: tx.Now(),
		Query: proto.CloneOf(q), progress: progress{LastIndex: -1}}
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
	err = i.send(tx, &r, "")
	return r, err
}

// send stores the query for the page of the request that the token names.
func (i *Inventory) send(tx *store.Tx, r *Request, pageToken string) error {
	id, err := uuid.NewV7()
	if err != nil {
		return err
	}
	wire := proto.CloneOf(r.Query)
	wire.QueryId = id.String()
	if r.Page > 0 {
		wire.PageToken, wire.ExpectedRevision, wire.ExpectedContentRevision = pageToken, r.Revision, r.ContentRevision
	}
	c := &pb.Command{CommandId: id.String(), Operation: &pb.Command_InventoryQuery{InventoryQuery: wire}}
	row, err := i.o.Commands.Enqueue(tx, command.New{Daemon: r.Daemon, Command: c})
	if err != nil {
		return err
	}
	r.CommandNo, r.Chunks, r.PageEntries, r.DueAt = row.No, 0, 0, time.Time{}
	if r.Page == 0 {
		r.FirstQuery = row.No
	}
	return updateRequest(tx, r)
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

func archiveCode(c pb.ErrorCode) string { return strings.TrimPrefix(c.String(), "ERROR_CODE_") }
