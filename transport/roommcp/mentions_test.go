package roommcp_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
)

// inBothVersions runs a test with hosts that have sessions, and with hosts of the newest version, which has none.
func inBothVersions(t *testing.T, test func(*testing.T, *rig)) {
	for name, version := range map[string]string{"sessions": withSessions, "newest": ""} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.version = version
			test(t, r)
		})
	}
}

// gets wants exactly these messages from a wait, and no gap.
func (h *host) gets(want ...string) waited {
	h.r.t.Helper()
	got := h.now()
	if !slices.Equal(got.bodies(), want) || got.Gap != nil {
		h.r.t.Fatalf("got %q and gap %v, want %q", got.bodies(), got.Gap, want)
	}
	return got
}

func (r *rig) listening() bool {
	return r.conns.Status(r.fox.No, room.SessionAddressable, 0) == room.StatusLive
}

func (r *rig) stopListening() {
	r.t.Helper()
	testkit.Eventually(r.t, "not listening", func() bool {
		r.tick(1)
		return !r.listening()
	})
}

func TestKeptMentionsReachANewSessionOnce(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		r.say(r.room, "@fox one")
		r.say(r.room, "chatter")
		r.say(r.den, "@fox two")
		r.say(r.den, "@fox three")
		h := r.host("fox", false)
		if got := h.gets("@fox one", "@fox two", "@fox three"); got.Names[r.den] != "den" || !strings.Contains(got.Notice, "room_id") {
			t.Errorf("%+v", got)
		}
		if lost := h.wait(map[string]any{"timeout_seconds": 0, "after": 0}); len(lost.Events) != 3 || len(lost.Redelivered) != 3 {
			t.Errorf("asked for again: %v", lost.bodies())
		}
		h.must("post_message", map[string]any{"room_id": "ops", "body": "done"})
		h.must("send_file", map[string]any{"room_id": "den", "filename": "a.txt", "content": "done"})
		r.host("fox", false).gets()
		r.ok("close", h.Close())
		testkit.Eventually(t, "closed", func() bool { return r.server.Sessions() == 1 })
		r.say(r.den, "@fox four")
		r.host("fox", false).gets("@fox four")
	})
}

func TestABacklogComesInPages(t *testing.T) {
	r := newRig(t)
	for range 4 {
		r.say(r.room, "@fox "+strings.Repeat("x", 10<<10))
	}
	h := r.host("fox", false)
	first := h.now()
	second := h.wait(map[string]any{"timeout_seconds": 0, "after": first.Cursor})
	if len(first.Events) != 3 || !first.More || len(second.Events) != 1 || second.More {
		t.Errorf("%d events, more %v, then %d, more %v", len(first.Events), first.More, len(second.Events), second.More)
	}
	h.gets()
}

func TestHostsAtOnceNeverShareAMention(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		var hosts []*host
		for _, r.client = range []string{"one", "two", "three"} {
			hosts = append(hosts, r.host("fox", false))
		}
		for round := range 10 {
			body := fmt.Sprint("@fox ", round)
			r.say(r.room, body)
			got := make([][]string, len(hosts))
			var all sync.WaitGroup
			for i, h := range hosts {
				all.Go(func() { got[i] = h.now().bodies() })
			}
			if all.Wait(); !slices.Equal(slices.Concat(got...), []string{body}) {
				t.Fatalf("round %d: %q", round, got)
			}
			hosts[slices.IndexFunc(got, func(b []string) bool { return len(b) > 0 })].must("post_message", map[string]any{"room_id": "ops", "body": "done"})
		}
	})
}

func TestAMentionIsLeftToWhoeverListensInItsRoom(t *testing.T) {
	r := newRig(t)
	owner, other := r.host("fox", false), r.host("fox", false)
	owner.enter(r.room)
	owner.gets()
	r.say(r.room, "@fox one")
	other.gets()
	owner.gets("@fox one")
	r.say(r.room, "@fox two")
	testkit.Eventually(t, "the owner has stopped listening", func() bool {
		r.clk.BlockUntil(2)
		r.clk.Advance(connection.BeatEvery)
		return slices.Equal(other.now().bodies(), []string{"@fox two"})
	})

	r.say(r.den, "@fox before the socket")
	head, err := r.feed.Head(r.ctx, r.fox.No)
	r.ok("head", err)
	socket, err := r.conns.Attach(r.ctx, connection.Request{AgentNo: r.fox.No, ConnectionID: "socket", Transport: connection.WebSocket,
		Scope: connection.ScopeAll, Filter: connection.FilterAll, After: head}, nil)
	r.ok("socket", err)
	r.say(r.den, "@fox written")
	r.say(r.den, "@fox never written")
	other.gets("@fox before the socket")
	socket.Wrote(head + 1)
	r.conns.CloseConnection(r.fox.No, "socket", "done")
	other.gets("@fox never written")
}

// The official client says so when it gives a call up. A killed one only drops the connection.
func TestAHostKilledInAWaitTakesNothing(t *testing.T) {
	r := newRig(t)
	h := r.host("fox", false)
	h.enter(r.room)
	ctx, kill := context.WithCancel(r.ctx)
	defer kill()
	q, err := http.NewRequestWithContext(ctx, "POST", r.http.URL+"/mcp", strings.NewReader(
		`{"jsonrpc":"2.0","id":"w","method":"tools/call","params":{"name":"wait_for_messages","arguments":{"timeout_seconds":50}}}`))
	r.ok("request", err)
	q.Header = http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}, "Mcp-Session-Id": {h.ID()}}
	go func() {
		if res, err := (bearer{r.keys["fox"]}).RoundTrip(q); err == nil {
			_, _ = io.Copy(io.Discard, res.Body)
			_ = res.Body.Close()
		}
	}()
	for range 10 {
		r.clk.BlockUntil(2)
		r.clk.Advance(connection.BeatEvery)
	}
	if r.clk.BlockUntil(2); !r.listening() {
		t.Error("not listening in a long wait")
	}
	kill()
	testkit.Eventually(t, "the wait has ended while the clock stands still", func() bool {
		res, _ := h.call("wait_for_messages", map[string]any{"timeout_seconds": 0})
		return !res.IsError
	})
	r.say(r.room, "@fox one")
	r.stopListening()
	r.host("fox", false).gets("@fox one")
}

func TestListeningEndsSecondsAfterTheWait(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		h := r.host("fox", false)
		if h.enter(r.room); r.listening() {
			t.Error("listening before a wait")
		}
		h.gets()
		if r.tick(4); !r.listening() {
			t.Error("not listening between two waits")
		}
		if r.tick(1); r.listening() {
			t.Error("listening ten seconds after the wait")
		}
		h.must("post_message", map[string]any{"body": "the room is still mine"})
	})
}

func TestDroppedMentionsAreAGapOnce(t *testing.T) {
	for _, chatter := range []int{20, 90} { // past the cap, and also removed
		r := newRig(t)
		r.say(r.room, "@fox handled")
		h := r.host("fox", false)
		h.gets("@fox handled")
		h.gets()
		r.say(r.den, "@fox lost")
		for range chatter {
			r.say(r.room, "chatter")
		}
		r.say(r.room, "@fox kept")
		h = r.host("fox", false)
		if got := h.now(); got.Gap == nil || !slices.Equal(got.Gap.Rooms, []uuid.UUID{r.den}) || len(got.Events) != 1 {
			t.Errorf("after %d: gap %+v, %q", chatter, got.Gap, got.bodies())
		}
		h.gets()
		r.host("fox", false).gets()
	}
}
