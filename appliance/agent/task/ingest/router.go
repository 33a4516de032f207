package ingest

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// maxGroupEvents is how many events of one Dispatch share a transaction: enough to make the commit cheap, few enough
	// that others do not wait long for theirs. A frame with more has a transaction to itself, for its events commit
	// together (agents D.5 step 6).
	maxGroupEvents = 2000
	// resultAttempts and resultPause are the persistence of acks and results that came over a WebSocket, which the agent
	// never sends again (agents D.2). The pause is multiplied by the attempt's number.
	resultAttempts = 3
	resultPause    = 100 * time.Millisecond
	// seenEvery is how stale a stored last_seen_at or heartbeat may become before it is written again: liveness is
	// judged in tens of seconds, and a write in every commit would dirty the same pages over and over.
	seenEvery = time.Second
)

// PeerStanding is what a transaction must know of the agent whose frames it stores.
type PeerStanding struct {
	Revoked    bool
	Archived   bool // the project is not active
	Online     bool
	LastSeenAt time.Time // zero: never
}

// WorkerTouch says that a worker was heard of through an event.
type WorkerTouch struct {
	Engine string
	Name   string
	State  string // online or offline
	At     time.Time
	TaskNo int64 // of the event; 0: none

	start     *ingestEvent // the latest task.started, where only the worker's own process reports that
	jobQueues []string     // of all its starts, in RQ
}

// WorkerTally is how the attempts of a worker ended.
type WorkerTally struct {
	Succeeded, Failed, Retried int
	// The latest that succeeded or failed; zero when none did.
	LastAt     time.Time
	LastTaskID string
}

// ResultApplier applies acks and results of commands inside the Router's transaction. A frame that names no command of
// this agent is no error and changes nothing (agents D.3).
type ResultApplier interface {
	ApplyWorkerReport(tx *store.Tx, projectNo int64, worker string, report *task.WorkerReport) error
	ApplyAck(tx *store.Tx, p agent.Peer, frameID string, payload rawjson.Value) error
	ApplyResult(tx *store.Tx, p agent.Peer, frameID string, payload rawjson.Value) error
}

// Observer is told what was committed, for metrics and logs. Its methods must not block and are called
// from several goroutines at once: those that called Dispatch.
type Observer interface {
	// EventsStored counts new events of one engine and kind.
	EventsStored(project uuid.UUID, engine, kind string, n int)
	// TaskEnded reports a new event of a terminal kind; runtime is below zero when the event does not tell it.
	TaskEnded(project uuid.UUID, taskName, kind string, runtime time.Duration)
	// QueueDepth reports a gauge of a heartbeat.
	QueueDepth(project uuid.UUID, engine, queue string, depth int64)
	// FrameLogged reports a registry_delta or error frame, redacted: they are for the log only. The payload is valid
	// during the call.
	FrameLogged(p agent.Peer, f agent.Frame)
	// FrameDropped reports a frame refused for good.
	FrameDropped(p agent.Peer, frameType string, err error)
	// StatusDropped reports an agent_status frame above the rate or size that is kept.
	StatusDropped(p agent.Peer)
}

// SnapshotHook gets the time and data of a new schedule.snapshot event, in the transaction that stores it.
type SnapshotHook func(tx *store.Tx, from agent.Peer, occurredAt time.Time, data string) error

// RouterOptions are the settings of a Router.
type RouterOptions struct {
	// ExtraPatterns are further keys to redact: RE2, without regard to case.
	ExtraPatterns []string
	Arguments     *argument.Sealer // nil: masked arguments are not kept for a retry
	Clock         clock.Clock      // nil: the system's
	Observer      Observer         // nil: none
	OnFailure     FailureHook      // nil: none
	OnNamedLate   FailureHook      // nil: none; for failures whose task gets its name or queue after them
	OnDepths      DepthHook        // nil: none
	OnBrokers     BrokerHook       // nil: none
	OnSnapshot    SnapshotHook     // nil: none
	OnReceipts    ReceiptHook      // nil: none
	Backlog       *task.Backlog    // nil: none
	Trends        bool             // writes the journal of package trend, which somebody must fold
	Lazy          bool             // heartbeats and status samples without news may wait in memory; see store.DB.Lazy
}

// Router stores what verified frames say and answers one outcome each. Safe for concurrent use; the frames of one peer
// must come from one goroutine, or their order is lost.
type Router struct {
	st      *store.DB
	cmds    ResultApplier
	hub     *wake.Hub
	opts    RouterOptions
	redact  *redact.Redactor
	status  statusLimiter
	streams streams
	notes   touchNotes
	hints   taskHints
	taskID  timeOrderedIDs

	workerStarts sync.Map // project number to time.Time; see LastWorkerStart
	readings     sync.Map // project number to its latest BrokerReading
	rollCalls    sync.Map // project number to the *RollCall that its Stream has not seen yet
	rosters      sync.Map // project number to the Roster of its Stream
}

// NewRouter builds a Router. It fails on a redaction pattern that does not compile.
func NewRouter(st *store.DB, cmds ResultApplier, hub *wake.Hub, opts RouterOptions) (*Router, error) {
	redactor, err := redact.New(opts.ExtraPatterns)
	if err != nil {
		return nil, err
	}
	if opts.Clock == nil {
		opts.Clock = clock.System()
	}
	if opts.Observer == nil {
		opts.Observer = noObserver{}
	}
	return &Router{st: st, cmds: cmds, hub: hub, opts: opts, redact: redactor,
		status: statusLimiter{seen: map[statusKey]statusCount{}},
		notes:  touchNotes{at: map[touchKey]touchNote{}}}, nil
}

// Dispatch stores the frames of one peer, in order, and returns one outcome each, in the same order. When it returns,
// Durable means committed: only then may an acknowledgement leave. It blocks until the commit. The exception is a sign of
// life without news; see RouterOptions.Lazy.
//
// The frames share a transaction, so that a group costs one commit. A frame that cannot be stored for good does not take
// the others along: they then get a transaction each. Storage trouble makes the whole group Transient.
func (r *Router) Dispatch(ctx context.Context, p agent.Peer, frames []agent.Frame) []agent.Outcome {
	out, reconnect := r.opts.Backlog.Screen(p, frames)
	dec := r.newDecoder(p, r.opts.Clock.Now())
	for from := 0; from < len(frames); {
		g := group{peer: p, receivedAt: dec.now}
		next := from
		dec.newest = r.streams.get(dec.process)
		for events := 0; next < len(frames); next++ {
			if out[next].Verdict != 0 {
				g.frames = append(g.frames, preparedFrame{frame: &frames[next], out: out[next]})
				continue
			}
			n := countEvents(&frames[next])
			if next > from && events+n > maxGroupEvents {
				break
			}
			events += n
			g.frames = append(g.frames, r.prepare(dec, p, &frames[next]))
		}
		r.run(ctx, &g)
		if g.revoked() {
			for i := from; i < len(frames); i++ {
				out[i] = g.revocation()
			}
			return out
		}
		if !g.isRefusedForNow() {
			r.streams.set(dec.process, dec.newest)
			r.followBacklog(&g)
		}
		for i := range g.frames {
			out[from+i] = g.frames[i].out
			out[from+i].Reconnect = reconnect
		}
		from = next
	}
	return out
}

// followBacklog tells the backlog how old the stored frames of a late sender were, by its own clock.
func (r *Router) followBacklog(g *group) {
	if !r.opts.Backlog.IsCatchingUp(g.peer) {
		return
	}
	for i := range g.frames {
		pf := &g.frames[i]
		if n := len(pf.events); n > 0 {
			r.opts.Backlog.Stored(g.peer, pf.frame.At.Sub(pf.events[n-1].at), true)
		} else if ahead, _ := pf.frame.Payload.Get("buffer_size").Int64(); ahead < sendWindow && !pf.heartbeat.FlushedAt.IsZero() {
			r.opts.Backlog.Stored(g.peer, pf.frame.At.Sub(pf.heartbeat.FlushedAt), false)
		}
	}
}

func countEvents(f *agent.Frame) int {
	if f.Type != task.FrameEventBatch {
		return 0
	}
	return min(f.Payload.Get("events").Len(), maxEventBatch)
}

// run stores one group and settles the outcomes of its frames.
func (r *Router) run(ctx context.Context, g *group) {
	if !g.writes() && g.peer.Transport != agent.WebSocket { // there, any frame is a sign of life
		r.checkOnly(ctx, g)
		return
	}
	r.settle(ctx, g, r.storeRetrying(ctx, g))
}

// settle gives the frames their outcomes after the group's transaction has ended with err.
func (r *Router) settle(ctx context.Context, g *group, err error) {
	switch {
	case err == nil:
	case isTransient(err):
		for i := range g.frames {
			g.frames[i].fail(err)
		}
	case len(g.frames) == 1:
		g.frames[0].fail(err)
		r.opts.Observer.FrameDropped(g.peer, g.frames[0].frame.Type, err)
	default:
		r.runApart(ctx, g)
	}
}

// runApart gives each frame a transaction of its own, so that each gets the verdict it deserves.
func (r *Router) runApart(ctx context.Context, g *group) {
	for i := range g.frames {
		one := group{peer: g.peer, receivedAt: g.receivedAt, frames: g.frames[i : i+1 : i+1]}
		r.run(ctx, &one)
		if one.revoked() {
			g.standing = one.standing
			return
		}
	}
}

// storeRetrying runs the group's transaction. Acks and results that came over a WebSocket are tried again after passing
// trouble.
func (r *Router) storeRetrying(ctx context.Context, g *group) error {
	for attempt := 1; ; attempt++ {
		err := r.store(ctx, g)
		if err == nil || !isTransient(err) || attempt == resultAttempts || !g.mustPersist() || ctx.Err() != nil {
			return err
		}
		if !loop.Sleep(ctx, r.opts.Clock, resultPause*time.Duration(attempt)) {
			return err
		}
	}
}

// store runs the group's transaction once.
func (r *Router) store(ctx context.Context, g *group) error {
	write := groupWrite{r: r, g: g}
	return write.finish(r.laneOf(g).Update(ctx, "dispatch frames", write.apply))
}

// writeLane is the store, or its lazy lane.
type writeLane interface {
	Update(ctx context.Context, op string, fn func(*store.Tx) error) error
	Defer(op string, delay time.Duration, fn func(*store.Tx) error) store.Deferred
}

func (r *Router) laneOf(g *group) writeLane {
	if g.isOnlySignsOfLife() {
		return r.lazyLane()
	}
	return r.st
}

func (r *Router) lazyLane() writeLane {
	if r.opts.Lazy {
		return r.st.Lazy()
	}
	return r.st
}

// groupWrite is one attempt at a group's transaction.
type groupWrite struct {
	r      *Router
	g      *group
	ingest *batch // nil: nothing was applied
}

func (w *groupWrite) apply(tx *store.Tx) (err error) {
	g := w.g
	if g.standing, err = peerStanding(tx, g.peer.AgentNo); fault.Is(err, fault.NotFound) {
		g.standing, err = PeerStanding{Revoked: true}, nil // gone altogether: a restored database, for one
	}
	if err != nil || g.revoked() {
		return err
	}
	w.ingest = newBatch(w.r, tx, g)
	return w.ingest.apply()
}

// finish takes the transaction's outcome, and returns it.
func (w *groupWrite) finish(err error) error {
	if err != nil {
		w.g.standing = PeerStanding{}
	} else if w.ingest != nil {
		w.ingest.report()
	}
	return err
}

// checkOnly settles a group without anything to persist. That the standing cannot be read makes nothing less durable.
func (r *Router) checkOnly(ctx context.Context, g *group) {
	_ = r.st.View(ctx, func(tx store.Reader) (err error) {
		g.standing, err = peerStanding(tx, g.peer.AgentNo)
		return err
	})
}

// isTransient classifies an error of the store (agents D.2): passing conditions of storage ask for another try,
// while broken constraints, bad data and broken rules would break again. What we did not foresee counts as passing:
// an unneeded re-send is harmless, a lost frame is not.
func isTransient(err error) bool {
	switch fault.CodeOf(err) {
	case fault.Invalid, fault.Conflict, fault.NotFound, fault.Stale, fault.TooLarge, fault.Forbidden, fault.Gone:
		return false
	}
	return true
}

type noObserver struct{}

func (noObserver) EventsStored(uuid.UUID, string, string, int)            {}
func (noObserver) TaskEnded(uuid.UUID, string, string, time.Duration)     {}
func (noObserver) QueueDepth(uuid.UUID, string, string, int64)            {}
func (noObserver) FrameLogged(agent.Peer, agent.Frame)                    {}
func (noObserver) FrameDropped(p agent.Peer, frameType string, err error) {}
func (noObserver) StatusDropped(agent.Peer)                               {}

// sendWindow is how many unacknowledged batches the published agent has on a WebSocket before its heartbeats overtake the rest.
const sendWindow = 256
