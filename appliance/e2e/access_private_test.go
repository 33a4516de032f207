package e2e

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

var requestIDField = regexp.MustCompile(`"request_id":"[^"]*"|name="request_id" value="[^"]*"`)

// alike makes a request twice, with $it as the hidden thing and as one that is not there, and returns the common status.
func (r *accessRig) alike(caller, line, hidden string) (status int) {
	r.t.Helper()
	ask := func(id string) (int, string) {
		r.ids["it"] = id
		status, body := r.try(caller, line)
		return status, requestIDField.ReplaceAllString(strings.ReplaceAll(body, id, "IT"), "")
	}
	status, body := ask(r.ids[hidden])
	if absentStatus, absentBody := ask(absentID); status != absentStatus || body != absentBody {
		r.t.Errorf("%s as %s:\nhidden %d %s\nabsent %d %s", line, caller, status, body, absentStatus, absentBody)
	}
	return status
}

// Ann has a private room with a document, and a private reference. Bob and his agent share only the plaza with her.
func TestWhatIsPrivateIsNotThere(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(unlimited)))
	r.person("ann", "user")
	r.person("bob", "user")
	const private = `"read_visibility":"private","write_visibility":"private"`
	r.create("plaza", "ann", `POST /gateway/rooms {"name":"plaza","agent_names":["ann_bot","bob_bot"],"roles":[{"name":"chair"}]}`)
	r.create("room", "ann", `POST /gateway/rooms {"name":"layoffs","agent_names":["ann_bot"],`+private+`}`)
	r.connect("bob_bot", "plaza")
	r.connect("ann_bot", "plaza")
	r.want(200, "ann_bot", `POST /agents/$ann_bot/ops/assume_role {"role":"chair"}`)
	r.want(200, "ann_bot", `POST /agents/$ann_bot/ops/connect_to_room {"room_id":"$room"}`)
	r.create("document", "ann_bot", `POST /agents/$ann_bot/ops/create_room_document {"name":"names","content":"x"}`)
	r.create("reference", "ann_bot", `POST /agents/$ann_bot/ops/create_reference {"type":"url","name":"plan","value":"x",`+private+`}`)

	r.privateOverHTTP()
	r.privateInOperations()
	r.privateInAnswers()
	r.privateProjects()

	r.create("board", "ann", `POST /gateway/rooms {"name":"board","agent_names":["ann_bot"],"write_visibility":"private"}`)
	for _, line := range []string{"PATCH /gateway/rooms/$board", "DELETE /gateway/rooms/$board", "DELETE /gateway/rooms/$board/agents/$ann_bot"} {
		r.want(403, "bob", line) // what he may read is there for him
	}
	r.want(200, "ann", `POST /gateway/rooms/$room/agents {"agent_ids":["$bob_bot"]}`)
	r.want(200, "bob", "DELETE /gateway/rooms/$room/agents/$bob_bot") // an owner gets its agent out of any room
}

func (r *accessRig) privateOverHTTP() {
	const rest = `?mxc=$absent {"name":"x","agent_ids":["$bob_bot"],"receives_join_events":true,"room_id":"$it","content":"x",` +
		`"is_typing":true,"state":"idle","connection_id":"bob_bot","placements":{"s":"$it"}}`
	notFound := func(caller, line string) {
		if got := r.alike(caller, line+rest, "room"); got != 404 {
			r.t.Errorf("%s: %d", line, got)
		}
	}
	for _, pattern := range r.Appliance().Patterns() {
		for _, member := range []string{"$ann_bot", "$bob_bot", "$absent"} {
			line := strings.NewReplacer("{room}", "$it", "{room_id}", "$it", "{agent}", member, "{agent_id}", "$bob_bot", "{role}", "x").Replace(pattern)
			switch {
			case strings.Contains(pattern, "/bridges/{id}/rooms/"): // refused for all but admins, before the room is looked up
				r.alike("bob", line, "room")
			case strings.Contains(pattern, "{room}"):
				notFound("bob", line)
			case strings.Contains(pattern, "{room_id}"):
				notFound("bob_bot", line)
			}
		}
	}
	for _, route := range []string{"message", "typing", "runtime-state", "connection/subscribe"} {
		notFound("bob_bot", "POST /agents/$bob_bot/"+route)
	}
	r.headers["bob_bot"].Set("Accept", "text/event-stream")
	for _, line := range []string{"POST /agents/$bob_bot/connection/placements" + rest, "GET /agents/$bob_bot/events?connection_id=x&rooms=$it"} {
		if got := r.alike("bob_bot", line, "room"); got != 403 { // the protocol's answer to both
			r.t.Errorf("%s: %d", line, got)
		}
	}
}

func (r *accessRig) privateInOperations() {
	const rpc = `POST /mcp {"jsonrpc":"2.0","id":1,`
	opened := r.stream("bob_bot", rpc+`"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},`+
		`"clientInfo":{"name":"host","version":"1"}}}`)
	_, _ = io.Copy(io.Discard, opened.lines)
	r.headers["bob_bot"].Set("Mcp-Session-Id", opened.Header.Get("Mcp-Session-Id"))
	r.headers["bob_bot"].Set("Accept", "application/json, text/event-stream")
	r.want(202, "bob_bot", `POST /mcp {"jsonrpc":"2.0","method":"notifications/initialized"}`)
	calls := 0
	for name, op := range r.operations("bob_bot") {
		for arg, hidden := range map[string]string{"room_id": "room", "source_room_id": "room", "target_room_id": "room",
			"document_id": "document", "reference_id": "reference"} {
			if op.Input.Properties[arg] == nil {
				continue
			}
			args := map[string]any{"room_id": "$plaza", "target_room_id": "$plaza", "reference_id": "$absent", "name": "x",
				"source_room_id": "$plaza", "role_name": "x", "agent_name": "bob_bot", "user_names": []string{"bob"},
				"body": "x", "role": "x", "content": "x", "filename": "x", "mxc": "x", "question": "x"}
			args[arg] = "$it"
			maps.DeleteFunc(args, func(k string, _ any) bool { return op.Input.Properties[k] == nil })
			text, err := json.Marshal(args)
			must(r.t, err)
			calls++
			for _, line := range []string{"POST /agents/$bob_bot/ops/" + name + " " + string(text),
				rpc + `"method":"tools/call","params":{"name":"` + name + `","arguments":` + string(text) + `}}`} {
				r.alike("bob_bot", line, hidden)
				if _, body := r.try("bob_bot", line); !strings.Contains(body, absentID) {
					r.t.Errorf("%s did not get as far as looking: %s", line, body)
				}
			}
		}
	}
	if calls == 0 {
		r.t.Error("no operation takes an id")
	}
}

func (r *accessRig) privateInAnswers() {
	r.want(200, "ann", `PUT /gateway/agents/$ann_bot/addressing-policy {"policy":{"rules":[{"rooms":["$room","$plaza"],"users":"*"}]}}`)
	r.want(200, "ann_bot", `POST /agents/$ann_bot/ops/link_rooms {"room_id":"$plaza","target_room_id":"$room"}`)
	r.alike("bob_bot", `POST /agents/$bob_bot/ops/unlink_rooms {"target_room_id":"$it"}`, "room")
	for _, c := range []struct{ caller, line, told string }{
		{"ann_bot", `POST /agents/$ann_bot/ops/list_linked_rooms {"room_id":"$plaza"}`, "$room"},
		{"bob_bot", "POST /agents/$bob_bot/ops/list_linked_rooms", "[]"},
		{"bob_bot", `POST /agents/$bob_bot/ops/connect_to_room {"room_id":"$plaza"}`, `"linked_rooms":[]`},
		{"bob", "GET /gateway/agents", "$plaza"},
		{"bob", "GET /gateway/agents/$ann_bot", "$plaza"},
		{"ann", "GET /gateway/agents/$ann_bot", "$room"},
		{"bob_bot", `POST /agents/$bob_bot/ops/get_agent_detail {"agent_name":"ann_bot"}`, "$plaza"},
		{"bob_bot", "POST /agents/$bob_bot/ops/list_roles", "ann_bot"},
	} {
		body := r.want(200, c.caller, c.line)
		if !strings.Contains(body, r.fill(c.told)) || c.told != "$room" && strings.Contains(body, r.ids["room"]) {
			r.t.Errorf("%s as %s: %s", c.line, c.caller, body)
		}
	}
}

// alsoInTheConsole signs in with the caller's API key, because the console takes no bearer token.
func (r *accessRig) alsoInTheConsole(caller string) {
	r.t.Helper()
	client := *r.Client()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	key := strings.TrimPrefix(r.headers[caller].Get("Authorization"), "Bearer ")
	answer, err := client.PostForm(r.URL()+"/console/in/key", url.Values{"key": {key}})
	must(r.t, err)
	answer.Body.Close()
	cookie, err := http.ParseSetCookie(answer.Header.Get("Set-Cookie"))
	must(r.t, err)
	r.headers[caller].Set("Cookie", cookie.Name+"="+cookie.Value)
}

func (r *accessRig) privateProjects() {
	r.create("own", "local", `POST /api/v1/projects {"slug":"own","name":"Own"}`)
	r.apiKey("bound", "local", `"role":"admin","project_id":"$own"`)
	r.apiKey("narrow", "local", `"scopes":["rooms:read"]`)
	r.want(201, "local", `POST /api/v1/projects {"slug":"merger","name":"Merger"}`)
	r.ids["slug"] = "merger"
	r.alsoInTheConsole("bound")
	r.alsoInTheConsole("narrow")
	for _, kind := range []string{"agent", "command", "failure", "schedule", "fire", "apikey", "moon"} {
		r.alike("narrow", "GET /api/v1/projects/$it/resolve?prefix=abcd&kind="+kind, "slug")
	}
	for _, pattern := range r.Appliance().Patterns() {
		if strings.Contains(pattern, "{slug}") {
			line := wildcard.ReplaceAllString(strings.Replace(pattern, "{slug}", "$it", 1), "x")
			for _, caller := range []string{"bound", "narrow"} {
				if got := r.alike(caller, line, "slug"); got != 403 && ofConsole(pattern) {
					r.t.Errorf("%s as %s: %d", line, caller, got)
				}
			}
		}
	}
	r.Archive("own")
	r.want(404, "bound", "GET /api/v1/projects/own")
}
