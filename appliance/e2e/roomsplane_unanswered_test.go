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
	"signalbox/appliance/kit/fault"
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

func (r *mentionRig) posts() {
	r.t.Helper()
	r.call(r.host, "post_message", object{"room_id": r.plaza, "body": "done"})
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

// wantNotices wants one notice in the thread of each of these messages, and no other, however often the server checks.
func (r *mentionRig) wantNotices(roots ...string) {
	r.t.Helper()
	r.s.Clock.Advance(timeline.RunSweepEvery)
	r.s.Clock.Advance(timeline.RunSweepEvery)
	got := r.s.Text(`SELECT coalesce(group_concat(t.body, ', ' ORDER BY t.item_no), '') FROM room_items n
		JOIN room_items t ON t.item_no = n.thread_root_no WHERE n.automatic AND n.body LIKE '%not known whether%'`)
	if want := strings.Join(roots, ", "); got != want {
		r.t.Fatalf("notices in the threads of %q, want %q", got, want)
	}
}

func runMentionCases(t *testing.T, cases map[string]func(*mentionRig)) {
	needs.Time(t)
	t.Parallel()
	for name, play := range cases {
		for _, version := range []string{mcpWithSessions, mcpWithoutSessions} {
			t.Run(name+"/"+version, func(t *testing.T) { play(newMentionRig(t, version)) })
		}
	}
}

func TestSendersLearnOfMentionsThatAnMCPHostLeftOpen(t *testing.T) {
	needs.WholeSuite(t)
	runMentionCases(t, map[string]func(*mentionRig){
		"two mentions and one post": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.wantNotices()
			r.silence()
			r.wantNotices("@bot one", "@bot two")
			r.replaceHost()
			r.gets()
		},
		"the host is back at once": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.replaceHost()
			r.gets()
			r.receives("@bot three")
			r.posts()
			r.silence()
			r.wantNotices("@bot one", "@bot two")
		},
		"two senders": func(r *mentionRig) {
			r.call(r.connect(r.owl), "post_message", object{"room_id": r.plaza, "body": "@bot one"})
			speak(r.t, r.s, r.plaza, "@bot two")
			r.gets("@bot one", "@bot two")
			r.posts()
			r.silence()
			r.wantNotices("@bot one", "@bot two")
		},
		"one of three has a reply in its thread": func(r *mentionRig) {
			r.receives("@bot one", "@bot two", "@bot three")
			r.posts()
			r.repliesTo("@bot two")
			r.silence()
			r.wantNotices("@bot one", "@bot three")
		},
		"two mentions in a thread and one reply": func(r *mentionRig) {
			speak(r.t, r.s, r.plaza, "@bot one")
			r.saysInThread("@bot one", "@bot two")
			r.gets("@bot one", "@bot two")
			r.repliesTo("@bot one")
			r.silence()
			r.wantNotices("@bot one")
		},
		"two rooms and no host comes back": func(r *mentionRig) {
			speak(r.t, r.s, r.plaza, "@bot one")
			speak(r.t, r.s, r.den, "@bot two")
			r.gets("@bot one", "@bot two")
			r.posts()
			r.silence()
			r.wantNotices()
			r.expireMentions()
			r.wantNotices("@bot two")
		},
		"the second host dies too": func(r *mentionRig) {
			r.receives("@bot one")
			r.silence()
			r.replaceHost()
			r.gets("@bot one")
			r.silence()
			r.replaceHost()
			r.gets()
			r.wantNotices("@bot one")
		},
		"the host ends without any post": func(r *mentionRig) {
			r.receives("@bot one")
			must(r.t, r.host.Close())
			r.silence()
			r.expireMentions()
			r.wantNotices("@bot one")
		},
		"the server crashes in between": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.s.Faults.FailCommits(fault.New(fault.Unavailable, "killed"))
			r.s.Stop()
			r.s.Faults.FailCommits(nil)
			r.s.Restart()
			r.wantNotices()
			r.silence()
			r.wantNotices("@bot one", "@bot two")
			r.s.Restart()
			r.wantNotices("@bot one", "@bot two")
		},
	})
}

func TestReceiptsOfADeletedAgentAreRemoved(t *testing.T) {
	t.Parallel()
	r := newMentionRig(t, mcpWithSessions)
	r.receives("@bot one")
	const receipts = `SELECT count(*) FROM room_receipts`
	if r.s.Count(receipts) != 1 {
		t.Fatal("the mention has no receipt")
	}
	must(t, r.s.Try("DELETE", "/room-agents/"+r.bot.AgentID.String(), nil, nil))
	r.wantNotices()
	if r.s.Count(receipts) != 0 {
		t.Error("the receipt is still there")
	}
}

func TestOrdinaryUseOfMCPCausesNoNotice(t *testing.T) {
	needs.WholeSuite(t)
	cases := map[string]func(*mentionRig){
		"one mention and one post": func(r *mentionRig) {
			r.receives("@bot one")
			r.posts()
		},
		"two mentions and two posts": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.posts()
		},
		"a restart between two posts": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.s.Restart()
			r.posts()
		},
		"a post and a reply": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.repliesTo("@bot two")
		},
		"one post for both and the next wait": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			r.gets()
		},
		"an orderly end": func(r *mentionRig) {
			r.receives("@bot one", "@bot two")
			r.posts()
			if r.version == mcpWithoutSessions { // it has no way to say that it ends
				r.posts()
			}
			must(r.t, r.host.Close())
		},
		"a slow host": func(r *mentionRig) {
			r.receives("@bot one")
			r.silence()
			r.wantNotices()
			r.posts()
		},
		"the next host answers": func(r *mentionRig) {
			r.receives("@bot one")
			r.silence()
			r.replaceHost()
			r.gets("@bot one")
			r.posts()
		},
		"the sender stopped it": func(r *mentionRig) {
			r.receives("@bot one")
			r.saysInThread("@bot one", "!stop")
		},
		"the sender deleted it": func(r *mentionRig) {
			r.receives("@bot one")
			must(r.t, r.s.Try("DELETE", "/room-messages/"+r.idOf("@bot one"), nil, nil))
		},
	}
	for name, play := range cases {
		cases[name] = func(r *mentionRig) {
			play(r)
			r.silence()
			r.expireMentions()
			r.wantNotices()
		}
	}
	runMentionCases(t, cases)
}
