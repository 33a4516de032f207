package agentconn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/transport/session"
)

// claimBatch is how many commands one transaction claims for a WebSocket session.
const claimBatch = 100

// maxBacklogBytes is what may wait for a socket when more commands are claimed for it. A backlog beyond stays in the
// database, where a connection that breaks cannot lose it, and where a slow peer is no reason to close the session.
const maxBacklogBytes = 1 << 20

// errBacklog is a session that has not taken yet what was claimed for it.
var errBacklog = errors.New("commands are still waiting for the socket")

// feedRetry is the pause after a failed claim, and backlogRetry that before a slow peer is given more: the hint is spent,
// the command still waits.
const (
	feedRetry    = time.Second
	backlogRetry = 100 * time.Millisecond
)

// feeds hand committed commands to the WebSocket sessions of their agents. An agent with a session has a feed; a feed
// has a goroutine only while there is something to look at, so thousands of idle agents cost a map entry each.
type feeds struct {
	ws   *WebSocket
	stop func()          // ends retries
	over <-chan struct{} // closed by stop
	wg   sync.WaitGroup  // of the looks under way

	mu     sync.Mutex
	agents map[int64]*feed
}

// feed serves one agent.
type feed struct {
	feeds *feeds
	no    int64
	id    uuid.UUID
	watch *wake.Watch
	refs  int // sessions of the agent; under feeds.mu
	// retired is set when the last has left. Nothing wakes the feed after that, and later sessions have a new one.
	retired atomic.Bool
	// proofs counts how often a session has been opened for commands, or has answered or missed a ping. Each outdates the order
	// that a look has found.
	proofs atomic.Uint64

	// Between two looks the session that is served first is parked. Only looks use these.
	parked *wsConn
	unpark func() []command.Claimed

	mu      sync.Mutex
	running bool
	again   bool
}

func newFeeds(ws *WebSocket) *feeds {
	over := make(chan struct{})
	return &feeds{ws: ws, over: over, stop: sync.OnceFunc(func() { close(over) }), agents: map[int64]*feed{}}
}

// enter counts a session in.
func (f *feeds) enter(p agent.Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	a := f.agents[p.AgentNo]
	if a == nil {
		a = &feed{feeds: f, no: p.AgentNo, id: p.AgentID}
		a.watch = f.ws.Hub.Notify(agent.AgentKey(p.AgentNo), a.kick)
		f.agents[p.AgentNo] = a
	}
	a.refs++
	f.ws.Commands.Connected(p)
}

// leave counts a session out.
func (f *feeds) leave(p agent.Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ws.Commands.Disconnected(p)
	a := f.agents[p.AgentNo]
	if a.refs--; a.refs == 0 {
		a.retired.Store(true)
		a.watch.Stop()
		delete(f.agents, p.AgentNo)
	}
	a.kick() // the session may be the parked one
}

// close ends retries and waits for the looks that are under way. Every session must have left, so no new one begins.
func (f *feeds) close() {
	f.stop()
	f.wg.Wait()
}

// reorder has the agent's feed, if it has one, put its sessions in order anew. From here on it claims nothing by the old order.
func (f *feeds) reorder(agentNo int64) {
	f.mu.Lock()
	a := f.agents[agentNo]
	f.mu.Unlock()
	if a != nil {
		a.proofs.Add(1)
		a.kick()
	}
}

// kick starts a look, or has the running one look again. It never blocks: the hub calls it under its lock.
func (a *feed) kick() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.running {
		a.again = true
		return
	}
	a.running = true
	a.feeds.wg.Go(loop.Track(a.feeds.ws.Clock, "command feed", a.run))
}

func (a *feed) run() {
	for {
		if retry := a.look(); retry > 0 && a.pause(retry) {
			continue
		}
		a.mu.Lock()
		if !a.again {
			a.running = false
			a.mu.Unlock()
			return
		}
		a.again = false
		a.mu.Unlock()
	}
}

// pause waits before another try, and reports whether the agent still has a session to try for. No claim would find
// the agent revoked meanwhile, so that is looked at here.
func (a *feed) pause(d time.Duration) bool {
	t := a.feeds.ws.Clock.NewTimer(d)
	defer t.Stop()
	watch := a.feeds.ws.Hub.Watch(agent.AgentKey(a.no))
	defer watch.Stop()
	for {
		a.expel()
		if loop.Wait(context.Background(), a.feeds.ws.Clock, t.C(), watch.C(), a.feeds.over) {
			return len(a.feeds.ws.slots.newestFirst(a.id)) > 0
		}
		select {
		case <-a.feeds.over:
			return false
		default:
		}
	}
}

// look offers what waits to the sessions, the newest first; an older one gets only the commands that it can carry out
// and no newer one can. A session that is closing or does not answer a ping takes nothing: the next newest stands in for it.
// It returns the pause before another look when one is due without a hint, else 0.
func (a *feed) look() (retry time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	if c := a.parked; c != nil {
		claimed := a.unpark()
		a.parked, a.unpark = nil, nil
		a.deliver(ctx, c, claimed)
	}
	if a.retired.Load() {
		return 0
	}
	proofs := a.proofs.Load()
	outranked := func() bool { return a.proofs.Load() != proofs }
	began := a.feeds.ws.Clock.Elapsed()
	sessions := a.feeds.ws.slots.newestFirst(a.id)
	var served *wsConn             // the first
	stated := map[string]bool{}    // engines whose contract a served session states
	met := map[command.Need]bool{} // by a served session
	for i, c := range sessions {
		news := slices.DeleteFunc(slices.Clone(c.retryEngines), func(engine string) bool { return stated[engine] })
		needs := slices.DeleteFunc(slices.Clone(c.serves), func(n command.Need) bool { return met[n] })
		if served != nil && len(news)+len(needs) == 0 || c.closing() {
			continue
		}
		if !c.proven.Load() { // its proof kicks this feed again
			a.expel()
			continue
		}
		if !c.freshAt(began) && !c.probe() {
			probeStale(sessions[i+1:], began)
			a.expel()
			continue
		}
		welcome, err := a.offer(ctx, c, began, command.ClaimRequest{Limit: claimBatch, RetryEngines: news, Serves: needs, Outranked: outranked})
		switch {
		case errors.Is(err, errBacklog):
			return backlogRetry
		case err != nil:
			a.feeds.ws.Log.Warn().Err(err).Str(fieldAgent, a.id.String()).Msg("commands not claimed")
			if fault.Is(err, fault.Corrupt) {
				return 0
			}
			return feedRetry
		}
		if !welcome {
			a.closeRevoked()
			return 0
		}
		if c.closing() { // it went meanwhile
			continue
		}
		served = cmp.Or(served, c)
		for _, engine := range c.retryEngines {
			stated[engine] = true
		}
		for _, n := range needs {
			met[n] = true
		}
	}
	if served != nil {
		unfit := func() bool { return outranked() || !served.freshAt(a.feeds.ws.Clock.Elapsed()) }
		a.parked, a.unpark = served, a.feeds.ws.Commands.Park(served.peer,
			command.ClaimRequest{Limit: 1, RetryEngines: served.retryEngines, Serves: served.serves, Stop: served.session.Context().Done(), Outranked: unfit})
	}
	return 0
}

// probeStale pings the sessions together, so that the waits for several frozen workers do not add up.
func probeStale(sessions []*wsConn, at time.Duration) {
	for _, c := range sessions {
		if !c.freshAt(at) {
			c.probe()
		}
	}
}

// expel closes the sessions of an agent that is no longer welcome, for when nothing is offered to them.
func (a *feed) expel() {
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	err := a.feeds.ws.Directory.CheckAlive(ctx, a.no)
	if fault.Is(err, fault.Unauthenticated) || fault.Is(err, fault.ProjectInactive) {
		a.closeRevoked()
	}
}

func (a *feed) closeRevoked() {
	for _, c := range a.feeds.ws.slots.newestFirst(a.id) {
		c.session.Close(session.Revoked)
	}
}

// offer claims for one session until nothing is left that it may take, or it must show life again. It returns false when the
// agent is revoked or its project archived, and errBacklog when the session must take first what it has.
func (a *feed) offer(ctx context.Context, c *wsConn, asOf time.Duration, request command.ClaimRequest) (welcome bool, err error) {
	commands := a.feeds.ws.Commands
	for ; ; asOf = a.feeds.ws.Clock.Elapsed() {
		if !c.freshAt(asOf) {
			c.probe()
			a.expel()
			return true, nil
		}
		if c.session.QueuedBytes() > maxBacklogBytes {
			return true, errBacklog
		}
		a.feeds.ws.BulkRetries.Supply(ctx, c.peer, c.retryEngines)
		got, err := commands.ClaimPending(ctx, c.peer, request)
		if err != nil {
			return true, err
		}
		if got.Revoked || got.Archived {
			return false, nil
		}
		if len(got.Claimed) == 0 {
			return true, nil
		}
		a.deliver(ctx, c, got.Claimed)
		if c.closing() {
			return true, nil
		}
	}
}

// deliver sends what was claimed for the session, and stamps the ledger.
func (a *feed) deliver(ctx context.Context, c *wsConn, claimed []command.Claimed) {
	sent := make([]int64, 0, len(claimed))
	for _, cmd := range claimed {
		if a.handOver(ctx, c, cmd) {
			sent = append(sent, cmd.DeliveryNo)
		}
	}
	if len(sent) > 0 {
		if err := a.feeds.ws.Commands.MarkSent(ctx, sent...); err != nil {
			a.feeds.ws.Log.Warn().Err(err).Msg("delivery not marked as sent")
		}
	}
}

// handOver sends a claimed command and reports whether it was queued for the socket. A command whose frame cannot be
// made ends as failed: given back, it would come again and again.
func (a *feed) handOver(ctx context.Context, c *wsConn, cmd command.Claimed) (queued bool) {
	ws := a.feeds.ws
	payload, err := command.WirePayload(cmd.Command, cmd.TimeoutSeconds)
	if err != nil {
		ws.Log.Error().Err(err).Str(fieldCommand, cmd.Command.ID.String()).Msg("command could not be signed")
		err = ws.Commands.SignFailed(ctx, cmd)
	} else if err = c.sendCommand(cmd, payload); err != nil {
		err = ws.Commands.SendFailed(ctx, cmd, "the connection was closing: "+err.Error())
	} else {
		return true
	}
	if err != nil {
		ws.Log.Warn().Err(err).Str(fieldCommand, cmd.Command.ID.String()).Msg("failed delivery not recorded")
	}
	return false
}
