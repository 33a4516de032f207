package e2e

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/appliancetest"
	"signalbox/transport/sim/roomclient"
)

// tooLate is said after a right has ended.
const tooLate = "said too late"

// rightsRig is a server with a room, an agent and an API key. Its clock stands still, so no periodic look ends a stream.
type rightsRig struct {
	*appliancetest.Server
	t      *testing.T
	bot    *roomclient.Config
	room   string
	key    struct{ ID, Token string }
	person struct{ ID string }
	cookie http.Header
}

func newRightsRig(t *testing.T) *rightsRig {
	r := &rightsRig{t: t, Server: appliancetest.Start(t, appliancetest.WithFakeClock(time.Now().Truncate(time.Second)))}
	r.bot = enlist(r.Server, "bot")
	r.room = seats(r.Server, "plaza", r.bot)
	r.NewProject("shop")
	r.Do("POST", "/api-keys", map[string]any{"name": "reader", "role": "viewer", "expires_in_days": 1,
		"scopes": append(access.DefaultScopes(access.Viewer), "rooms:read")}, http.StatusCreated, &r.key)
	return r
}

// path fills in the ids of the rig.
func (r *rightsRig) path(p string) string {
	return strings.NewReplacer("{key}", r.key.ID, "{room}", r.room, "{bot}", r.bot.AgentID.String(), "{person}", r.person.ID).Replace(p)
}

func (r *rightsRig) open(method, path string, h http.Header, body string) *liveBody {
	r.t.Helper()
	return openBody(r.t, r.Client(), method, r.URL()+r.path(path), h, body)
}

func restStream(path string) func(*rightsRig) *liveBody {
	return func(r *rightsRig) *liveBody { return r.open("GET", "/api/v1"+path, keyHeader(r.key.Token), "") }
}

func (r *rightsRig) signIn() {
	r.Do("POST", "/people", map[string]any{"name": "ann", "email": "ann@example.org", "password": "long enough"},
		http.StatusCreated, &r.person)
	r.Do("POST", r.path("/rooms/{room}/people"), map[string]any{"person_ids": []string{r.person.ID}}, http.StatusOK, nil)
	c := r.open("POST", "/gateway/auth/login", http.Header{}, `{"email":"ann@example.org","password":"long enough"}`).Cookies()[0]
	r.cookie = http.Header{"Cookie": {c.Name + "=" + c.Value}}
}

func (r *rightsRig) chatStream() *liveBody {
	if r.cookie == nil {
		r.signIn()
	}
	b := r.open("GET", "/gateway/chats/events", r.cookie, "")
	b.until("event: ready")
	return b
}

// signOut may be called from any goroutine. Its effect tells whether it worked.
func (r *rightsRig) signOut() {
	req, _ := http.NewRequest("POST", r.URL()+"/gateway/auth/logout", nil)
	req.Header = r.cookie
	if resp, err := r.Client().Do(req); err == nil {
		_ = resp.Body.Close()
	}
}

func (r *rightsRig) agentStream() *liveBody {
	h := keyHeader(r.bot.Token.Reveal())
	h.Set("Accept", "text/event-stream")
	b := r.open("GET", "/agents/{bot}/events?connection_id=c&scope=all", h, "")
	b.until("connection_state")
	return b
}

func (r *rightsRig) mcpStream() *liveBody {
	h := keyHeader(r.bot.Token.Reveal())
	h.Set("Accept", "application/json, text/event-stream")
	call := func(rest string) *liveBody {
		b := r.open("POST", "/mcp", h, r.path(`{"jsonrpc":"2.0",`+rest+`}`))
		_, _ = io.Copy(io.Discard, b.lines)
		return b
	}
	h.Set("Mcp-Session-Id", call(`"id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},`+
		`"clientInfo":{"name":"host","version":"1"}}`).Header.Get("Mcp-Session-Id"))
	call(`"method":"notifications/initialized"`)
	call(`"id":2,"method":"logging/setLevel","params":{"level":"info"}`)
	call(`"id":3,"method":"tools/call","params":{"name":"connect_to_room","arguments":{"room_id":"{room}"}}`)
	return r.open("GET", "/mcp", h, "")
}

// byOperator is a request of the admin socket. Its answer is not looked at, since some tests have it get lost.
func byOperator(method, path string, body any) func(*rightsRig) {
	return func(r *rightsRig) { _ = r.Try(method, r.path(path), body, nil) }
}

// commitKinds are the ways in which a change, the store's operation op, comes to be committed.
var commitKinds = map[string]func(r *rightsRig, op string, change func(*rightsRig)){
	"alone": func(r *rightsRig, _ string, change func(*rightsRig)) { change(r) },
	"outcome unknown": func(r *rightsRig, _ string, change func(*rightsRig)) {
		r.Faults.LoseReplies(appliancetest.ErrDatabase)
		defer r.Faults.LoseReplies(nil)
		change(r)
	},
	// The writer is held while a post, the change and another post queue up: the first wakes readers who find the last.
	"between posts": func(r *rightsRig, op string, change func(*rightsRig)) {
		var running sync.WaitGroup
		defer running.Wait()
		release := make(chan struct{})
		defer close(release)
		held := make(chan struct{})
		hold := sync.OnceFunc(func() { close(held); <-release })
		r.Faults.BeforeCommit(func([]string) { hold() })
		queue := func(op string, write func()) {
			n := r.Faults.Queued(op)
			running.Go(write)
			r.Faults.AwaitQueued(r.t, op, n+1)
		}
		post := func(body string) { queue("room_post", func() { _, _ = r.Say(uuid.MustParse(r.room), "@bot "+body) }) }
		post("holds the writer")
		<-held
		post("in time")
		queue(op, func() { change(r) })
		post(tooLate)
	},
}

// endsWith reads up to the line that holds last, or with "" to the end of the answer. Nothing said too late may come.
func (b *liveBody) endsWith(last string) {
	b.t.Helper()
	for {
		line, err := b.lines.ReadString('\n')
		switch {
		case strings.Contains(line, tooLate):
			b.t.Fatalf("delivered after the right had ended: %s", line)
		case errors.Is(err, context.DeadlineExceeded), err != nil && last != "":
			b.t.Fatalf("waiting for the end %q: %v", last, err)
		case err != nil, last != "" && strings.Contains(line, last):
			return
		}
	}
}

var (
	revokeReader = byOperator("DELETE", "/api-keys/{key}", nil)
	rotateBot    = byOperator("POST", "/room-agents/{bot}/rotate", nil)
	deleteBot    = byOperator("DELETE", "/room-agents/{bot}", nil)
)

func TestStreamEndsWithItsRight(t *testing.T) {
	messages, chats := restStream("/rooms/{room}/messages/stream"), (*rightsRig).chatStream
	sse, mcp := (*rightsRig).agentStream, (*rightsRig).mcpStream
	deleteRoom := byOperator("DELETE", "/rooms/{room}", nil)
	for _, c := range []struct {
		stream string
		open   func(*rightsRig) *liveBody
		op     string
		change func(*rightsRig)
		last   string
	}{
		{"events", restStream("/projects/shop/events/stream"), "revoke api key", revokeReader, ""},
		{"commands", restStream("/projects/shop/commands/stream"), "archive project", byOperator("DELETE", "/projects/shop", nil), ""},
		{"messages", messages, "revoke api key", revokeReader, ""},
		{"messages", messages, "delete room", deleteRoom, ""},
		{"chats", chats, "log out", (*rightsRig).signOut, ""},
		{"chats", chats, "disable person", byOperator("POST", "/people/{person}/disable", nil), ""},
		{"chats", chats, "set password", byOperator("PUT", "/people/{person}/password", map[string]any{"password": "another one"}), ""},
		{"chats", chats, "remove person from room", byOperator("DELETE", "/rooms/{room}/people/{person}", nil), "chat.removed"},
		{"chats", chats, "delete room", deleteRoom, "chat.removed"},
		{"sse", sse, "rotate agent key", rotateBot, ""},
		{"sse", sse, "register agent", byOperator("POST", "/room-agents", map[string]any{"name": "bot", "overwrite": true}), ""},
		{"sse", sse, "delete agent", deleteBot, `"code":"closed"`},
		{"mcp", mcp, "rotate agent key", rotateBot, ""},
		{"mcp", mcp, "delete agent", deleteBot, ""},
	} {
		for kind, commit := range commitKinds {
			t.Run(c.stream+"/"+c.op+"/"+kind, func(t *testing.T) {
				r := newRightsRig(t)
				b := c.open(r)
				commit(r, c.op, c.change)
				b.endsWith(c.last)
			})
		}
	}
}

func TestEveryStreamAsksProxiesNotToBuffer(t *testing.T) {
	r := newRightsRig(t)
	for _, b := range []*liveBody{restStream("/projects/shop/events/stream")(r), r.chatStream(), r.agentStream(), r.mcpStream()} {
		if got := b.Header.Get("X-Accel-Buffering"); got != "no" {
			t.Errorf("%s: X-Accel-Buffering is %q", b.Request.URL.Path, got)
		}
	}
}

// The streams open a second before the key and the cookie expire, so no heartbeat comes due.
func TestStreamEndsWhenItsRightExpires(t *testing.T) {
	r := newRightsRig(t)
	r.signIn()
	r.Clock.Advance(24*time.Hour - time.Second)
	streams := []*liveBody{restStream("/rooms/{room}/messages/stream")(r), r.chatStream()}
	r.Clock.Advance(time.Second - time.Microsecond)
	speak(t, r.Server, r.room, "in time")
	for _, b := range streams {
		b.until("in time")
	}
	r.Clock.Advance(time.Microsecond)
	for _, b := range streams {
		b.endsWith("")
	}
}

func TestStreamOutlivesChangesThatLeaveItsRight(t *testing.T) {
	r := newRightsRig(t)
	streams := []*liveBody{restStream("/rooms/{room}/messages/stream")(r), r.chatStream(), r.agentStream()}
	r.Archive("shop")
	r.Do("PUT", r.path("/people/{person}/role"), map[string]any{"role": "admin"}, http.StatusOK, nil)
	r.Faults.FailCommits(appliancetest.ErrDatabase)
	revokeReader(r)
	rotateBot(r)
	r.signOut()
	r.Faults.FailCommits(nil)
	speak(t, r.Server, r.room, "still here")
	for _, b := range streams {
		b.until("still here")
	}
}

// The protocol has the key of a socket checked once (rooms A.1): the socket lasts as long as its agent.
func TestRoomSocketOutlivesItsKeyButNotItsAgent(t *testing.T) {
	for _, kind := range []string{"alone", "outcome unknown"} {
		t.Run(kind, func(t *testing.T) {
			r := newRightsRig(t)
			st, _ := join(t, "websocket", r.bot, opening(covering))
			r.Do("POST", r.path("/room-agents/{bot}/rotate"), nil, http.StatusOK, nil)
			speak(t, r.Server, r.room, "still here")
			hears(t, st, "still here")
			commitKinds[kind](r, "delete agent", deleteBot)
			next(t, st, roomclient.FrameEvicted, nil)
			if c := over(t, st); c.Code != 1000 || c.Evicted.Code != "closed" {
				t.Errorf("ended with %+v", c)
			}
		})
	}
}

func TestRemovedAgentHearsOnlyItsOtherRooms(t *testing.T) {
	for kind, commit := range commitKinds {
		t.Run(kind, func(t *testing.T) {
			r := newRightsRig(t)
			other := seats(r.Server, "other", r.bot)
			b := r.agentStream()
			commit(r, "remove agent from room", byOperator("DELETE", "/rooms/{room}/agents/{bot}", nil))
			speak(t, r.Server, r.room, tooLate)
			speak(t, r.Server, other, "elsewhere")
			b.endsWith("elsewhere")
		})
	}
}

func TestStreamEndsWhenItsAddressIsShutOut(t *testing.T) {
	r := newRightsRig(t)
	b := restStream("/projects/shop/events/stream")(r)
	next := *r.Config
	next.Server.APIIPAllowlist = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	_, err := r.Appliance().Reload(&next)
	must(t, err)
	b.endsWith("")
}

// Daemons need a clock that runs, so the job goes on after the revocation, and its end must not be told.
func TestJobStreamEndsWithItsKey(t *testing.T) {
	r := newArchiveRig(t)
	r.start()
	r.nas.Put("content", "films/a", noise(1, 1000))
	g := r.vault.hold("verify: read")
	j := r.run("films", nil)
	g.await()
	var key struct{ ID, Token string }
	r.Do("POST", "/api-keys", map[string]any{"name": "reader", "role": "viewer"}, http.StatusCreated, &key)
	b := openBody(t, r.Client(), "GET", r.URL()+"/api/v1/jobs/"+j.ID+"/stream", keyHeader(key.Token), "")
	r.Do("DELETE", "/api-keys/"+key.ID, nil, http.StatusNoContent, nil)
	g.release()
	if told, err := io.ReadAll(b.lines); !errors.Is(err, io.ErrUnexpectedEOF) || strings.Contains(string(told), `"type":"end"`) {
		t.Errorf("the stream ended with %v after %s", err, told)
	}
	r.await(j.ID, "completed")
}
