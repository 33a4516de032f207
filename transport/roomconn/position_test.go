package roomconn

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"signalbox/transport/sim/roomclient"
)

var dialers = map[string]dialer{"websocket": roomclient.Dial, "sse": roomclient.DialSSE}

func declaring(speaks, accepts int) func(*roomclient.Open) {
	return func(o *roomclient.Open) { o.Protocol, o.ProtocolAccepts = speaks, accepts }
}

// at checks the name and the position of the next frame.
func (r *rig) at(s *roomclient.Stream, name string, want position) {
	r.t.Helper()
	var got struct{ Position position }
	if f := r.next(s, name, &got); !maps.Equal(got.Position, want) || (got.Position == nil) != (want == nil) {
		r.t.Fatalf("got %s, want the position %v", f.Data, want)
	}
}

func TestRevision9ResumesByPosition(t *testing.T) {
	r := newRig(t)
	for via, dial := range dialers {
		a := r.agent(via)
		x := r.room(via, a)
		open := func(startAt string, revision int, want position) *roomclient.Stream {
			t.Helper()
			s, err := dial(r.ctx, r.config(a), asks(via, all, declaring(revision, revision), from(0), extra("start_at", startAt)))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(s.Drop)
			r.at(s, roomclient.FrameState, want)
			return s
		}
		start := func(n int64) position { return position{"s": n, "r:" + x.String(): 0} }
		r.say(x, "before")
		r.drop(open("head", 9, start(1)))
		r.sayMany(2, x, "meanwhile")
		s := open(`{"s":1,"r:x":5}`, 9, start(1))
		r.at(s, roomclient.FrameMessage, position{"s": 2})
		r.at(s, roomclient.FrameMessage, position{"s": 3})
		r.at(open(`{"s":1}`, 8, start(1)), roomclient.FrameMessage, nil)
		open(`{}`, 9, start(3))
		r.next(open(`{"s":99}`, 9, position{}), roomclient.FrameGap, nil)
		if _, st := r.open(dial, a, asks(via, declaring(9, 9))); st.Protocol != 9 {
			t.Errorf("%s: revision %d is in force", via, st.Protocol)
		}
		if _, body := r.status(a, "GET", "/events?protocol=9&start_at=%7B%22s%22:2%7D", ""); !strings.Contains(body, `"position":{"s":3}`) {
			t.Errorf("a poll got %s", body)
		}
		for _, bad := range []string{`{"x":1}`, `{"s":-1}`, `{"s":true}`, `{"s":1.5}`, `{"s":null}`, `{"r:x":"1"}`, `[`, `null`, `3`} {
			got := r.refused(dial, r.config(a), asks(via, extra("start_at", bad))).Refused
			if got.Status != 400 || !strings.Contains(got.Message(), "start_at") {
				t.Errorf("%s, %s: %d %s", via, bad, got.Status, got.Detail)
			}
		}
	}
}

func TestRefusedRevisionNamesTheSideToChange(t *testing.T) {
	r := newRig(t)
	a := r.agent("bot")
	for want, offer := range map[string][2]int{"upgrade Signalbox": {10, 10}, "upgrade the client": {-1, -1}, "correct the client": {5, 6}} {
		got := r.refused(roomclient.Dial, r.config(a), asks("c", declaring(offer[0], offer[1]))).Refused
		if got.Status != 409 || !strings.Contains(got.Message(), want) {
			t.Errorf("%v: %d %s, want %q", offer, got.Status, got.Detail, want)
		}
	}
}

func TestSubscribeNeedsNoGeneration(t *testing.T) {
	r := newRig(t)
	a := r.agent("bot")
	x := r.room("x", a)
	for via, dial := range dialers {
		for revision := range 10 {
			id := fmt.Sprint(via, revision)
			s, _ := r.open(dial, a, asks(id, declaring(revision, revision)))
			body := fmt.Sprintf(`{"connection_id":%q,"room_id":%q,"takeover":true}`, id, x)
			if status, answer := r.status(a, "POST", "/connection/subscribe", body); status != 200 {
				t.Fatalf("%s: %d %s", id, status, answer)
			}
			r.changed(s, x)
		}
	}
}
