package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/fault"
)

// mcpHost keeps its session id whatever becomes of the server, as hosts do until they get a 404.
type mcpHost struct {
	t            *testing.T
	s            *appliancetest.Server
	key, session string
}

func (h *mcpHost) request(method, body string) *http.Response {
	h.t.Helper()
	q, err := http.NewRequestWithContext(limit(h.t), method, h.s.URL()+"/mcp", strings.NewReader(body))
	must(h.t, err)
	q.Close = true
	q.Header = http.Header{"Authorization": {"bearer " + h.key}, "Content-Type": {"application/json"},
		"Accept": {"application/json, text/event-stream"}, "Mcp-Session-Id": {h.session}}
	resp, err := http.DefaultClient.Do(q)
	must(h.t, err)
	h.t.Cleanup(func() { _ = resp.Body.Close() })
	if id := resp.Header.Get("Mcp-Session-Id"); h.session == "" {
		h.session = id
	} else if id != "" && id != h.session {
		h.t.Fatalf("the session id became %s", id)
	}
	return resp
}

// gets calls a method whose status or answer must hold the text.
func (h *mcpHost) gets(method, params, want string) string {
	h.t.Helper()
	resp := h.request("POST", fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":%q,"params":%s}`, method, params))
	body, err := io.ReadAll(resp.Body)
	if err != nil || !strings.Contains(resp.Status+string(body), want) {
		h.t.Fatalf("%s %s: %s %s, %v; want %s", method, params, resp.Status, body, err, want)
	}
	return string(body)
}

func (h *mcpHost) tool(name, args, want string) string {
	h.t.Helper()
	return h.gets("tools/call", fmt.Sprintf(`{"name":%q,"arguments":%s}`, name, args), want)
}

func TestAnMCPSessionOverARestart(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	cfg := enlist(s, "bot")
	room := seats(s, "plaza", cfg)
	must(t, s.Try("POST", "/rooms/"+room+"/roles", map[string]any{"name": "chair", "exclusive": true}, nil))
	h := &mcpHost{t: t, s: s, key: cfg.Token.Reveal()}
	h.gets("initialize", `{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"host","version":"1"}}`, "serverInfo")
	s.Faults.FailCommits(fault.New(fault.Unavailable, "disk full"))
	h.tool("connect_to_room", `{"room_id":"`+room+`"}`, "not saved")
	h.tool("assume_role", `{"role":"chair"}`, "not assumed")
	s.Faults.FailCommits(nil)
	h.tool("assume_role", `{"role":"chair"}`, `"role":"chair"`)
	h.gets("logging/setLevel", `{"level":"info"}`, "result")

	for round, crash := range []bool{true, false, false} {
		before, after := fmt.Sprint("@chair before ", round), fmt.Sprint("@chair after ", round)
		speak(t, s, room, before)
		if crash {
			s.Faults.FailCommits(fault.New(fault.Unavailable, "killed"))
		}
		s.Stop()
		s.Faults.FailCommits(nil)
		s.Restart()
		told := bufio.NewScanner(h.request("GET", "").Body)
		speak(t, s, room, after)
		got := h.tool("wait_for_messages", `{"timeout_seconds":0}`, after)
		if !strings.Contains(got, before) || strings.Count(got, `"event":"message"`) != 2 {
			t.Fatalf("round %d: %s", round, got)
		}
		for !strings.Contains(told.Text(), after) {
			if !told.Scan() {
				t.Fatalf("round %d: no notification: %v", round, told.Err())
			}
		}
		h.tool("post_message", `{"body":"still here"}`, "event_id")
	}

	thief := &mcpHost{t, s, enlist(s, "other").Token.Reveal(), h.session}
	thief.gets("ping", "{}", "403 Forbidden")
	h.request("DELETE", "")
	s.Eventually("its end on disk", func() bool { return s.Count(`SELECT count(*) FROM room_connections`) == 0 })
	s.Restart()
	h.gets("ping", "{}", "404 Not Found")
}
