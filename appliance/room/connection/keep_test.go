package connection_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/identity"
	"signalbox/store"
	"signalbox/store/storetest"
)

// durable is a registry on a real database, with nothing that saves in the background. Agents 1 and 2 are in rooms 1 to 3,
// and room 1 has the role chair.
type durable struct {
	*connection.Registry
	store.Lane
	t      *testing.T
	db     *store.DB
	clock  *clock.Fake
	full   bool // writes fail
	writes int
}

func roomID(no int) uuid.UUID { return uuid.UUID{15: byte(no)} }

func newDurable(t *testing.T) *durable {
	t.Parallel()
	d := &durable{t: t, db: storetest.Open(t), clock: clock.NewFake(time.Unix(1_800_000_000, 0).UTC())}
	d.Lane = d.db
	d.exec(`INSERT INTO people (id, kind, name, email, role, sessions_after, created_at, updated_at)
			VALUES (randomblob(16), 'person', 'Ann', 'ann@example.com', 'user', 0, 0, 0);
		INSERT INTO room_agents (id, name, owner_no, description, connector_type, connection_model, profile, tools, models, metadata,
				key_hash, key_set_at, created_at, updated_at)
			SELECT randomblob(16), column1, 1, '', '', 'always_on', '{}', '[]', '[]', '{}', hex(randomblob(32)), 0, 0, 0
			FROM (VALUES ('one'), ('two'));
		INSERT INTO rooms (id, name, description, instructions, channel_type, chat, read_visibility, write_visibility, internal_only,
				created_at, updated_at)
			SELECT unhex(format('%032d', column1)), 'room', '', '', 'group', 0, 'public', 'public', 0, 0, 0 FROM (VALUES (1), (2), (3));
		INSERT INTO room_members SELECT room_no, room_agent_no, NULL, 0, 0, 0 FROM rooms, room_agents;
		INSERT INTO room_roles VALUES (1, 1, 'chair', 1, '', 0, 0)`)
	d.start()
	return d
}

func (d *durable) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *durable) done(_ any, err error) { d.t.Helper(); d.must(err) }

func (d *durable) exec(sql string) {
	d.t.Helper()
	d.must(d.db.Update(d.t.Context(), "test", func(tx *store.Tx) error { _, err := tx.Exec(sql); return err }))
}

func (d *durable) Update(ctx context.Context, op string, fn func(*store.Tx) error) error {
	if d.writes++; d.full {
		return errors.New("disk full")
	}
	return d.Lane.Update(ctx, op, fn)
}

func (d *durable) AgentRooms(ctx context.Context, no int64) (refs []room.Ref, err error) {
	err = d.View(ctx, func(tx store.Reader) error { refs, err = identity.RoomsOfAgent(tx, no); return err })
	return refs, err
}

// start abandons the registry, as a crash does, and revives another.
func (d *durable) start() {
	d.t.Helper()
	d.Registry = connection.New(d, connection.Options{Clock: d.clock, Store: d, Epoch: d.db.Epoch()})
	d.must(d.Revive(d.t.Context()))
}

func (d *durable) try(agentNo int64, id string, expected *int64, rooms ...uuid.UUID) (*connection.Stream, error) {
	return d.Attach(d.t.Context(), connection.Request{AgentNo: agentNo, ConnectionID: id, Transport: connection.WebSocket,
		Scope: connection.ScopeAll, Filter: connection.FilterAll, Rooms: rooms, ExpectedGeneration: expected}, nil)
}

// chair opens connection a of agent 1 with room 1 and its role.
func (d *durable) chair() *connection.Stream {
	d.t.Helper()
	s, err := d.try(1, "a", nil, roomID(1))
	d.must(err)
	d.must(d.AssumeRole(1, "a", roomID(1), "chair", true))
	return s
}

func (d *durable) pass(seconds int) {
	for range seconds {
		d.clock.Advance(time.Second)
		d.Sweep()
	}
}

// holds compares who holds what: connections, their claims as a1, placements as a1=s, and roles as chair:AGENT.
func (d *durable) holds(want string) {
	d.t.Helper()
	var got []string
	for _, i := range d.All() {
		got = append(got, i.ConnectionID)
		for _, id := range i.Rooms {
			got = append(got, fmt.Sprint(i.ConnectionID, id[15]))
		}
		for session, id := range i.Placements {
			got = append(got, fmt.Sprint(i.ConnectionID, id[15], "=", session))
		}
	}
	for no, role := range d.RoleHolders(1) {
		got = append(got, fmt.Sprint(role, ":", no))
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		d.t.Fatalf("held: %v, want [%s]", got, want)
	}
}

func TestWhatWasAnsweredSurvivesACrash(t *testing.T) {
	d := newDurable(t)
	after := func(want string) { t.Helper(); d.start(); d.holds(want) }
	d.chair()
	after("a a1 chair:1")
	d.done(d.Subscribe(t.Context(), 1, "a", nil, roomID(2), false))
	after("a a1 a2 chair:1")
	d.done(d.Unsubscribe(1, "a", nil, roomID(1)))
	after("a a2 chair:1")
	d.done(d.Place(1, "a", nil, map[string]uuid.UUID{"s": roomID(2)}))
	after("a a2 a2=s chair:1")
	d.done(d.Connect(1, "a", "s", roomID(3)))
	after("a a3 a3=s chair:1")
	d.done(d.try(1, "b", nil, roomID(3)))
	after("a b b3 chair:1")
	s, err := d.Attach(t.Context(), connection.Request{AgentNo: 1, ConnectionID: "a", Transport: connection.SSE,
		Scope: connection.ScopeAll, Filter: connection.FilterAll, Declared: connection.Declaration{Speaks: new(8)}}, nil)
	d.must(err)
	if lost := s.Pass().Released; len(lost) != 1 || lost[0].RoomID != roomID(3) || *lost[0].SessionID != "s" {
		t.Errorf("told of the loss before the crash: %+v", lost)
	}
	d.RenewLease(1, "a")
	d.CloseConnection(1, "a", "")
	after("b b3 chair:1")
	d.ReleaseRole(1)
	after("b b3")
	d.done(d.Attach(t.Context(), connection.Request{AgentNo: 1, ConnectionID: "m", Transport: "mcp", Scope: connection.ScopeSingle,
		Filter: connection.FilterAll, Rooms: []uuid.UUID{roomID(3)}}, nil))
	d.must(d.AssumeRole(1, "m", roomID(1), "chair", true))
	after("b chair:1 m m3")
	d.Evict("m", "")
	d.Evict("b", "")
	after("")
}

func TestReviveLeavesOutWhatHasEnded(t *testing.T) {
	d := newDurable(t)
	for _, c := range []struct{ change, want, undo string }{
		{`UPDATE room_roles SET name = 'Chair'`, "a a1", `UPDATE room_roles SET name = 'chair'`},
		{`DELETE FROM room_members WHERE room_no = 1`, "a", `INSERT INTO room_members VALUES (1, 1, NULL, 0, 0, 0)`},
		{`UPDATE people SET agents_suspended = 1`, "", `UPDATE people SET agents_suspended = 0`},
		{`DELETE FROM room_members; DELETE FROM room_agents`, "", `DELETE FROM people`},
	} {
		d.chair()
		for _, sql := range []string{c.change, c.undo} {
			d.exec(sql)
			d.start()
			d.holds(c.want)
		}
	}
}

func TestLivenessRunsOnlyWhileTheServerServes(t *testing.T) {
	d := newDurable(t)
	s := d.chair()
	s.SetCursor(7)
	s.Arrived()
	d.SetBaseline(1, 1, 4)
	d.SetRuntimeState(1, 1, "idle", map[string]bool{"reset": true})
	d.Stopping()
	d.pass(30)
	d.must(d.Close(t.Context()))
	d.clock.Advance(time.Hour)
	d.start()
	d.clock.Advance(3 * time.Second)
	d.Serving()
	d.pass(5)
	d.holds("a a1 chair:1")
	info, _ := d.Get("a")
	if at, _ := d.Baseline(1, 1); at != 4 || info.Cursor != 7 || info.Attached || !d.ControlCapabilities(1, 1)["reset"] {
		t.Errorf("baseline %d, capabilities %v, %+v", at, d.ControlCapabilities(1, 1), info)
	}
	d.done(d.try(2, "b", nil))
	d.clock.Advance(time.Second) // a has lapsed, and no sweep has seen it
	d.must(d.AssumeRole(2, "b", roomID(1), "chair", true))
	d.start()
	d.holds("b chair:2")
}

func TestACrashFencesTheDisplacedAndNeverTheHolder(t *testing.T) {
	d := newDurable(t)
	displaced, holder := d.chair(), d.chair()
	writes := d.writes
	holder, err := d.try(1, "a", new(holder.Generation()), roomID(1))
	d.must(err)
	d.must(holder.Pong(0))
	if d.writes != writes {
		t.Error("resuming or a pong has written")
	}
	d.pass(1)
	d.start()
	if _, err := d.try(1, "a", new(displaced.Generation())); room.RefusedCode(err) != room.CodeTakenOver {
		t.Errorf("the displaced client: %v", err)
	}
	unread, err := d.try(1, "a", new(holder.Generation()), roomID(2))
	d.must(err)
	d.start() // before the client has read its new generation
	if s, err := d.try(1, "a", new(holder.Generation())); err != nil || s.Generation() <= unread.Generation() {
		t.Errorf("the holder: %+v, %v", s, err)
	}
}

func TestAFullDiskLetsAgentsReadAndSaysWhatIsNotSaved(t *testing.T) {
	d := newDurable(t)
	unavailable := func(_ any, err error) {
		t.Helper()
		if !fault.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want unavailable", err)
		}
	}
	d.done(d.try(2, "b", nil, roomID(1)))
	d.full = true
	d.done(d.try(1, "a", nil, roomID(1)))
	unavailable(nil, d.AssumeRole(1, "a", roomID(1), "chair", true))
	for range 2 { // a repeat changes nothing, and is no more saved than the first
		if s, err := d.Subscribe(t.Context(), 1, "a", nil, roomID(2), false); err != nil || !strings.Contains(s.Warning, "not saved") {
			t.Errorf("subscribe: %+v, %v", s, err)
		}
		if c, err := d.Connect(1, "a", "s", roomID(3)); err != nil || !strings.Contains(c.Warning, "not saved") {
			t.Errorf("connect: %+v, %v", c, err)
		}
		unavailable(d.Place(1, "a", nil, map[string]uuid.UUID{"s": roomID(3)}))
		unavailable(d.Unsubscribe(1, "a", nil, roomID(1)))
	}
	writes := d.writes
	if d.done(d.Unsubscribe(2, "b", nil, roomID(2))); d.writes != writes {
		t.Error("an agent that changed nothing waited for the write of another")
	}
	<-d.Unsaved()
	if err := d.Save(t.Context()); err == nil || len(d.Unsaved()) == 0 {
		t.Errorf("the failure must be told and tried again: %v", err)
	}
	d.full = false
	d.must(d.Save(t.Context()))
	d.start()
	d.holds("a a2 a3 a3=s b b1")
}

func TestARoleThatCannotMoveStaysWhereItWas(t *testing.T) {
	d := newDurable(t)
	d.chair()
	d.full = true
	d.done(d.try(1, "b", nil))
	err := d.AssumeRole(1, "b", roomID(1), "chair", true)
	if l, _ := d.HeldRole(1); err == nil || l.ConnectionID != "a" {
		t.Errorf("%+v, %v", l, err)
	}
	if _, _, err := d.ReleaseRole(1); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a release that a crash would undo: %v", err)
	}
}

func TestTheKeptCursorPassesNothingThatMayNotHaveArrived(t *testing.T) {
	d := newDurable(t)
	s := d.chair()
	s.SetCursor(7)
	d.must(s.Pong(3))
	d.must(d.Close(t.Context()))
	d.start()
	if info, _ := d.Get("a"); info.Cursor != 3 {
		t.Errorf("goes on after %d, and the client has confirmed 3", info.Cursor)
	}
}
