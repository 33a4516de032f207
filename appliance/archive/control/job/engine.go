package job

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// Commands is what the engine asks of the queue; *command.Queue is one.
type Commands interface {
	Enqueue(tx *store.Tx, n command.New) (command.Row, error)
	OfJob(tx store.Reader, jobNo int64) ([]command.Row, error)
	Withdraw(tx *store.Tx, commandNo int64) error
	Supersede(tx *store.Tx, commandNo int64) error
	Retire(tx *store.Tx, commandNo int64) error
	Close(tx *store.Tx, commandNo int64) error
	Grant(tx *store.Tx, commandNo int64, attempts uint32) error
	MarkAccepted(tx *store.Tx, commandNo int64) error
}

// Daemons is what the engine asks of the registry; *registry.Registry is one.
type Daemons interface {
	// Fence refuses with Stale unless the link owns its daemon's generation.
	Fence(tx *store.Tx, link archive.Link) error
	RaiseAlert(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64, detail string) error
	ClearAlert(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64) error
	Alerts(ctx context.Context, f registry.AlertFilter) ([]registry.Alert, error)
}

// Routes is what the engine asks about routes. It is implemented above this package.
type Routes interface {
	// Ready reports whether the route is ready (archive 6.3), and if not why, in one phrase. tx is the
	// transaction that asks.
	Ready(tx store.Reader, routeNo int64) (ready bool, why string, err error)
	// Broken reports whether the route can never be ready again and has yet to be removed.
	Broken(tx store.Reader, routeNo int64) (bool, error)
	// Reconciled reports whether both daemons have their side of the route and neither is in quarantine.
	Reconciled(tx store.Reader, routeNo int64) (bool, error)
	// Carries returns when the route carries, and why no way of it works; noWay is empty while one does.
	Carries(tx store.Reader, routeNo int64) (h hours.Hours, noWay string, err error)
}

// People are those who do not look at alerts. It is implemented above this package.
type People interface {
	// Tell has a message about the job sent once the transaction has committed.
	Tell(tx *store.Tx, job uuid.UUID, alert archive.AlertKind, text string) error
	// Stopped does the same for a job that has just failed or come to be held.
	Stopped(tx *store.Tx, s Stop) error
}

// Observer counts. Its methods are called after COMMIT and must not block.
type Observer interface {
	Accepted(kind pb.JobEventKind)
	Repeated()
	SetAside()
	Dropped(reason string)
	Refused(code pb.ErrorCode)
	// Moved is told of every change of a job's state; from is UNSPECIFIED for a new job.
	Moved(from, to pb.JobState)
	// Decided is told of every decision of reconciliation by the row of the table that made it (archive 4.2).
	Decided(row string)
	// Failed is background work of the engine that did not succeed and will be tried again.
	Failed(what string, err error)
}

type nobody struct{}

func (nobody) Accepted(pb.JobEventKind)       {}
func (nobody) Repeated()                      {}
func (nobody) SetAside()                      {}
func (nobody) Dropped(string)                 {}
func (nobody) Refused(pb.ErrorCode)           {}
func (nobody) Moved(pb.JobState, pb.JobState) {}
func (nobody) Decided(string)                 {}
func (nobody) Failed(string, error)           {}

// Parts are what the engine works with; all of them are needed.
type Parts struct {
	Store     store.Lane
	Commands  Commands
	Daemons   Daemons
	Audit     *audit.Log
	Hub       *wake.Hub
	Preflight Preflight
	Storage   StorageCheck
	Routes    Routes
	People    People
	// OnEvidence is told of each completed step, in the transaction that stores its evidence. May be nil.
	OnEvidence func(tx *store.Tx, jobNo int64, step pb.JobStep) error
	// OnFailure is told of each step that fails or is held, in the transaction that stores its event. May be nil.
	OnFailure func(tx *store.Tx, jobNo int64, step pb.JobStep, failure *pb.ErrorDetail) error
	// MayPurge is asked before each PURGE, and may block as Preflight does. A retryable detail has the purge wait. May be nil.
	MayPurge func(ctx context.Context, jobNo int64) (*pb.ErrorDetail, error)
	// Hold is asked in the transaction that would start the evict of a move, or command a PURGE. May be nil.
	Hold func(tx store.Reader, j *Job) (Hold, error)
}

// Options of an Engine. Zero fields take the defaults.
type Options struct {
	Clock    clock.Clock
	Observer Observer
	// CommandRetry is how long a go-ahead waits for the first event before it is repeated: 15 s, as the daemons are told.
	CommandRetry time.Duration
	// RetryFirst and RetryCap bound the delay before a step is tried again, which doubles: 5 s, 5 min.
	RetryFirst, RetryCap time.Duration
	// SpaceEvery is how long a job that ran out of space waits between two looks at the storage: 1 min.
	SpaceEvery time.Duration
	// SpaceCap bounds the delay before such a job is tried again, which doubles with every attempt: 1 h. Where there seems
	// to be room and is none, as with a quota, each attempt leaves rows behind and nothing else.
	SpaceCap time.Duration
	// SnapshotWait is how long a snapshot may take after its request was accepted before it is asked for again: 2 min.
	SnapshotWait time.Duration
	// KeepProgress is how many PROGRESS, STALLED and RESUMED rows of one daemon a job keeps, up to an eighth more: 2000.
	// Daemons keep the newest 1,000 (archive 2.9), and a snapshot must not show one that control no longer has.
	KeepProgress int
	// Checks is how many preflights and looks at storage run at once: 8.
	Checks int
	// Replaced reports whether another server has taken over, so that this one must not remove content. It may be nil.
	Replaced func() bool
}

func (o *Options) setDefaults() {
	if o.Clock == nil {
		o.Clock = clock.System()
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	for _, d := range []struct {
		p *time.Duration
		d time.Duration
	}{{&o.CommandRetry, 15 * time.Second}, {&o.RetryFirst, 5 * time.Second}, {&o.RetryCap, 5 * time.Minute},
		{&o.SpaceEvery, time.Minute}, {&o.SpaceCap, time.Hour}, {&o.SnapshotWait, 2 * time.Minute}} {
		if *d.p <= 0 {
			*d.p = d.d
		}
	}
	if o.KeepProgress <= 0 {
		o.KeepProgress = 2000
	}
	if o.Checks <= 0 {
		o.Checks = 8
	}
}

// Engine moves jobs. Its methods are safe for concurrent use; those that write return when the write is durable.
type Engine struct {
	st         store.Lane
	commands   Commands
	daemons    Daemons
	audit      *audit.Log
	hub        *wake.Hub
	preflight  Preflight
	storage    StorageCheck
	routes     Routes
	people     People
	onEvidence func(tx *store.Tx, jobNo int64, step pb.JobStep) error
	onFailure  func(tx *store.Tx, jobNo int64, step pb.JobStep, failure *pb.ErrorDetail) error
	mayPurge   func(ctx context.Context, jobNo int64) (*pb.ErrorDetail, error)
	hold       func(tx store.Reader, j *Job) (Hold, error)
	clock      clock.Clock
	observer   Observer
	o          Options
	started    time.Time // of this process, for archive 4.6
	looked     time.Time // the clock's date at the last turn

	defs  definitions
	acks  acks
	parts partials
	timer timer
	work  worker

	search atomic.Int64 // when preflights are to be looked for that nobody was told of, in Unix ns; 0: none are missed
}

// New returns an engine. Run does its background work.
func New(p Parts, o Options) *Engine {
	o.setDefaults()
	e := &Engine{st: p.Store, commands: p.Commands, daemons: p.Daemons, audit: p.Audit, hub: p.Hub, preflight: p.Preflight,
		storage: p.Storage, routes: p.Routes, people: p.People, clock: o.Clock, observer: o.Observer, o: o, started: o.Clock.Now(),
		onEvidence: p.OnEvidence, onFailure: p.OnFailure, mayPurge: p.MayPurge, hold: p.Hold}
	e.acks.init()
	e.parts.init()
	e.timer.init()
	e.work.init(o.Checks)
	return e
}

// Kinds are the kinds of command that the engine is the handler of.
func Kinds() []command.Kind {
	return []command.Kind{archive.AssignJob, archive.ExecuteStep, archive.CancelJob, archive.ReconcileJob,
		archive.RequestJobSnapshot, archive.CloseJob}
}

var (
	_ Commands          = (*command.Queue)(nil)
	_ Daemons           = (*registry.Registry)(nil)
	_ command.Handler   = (*Engine)(nil)
	_ command.Explainer = (*Engine)(nil)
)

// definitions keeps parsed definitions, which never change, by digest.
type definitions struct {
	mu sync.Mutex
	m  map[string]*pb.JobDefinition
}

// maxDefinitions bounds the cache; any entry goes when it is full.
const maxDefinitions = 64

func (d *definitions) get(digest string, raw []byte) (*pb.JobDefinition, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if def := d.m[digest]; def != nil {
		return def, nil
	}
	def, err := parse(raw, &pb.JobDefinition{})
	if err != nil {
		return nil, err
	}
	if d.m == nil {
		d.m = map[string]*pb.JobDefinition{}
	}
	for k := range d.m {
		if len(d.m) < maxDefinitions {
			break
		}
		delete(d.m, k)
	}
	d.m[digest] = def
	return def, nil
}

// idOf parses the id of a message that was validated.
func idOf(s string) uuid.UUID {
	id, err := uuid.Parse(s)
	if err != nil {
		return uuid.Nil
	}
	return id
}
