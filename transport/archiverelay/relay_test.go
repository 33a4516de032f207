package archiverelay

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/gorilla/websocket"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/rs/zerolog"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/session"
)

var source, target, route, otherRoute = uuid.New(), uuid.New(), uuid.New(), uuid.New()

type rig struct {
	*Relay
	t       *testing.T
	address string
	group   *session.Group
	clock   *clock.Fake
	removed atomic.Bool
}

var must = testkit.NoError

func newRig(t *testing.T) *rig {
	group, err := session.NewGroup(clock.System(), zerolog.Nop(), prometheus.NewRegistry())
	must(t, err)
	r := &rig{t: t, group: group, clock: clock.NewFake(time.Unix(1e9, 0))}
	r.Relay = New(group, Services{Clock: r.clock, Authentic: func(token []byte) bool { return string(token) == "right" },
		Side: func(_ context.Context, daemon, _ uuid.UUID) (pb.ParticipantRole, error) {
			switch {
			case r.removed.Load():
			case daemon == source:
				return pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE, nil
			case daemon == target:
				return pb.ParticipantRole_PARTICIPANT_ROLE_TARGET, nil
			}
			return 0, fault.New(fault.NotFound, "no such route")
		}})
	server := httptest.NewServer(r)
	r.address = server.Listener.Addr().String()
	t.Cleanup(func() {
		for _, s := range group.Sessions() {
			<-s.Done()
		}
		group.Close()
		server.Close()
	})
	return r
}

func (r *rig) call(token, daemon string, route uuid.UUID) (*websocket.Conn, int) {
	dialer := websocket.Dialer{Subprotocols: []string{Subprotocol}}
	ws, resp, err := dialer.Dial("ws://"+r.address+Path+"?daemon="+daemon+"&route="+route.String(),
		http.Header{"Authorization": {"Bearer " + base64.RawURLEncoding.EncodeToString([]byte(token))}})
	if resp == nil {
		r.t.Fatal(err)
	}
	if ws != nil {
		r.t.Cleanup(func() { _ = ws.Close() })
	}
	return ws, resp.StatusCode
}

func (r *rig) join(daemon, route uuid.UUID) *websocket.Conn {
	ws, _ := r.call("right", daemon.String(), route)
	return ws
}

func (r *rig) passes(from, to *websocket.Conn, text string) {
	r.t.Helper()
	must(r.t, from.WriteMessage(websocket.BinaryMessage, []byte(text)))
	if typ, got, err := to.ReadMessage(); err != nil || typ != websocket.BinaryMessage || string(got) != text {
		r.t.Fatalf("%q, %v", got, err)
	}
}

func (r *rig) closes(ws *websocket.Conn, code int) {
	r.t.Helper()
	_, data, err := ws.ReadMessage()
	if closed, ok := errors.AsType[*websocket.CloseError](err); !ok || closed.Code != code {
		r.t.Errorf("%q, %v, want the close code %d", data, err, code)
	}
}

func TestStrangersGetNoSocket(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		token, daemon string
		status        int
	}{{"wrong", source.String(), 401}, {"", source.String(), 401}, {"right", uuid.NewString(), 404}, {"right", "nas", 422}} {
		if _, status := r.call(c.token, c.daemon, route); status != c.status {
			t.Errorf("%+v: %d", c, status)
		}
	}
	if n := testutil.ToFloat64(r.metrics.calls.WithLabelValues("token")); n != 2 {
		t.Errorf("%v are counted", n)
	}
}

func TestEndsOfOneRouteAreJoined(t *testing.T) {
	r := newRig(t)
	elsewhere, b := r.join(source, otherRoute), r.join(target, route)
	must(t, b.WriteMessage(websocket.BinaryMessage, []byte("early")))
	r.clock.BlockUntil(1)
	a := r.join(source, route)
	if _, got, err := a.ReadMessage(); err != nil || string(got) != "early" {
		t.Fatalf("%q, %v", got, err)
	}
	r.passes(r.join(target, otherRoute), elsewhere, "other")

	// More than the queue holds, and a goodbye behind it: all comes, in order.
	go func() {
		for i := range 100 {
			_ = a.WriteMessage(websocket.BinaryMessage, bytes.Repeat([]byte{byte(i)}, maxMessage))
		}
		_ = a.WriteMessage(websocket.CloseMessage, websocket.FormatCloseMessage(1000, ""))
	}()
	for i := range 100 {
		if _, got, err := b.ReadMessage(); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{byte(i)}, maxMessage)) {
			t.Fatalf("message %d: %v", i, err)
		}
	}
	r.closes(b, 1000)
	if n := testutil.ToFloat64(r.metrics.bytes); n < 100*maxMessage {
		t.Errorf("%v bytes are counted", n)
	}
}

func TestWhatEndsASocket(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(r *rig, ws *websocket.Conn) error
		code int
	}{
		"text": {func(_ *rig, ws *websocket.Conn) error { return ws.WriteMessage(websocket.TextMessage, []byte("{}")) }, 4400},
		"a large message": {func(_ *rig, ws *websocket.Conn) error {
			return ws.WriteMessage(websocket.BinaryMessage, make([]byte, maxMessage+1))
		}, 1009},
		"a removed route": {func(r *rig, ws *websocket.Conn) error {
			r.removed.Store(true)
			r.clock.Advance(askAgain)
			return ws.WriteMessage(websocket.BinaryMessage, []byte("not passed on"))
		}, 4403},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			a, b := r.join(source, route), r.join(target, route)
			r.passes(a, b, "joined")
			must(t, c.do(r, a))
			r.closes(a, c.code)
			r.closes(b, 1000)
		})
	}
	t.Run("no source", func(t *testing.T) {
		r := newRig(t)
		b := r.join(target, route)
		must(t, b.WriteMessage(websocket.BinaryMessage, []byte("hello")))
		r.clock.BlockUntil(1)
		r.clock.Advance(pairWait)
		r.closes(b, 4408)
	})
	t.Run("a newer socket of the source, and a drain", func(t *testing.T) {
		r := newRig(t)
		old := r.join(source, route)
		must(t, old.WriteMessage(websocket.BinaryMessage, []byte("waits")))
		r.clock.BlockUntil(1)
		a := r.join(source, route)
		r.closes(old, 4409)
		must(t, r.group.Drain(t.Context(), 0))
		r.closes(a, 4503)
	})
}
