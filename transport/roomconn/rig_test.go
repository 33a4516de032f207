package roomconn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/rs/zerolog"
	"go.uber.org/goleak"

	"signalbox/appliance/access/right"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop/looptest"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/feed/feedtest"
	"signalbox/appliance/room/identity"
	"signalbox/store"
	"signalbox/store/storetest"
	"signalbox/transport"
	"signalbox/transport/session"
	"signalbox/transport/session/sessiontest"
	"signalbox/transport/sim/roomclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var begin = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// rig is a server on a real database, behind a real HTTP server. Its clock stands still unless moved.
type rig struct {
	t       testing.TB
	ctx     context.Context
	clock   *clock.Fake
	loops   *looptest.Tracker // the same clock, as the server has it
	db      *store.DB
	feed    *feed.Feed
	reg     *connection.Registry
	group   *session.Group
	server  *Server
	http    *httptest.Server
	broken  atomic.Bool  // reads fail
	reads   atomic.Int64 // of the feed, that have ended
	agents  map[string]room.Agent
	casts   map[uuid.UUID]*room.Cast
	rights  *wake.Hub
	rotated atomic.Bool // every key was replaced
	opts    Options
	feedO   feed.Options
}

// breakable is the feed's store, whose reads can be made to fail.
type breakable struct {
	store.Lane
	broken *atomic.Bool
	reads  *atomic.Int64
}

func (b breakable) View(ctx context.Context, fn func(store.Reader) error) error {
	defer b.reads.Add(1)
	if b.broken.Load() {
		return errors.New("the disk is on fire")
	}
	return b.Lane.View(ctx, fn)
}

// dbRooms tells the registry who is where.
type dbRooms struct {
	store.Lane
}

func (d dbRooms) AgentRooms(ctx context.Context, agentNo int64) (refs []room.Ref, err error) {
	err = d.View(ctx, func(tx store.Reader) error {
		refs, err = identity.RoomsOfAgent(tx, agentNo)
		return err
	})
	return refs, err
}

type option func(*rig)

func newRig(t testing.TB, opts ...option) *rig {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	r := &rig{t: t, ctx: ctx, clock: clock.NewFake(begin), agents: map[string]room.Agent{}, casts: map[uuid.UUID]*room.Cast{},
		opts: Options{Version: "1.2.3"}, rights: wake.New()}
	for _, o := range opts {
		o(r)
	}
	r.loops = looptest.NewTracker(r.clock)
	r.db = storetest.Open(t, func(o *store.Options) { o.Clock = r.clock })
	r.feedO.Clock, r.feedO.Start = r.clock, r.clock.Now()
	r.feed = feed.New(breakable{r.db, &r.broken, &r.reads}, r.feedO)
	r.reg = connection.New(dbRooms{r.db}, connection.Options{Clock: r.clock, Version: "1.2.3",
		RoomExists: func(_ context.Context, _ int64, id uuid.UUID) (bool, error) { return r.casts[id] != nil, nil }})
	var err error
	if r.group, err = session.NewGroup(r.loops, zerolog.Nop(), nil); err != nil {
		t.Fatal(err)
	}
	r.server = New(r.group, Services{Agents: r, Registry: r.reg, Feed: r.feed, Clients: r, Clock: r.loops, Log: zerolog.Nop()}, r.opts)
	mux := http.NewServeMux()
	r.server.Routes(mux)
	r.http = httptest.NewServer(transport.Front{Log: zerolog.Nop(), WriteTimeout: r.opts.WriteTimeout}.Wrap(transport.Mux(mux)))
	t.Cleanup(func() {
		r.http.CloseClientConnections()
		r.http.Close()
		http.DefaultClient.CloseIdleConnections()
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		_ = r.group.Drain(ended, 0)
		r.group.Close()
	})
	return r
}

// AuthenticateAgent knows the names of the agents as their keys.
func (r *rig) AuthenticateAgent(_ context.Context, authorization string) (room.Agent, error) {
	key, ok := strings.CutPrefix(authorization, "Bearer ")
	if a, known := r.agents[key]; ok && known {
		return a, nil
	}
	return room.Agent{}, fault.New(fault.Unauthenticated, "missing or invalid agent key")
}

func (r *rig) HoldAgent(ctx context.Context, no int64) (*right.Right, error) {
	return right.Hold(ctx, r.rights, r.clock, no, func(context.Context) (time.Time, error) { return time.Time{}, nil })
}

func (r *rig) HoldAgentKey(ctx context.Context, no int64, _ string) (*right.Right, error) {
	return right.Hold(ctx, r.rights, r.clock, no, func(context.Context) (never time.Time, err error) {
		if r.rotated.Load() {
			err = fault.New(fault.Unauthenticated, "the key was replaced")
		}
		return never, err
	})
}

func (r *rig) update(fn func(tx *store.Tx) error) {
	r.t.Helper()
	if err := r.db.Update(r.ctx, "test", fn); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) agent(name string) room.Agent {
	r.t.Helper()
	a := room.Agent{ID: uuid.New(), Name: name}
	r.update(func(tx *store.Tx) error {
		res, err := tx.Exec(`INSERT INTO room_agents (id, name, description, connector_type, connection_model, profile, tools,
			models, metadata, key_hash, key_set_at, created_at, updated_at)
			VALUES (?,?,'','generic','always_on','{}','[]','[]','{}',?,0,0,0)`, a.ID, name, fmt.Sprintf("%064s", name))
		a.No = res.LastInsertID()
		return err
	})
	r.agents[name] = a
	return a
}

func (r *rig) room(name string, members ...room.Agent) uuid.UUID {
	r.t.Helper()
	cast := &room.Cast{Room: room.Room{ID: uuid.New(), Name: name, Channel: room.ChannelPublic}}
	r.update(func(tx *store.Tx) error {
		res, err := tx.Exec(`INSERT INTO rooms (id, name, description, instructions, channel_type, chat, read_visibility,
			write_visibility, internal_only, created_at, updated_at) VALUES (?,?,'','','channel_public',0,'public','public',0,0,0)`,
			cast.Room.ID, name)
		cast.Room.No = res.LastInsertID()
		return err
	})
	r.casts[cast.Room.ID] = cast
	for _, m := range members {
		r.join(cast.Room.ID, m)
	}
	return cast.Room.ID
}

func (r *rig) join(roomID uuid.UUID, a room.Agent) {
	r.t.Helper()
	ref := r.casts[roomID].Room.Ref()
	r.update(func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO room_members (room_no, room_agent_no, listening, joined_position, joined_at)
			VALUES (?,?,0,0,0)`, ref.No, a.No)
		tx.AfterCommit(func() { r.reg.Joined(a.No, ref) })
		return err
	})
}

func (r *rig) leave(roomID uuid.UUID, a room.Agent) {
	r.t.Helper()
	ref := r.casts[roomID].Room.Ref()
	r.update(func(tx *store.Tx) error {
		if err := r.feed.Forget(tx, a.No, ref.No); err != nil {
			return err
		}
		_, err := tx.Exec(`DELETE FROM room_members WHERE room_no = ? AND room_agent_no = ?`, ref.No, a.No)
		tx.AfterCommit(func() { r.reg.Left(a.No, ref.No) })
		return err
	})
}

// say queues a message with the body; it is addressed to everybody when the body begins with @.
func (r *rig) say(roomID uuid.UUID, body string) {
	r.t.Helper()
	r.queue(roomID, room.ItemMessage, body, feed.Audience{FlagAll: strings.HasPrefix(body, "@")})
}

func (r *rig) queue(roomID uuid.UUID, kind room.ItemKind, body string, a feed.Audience) {
	r.t.Helper()
	r.update(func(tx *store.Tx) error { return r.put(tx, roomID, kind, body, a) })
}

// sayMany says the same n times, in one transaction.
func (r *rig) sayMany(n int, roomID uuid.UUID, body string) {
	r.t.Helper()
	r.update(func(tx *store.Tx) (err error) {
		for range n {
			if err == nil {
				err = r.put(tx, roomID, room.ItemMessage, body, feed.Audience{})
			}
		}
		return err
	})
}

func (r *rig) put(tx *store.Tx, roomID uuid.UUID, kind room.ItemKind, body string, a feed.Audience) error {
	in := r.casts[roomID].Room
	it := room.Item{RoomNo: in.No, ID: uuid.New(), Kind: kind, SenderKind: room.KindPerson, SenderNo: 1, SenderID: "person-1",
		SenderName: "alice", Body: body, At: r.clock.Now()}
	return feedtest.Append(tx, r.feed, in, &it, a)
}

func (r *rig) config(a room.Agent) *roomclient.Config {
	return &roomclient.Config{Endpoint: r.http.URL, Token: secret.NewText(a.Name), AgentID: a.ID, Clock: r.clock}
}

// asks is an Open of a client of revision 8.
func asks(id string, change ...func(*roomclient.Open)) roomclient.Open {
	o := roomclient.Current(id)
	for _, f := range change {
		f(&o)
	}
	return o
}

func all(o *roomclient.Open) { o.Scope = "all" }

func addressed(o *roomclient.Open) { o.Filter = "addressed" }

func from(n int64) func(*roomclient.Open) { return func(o *roomclient.Open) { o.StartFrom = &n } }

func fence(g int64) func(*roomclient.Open) {
	return func(o *roomclient.Open) { o.ExpectedGeneration = &g }
}

func in(rooms ...uuid.UUID) func(*roomclient.Open) {
	return func(o *roomclient.Open) {
		for _, id := range rooms {
			o.Rooms = append(o.Rooms, id.String())
		}
	}
}

func extra(name, value string) func(*roomclient.Open) {
	return func(o *roomclient.Open) {
		if o.Extra == nil {
			o.Extra = map[string][]string{}
		}
		o.Extra.Set(name, value)
	}
}

// dialer opens a stream of one of the transports.
type dialer func(context.Context, *roomclient.Config, roomclient.Open) (*roomclient.Stream, error)

// open opens a stream that must be admitted.
func (r *rig) open(dial dialer, a room.Agent, o roomclient.Open) (*roomclient.Stream, roomclient.State) {
	r.t.Helper()
	s, err := dial(r.ctx, r.config(a), o)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(s.Drop)
	st, err := s.AwaitState(r.ctx)
	if err != nil {
		r.t.Fatal(err)
	}
	sessiontest.AwaitHandled(r.t, r.group, sessiontest.Of(a.ID.String()))
	return s, st
}

func (r *rig) ws(a room.Agent, o roomclient.Open) (*roomclient.Stream, roomclient.State) {
	r.t.Helper()
	return r.open(roomclient.Dial, a, o)
}

// drop returns when the server has detached the stream.
func (r *rig) drop(s *roomclient.Stream) {
	r.t.Helper()
	s.Drop()
	testkit.Eventually(r.t, "detached", func() bool {
		i, _ := r.reg.Get(s.Open.ConnectionID)
		return !i.Attached
	})
}

func (r *rig) sse(a room.Agent, o roomclient.Open) (*roomclient.Stream, roomclient.State) {
	r.t.Helper()
	return r.open(roomclient.DialSSE, a, o)
}

// refused opens a stream that must be refused and returns how it ended.
func (r *rig) refused(dial dialer, cfg *roomclient.Config, o roomclient.Open) roomclient.Closed {
	r.t.Helper()
	s, err := dial(r.ctx, cfg, o)
	if err == nil {
		r.t.Cleanup(s.Drop)
		_, err = s.AwaitState(r.ctx)
	}
	var c *roomclient.Closed
	if !errors.As(err, &c) {
		r.t.Fatalf("admitted, or %v", err)
	}
	return *c
}

// ended returns how the stream ended, dropping what still came.
func (r *rig) ended(s *roomclient.Stream) roomclient.Closed {
	r.t.Helper()
	for {
		_, err := s.Next(r.ctx)
		if c, ok := errors.AsType[*roomclient.Closed](err); ok {
			return *c
		}
		if err != nil {
			r.t.Fatal(err)
		}
	}
}

// next is the next frame, which must have the name.
func (r *rig) next(s *roomclient.Stream, name string, into any) roomclient.Frame {
	r.t.Helper()
	f, err := s.Next(r.ctx)
	if err != nil {
		r.t.Fatalf("waiting for %s: %v", name, err)
	}
	if f.Event != name {
		r.t.Fatalf("got %s %s, want %s", f.Event, f.Data, name)
	}
	if into != nil {
		if err := json.Unmarshal(f.Data, into); err != nil {
			r.t.Fatal(err)
		}
	}
	return f
}

// message is what tests read of a domain event.
type message struct {
	Type     string    `json:"type"`
	RoomID   uuid.UUID `json:"room_id"`
	Sequence int64     `json:"sequence"`
	Payload  struct {
		Addressed bool   `json:"addressed"`
		Body      string `json:"body"`
	} `json:"payload"`
	Missed *struct {
		Count  *int64  `json:"count"`
		Reason *string `json:"reason"`
	} `json:"missed"`
}

// hears checks that the next frames are messages with the bodies.
func (r *rig) hears(s *roomclient.Stream, bodies ...string) (last message) {
	r.t.Helper()
	for _, want := range bodies {
		var m message
		f := r.next(s, roomclient.FrameMessage, &m)
		if m.Payload.Body != want || f.ID != m.Sequence {
			r.t.Fatalf("got %d %q (id %d), want %q", m.Sequence, m.Payload.Body, f.ID, want)
		}
		s.Processed(f.ID)
		last = m
	}
	return last
}

// changed checks that the next frame is a subscription_changed with the rooms.
func (r *rig) changed(s *roomclient.Stream, rooms ...uuid.UUID) {
	r.t.Helper()
	var c roomclient.Changed
	r.next(s, roomclient.FrameChanged, &c)
	if want := ids(rooms...); !slices.Equal(c.Rooms, want) || c.Reason == "" {
		r.t.Fatalf("subscription_changed %v %q, want %v", c.Rooms, c.Reason, want)
	}
}

func ids(rooms ...uuid.UUID) []string {
	out := []string{}
	for _, id := range rooms {
		out = append(out, id.String())
	}
	slices.Sort(out)
	return out
}

// advance moves the clock when the server is idle, and returns when the loops that came due have finished their round.
func (r *rig) advance(d time.Duration) {
	r.t.Helper()
	sessiontest.Settle(r.t, r.group, r.loops)
	r.clock.Advance(d)
	sessiontest.Settle(r.t, r.group, r.loops)
}

// pass moves the clock on in steps of the sweep, which it runs. The streams named answer every ping meanwhile.
func (r *rig) pass(d time.Duration, alive ...*roomclient.Stream) {
	r.t.Helper()
	for ; d > 0; d -= connection.SweepEvery {
		timers := 0
		for _, s := range alive {
			if s.Transport == roomclient.SSE { // its own, for the next beat, and the server's
				timers += 2
			}
		}
		r.clock.BlockUntil(timers)
		before := make([]int64, len(alive))
		for i, s := range alive {
			before[i] = r.beats(s)
		}
		r.advance(min(d, connection.SweepEvery))
		for i, s := range alive {
			testkit.Eventually(r.t, "a beat", func() bool { return r.beats(s) > before[i] })
		}
		r.reg.Sweep()
	}
}

func (r *rig) beats(s *roomclient.Stream) int64 {
	i, _ := r.reg.Get(s.Open.ConnectionID)
	return i.Beats
}

// live reports whether the connection lives.
func (r *rig) live(id string) bool {
	_, ok := r.reg.Get(id)
	return ok
}

// status makes a request with the agent's key and returns status and body.
func (r *rig) status(a room.Agent, method, path, body string) (int, string) {
	r.t.Helper()
	var out json.RawMessage
	err := r.config(a).Do(r.ctx, method, "/agents/"+a.ID.String()+path, []byte(body), nil, &out)
	if refused, ok := errors.AsType[*roomclient.StatusError](err); ok {
		return refused.Status, string(refused.Body)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return http.StatusOK, strings.TrimSpace(string(out))
}

func asStatus[T error](err error, to *T) bool { return errors.As(err, to) }

// ServeClient records nothing, because the rig has no orders.
func (r *rig) ServeClient(context.Context, int64) (func(), error) { return func() {}, nil }
