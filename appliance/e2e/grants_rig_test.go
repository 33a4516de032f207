package e2e

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/sim/agentclient"
)

// The tools that a grant gives, in the order of a list.
const (
	projectTools = "explain get_status read_failures read_queues read_schedules read_tasks read_workers"
	archiveTools = "explain get_status read_copies read_jobs"
	bothTools    = "explain get_status read_copies read_failures read_jobs read_queues read_schedules read_tasks read_workers"
)

const noGrant = "you have no grant for that in this room"

// newGrantRig has a second project, other, and the agent bot in the rooms ops and lobby.
func newGrantRig(t *testing.T) *accessRig {
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(everyDoor)))
	r.create("default", "local", "GET /api/v1/projects/default")
	r.create("other", "local", `POST /api/v1/projects {"slug":"other","name":"Other"}`)
	r.seatBot()
	return r
}

func (r *accessRig) seatBot() {
	r.create("bot", "local", `POST /api/v1/room-agents {"name":"bot","open":true}`)
	r.create("ops", "local", `POST /api/v1/rooms {"name":"ops","agent_ids":["$bot"]}`)
	r.create("lobby", "local", `POST /api/v1/rooms {"name":"lobby","agent_ids":["$bot"]}`)
}

// granting is the request that grants bot a project, or "archive".
func granting(what, room string) string {
	target := `"project":"` + what + `"`
	if what == "archive" {
		target = `"archive":true`
	}
	return `POST /api/v1/room-grants {"agent_id":"$bot","room_ids":["$` + room + `"],` + target + `}`
}

// runIn starts a run of bot, and returns the caller that has its token.
func (r *accessRig) runIn(room string) string {
	r.t.Helper()
	token := "run-in-" + room
	r.want(201, "local", `POST /api/v1/rooms/$`+room+`/messages {"body":"@bot look at `+room+`","request_id":"`+token+`"}`)
	r.contains("bot", `POST /agents/$bot/runs/poll {"token_sha256":"`+secret.RoomKeyHash(token)+
		`","max_turns":1,"max_age_seconds":60,"conversation":true}`, "$"+room)
	r.headers[token] = keyHeader(token)
	return token
}

// reportFailure fails a task of the project default. The keys of data must be sorted.
func (r *accessRig) reportFailure(data, id string) {
	r.t.Helper()
	ws := r.CeleryWorker(r.Mint("worker"), "celery@one")
	send(r.t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task.failed", Engine: "celery",
		TaskID: id, OccurredAt: r.Now(), Data: data}}))
}

// toolHost is the official client, connected as one of the rig's callers.
type toolHost struct {
	r       *accessRig
	caller  string
	session *mcp.ClientSession
}

// host speaks a version of MCP; "" is the newest.
func (r *accessRig) host(caller, version string, query ...string) toolHost {
	r.t.Helper()
	line := mcpLine{r.Server, strings.TrimPrefix(r.headers[caller].Get("Authorization"), "Bearer ")}
	session, err := mcp.NewClient(&mcp.Implementation{Name: "host", Version: "1"}, nil).Connect(limit(r.t),
		&mcp.StreamableClientTransport{Endpoint: r.URL() + "?" + strings.Join(query, "&"), HTTPClient: &http.Client{Transport: line},
			DisableStandaloneSSE: true},
		&mcp.ClientSessionOptions{ProtocolVersion: version})
	must(r.t, err)
	r.t.Cleanup(func() { _ = session.Close() })
	return toolHost{r, caller, session}
}

// lists checks which of the reading tools are listed, and returns the other tools.
func (h toolHost) lists(want string) (others []*mcp.Tool) {
	h.r.t.Helper()
	list, err := h.session.ListTools(limit(h.r.t), nil)
	must(h.r.t, err)
	var names []string
	for _, tool := range list.Tools {
		if !slices.Contains(strings.Fields(bothTools), tool.Name) {
			others = append(others, tool)
		} else if names = append(names, tool.Name); !tool.Annotations.ReadOnlyHint {
			h.r.t.Errorf("%s is not marked read-only", tool.Name)
		}
	}
	if got := strings.Join(names, " "); got != want || list.CacheScope != "private" {
		h.r.t.Errorf("%s is offered %q (%s), want %q", h.caller, got, list.CacheScope, want)
	}
	return others
}

// call makes the call "tool arguments".
func (h toolHost) call(line string) (text string, ok bool) {
	h.r.t.Helper()
	part := append(strings.SplitN(h.r.fill(line), " ", 2), "{}")
	res, err := h.session.CallTool(limit(h.r.t), &mcp.CallToolParams{Name: part[0], Arguments: json.RawMessage(part[1])})
	if err != nil {
		return err.Error(), false
	}
	return res.Content[0].(*mcp.TextContent).Text, !res.IsError
}

func (h toolHost) reads(line, want string) string {
	h.r.t.Helper()
	text, ok := h.call(line)
	if !ok || !strings.Contains(text, h.r.fill(want)) {
		h.r.t.Errorf("%s as %s: %.2000s, want %.2000s", line, h.caller, text, want)
	}
	return text
}

func (h toolHost) isRefused(line, why string) {
	h.r.t.Helper()
	if text, ok := h.call(line); ok || !strings.Contains(text, why) {
		h.r.t.Errorf("%s as %s: %.2000s, want the error %q", line, h.caller, text, why)
	}
}
