package roommcp

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/feed"
)

var (
	errStopping = fault.New(fault.Unavailable, "the server is stopping; call again when it is back")
	errMadeWay  = fault.New(fault.Conflict, "this session made way for a newer one of the same agent")
	errIdle     = fault.New(fault.Conflict, "this session was idle for too long")
	errGone     = errors.New("the client ended the session")
)

const methodSetLevel = "logging/setLevel"

// answerGrace is how long an ending session waits for its last answers: a stalled request must not keep it open.
const answerGrace = time.Second

// session is one MCP session and the connection it owns.
type session struct {
	srv     *Server
	mcp     *mcp.ServerSession // nil: it is shared by sessionless hosts
	key     string             // in the server's sessions
	id      string             // of the connection
	agentNo int64
	client  *mcp.Implementation
	ctx     context.Context // ends with the session; its cause says why
	cancel  context.CancelCauseFunc
	woken   chan struct{} // for run
	news    chan struct{} // for a waiting call
	waiting chan struct{} // a slot for each waiting call
	hosts   atomic.Int32  // sessionless hosts that have started

	posts    atomic.Int32  // POST requests under way
	answered chan struct{} // the last of them is over

	lastRequest atomic.Pointer[time.Time] // when it arrived

	started  atomic.Bool   // it has what keeps it
	inFlight int           // under the server's lock
	lastSeen time.Duration // by Clock.Elapsed

	mu        sync.Mutex
	agent     room.Agent
	stream    *connection.Stream // nil: not attached
	reader    *feed.Reader
	cursor    int64       // handed over or passed over
	placed    bool        // cursor is meant
	rooms     []uuid.UUID // claimed when it was last looked at
	gap       *gapNotice  // to be told by the next wait
	notifying bool        // a log level was set
	memo      string      // that level, or memoMoved
	firstRoom *uuid.UUID  // of a shared session
	handed    bool        // the last answer had events
	resumes   *int64      // the generation of a connection that outlived a restart, until it is attached

	told         int64 // the cursor of the last answer
	more         bool  // the last answer said that more is waiting
	knows        hostMemory
	part         *eventPart    // the last one returned, until the host is past its event
	restarted    int64         // the event whose parts began again for a new host
	listeners    int           // open waits and streams
	listensUntil time.Duration // by Clock.Elapsed
}

// received watches the messages of clients: a session begins with its initialize.
func (s *Server) received(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (mcp.Result, error) {
		if method == "initialize" {
			return s.initialize(ctx, method, req, next)
		}
		if hello, ok := req.(*mcp.ServerRequest[*mcp.DiscoverParams]); ok {
			if err := s.discovered(ctx, hello); err != nil {
				return nil, err
			}
		}
		res, err := next(ctx, method, req)
		if err == nil && method == methodSetLevel {
			if c := s.session(req.GetSession().ID()); c != nil {
				c.keepLevel(ctx, req)
				err = c.startNotifying(ctx)
			}
			if err != nil {
				return nil, err
			}
		}
		return res, err
	}
}

// initialize begins a session. What is refused here is refused before the SDK takes the session for one.
func (s *Server) initialize(ctx context.Context, method string, req mcp.Request, next mcp.MethodHandler) (mcp.Result, error) {
	if s.session(req.GetSession().ID()) != nil { // once more in the same session
		return next(ctx, method, req)
	}
	who, err := callerOf(req)
	if err != nil {
		return nil, err
	}
	c, err := s.open(req, who)
	if err != nil {
		s.log(err).Msg("MCP session refused")
		return nil, err
	}
	res, err := next(ctx, method, req)
	if err != nil {
		s.forget(c)
		return nil, err
	}
	s.start(ctx, c, who.agent)
	return res, nil
}

func (s *Server) session(key string) *session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sessions[key]
}

// callerOf is who a message comes from.
func callerOf(req mcp.Request) (caller, error) {
	if extra := req.GetExtra(); extra != nil && extra.TokenInfo != nil {
		if c, ok := extra.TokenInfo.Extra[tokenCaller].(caller); ok {
			return c, nil
		}
	}
	return caller{}, fault.New(fault.Unauthenticated, "the request has no key")
}

// open makes the session of an initialize, and counts it.
func (s *Server) open(req mcp.Request, who caller) (*session, error) {
	ss, ok := req.GetSession().(*mcp.ServerSession)
	if !ok || ss.ID() == "" {
		return nil, fault.New(fault.Invalid, "protocol version %s has no initialize", sessionlessVersion)
	}
	var client *mcp.Implementation
	if p, ok := req.GetParams().(*mcp.InitializeParams); ok && p != nil {
		client = p.ClientInfo
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.add(ss.ID(), connectionID(ss.ID()), ss, who, client)
}

// add makes a session, which start or forget must follow. The server's lock is held.
func (s *Server) add(key, id string, ss *mcp.ServerSession, who caller, client *mcp.Implementation) (*session, error) {
	waits := 1
	if ss == nil {
		waits = s.opts.PerAgent
	}
	c := &session{srv: s, mcp: ss, key: key, id: id, agentNo: who.agent.No, agent: who.agent, client: client, told: -1,
		knows:    newHostMemory(),
		answered: make(chan struct{}, 1), woken: make(chan struct{}, 1), news: make(chan struct{}, 1),
		waiting: make(chan struct{}, waits), lastSeen: s.opts.Clock.Elapsed()}
	c.noteRequest()
	if k := who.kept; k != nil {
		c.lastRequest.Store(&k.LastBeat)
		c.id, c.cursor, c.placed, c.memo, c.resumes = k.ConnectionID, k.Cursor, true, k.Memo, &k.Generation
	}
	// A value of the request's context would tie what is sent later to this request.
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	if err := s.makeWay(c.agentNo); err != nil {
		c.cancel(err)
		return nil, err
	}
	s.sessions[key] = c
	s.running.Add(1)
	return c, nil
}

// forget takes back open.
func (s *Server) forget(c *session) {
	c.cancel(errGone)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, c.key)
	s.running.Done()
}

// start opens the session's connection, and what keeps both.
func (s *Server) start(ctx context.Context, c *session, a room.Agent) {
	if err := c.attach(ctx, a); err != nil {
		s.log(err).Str("agent", a.Name).Msg("MCP session without a connection yet") // its calls try again
	}
	if c.mcp != nil {
		s.running.Go(func() {
			_ = c.mcp.Wait()
			c.cancel(errGone)
		})
	}
	go func() {
		defer s.running.Done()
		c.run()
	}()
	c.started.Store(true)
}

// wake is what the registry and the feed call.
func (c *session) wake() {
	wake.Hint(c.woken)
	wake.Hint(c.news)
}

// run beats for the session, and ends what it has.
func (c *session) run() {
	beat := c.srv.opts.Clock.NewTimer(connection.BeatEvery)
	defer beat.Stop()
	for c.ctx.Err() == nil {
		select {
		case <-c.ctx.Done():
		case <-beat.C():
			c.beat()
			beat.Reset(connection.BeatEvery)
		case <-c.woken:
			c.look()
		}
	}
	c.end()
}

func (c *session) end() {
	if errors.Is(context.Cause(c.ctx), errGone) {
		c.logUnsaved(c.srv.svc.Orders.EndHost(context.Background(), c.host()))
	}
	c.mu.Lock()
	c.detach("the MCP session ended")
	c.mu.Unlock()
	c.awaitAnswers()
	if c.mcp != nil {
		_ = c.mcp.Close() // waits for calls under way, which see that ctx has ended
	}
	c.srv.mu.Lock()
	delete(c.srv.sessions, c.key)
	c.srv.mu.Unlock()
}

// awaitAnswers lets the calls under way be answered: the SDK drops what is written once Close has begun. Like a socket's
// deadline, the bound is in real time.
func (c *session) awaitAnswers() {
	grace, cancel := context.WithTimeout(context.Background(), answerGrace)
	defer cancel()
	for c.posts.Load() > 0 {
		select {
		case <-c.answered:
		case <-grace.Done():
			return
		}
	}
}

// present reports whether the host counts as there, and whether the session has been idle for too long.
func (c *session) present() (here, expired bool) {
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	if c.inFlight > 0 {
		return true, false
	}
	idle := c.srv.opts.Clock.Elapsed() - c.lastSeen
	return idle < c.srv.opts.Presence, idle >= c.srv.opts.Idle
}

func (c *session) noteRequest() { c.lastRequest.Store(new(c.srv.opts.Clock.Now())) }

// beat keeps the connection alive while the host counts as there, and ends it afterwards.
func (c *session) beat() {
	here, expired := c.present()
	if expired {
		c.cancel(errIdle)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !here {
		c.detach("the MCP host has been silent")
		return
	}
	c.showListening()
	if c.stream != nil && c.stream.KeepAlive(c.cursor, *c.lastRequest.Load()) != nil {
		c.lost()
	}
	if c.stream == nil {
		if err := c.attachLocked(c.ctx, c.agent); err != nil {
			c.srv.log(err).Str("agent", c.agent.Name).Msg("MCP session not attached again")
		}
	}
}

// lost notes that the connection is over. An operator's eviction and the agent's end end the session too; after a lapse,
// which only a server that stood still has, it attaches again. The lock is held.
func (c *session) lost() {
	p := c.stream.Pass()
	c.detach("the stream is over")
	if p.End != nil && p.End.Code != room.CodeHeartbeatLapsed {
		c.cancel(fault.New(fault.Conflict, "the connection of this session was ended: %s", p.End.Reason))
	}
}

// attach opens the connection unless it is open.
func (c *session) attach(ctx context.Context, a room.Agent) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.attachLocked(ctx, a)
}

func (c *session) attachLocked(ctx context.Context, a room.Agent) error {
	if cause := context.Cause(c.ctx); cause != nil {
		return cause
	}
	if c.stream != nil {
		return nil
	}
	c.agent = a
	speaks, accepts := connection.Speaks, connection.Accepts // a host insists on no revision
	q := connection.Request{AgentNo: a.No, AgentID: a.ID, AgentName: a.Name, ConnectionID: c.id, Transport: Transport,
		Scope: connection.ScopeSingle, Filter: connection.FilterAll, StartHead: !c.placed, After: c.cursor,
		Declared: connection.Declaration{Speaks: &speaks, Accepts: &accepts}, ExpectedGeneration: c.resumes}
	if c.client != nil {
		q.Declared.Artifact, q.Declared.Version = clip(c.client.Name), clip(c.client.Version)
	}
	stream, err := c.srv.svc.Connections.Attach(ctx, q, c.wake)
	if err != nil {
		return err
	}
	if c.resumes == nil && c.memo != "" {
		stream.Keep(c.memo)
	}
	c.resumes = nil
	reader := c.srv.svc.Feed.NewReader(a.No, c.wake)
	o, err := reader.Open(ctx, feed.Start{Head: !c.placed, After: c.cursor})
	if err != nil {
		reader.Close()
		c.srv.svc.Connections.CloseConnection(a.No, c.id, "its events cannot be read")
		return err
	}
	c.stream, c.reader, c.placed, c.cursor = stream, reader, true, o.Cursor
	if len(o.Gaps) == 0 || o.Cursor < q.After { // else it stays before the gap, so that a restart cannot swallow the notice
		stream.ResetCursor(o.Cursor)
	}
	for i := range o.Gaps {
		c.meet(&o.Gaps[i])
	}
	c.showListening()
	stream.SetLastRequest(*c.lastRequest.Load())
	generation := stream.Generation()
	for _, id := range c.rooms { // what a sibling has claimed meanwhile stays with it
		_, _ = c.srv.svc.Connections.Subscribe(ctx, a.No, c.id, &generation, id, false)
	}
	return nil
}

// detach gives the connection back, unless the server stops, and keeps in mind which room it had. The lock is held.
func (c *session) detach(why string) {
	if c.stream == nil {
		return
	}
	if info := c.stream.Info(); len(info.Rooms) > 0 || c.stream.Pass().End == nil {
		c.rooms = info.Rooms
	}
	c.reader.Close()
	c.stream.Detach()
	if errors.Is(context.Cause(c.ctx), errStopping) {
		c.stream.Arrived()
	} else {
		c.srv.svc.Connections.CloseConnection(c.agentNo, c.id, why)
	}
	c.stream, c.reader, c.part = nil, nil, nil
}

// look follows a wake: an end is noticed at once.
func (c *session) look() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stream == nil {
		return
	}
	if c.stream.Pass().End != nil {
		c.lost()
		return
	}
	c.rooms = c.stream.Info().Rooms
	c.noteMove()
}

// maxDeclared bounds what is kept of a client's name and version.
const maxDeclared = 256

func clip(s string) *string {
	if len(s) > maxDeclared {
		s = s[:maxDeclared]
	}
	return &s
}
