package agentconn

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/refusal"
	"signalbox/transport/agentwire"
	"signalbox/transport/session"
)

// Bounds of what one transaction takes from a connection, and of what a connection may keep waiting in memory beside
// the configured number of frames. Bytes are of memory, the parsed form included. One frame always fits.
const (
	maxGroupFrames = 512
	maxGroupBytes  = 4 << 20
	maxQueuedBytes = 16 << 20
)

// wsConn is one connected worker slot. The session's reader goroutine verifies and queues; a second goroutine, alive
// only while frames wait, takes them in order to the router and sends the acknowledgements. A deferred group has a goroutine of
// its own for those.
type wsConn struct {
	ws           *WebSocket
	session      *session.Session
	peer         agent.Peer
	name         string // of the agent
	role         string
	verified     bool // a frame has verified; only the reader uses it
	retryEngines []string
	adapters     agent.Inventory
	serves       []command.Need
	epoch        int64 // of its scheduler adapters' activation
	verifier     *agentwire.Verifier
	opened       time.Time // see age
	connectedAt  time.Time
	rowAt        time.Time    // latest connect time in the slot's row that we answer for; see followedBy
	lastFrame    atomic.Int64 // nanoseconds
	proven       atomic.Bool  // a frame verified: the agent holds the right secret; or it had its time
	life         life

	signing sync.Mutex // a frame is sent in the order it was signed
	signer  *agentwire.Signer

	mu       sync.Mutex // guards all below
	queue    []agentwire.Frame
	bytes    int
	working  bool
	busy     bool // see busyGroup
	acks     ackPolicy
	deferred deferredFrames
	space    chan struct{}              // receives when the worker has taken frames
	idle     chan struct{}              // closed when the worker ends; non-nil while it works
	unacked  map[string]command.Claimed // commands that are safe to repeat, handed over and not acked, by frame id
}

func newWSConn(w *WebSocket, s *session.Session, id agent.Identity, h *agentwire.Hello, sessionID uuid.UUID) *wsConn {
	c := &wsConn{ws: w, session: s, name: id.Agent.Name, space: make(chan struct{}, 1)}
	c.opened, c.acks.delay = time.Now(), w.opts.CommitDelay
	c.role = optional.Value(h.WorkerRole)
	c.peer = peerOf(id, agent.WebSocket, sessionID.String(), optional.Value(h.WorkerID))
	c.peer.Host = cmp.Or(h.HostName, id.Agent.Name)
	c.peer.PID = int(optional.Value(h.WorkerPID))
	c.peer.ProcessStartedAt = optional.Value(h.WorkerStartedAt)
	for engine, tokens := range h.Capabilities {
		if slices.Contains(tokens, action.RetryByReference) {
			c.retryEngines = append(c.retryEngines, engine)
		}
	}
	slices.Sort(c.retryEngines)
	c.adapters = agent.Inventory{Engines: h.Engines, Schedulers: h.Schedulers, Capabilities: h.Capabilities}
	c.serves = command.Serves(c.adapters)
	c.epoch = w.epochs.next(w.Clock.Now().UnixMicro())
	b := binding(w.opts.ProjectSecret, id, c.peer.Session)
	c.verifier, c.signer = agentwire.NewVerifier(b), agentwire.NewSigner(b)
	c.lastFrame.Store(w.Clock.Now().UnixNano())
	c.heard()
	return c
}

// followedBy makes next answer for the slot's row: of two connections, the one that wrote the row last may be registered
// first. It runs under the lock of the slots.
func (c *wsConn) followedBy(next *wsConn) {
	next.rowAt = clock.Later(next.rowAt, c.rowAt)
}

// closing reports whether the session takes nothing more.
func (c *wsConn) closing() bool { return c.session.Reason() != session.None }

func (c *wsConn) info() command.SessionInfo {
	return command.SessionInfo{Transport: agent.WebSocket, Session: c.peer.Session, Worker: c.peer.Worker, WorkerRole: c.role,
		Remote: c.session.Peer(), ConnectedAt: c.connectedAt, LastFrameAt: time.Unix(0, c.lastFrame.Load()).UTC(),
		RetryEngines: c.retryEngines, Serves: c.serves, Silent: c.silent()}
}

// OnMessage verifies one frame and queues it (agents B.6). A full queue stops the reading, and with it the
// peer; nothing is dropped.
func (c *wsConn) OnMessage(ctx context.Context, _ session.MessageType, data []byte) error {
	f, err := agentwire.ParseFrame(slices.Clone(data)) // the frame outlives this call
	if err != nil {
		return session.Fail(session.Protocol, err)
	}
	now := c.ws.Clock.Now()
	c.lastFrame.Store(now.UnixNano())
	if f.Unsigned() { // a further hello: no liveness, no answer
		f.Release()
		return nil
	}
	if err := c.verifier.Verify(&f, frameTime(c.ws.Clock)); err != nil {
		f.Release()
		if agentwire.IsSignatureClass(err) {
			c.ws.Metrics.verifyFailures.WithLabelValues(string(agent.WebSocket)).Inc()
			c.refused(unverified(err, c.name))
			return session.Fail(session.Signature, err)
		}
		return session.Fail(session.Protocol, err)
	}
	if !c.verified {
		c.verified = true
		c.ws.gate.Refused.Admitted(c.peer.AgentID, c.session.Peer())
	}
	c.heard()
	c.prove()
	return c.enqueue(ctx, f)
}

// refused notes why the connection is turned away.
func (c *wsConn) refused(why refusal.Reason) {
	c.ws.gate.Refused.Note(refusal.Refusal{Reason: why, Peer: c.peer.AgentID, Name: c.name, Transport: string(agent.WebSocket),
		Remote: c.session.Peer()})
}

func (c *wsConn) enqueue(ctx context.Context, f agentwire.Frame) error {
	size := f.Size()
	for {
		c.mu.Lock()
		if len(c.queue) == 0 || (len(c.queue) < c.ws.opts.IngestQueue && c.bytes+size <= maxQueuedBytes) {
			c.queue = append(c.queue, f)
			c.bytes += size
			if isEventBatch(f) {
				c.acks.received(c.age())
			}
			if !c.working {
				c.working = true
				c.idle = make(chan struct{})
				go c.work()
			}
			c.mu.Unlock()
			return nil
		}
		c.mu.Unlock()
		select {
		case <-c.space:
		case <-ctx.Done():
			f.Release()
			return context.Cause(ctx)
		}
	}
}

// take removes the next group, or ends the worker when nothing waits.
func (c *wsConn) take() []agentwire.Frame {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, size := 0, 0
	for n < len(c.queue) && n < maxGroupFrames {
		size += c.queue[n].Size()
		if n > 0 && size > maxGroupBytes {
			size -= c.queue[n].Size()
			break
		}
		n++
	}
	if n == 0 {
		c.queue, c.working = nil, false // an idle connection keeps no queue
		close(c.idle)
		return nil
	}
	group := slices.Clone(c.queue[:n])
	c.queue = slices.Delete(c.queue, 0, n)
	c.bytes -= size
	wake.Hint(c.space)
	return group
}

// work is the worker goroutine. It does not end with the session: results are sent once only, so what was received
// whole is stored, whoever has gone.
func (c *wsConn) work() {
	for {
		group := c.take()
		if group == nil {
			return
		}
		c.dispatch(group)
	}
}

func (c *wsConn) dispatch(group []agentwire.Frame) {
	defer c.containPanic()
	if c.tryDefer(group) {
		return
	}
	c.flushDeferred()
	c.answerAll(group, c.ws.Router.Dispatch(context.Background(), c.peer, domainFrames(group)))
}

// containPanic has a panic in a frame's handling end this session, and nothing else.
func (c *wsConn) containPanic() {
	if v := recover(); v != nil {
		c.ws.Log.Error().Interface("panic", v).Str(fieldAgent, c.peer.AgentID.String()).Msg("panic while frames were dispatched")
		c.session.CloseErr(session.Fail(session.Panic, fmt.Errorf("panic: %v", v)))
	}
}

// answerAll answers the frames and releases them.
func (c *wsConn) answerAll(group []agentwire.Frame, outcomes []agent.Outcome) {
	now := c.age()
	c.mu.Lock()
	for i := range group { // before the acknowledgements leave, or the reply to one could seem to have overtaken it
		if isEventBatch(group[i]) {
			c.acks.answered(now)
		}
	}
	c.mu.Unlock()
	for i, o := range outcomes {
		c.answer(&group[i], o)
		group[i].Release()
		if o.Reconnect {
			c.session.Close(session.Evicted)
		}
	}
}

// answer does for one frame what agents D.2 says of its outcome.
func (c *wsConn) answer(f *agentwire.Frame, o agent.Outcome) {
	switch {
	case o.Verdict == agent.Revoked:
		c.session.Close(session.Revoked)
	case f.Type == agentwire.TypeCommandAck || f.Type == agentwire.TypeCommandResult:
		c.mu.Lock()
		delete(c.unacked, f.ID)
		c.mu.Unlock()
	case f.Type != agentwire.TypeEventBatch:
	case o.Verdict == agent.Durable || o.Verdict == agent.Drop:
		_ = c.send(agentwire.TypeEventBatchAck, agentwire.EventBatchAckID(f.ID),
			agentwire.AppendEventBatchAck(nil, f.ID, o.Received, o.Accepted))
	}
}

// provenAfter is how long a session that sends nothing waits for its first command. An agent whose secret is stale, after
// a rotation, connects with a token that is still good and fails with its first frame, which it sends at once: a command
// handed over before that would be spent on a peer that cannot read it. One whose heartbeat is switched off may send
// nothing for long, and gets its commands all the same.
const provenAfter = time.Second

// prove opens the session for commands.
func (c *wsConn) prove() {
	if c.proven.CompareAndSwap(false, true) {
		c.askForSchedules()
		c.ws.feeds.reorder(c.peer.AgentNo)
	}
}

// awaitProof opens the session for commands when its time is over. It ends with the session.
func (c *wsConn) awaitProof() {
	if loop.Sleep(c.session.Context(), c.ws.Clock, provenAfter) {
		c.prove()
	}
}

// send signs and queues one frame. Its error is session.ErrClosed or session.ErrSlow: the frame was not queued.
func (c *wsConn) send(typ agentwire.Type, id string, payload []byte) error {
	c.signing.Lock()
	defer c.signing.Unlock()
	return c.session.Send(c.signer.Sign(frameTime(c.ws.Clock), typ, id, payload))
}

// pruneUnacked is after how many unacknowledged commands those whose time is over are forgotten.
const pruneUnacked = 256

// over reports whether the command's deadline has passed: it has timed out, and is not given back after that.
func (c *wsConn) over(cmd command.Claimed) bool {
	return cmd.Command.TimeoutAt.Before(c.ws.Clock.Now())
}

// sendCommand sends a claimed command and remembers it until it is acknowledged if another session may get it.
func (c *wsConn) sendCommand(cmd command.Claimed, payload []byte) error {
	id := cmd.Command.ID.String()
	if action.SafeToRepeat(cmd.Command.Action) {
		c.mu.Lock()
		if c.unacked == nil {
			c.unacked = map[string]command.Claimed{}
		}
		if len(c.unacked)%pruneUnacked == pruneUnacked-1 { // a peer that never acknowledges must not fill the memory
			maps.DeleteFunc(c.unacked, func(_ string, cmd command.Claimed) bool { return c.over(cmd) })
		}
		c.unacked[id] = cmd
		c.mu.Unlock()
	}
	if err := c.send(agentwire.TypeCommand, id, payload); err != nil {
		c.mu.Lock()
		delete(c.unacked, id)
		c.mu.Unlock()
		return err
	}
	return nil
}

// OnClose waits for what was received to be stored, leaves the slot, and gives back the commands that the peer never
// acknowledged, that are safe to repeat and whose time is not over.
func (c *wsConn) OnClose(ctx context.Context, closed session.Closed) {
	if closed.Reason == session.Oversize {
		c.refused(frameTooLarge(c.ws.opts.MaxFrame))
	}
	if dropped := c.ws.opts.Dropped; dropped != nil && closed.Reason == session.PeerGone {
		dropped(c.peer.AgentID, closed.Age)
	}
	c.mu.Lock()
	idle := c.idle
	c.mu.Unlock()
	if idle != nil {
		select {
		case <-idle:
			c.flushDeferred()
		case <-ctx.Done():
		}
	}
	c.ws.leave(c, endReason(closed))
	c.mu.Lock()
	unacked := c.unacked
	c.unacked = nil
	c.mu.Unlock()
	for id, cmd := range unacked {
		if c.over(cmd) {
			continue
		}
		if err := c.ws.Commands.SendFailed(ctx, cmd, "connection ended before the agent acknowledged: "+closed.Reason.String()); err != nil {
			c.ws.Log.Warn().Err(err).Str(fieldCommand, id).Msg("unacknowledged command not requeued")
		}
	}
}

// endReason says what the end of a session means for its worker. Only a normal closure is a shutdown: client libraries and
// proxies send other codes when they give up on a connection.
func endReason(closed session.Closed) agent.EndReason {
	switch {
	case closed.Reason == session.PeerClosed && closed.PeerCode == closeCodes[session.Normal].Code:
		return agent.EndShutdown
	case closed.Reason == session.Draining:
		return agent.EndServerRestart
	case closed.Reason == session.Revoked:
		return agent.EndRevoked
	case closed.Reason == session.Idle, closed.Reason == session.Unresponsive:
		return agent.EndNoHeartbeat
	}
	return agent.EndConnectionLost
}
