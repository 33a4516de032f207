package daemon

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Options are everything a daemon is made of. Store, Dialer, Steps and Inventory are required.
type Options struct {
	// Name is shown to people: 1–128 bytes. Software is this program's name and version.
	Name, Software string
	Role           pb.ClientRole
	// Capabilities of the backend and of Steps. Those of Routes are added.
	Capabilities []string
	// CannotStart tells why no torrent can be started now, "" if one can. It may be nil.
	CannotStart func() string
	// Client describes the torrent client that holds the content, or fails while that cannot be used; nil: there is none.
	Client func(context.Context) (backend.Description, error)
	// Publishing is what holds for all content roots; what each file system can do is added. It may be nil.
	Publishing *pb.Publishing
	Store      store.Lane // of OpenDatabase
	Dialer     Dialer
	Steps      Steps
	Inventory  Inventory
	// Scrubs may be nil: the daemon then reads nothing back.
	Scrubs Scrubs
	// Backups may be nil: the daemon then ignores calls about them.
	Backups Backups
	// Roots are the configured directories, for STORAGE answers.
	Roots []Root
	// CreateRoot creates a content root that the next Daemon has among its Roots; nil: there is no destination.
	CreateRoot func(*pb.RootRequest) error
	// CheckDisks has ReportDisks called for a disk that has just gone. If one is back, it returns only when this Daemon ends. May be nil.
	CheckDisks func(context.Context)
	// Devices translates the device numbers in journals.
	Devices Devices
	// Routes are the kinds of routes that this daemon has.
	Routes map[pb.RouteKind]RouteKind
	// Offer is what the daemon can take; nil means the defaults of archive 5.2.
	Offer *pb.Limits
	// Workers bounds the steps at work.
	Workers Workers
	Clock   clock.Clock
	// Random gives the jitter of the backoff: [0, 1). nil means the system's.
	Random func() float64
	// Notify takes what an operator may want to read. It must not block.
	Notify func(Notice)
	Hooks  Hooks
}

// Workers bounds the steps that are at work at a time; zero fields take their defaults.
type Workers struct {
	TransfersPerRoot int // default 1
	VerifiesPerRoot  int // default 1
}

// Daemon is the engine. Run it once.
type Daemon struct {
	o       Options
	id      Identity
	machine Machine
	hub     *wake.Hub

	outboxNews chan struct{} // see outboxChanged

	ctx    context.Context // of the run; ends with it
	cancel context.CancelCauseFunc
	group  sync.WaitGroup
	dead   atomic.Bool

	mu        sync.Mutex
	session   *session // the registered connection, nil while there is none
	state     State
	refusal   string                      // the server's reason for refusing the last attempt to connect; "" if it did not
	mismatch  string                      // archive.Mismatch of the open connection
	confirmed map[uuid.UUID]*session      // leases confirmed to this process, and by which connection last
	quiet     map[uuid.UUID]time.Duration // until when, by Clock.Elapsed
	runners   map[uuid.UUID]*keeper
	slots     map[string]chan struct{}
	probers   map[routeKey]*keeper
	passages  map[routeKey]*passage
	hashing   map[string]*queuedReading // resources that are read to be identified, or wait for it
	hasher    chan struct{}             // one at a time
	surveyor  chan struct{}             // and one of the torrents that nobody waits for
	depth     uint64                    // of the outbox, as last read

	clientProblem string // why the torrent client cannot be used
	rootProblem   bool   // that lies with a content root

	diskProblem   string // see ReportDisks
	disksReported bool
	diskNews      chan struct{}
}

// New checks the options and reads the identity. Nothing runs yet.
func New(ctx context.Context, o Options) (*Daemon, error) {
	switch {
	case o.Store == nil || o.Dialer == nil || o.Steps == nil || o.Inventory == nil:
		return nil, fault.New(fault.Internal, "a daemon needs a store, a dialer, steps and an inventory")
	case o.Name == "" || len(o.Name) > 128:
		return nil, fault.Field("name", "must have 1 to 128 bytes")
	case o.Role == pb.ClientRole_CLIENT_ROLE_UNSPECIFIED:
		return nil, fault.Field("role", "must be source, target or source_and_target")
	}
	if o.Offer == nil {
		o.Offer = valid.DefaultLimits()
	}
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Random == nil {
		o.Random = rand.Float64
	}
	o.Workers.TransfersPerRoot = max(o.Workers.TransfersPerRoot, 1)
	o.Workers.VerifiesPerRoot = max(o.Workers.VerifiesPerRoot, 1)
	d := &Daemon{o: o, hub: wake.New(), confirmed: map[uuid.UUID]*session{}, quiet: map[uuid.UUID]time.Duration{},
		runners: map[uuid.UUID]*keeper{}, slots: map[string]chan struct{}{}, probers: map[routeKey]*keeper{}, passages: map[routeKey]*passage{},
		hashing: map[string]*queuedReading{}, hasher: make(chan struct{}, 1), surveyor: make(chan struct{}, 1),
		diskNews: make(chan struct{}, 1), outboxNews: make(chan struct{}, 1)}
	var err error
	if d.id, err = store.Get(ctx, d.o.Store, selectIdentity); err != nil {
		return nil, err
	}
	d.machine = Machine{ClientID: d.id.ClientID.String(), Role: o.Role, Capabilities: d.capabilities(), MaxJobs: int(o.Offer.GetMaxActiveCursors())}
	return d, nil
}

// capabilities is what the daemon announces: what it was given, and its kinds of routes.
func (d *Daemon) capabilities() []string {
	list := slices.Clone(d.o.Capabilities)
	for kind := range d.o.Routes {
		list = append(list, archive.RouteCapability(kind))
	}
	if len(d.o.Routes) > 0 {
		list = append(list, archive.CapRouteProvisioning)
	}
	if d.o.CreateRoot != nil {
		list = append(list, archive.CapDestination)
	}
	if _, ok := d.o.Inventory.(backend.Folders); ok {
		list = append(list, archive.CapFolders)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// unlessEnded is nil for a start that was cut short by the end of its context.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Run takes up the work of earlier processes, keeps a connection to control and returns when ctx ends, with nil, or when
// a hook ended it, with the hook's error. Steps at work are cancelled and waited for; their leases stay open and are
// resumed by the next process.
func (d *Daemon) Run(ctx context.Context) error {
	d.ctx, d.cancel = context.WithCancelCause(ctx)
	defer d.cancel(nil)
	working, err := store.Get(ctx, d.o.Store, workingJobs)
	if err != nil {
		return unlessEnded(ctx, err)
	}
	for _, job := range working {
		d.kick(job)
	}
	if err := d.resumeRoutes(ctx); err != nil {
		d.cancel(err)
		d.group.Wait()
		return unlessEnded(ctx, err)
	}
	if d.o.Scrubs != nil {
		d.group.Go(func() { d.o.Scrubs.Run(d.ctx) })
	}
	if d.o.Client != nil {
		d.group.Go(d.watchClient)
	}
	d.group.Go(d.housekeeping)
	d.group.Go(d.connections)
	<-d.ctx.Done()
	d.group.Wait()
	if d.dead.Load() {
		return context.Cause(d.ctx)
	}
	return nil
}

// keepEnded is how long an ended job and its commands are kept, so that repetitions are recognised (archive 3.5: at least 30
// days).
const (
	keepEnded   = 31 * 24 * time.Hour
	expireEvery = 6 * time.Hour
	expireBatch = 20
)

// housekeeping expires what is kept only for repetitions.
func (d *Daemon) housekeeping() {
	loop.Every(d.ctx, d.o.Clock, 0, expireEvery, func() {
		if date.Behind(d.o.Clock) {
			return
		}
		_, err := sliced.Run(d.ctx, func(ctx context.Context) (_ int, more bool, err error) {
			err = d.update(ctx, "daemon.expire", func(tx *store.Tx) (err error) {
				more, err = deleteExpired(tx, date.Cutoff(d.o.Clock, keepEnded), expireBatch)
				return err
			})
			return 0, more, err
		})
		if err != nil && d.ctx.Err() == nil {
			d.tell(Notice{What: WhatStore, Err: err})
		}
	})
}

// State is what the daemon is doing about its connection.
type State string

// The states of the connection.
const (
	Waiting    State = "waiting"
	Dialing    State = "dialing"
	Registered State = "registered"
)

// Status is what `daemon status` shows.
type Status struct {
	ClientID   uuid.UUID
	Epoch      uuid.UUID
	Connection State
	Refusal    string // why the server refused the last attempt to connect; "" if it did not
	// Mismatch says which side must be upgraded, while the daemon is connected to a server of another version.
	Mismatch          string
	Generation        uint64
	InventoryRevision uint64
	OutboxDepth       uint64
	BusyWorkers       int
	Jobs              []*pb.JobCursor
	Evictions         []string    // the IDs of those among the jobs
	Closing           []uuid.UUID // jobs that ended and whose own files are still being removed
	Routes            []RouteRow
	Reading           []Reading // what is read to be identified, then what waits for it, by name
}

// Reading is content without a torrent that has no identity before it is read: no answer to control lists it until then.
type Reading struct {
	ResourceID string
	Name       string // empty when only its tree was asked for
	Bytes      uint64 // 0: not known
	Active     bool   // it is being read; else it waits for its turn
}

// Status reads the state of the daemon.
func (d *Daemon) Status(ctx context.Context) (Status, error) {
	var s Status
	err := d.o.Store.View(ctx, func(tx store.Reader) error {
		id, err := selectIdentity(tx)
		if err != nil {
			return err
		}
		s.ClientID, s.Epoch, s.Generation, s.InventoryRevision = id.ClientID, id.Epoch, id.LastGeneration, id.InventoryRevision
		if s.OutboxDepth, err = outboxDepth(tx); err != nil {
			return err
		}
		if s.Jobs, err = activeCursors(tx); err != nil {
			return err
		}
		jobs, err := activeJobs(tx)
		if err != nil {
			return err
		}
		for _, j := range jobs {
			if j.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT {
				s.Evictions = append(s.Evictions, j.Definition.GetJobId())
			}
		}
		if s.Closing, err = closingJobs(tx); err != nil {
			return err
		}
		s.Routes, err = selectRoutes(tx)
		return err
	})
	d.mu.Lock()
	s.Connection, s.BusyWorkers = d.state, len(d.runners)
	if d.state != Registered {
		s.Refusal, s.Mismatch = d.refusal, d.mismatch
	}
	for _, r := range d.hashing {
		s.Reading = append(s.Reading, r.Reading)
	}
	d.mu.Unlock()
	slices.SortFunc(s.Reading, func(a, b Reading) int {
		switch {
		case a.Active && !b.Active:
			return -1
		case b.Active && !a.Active:
			return 1
		}
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ResourceID, b.ResourceID))
	})
	if s.Connection == "" {
		s.Connection = Waiting
	}
	return s, err
}

// activeCursors returns the cursor of every job that has not ended.
func activeCursors(tx store.Reader) ([]*pb.JobCursor, error) {
	rows, err := activeJobs(tx)
	if err != nil {
		return nil, err
	}
	out := make([]*pb.JobCursor, 0, len(rows))
	for _, row := range rows {
		c, err := cursorOf(tx, row)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}
