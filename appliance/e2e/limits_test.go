package e2e

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/archiveconn"
)

func TestRefusalNamesTheLimitAndItsSetting(t *testing.T) {
	s := appliancetest.Start(t, configure(func(c *config.Config) {
		c.Server.EventsBodyLimit, c.Agent.WSMaxFrame, c.Room.MessageSize, c.Room.MediaSize = 16<<10, 8<<10, 1<<10, 2<<10
	}))
	bot := enlist(s, "bot")
	room, own := seats(s, "plaza", bot), "/agents/"+bot.AgentID.String()
	huge := strings.Repeat("x", 17<<20)
	part := func(name string, size int) string {
		return "--b\r\nContent-Disposition: form-data; name=" + name + "; filename=a\r\n\r\n" + huge[:size] + "\r\n--b--\r\n"
	}
	media := own + "/rooms/" + room + "/media"
	for _, c := range []struct {
		path, body     string
		chunked        bool
		limit, setting string
	}{
		{"/api/v1/projects/default/agents", huge, false, "8192", "server.max_payload_size"},
		{"/api/v1/jobs", huge[:8193], true, "8192", "server.max_payload_size"},
		{"/gateway/auth/login", huge, false, "8192", "server.max_payload_size"},
		{"/api/v1/projects/default/schedules:import", huge, false, "16777216", "server.max_payload_size"},
		{"/api/v1" + bulkPath, huge, false, "16777216", "server.max_payload_size"},
		{eventsPath, huge, false, "16384", "server.events_body_limit"},
		{eventsPath + "/", huge, false, "16384", "server.events_body_limit"},
		{"/mcp", huge, false, "1024", "room.message_size"},
		{"/mcp/", huge, false, "1024", "room.message_size"},
		{own + "/message", `{"room_id":"` + room + `","content":"` + huge[:1025] + `"}`, false, "1024", "room.message_size"},
		{media, huge, false, "2048", "room.media_size"},
		{media, part("files", 2049), false, "2048", "room.media_size"},
		{media, part("other", 1<<20+48<<10), true, "2048", "room.media_size"},
	} {
		var body io.Reader = strings.NewReader(c.body)
		if c.chunked {
			body = io.MultiReader(body)
		}
		req, err := http.NewRequestWithContext(t.Context(), "POST", s.URL()+c.path, body)
		must(t, err)
		req.Header = keyHeader(bot.Token.Reveal())
		req.Header.Set("Expect", "100-continue") // or the refusal would race with the upload
		if c.path == media {
			req.Header.Set("Content-Type", "multipart/form-data; boundary=b")
		}
		resp, err := (&http.Transport{ExpectContinueTimeout: appliancetest.Wait, DisableKeepAlives: true}).RoundTrip(req)
		must(t, err)
		text, _ := io.ReadAll(resp.Body)
		must(t, resp.Body.Close())
		if !bytes.Contains(text, []byte(c.limit+" bytes")) || !bytes.Contains(text, []byte(c.setting)) {
			t.Errorf("%s with %d bytes: %d %s", c.path, len(c.body), resp.StatusCode, text)
		}
	}

	m := s.Mint("a")
	daemon, _, err := (&websocket.Dialer{Subprotocols: []string{archiveconn.Subprotocol}}).Dial("ws"+s.URL()[4:]+archiveconn.Path, nil)
	must(t, err)
	defer daemon.Close()
	for want, conn := range map[string]*websocket.Conn{"8192 bytes (agent.ws_max_frame": dial(t, m.Config).Conn(),
		"bytes (once registered, archive.max_envelope_size": daemon} {
		_ = conn.WriteMessage(websocket.TextMessage, []byte(huge[:512<<10+1])) // the server may close before the end
		if _, _, err := conn.ReadMessage(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("closed with %v, want %q", err, want)
		}
	}
	s.Eventually("the note on the agent", func() bool {
		return strings.Contains(sentencesAt(s, "/projects/default/agents/"+m.ID.String()), "more than 8192 bytes")
	})
}

func TestSpareSlashReachesTheSameRoute(t *testing.T) {
	s := appliancetest.Start(t)
	s.Client().CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	bot := enlist(s, "bot")
	own, key := "/agents/"+bot.AgentID.String(), "Bearer "+bot.Token.Reveal()
	for _, path := range []string{"/mcp/", "//mcp", own + "/mcp/"} {
		r := request(t, s, "POST", path, `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18",`+
			`"capabilities":{},"clientInfo":{"name":"host","version":"1"}}}`, "Authorization", key, "Content-Type", "application/json",
			"Accept", "application/json, text/event-stream")
		end := request(t, s, "DELETE", path, "", "Authorization", key, "Mcp-Session-Id", r.header.Get("Mcp-Session-Id"))
		if r.status != http.StatusOK || end.status != http.StatusNoContent {
			t.Errorf("%s: began with %d, ended with %d: %s", path, r.status, end.status, r.body)
		}
	}
	for path, want := range map[string]int{"/healthz/": 200, own + "/ops/": 200, "/gateway/auth/config/": 200, "/api/v1/projects/": 401,
		commandsPath + "/?wait=0": 401, "/daemon/v2/": 426, "/healthz%2F": 404, "/nothing/": 404} {
		if r := request(t, s, "GET", path, "", "Authorization", key); r.status != want {
			t.Errorf("%s: %d, want %d", path, r.status, want)
		}
	}
	s.NewProject("shop")
	s.Do("GET", "/projects/shop/", nil, http.StatusOK, nil)
	s.Do("DELETE", "/projects/shop/", nil, http.StatusNotFound, nil)
}
