package e2e

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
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
		_, err := s.Say(plaza, "@bot work "+token)
		must(t, err)
		var out room.RunPolled
		poll := room.RunPoll{TokenHash: secret.RoomKeyHash(token), MaxTurns: 1, MaxAgeSeconds: 60, Conversation: true}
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

func TestRunTokenOnlyReadsAndPosts(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.want(200, "bot", `POST /agents/$bot/ops/define_role {"room_id":"ops","name":"lead","instructions":"Lead."}`)
	r.want(200, "bot", `POST /agents/$bot/ops/link_rooms {"source_room_id":"ops","target_room_id":"lobby","label":"next"}`)
	run := r.runIn("ops")
	host := r.host(run, "")
	var file struct{ MXC string }
	must(t, json.Unmarshal([]byte(host.reads(`send_file {"filename":"a.txt","content":"a"}`, "mxc")), &file))
	var question struct {
		ID string `json:"question_id"`
	}
	must(t, json.Unmarshal([]byte(host.reads(`ask_approval {"question":"a?"}`, "question_id")), &question))
	allowed := map[string]string{
		"list_rooms": `{}`, "connect_to_room": `{"room_id":"ops"}`, "list_participants": `{}`, "read_context": `{}`,
		"post_message": `{"body":"a"}`, "send_targeted_message": `{"body":"a","target_names":["everyone"]}`,
		"list_roles": `{}`, "get_role_detail": `{"role_name":"lead"}`, "list_references": `{}`, "load_internal_documents": `{}`,
		"ask_approval": `{"question":"a?"}`, "wait_for_approval": `{"question_id":"` + question.ID + `","timeout_seconds":0}`,
		"read_file": `{"mxc":"` + file.MXC + `"}`, "send_file": `{"filename":"b.txt","content":"b"}`,
	}
	r.ids["run"], r.headers["run"] = r.ids["bot"], r.headers[run]
	got := slices.Sorted(maps.Keys(r.operations("run")))
	if !slices.Equal(got, slices.Sorted(maps.Keys(allowed))) {
		t.Errorf("GET ops lists %v", got)
	}
	for name := range r.operations("bot") {
		args, ok := allowed[name]
		if !ok {
			host.isRefused(name, "unknown tool")
			r.want(403, run, "POST /agents/$bot/ops/"+name+" {}")
			continue
		}
		r.want(200, run, "POST /agents/$bot/ops/"+name+" "+args)
		if strings.Contains(host.reads(name+" "+args, ""), "lobby") {
			t.Errorf("%s names another room", name)
		}
	}
}

func TestDisablingAUserDropsTheirQueuedMessages(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	r := newAccessRig(t, s)
	r.person("ann", "user")
	bot, host := s.RoomAgent("bot"), s.RoomAgent("host")
	r.ids["plaza"] = s.Room("plaza", bot, host).String()
	poll := func() *room.RunInput {
		var out room.RunPolled
		request := room.RunPoll{TokenHash: secret.RoomKeyHash("token"), MaxTurns: 1, MaxAgeSeconds: 60}
		must(t, bot.Do(limit(t), "POST", "/agents/"+bot.AgentID.String()+"/runs/poll", request, nil, &out))
		return out.Run
	}
	poll()
	r.want(200, "local", `POST /api/v1/rooms/$plaza/people {"person_ids":["$ann"]}`)
	if status, body := r.try("ann", `POST /gateway/chats/$plaza/messages {"body":"@bot @host pay","requestId":"1"}`); status/100 != 2 {
		t.Fatalf("post: %d %s", status, body)
	}
	r.want(200, "local", "POST /api/v1/people/$ann/disable")
	r.want(200, "local", "POST /api/v1/people/$ann/enable")
	if run := poll(); run != nil {
		t.Errorf("started %q", run.Message.Body)
	}
	if n := s.Count(`SELECT count(*) FROM room_items WHERE body LIKE '%account was disabled.'`); n != 2 {
		t.Errorf("%d notices, want one for each agent", n)
	}
}

func TestDeletingAnAgentSaysWhatItLeavesUndone(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	r := newAccessRig(t, s)
	r.person("ann", "user")
	host := s.RoomAgent("host")
	r.ids["plaza"] = s.Room("plaza", host).String()
	r.want(200, "local", `POST /api/v1/rooms/$plaza/people {"person_ids":["$ann"]}`)
	if status, body := r.try("ann", `POST /gateway/chats/$plaza/messages {"body":"@host pay","requestId":"1"}`); status/100 != 2 {
		t.Fatalf("post: %d %s", status, body)
	}
	r.want(204, "local", "DELETE /api/v1/room-agents/"+host.AgentID.String())
	if n := s.Count(`SELECT count(*) FROM room_items WHERE body LIKE 'host did not get this message%'`); n != 1 {
		t.Errorf("%d notices, want one", n)
	}
}
