package e2e

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/timeline"
	"signalbox/transport/roommcp"
	"signalbox/transport/sim/roomclient"
)

const (
	mcpWithSessions    = "2025-11-25"
	mcpWithoutSessions = "2026-07-28"
)

// mentionRig is a server with the agents bot and owl in the rooms plaza and den, and an MCP host of bot.
type mentionRig struct {
	t          *testing.T
	s          *appliancetest.Server
	version    string
	bot, owl   *roomclient.Config
	plaza, den string
	host       *mcp.ClientSession
	cursor     any // of the host's last wait
}

func newMentionRig(t *testing.T, version string) *mentionRig {
	s := appliancetest.Start(t, frozen())
	r := &mentionRig{t: t, s: s, version: version, bot: enlist(s, "bot"), owl: enlist(s, "owl")}
	r.plaza = seats(s, "plaza", r.bot, r.owl)
	r.den = seats(s, "den", r.bot, r.owl)
	r.host = r.connect(r.bot)
	return r
}

func (r *mentionRig) connect(agent *roomclient.Config) *mcp.ClientSession {
	r.t.Helper()
	client := mcp.NewClient(&mcp.Implementation{Name: "host", Version: "1"}, nil)
	transport := &mcp.StreamableClientTransport{Endpoint: r.s.URL(), DisableStandaloneSSE: true,
		HTTPClient: &http.Client{Transport: mcpLine{r.s, agent.Token.Reveal()}}}
	host, err := client.Connect(limit(r.t), transport, &mcp.ClientSessionOptions{ProtocolVersion: r.version})
	must(r.t, err)
	r.t.Cleanup(func() { _ = host.Close() })
	return host
}

func (r *mentionRig) call(host *mcp.ClientSession, tool string, args object) *mcp.CallToolResult {
	r.t.Helper()
	res, err := host.CallTool(limit(r.t), &mcp.CallToolParams{Name: tool, Arguments: args})
	must(r.t, err)
	if res.IsError {
		r.t.Fatalf("%s: %s", tool, res.Content[0].(*mcp.TextContent).Text)
	}
	return res
}

// gets has the host wait with its cursor, and wants exactly these mentions.
func (r *mentionRig) gets(want ...string) {
	r.t.Helper()
	res := r.call(r.host, "wait_for_messages", object{"timeout_seconds": 0, "after": r.cursor})
	r.cursor = res.StructuredContent.(map[string]any)["cursor"]
	text := res.Content[0].(*mcp.TextContent).Text
	if got := regexp.MustCompile(`@bot \w+`).FindAllString(text, -1); !slices.Equal(got, want) {
		r.t.Fatalf("got %q, want %q", got, want)
	}
}

// receives mentions bot at the top level of plaza, and has the host fetch that.
func (r *mentionRig) receives(mentions ...string) {
	r.t.Helper()
	speak(r.t, r.s, r.plaza, mentions...)
	r.gets(mentions...)
}

func (r *mentionRig) idOf(body string) string {
	hex := r.s.Text(`SELECT lower(hex(id)) FROM room_items WHERE body = ?`, body)
	return strings.Join([]string{hex[:8], hex[8:12], hex[12:16], hex[16:20], hex[20:]}, "-")
}

func (r *mentionRig) repliesTo(body string) {
	r.t.Helper()
	r.call(r.host, "post_message", object{"room_id": r.plaza, "body": "done", "thread_id": r.idOf(body)})
}

func (r *mentionRig) saysInThread(root, body string) {
	r.t.Helper()
	message := object{"body": body, "thread_id": r.idOf(root), "request_id": uuid.NewString()}
	must(r.t, r.s.Try("POST", "/rooms/"+r.plaza+"/messages", message, nil))
}

// replaceHost starts a host that knows nothing of the last one.
func (r *mentionRig) replaceHost() {
	r.t.Helper()
	r.host = r.connect(r.bot)
	r.cursor = nil
}

// silence lets time pass until the server has closed the host's connection, which is all that it sees of a crash.
func (r *mentionRig) silence() {
	r.t.Helper()
	r.s.Clock.Advance(roommcp.DefaultPresence)
	r.s.Eventually("the connection has closed", func() bool {
		r.s.Clock.Advance(connection.BeatEvery)
		return r.s.Count(`SELECT count(*) FROM room_connections`) == 0
	})
}

func (r *mentionRig) expireMentions() { r.s.Clock.Advance(16 * time.Minute) }

// wantOrders wants these states and reasons, and so many notices, however often the server checks.
func (r *mentionRig) wantOrders(want string, notices int) {
	r.t.Helper()
	r.s.Clock.Advance(timeline.RunSweepEvery)
	r.s.Clock.Advance(timeline.RunSweepEvery)
	got := r.s.Text(`SELECT coalesce(group_concat(trim(state || ' ' || reason), ', ' ORDER BY order_no), '') FROM room_orders`)
	if n := r.s.Count(`SELECT count(*) FROM room_items WHERE automatic AND thread_root_no IS NOT NULL`); got != want || int(n) != notices {
		r.t.Fatalf("orders %q and %d notices, want %q and %d", got, n, want, notices)
	}
}

func TestTheServerEndsWhatAnMCPHostLeavesOpen(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, play := range map[string]func(*mentionRig){
		"the host dies": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.repliesTo("@bot one")
			r.silence()
			r.wantOrders("running, running", 1)
			r.s.Clock.Advance(roommcp.DefaultIdle)
			r.s.Eventually("the session has ended", func() bool {
				r.s.Clock.Advance(timeline.RunSweepEvery)
				return r.s.Count(`SELECT count(*) FROM room_orders WHERE state = 'running'`) == 0
			})
			r.wantOrders("done, failed unconfirmed", 2)
			r.replaceHost()
			r.gets()
			r.saysInThread("@bot two", "!again")
			r.gets("@bot two")
		},
		"the server restarts while it works": func(r *mentionRig) {
			r.receives("@bot one")
			r.s.Restart()
			r.wantOrders("running", 0)
			r.gets()
			r.wantOrders("done no_output", 0)
		},
		"the server restarts without it": func(r *mentionRig) {
			r.receives("@bot one")
			r.silence()
			r.wantOrders("running", 1)
			r.s.Restart()
			r.wantOrders("failed unconfirmed", 2)
		},
		"no host comes back": func(r *mentionRig) {
			r.gets()
			speak(r.t, r.s, r.plaza, "@bot one")
			r.expireMentions()
			r.wantOrders("failed expired", 1)
		},
		"the database is restored": func(r *mentionRig) {
			r.receives("@bot one")
			speak(r.t, r.s, r.plaza, "@bot two")
			restoreServer(r.t, r.s, backUpServer(r.t, r.s))
			r.wantOrders("failed restored, failed restored", 2)
			r.replaceHost()
			r.gets()
		},
		"the agent is deleted": func(r *mentionRig) {
			r.receives("@bot one")
			must(r.t, r.s.Try("DELETE", "/room-agents/"+r.bot.AgentID.String(), nil, nil))
			r.wantOrders("", 1)
		},
		"a Switch client takes over": func(r *mentionRig) {
			r.gets()
			speak(r.t, r.s, r.plaza, "@bot one")
			request(r.t, r.s, "GET", "/agents/"+r.bot.AgentID.String()+"/events?start_from=0&timeout=0", "",
				"Authorization", "Bearer "+r.bot.Token.Reveal())
			speak(r.t, r.s, r.plaza, "@bot two")
			r.s.Eventually("the delivery on disk", func() bool { return r.s.Count(`SELECT count(*) FROM room_handled`) == 1 })
			r.wantOrders("done passed_on", 0)
		},
		"a Switch client stays": func(r *mentionRig) {
			r.gets()
			stream, _ := join(r.t, "sse", r.bot, opening(covering))
			r.gets()
			speak(r.t, r.s, r.plaza, "@bot one")
			next(r.t, stream, "message", nil)
			r.wantOrders("", 0)
		},
	} {
		for _, version := range []string{mcpWithSessions, mcpWithoutSessions} {
			t.Run(name+"/"+version, func(t *testing.T) { play(newMentionRig(t, version)) })
		}
	}
}
