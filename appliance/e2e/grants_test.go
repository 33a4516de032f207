package e2e

import (
	"slices"
	"strings"
	"testing"
)

// TestGrantsOfEveryCaller holds the tools to testdata/rights/tools.txt.
func TestGrantsOfEveryCaller(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.create("plain", "local", `POST /api/v1/room-agents {"name":"plain"}`)
	r.want(200, "local", `POST /api/v1/rooms/$ops/agents {"agent_ids":["$plain"]}`)
	r.create("media", "local", `POST /api/v1/rooms {"name":"media","agent_ids":["$bot"]}`)
	r.want(201, "local", granting("default", "ops"))
	r.want(201, "local", granting("archive", "media"))
	r.apiKey("viewer", "local", `"role":"viewer"`)
	r.apiKey("bound", "local", `"role":"admin","project_id":"$default"`)
	r.apiKey("queues", "local", `"role":"viewer","scopes":["queues:read"]`)
	for _, c := range []struct{ caller, room, tools, has string }{
		{"plain", "ops", "", ""},
		{"bot", "ops", bothTools, "some default"},
		{"bot", "media", bothTools, "some archive"},
		{"bot", "lobby", bothTools, ""},
		{r.runIn("ops"), "", projectTools, "some default"},
		{r.runIn("media"), "", archiveTools, "some archive"},
		{r.runIn("lobby"), "", "", ""},
		{"viewer", "", bothTools, "some default other archive server"},
		{"bound", "", projectTools, "some default"},
		{"queues", "", "get_status read_queues", "some queues"},
	} {
		h, has := r.host(c.caller, "2025-11-25"), strings.Fields(c.has)
		h.lists(c.tools)
		if c.room != "" {
			h.reads(`connect_to_room {"room_id":"`+c.room+`"}`, "participants")
		}
		for _, line := range decisions(t, "tools.txt") {
			needs, line, _ := strings.Cut(line, " ")
			may := slices.ContainsFunc(strings.Split(needs, "|"), func(one string) bool { return slices.Contains(has, one) })
			if text, ok := h.call(line); may != (ok || strings.Contains(text, "not found") || strings.Contains(text, absentID)) {
				t.Errorf("%s as %s in %q: %s, but it is for %s", line, c.caller, c.room, text, needs)
			}
		}
		summary, _ := h.call(`get_status {"kind":"summary"}`)
		for _, slug := range []string{"default", "other"} {
			if strings.Contains(summary, `"`+slug+`"`) != (slices.Contains(has, slug) || slices.Contains(has, "queues")) {
				t.Errorf("project %s in the summary of %s in %q: %s", slug, c.caller, c.room, summary)
			}
		}
	}
	r.want(401, "bot", "GET /api/v1/projects/default/tasks")
}

func TestGrantsAreGivenByAdminsOfWhatIsGranted(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.person("ann", "user")
	r.want(200, "local", `POST /api/v1/projects/default/memberships {"person":"$ann","role":"admin"}`)
	r.create("den", "local", `POST /api/v1/rooms {"name":"den","agent_ids":["$bot"],"read_visibility":"private","write_visibility":"private"}`)
	r.create("empty", "local", `POST /api/v1/rooms {"name":"empty"}`)
	r.apiKey("narrow", "local", `"role":"admin","scopes":["memberships:write","rooms:read"]`)
	r.apiKey("bound", "local", `"role":"admin","project_id":"$default"`)
	r.want(403, "narrow", granting("default", "ops"))
	r.want(403, "bound", granting("default", "ops"))
	r.want(404, "local", granting("absent", "ops"))
	r.want(422, "local", granting("default", `ops","$empty`))
	byAnn := func(status int, project, room string) {
		t.Helper()
		if got := r.submit("ann", "/room-agents/$bot/grant", "project", project, "room_ids", room); got.StatusCode != status {
			t.Errorf("%s in %s: %d, want %d", project, room, got.StatusCode, status)
		}
	}
	byAnn(403, "other", "$ops")
	byAnn(403, "absent", "$ops")
	byAnn(403, ":archive", "$ops")
	byAnn(404, "default", "$den")
	r.contains("local", "GET /api/v1/room-grants", "[]")
	byAnn(403, "default", "$ops") // every user may join it, and she cannot change that
	r.want(200, "local", `PATCH /api/v1/rooms/$ops {"write_visibility":"private"}`)
	byAnn(303, "default", "$ops")

	r.create("hidden", "local", granting("default", `den","$den`))
	r.contains("local", granting("default", "den"), "$hidden")
	r.create("foreign", "local", granting("other", "ops"))
	if list := r.want(200, "bound", "GET /api/v1/room-grants"); strings.Count(list, `"room":null`) != 2 || strings.Contains(list, "other") {
		t.Errorf("a key of one project sees %s", list)
	}
	r.want(404, "bound", "DELETE /api/v1/room-grants/$foreign")
	r.want(204, "bound", "DELETE /api/v1/room-grants/$hidden")
}

func TestGrantsEndAtOnceInOpenSessions(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.apiKey("admin", "local", `"role":"admin"`)
	const read = `read_tasks {"room_id":"ops"}`
	hosts := []toolHost{r.host("bot", "2025-11-25"), r.host("bot", ""), r.host(r.runIn("ops"), "")}
	endsBy := func(lines ...string) {
		t.Helper()
		r.create("grant", "admin", granting("other", "ops"))
		for _, h := range hosts {
			h.reads(read, "items")
		}
		for _, line := range lines {
			if status, body := r.try("local", line); status/100 != 2 {
				t.Fatalf("%s: %d %s", line, status, body)
			}
		}
		for _, h := range hosts {
			h.isRefused(read, "room")
			h.lists("")
		}
	}
	endsBy("DELETE /api/v1/room-grants/$grant")
	endsBy(`POST /api/v1/api-keys/$admin/setups/disable {"ids":["$grant"]}`)
	endsBy("DELETE /api/v1/projects/other", `PATCH /api/v1/projects/other {"is_active":true}`)
	hosts = hosts[:2] // the run ends with its membership
	endsBy("DELETE /api/v1/rooms/$ops/agents/$bot", `POST /api/v1/rooms/$ops/agents {"agent_ids":["$bot"]}`)
	endsBy("POST /api/v1/rooms/$ops/archive")
	r.want(200, "local", "POST /api/v1/rooms/$ops/unarchive")
	hosts[0].reads(read, "items")
	endsBy("DELETE /api/v1/rooms/$ops")
	r.want(201, "local", granting("archive", "lobby"))
	r.want(204, "local", "DELETE /api/v1/room-agents/$bot")
	if n := r.Count("SELECT count(*) FROM room_grants"); n != 0 {
		t.Errorf("%d grants are left", n)
	}
}

func TestGrantsStayOutOfARunInAnotherRoom(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.want(201, "local", granting("default", "ops"))
	run := r.runIn("lobby")
	h := r.host(run, "")
	h.isRefused("read_tasks", noGrant)
	for _, room := range []string{"ops", "$ops", "$absent"} {
		for _, call := range []string{"read_tasks {", "read_context {", "list_references {", `post_message {"body":"x",`, `search_messages {"q":"x",`} {
			h.isRefused(call+`"room_id":"`+room+`"}`, "only in its own room")
		}
	}
	if rooms := h.reads("list_rooms", "$lobby"); strings.Contains(rooms, r.ids["ops"]) {
		t.Errorf("the run knows of %s", rooms)
	}
	unlisted, needNoRoom := r.operations("bot"), []string{"list_rooms", "search_messages", "wait_for_approval"}
	for _, tool := range h.lists("") {
		if unlisted[tool.Name].Input.Properties["room_id"] == nil && !slices.Contains(needNoRoom, tool.Name) {
			t.Errorf("a run has %s, which is not confined to a room", tool.Name)
		}
		delete(unlisted, tool.Name)
	}
	for name := range unlisted {
		r.want(403, run, "POST /agents/$bot/ops/"+name)
	}
}
