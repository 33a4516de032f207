package e2e

import (
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
)

func TestRunTokenActsAsTheAgentAndHoldsNothing(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	bot := s.RoomAgent("bot")
	plaza, other, own := s.Room("plaza", bot), s.Room("other", bot), "/agents/"+bot.AgentID.String()
	start := func(token string) *room.RunInput {
		_, err := s.Say(plaza, "@bot work")
		must(t, err)
		var out room.RunPolled
		poll := room.RunPoll{TokenHash: secret.RoomKeyHash(token), MaxTurns: 1, MaxAgeSeconds: 60}
		must(t, bot.Do(limit(t), "POST", own+"/runs/poll", poll, nil, &out))
		return out.Run
	}
	want := func(status int, token, method, path string) {
		t.Helper()
		if got := request(t, s, method, path, "{}", "Authorization", "Bearer "+token); got.status != status {
			t.Errorf("%s %s: %d %s, want %d", method, path, got.status, got.body, status)
		}
	}
	run := start("first")
	start("second")

	host := &mcpHost{t: t, s: s, key: "first"}
	host.gets("initialize", `{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"command","version":"1"}}`, "200")
	host.tool("read_context", `{}`, "@bot work")
	host.tool("connect_to_room", `{"room_id":"`+plaza.String()+`"}`, "participants")
	host.tool("connect_to_room", `{"room_id":"`+other.String()+`"}`, "only in its own room")
	host.tool("post_message", `{"body":"halfway"}`, "event_id")
	host.tool("release_role", `{}`, "unknown tool")
	host.tool("wait_for_messages", `{"timeout_seconds":0}`, "unknown tool")
	var connections []any
	if s.Do("GET", "/connections", nil, 200, &connections); len(connections) > 0 {
		t.Errorf("the token opened %v", connections)
	}
	want(200, "first", "POST", own+"/ops/list_participants")
	want(401, "first", "DELETE", own)
	if got := host.request("GET", ""); got.StatusCode != 405 {
		t.Errorf("the stream of MCP: %s", got.Status)
	}
	want(401, "first", "GET", own+"/events")
	for _, path := range []string{"/agents", own + "/runs/poll", own + "/runs/fail", own + "/message", own + "/connection/subscribe"} {
		want(401, "first", "POST", path)
	}

	s.Do("POST", "/rooms/"+plaza.String()+"/runs/"+run.ID.String()+"/stop", nil, 204, nil)
	host.tool("read_context", `{}`, "401")
	want(200, "second", "POST", own+"/ops/list_rooms")
	s.Do("POST", "/room-agents/"+bot.AgentID.String()+"/rotate", nil, 200, nil)
	want(401, "second", "POST", own+"/ops/list_rooms")
	s.Do("DELETE", "/room-agents/"+bot.AgentID.String(), nil, 204, nil)
}
