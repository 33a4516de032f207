package roomconn

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/transport/sim/roomclient"
)

// bareSocket opens a socket without the client, which would hide what these tests look at.
func (r *rig) bareSocket(a room.Agent, o roomclient.Open, header http.Header) *websocket.Conn {
	r.t.Helper()
	header.Set("Authorization", "Bearer "+a.Name)
	ws, resp, err := websocket.DefaultDialer.Dial(r.config(a).SocketURL(&o), header)
	testkit.NoError(r.t, err)
	r.t.Cleanup(func() { _ = ws.Close() })
	testkit.NoError(r.t, resp.Body.Close())
	testkit.NoError(r.t, ws.SetReadDeadline(time.Now().Add(testkit.Timeout)))
	return ws
}

// control reads the next frame, which must be a text with the name and without an id, and returns its data.
func (r *rig) control(ws *websocket.Conn, name string) json.RawMessage {
	r.t.Helper()
	kind, text, err := ws.ReadMessage()
	testkit.NoError(r.t, err)
	var frame map[string]json.RawMessage
	testkit.NoError(r.t, json.Unmarshal(text, &frame))
	if kind != websocket.TextMessage || string(frame["event"]) != `"`+name+`"` || frame["id"] != nil {
		r.t.Fatalf("got %s, want %s as a text without an id", text, name)
	}
	return frame["data"]
}

// Rooms B, G.1.
func TestASocketTakesNoSubprotocolAndNoLastEventID(t *testing.T) {
	r := newRig(t)
	a := r.agent("bot")
	x := r.room("x", a)
	r.sayMany(3, x, "before")

	ws := r.bareSocket(a, asks("c", in(x), from(1)), http.Header{"Sec-Websocket-Protocol": {"chat"}, "Last-Event-Id": {"2"}})
	if got := ws.Subprotocol(); got != "" {
		t.Errorf("the subprotocol %q was selected", got)
	}
	var state roomclient.State
	testkit.NoError(t, json.Unmarshal(r.control(ws, roomclient.FrameState), &state))
	if state.Cursor != 1 {
		t.Errorf("reading starts after %d, want start_from", state.Cursor)
	}
}

// Rooms D.1.
func TestControlFramesPassTheFilterAndHaveNoID(t *testing.T) {
	r := newRig(t)
	a := r.agent("bot")
	x := r.room("x", a)

	ws := r.bareSocket(a, asks("c", in(x), addressed, from(99)), http.Header{})
	r.control(ws, roomclient.FrameState)
	r.control(ws, roomclient.FrameGap)

	r.session("c")
	r.advance(connection.BeatEvery)
	r.control(ws, "ping")

	r.ws(a, asks("sibling", in(x)))
	r.control(ws, roomclient.FrameReleased)
	r.control(ws, roomclient.FrameChanged)

	r.reg.Evict("c", "enough")
	r.control(ws, roomclient.FrameEvicted)
}

// Rooms D.2.
func TestStateListsItsRoomsSorted(t *testing.T) {
	r := newRig(t)
	a := r.agent("bot")
	var rooms []uuid.UUID
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		rooms = append(rooms, r.room(name, a))
	}
	slices.Reverse(rooms)

	_, state := r.ws(a, asks("c", all, in(rooms...)))
	if want := ids(rooms...); !slices.Equal(state.Rooms, want) {
		t.Errorf("rooms %v, want %v", state.Rooms, want)
	}
}

// Rooms F.3, L: Switch documents both a refusal and a takeover.
func TestARoomNamedAtTheOpenIsTakenOver(t *testing.T) {
	for via, dial := range dialers {
		t.Run(via, func(t *testing.T) {
			r := newRig(t)
			a := r.agent("bot")
			x := r.room("x", a)
			holder, _ := r.ws(a, asks("holder", in(x)))

			taker, _ := r.open(dial, a, asks("taker", in(x)))
			var released roomclient.Released
			r.next(holder, roomclient.FrameReleased, &released)
			if released.RoomID != x.String() {
				t.Errorf("released %+v", released)
			}
			r.changed(holder)
			r.say(x, "hi")
			r.hears(taker, "hi")
		})
	}
}
