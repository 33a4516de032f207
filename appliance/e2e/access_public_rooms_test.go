package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

// roomWithContent makes a room of the operator's with Ann, Root and Ann's agent, and <name>_message with the file <name>_file.
func (r *accessRig) roomWithContent(name, fields string) {
	r.t.Helper()
	r.create(name, "local", `POST /api/v1/rooms {"name":"`+name+`","agent_ids":["$ann_bot"],"person_ids":["$ann","$root"]`+fields+`}`)
	var uploads shape.Uploads
	_, body := r.upload("writer", "/api/v1/rooms/$"+name+"/media")
	must(r.t, json.Unmarshal([]byte(body), &uploads))
	r.ids[name+"_file"] = uploads.IDs[0]
	r.create(name+"_message", "local", `POST /api/v1/rooms/$`+name+`/messages {"body":"@ann_bot @ann @root word of `+name+
		`","request_id":"1","upload_ids":["`+uploads.IDs[0]+`"]}`)
}

// Shared keys with their role's default scopes, a member's key and a room admin's ask every route. Each acts as somebody who is in all the rooms.
func TestPublicRoomsScopeOnEveryRoute(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(unlimited)))
	const scopes = `"public-rooms:read","home:read","projects:read","tasks:read","memberships:read"`
	r.person("ann", "user")
	r.person("root", "admin")
	r.keyOf("ann", scopes)
	r.keyOf("root", scopes)
	r.apiKey("wall", "local", `"role":"viewer"`)
	r.apiKey("reader", "local", `"role":"viewer","scopes":["rooms:read",`+scopes+`]`)
	r.apiKey("writer", "local", `"role":"operator"`)
	r.roomWithContent("ops", "")
	r.roomWithContent("board", `,"write_visibility":"private"`)
	private := map[string]string{"layoffs_room": `,"read_visibility":"private","write_visibility":"private"`,
		"layoffs_chat": `,"chat":true`, "layoffs_channel": `,"channel_type":"channel_private"`}
	secrets := []string{"layoffs", "word of board"}
	for name, fields := range private {
		r.roomWithContent(name, fields)
		r.want(201, "local", `POST /api/v1/rooms/$ops/links {"target_room_id":"$`+name+`"}`)
		secrets = append(secrets, r.ids[name], r.ids[name+"_message"])
	}
	r.want(200, "local", `PUT /api/v1/room-agents/$ann_bot/policy {"policy":{"rules":[{"rooms":["$layoffs_room","$ops"]}]}}`)
	r.want(201, "local", `POST /api/v1/room-grants {"agent_id":"$ann_bot","room_ids":["$layoffs_room"],"project":"default"}`)
	r.want(200, "local", `POST /api/v1/rooms/$layoffs_room/agents {"agent_ids":["$root_bot"]}`)
	r.connect("root_bot", "layoffs_room")
	for _, route := range []string{"rooms", "room-messages?q=word", "attention", "unread", "connections", "rooms/$ops/links"} {
		r.contains("reader", "GET /api/v1/"+route, "layoffs_room")
	}

	for _, caller := range []string{"wall", "writer", "ann_key", "root_key"} {
		keepsSecrets := func(what, body string) {
			for _, s := range secrets {
				if strings.Contains(body, s) {
					t.Errorf("%s as %s reveals %s: %.500s", what, caller, s, body)
				}
			}
		}
		r.alsoInTheConsole(caller)
		for _, line := range r.readsOutsideProjects() {
			if caller != "wall" && strings.Contains(line, "/console/") { // pages only call the API, so one key is enough
				continue
			}
			if caller == "writer" && strings.Contains(line, "/resolve?kind=room") { // it finds the rooms in which it can post
				continue
			}
			ids := []string{"ops"}
			if strings.Contains(line, "$it") {
				ids = append(ids, "board", "board_message", "ann_bot", "root_bot")
			}
			for _, id := range ids {
				r.ids["it"] = r.ids[id]
				_, body := r.try(caller, line)
				keepsSecrets(line, body)
			}
			for name := range private {
				if strings.Contains(line, "$it") {
					r.alike(caller, line, name)
					r.alike(caller, line, name+"_message")
				}
			}
		}
		for route, want := range map[string]string{"rooms": "board", "room-messages?q=word": "word of ops", "rooms/$ops/messages": "word of ops",
			"rooms/$ops/media?mxc=$ops_file": "text", "attention": "listening in ops", "summary": `"rooms":2`, "unread": "$ops"} {
			r.contains(caller, "GET /api/v1/"+route, want)
		}
		r.contains(caller, "GET /console/rooms/$ops", "word of ops")
		if r.exported(caller)("attachments/1-1-a.txt") != "text" {
			t.Errorf("%s cannot export a public room's file", caller)
		}
		r.want(403, caller, "GET /api/v1/rooms/$board/export")
		r.want(403, caller, "GET /api/v1/rooms/$board/media?mxc=$board_file")
		r.want(404, caller, "GET /api/v1/rooms/$ops/media?mxc=$layoffs_chat_file")
		h := r.host(caller, "")
		keepsSecrets("get_status", h.reads("get_status", "listening in ops"))
		h.reads(`explain {"kind":"message","id":"$ops_message","agent":"$ann_bot"}`, "word of ops")
		h.isRefused(`explain {"kind":"message","id":"$layoffs_chat_message","agent":"$ann_bot"}`, "does not exist")
	}
}

// readsOutsideProjects has a request for each GET of the API and the console that takes no id, or one of rooms as $it.
func (r *accessRig) readsOutsideProjects() []string {
	lines := []string{"GET /api/v1/room-messages?q=word&room=$it", "GET /api/v1/room-messages?q=word&cursor=$it",
		"GET /api/v1/room-agents?room=$it", "GET /api/v1/resolve?kind=room&text=$it", "GET /api/v1/connections", "GET /console/"}
	for _, pattern := range r.Appliance().Patterns() {
		read := strings.HasPrefix(pattern, "GET /api/v1/") || strings.HasPrefix(pattern, "GET /console/")
		ofRooms := strings.Contains(pattern, "/room") || strings.Contains(pattern, "/messages")
		if read && (ofRooms || !strings.Contains(pattern, "{") && !strings.Contains(pattern, "/doctor/")) {
			path := wildcard.ReplaceAllString(strings.Replace(pattern, "{id}", "$it", 1), "$$ann")
			lines = append(lines, path+"?q=word&follow=false&last=10&agent=$ann_bot&mxc=$layoffs_room_file")
		}
	}
	return lines
}

var (
	narrowReader = byOperator("POST", "/api-keys/{key}/narrow", map[string]any{"scopes": []string{"public-rooms:read"}})
	makePrivate  = byOperator("PATCH", "/rooms/{room}", map[string]any{"read_visibility": "private", "write_visibility": "private"})
)

func TestStreamEndsWhenRoomAndKeyNoLongerMatch(t *testing.T) {
	for op, steps := range map[string][2]func(*rightsRig){"narrow api key": {makePrivate, narrowReader}, "update room": {narrowReader, makePrivate}} {
		for kind, commit := range commitKinds {
			t.Run(op+"/"+kind, func(t *testing.T) {
				r := newRightsRig(t)
				steps[0](r)
				b := restStream("/rooms/{room}/messages/stream")(r)
				speak(t, r.Server, r.room, "still here")
				b.until("still here")
				commit(r, op, steps[1])
				speak(t, r.Server, r.room, tooLate)
				b.endsWith("")
			})
		}
	}
}

func TestNarrowingNeverWidens(t *testing.T) {
	t.Parallel()
	r := newGrantRig(t)
	r.apiKey("key", "local", `"role":"admin"`)
	r.apiKey("bound", "local", `"role":"admin","project_id":"$other"`)
	narrow := func(scopes string) string { return `POST /api/v1/api-keys/$key/narrow {"scopes":[` + scopes + `]}` }
	r.want(404, "bound", narrow(`"tasks:read"`))
	for range 2 {
		r.want(200, "key", narrow(`"public-rooms:read","auth:write"`))
	}
	for _, scopes := range []string{``, `"rooms:read"`, `"admin:*"`, `"public-rooms:write"`} {
		r.want(422, "local", narrow(scopes))
	}
	r.counts(1, "audit_log WHERE action = 'api_key.narrowed'")
	r.want(403, "key", `POST /api/v1/api-keys {"name":"wider","scopes":["rooms:read"]}`)
	r.want(204, "local", "DELETE /api/v1/api-keys/$key")
	r.want(409, "local", narrow(`"auth:read"`))
}
