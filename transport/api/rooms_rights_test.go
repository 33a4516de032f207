package api

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/access"
)

func TestNoRoleInProjectsOpensAPrivateRoom(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	nina := g.person("nina", nil)
	bot := nina.makes("/room-agents", `{"name":"bot"}`)
	den := nina.makes("/rooms", `{"name":"hideout","read_visibility":"private","write_visibility":"private","agent_ids":["`+bot+`"]}`)
	said := nina.makes("/rooms/"+den+"/messages", `{"body":"whisper","request_id":"1"}`)
	registration := nina.makes("/registration-keys", `{"label":"laptop"}`)
	nina.gets(200, "PUT", "/room-agents/"+bot+"/policy", `{"policy":{"rules":[{"rooms":["`+den+`"]}]}}`, den)
	found, err := g.rooms.identity.Agent(t.Context(), uuid.MustParse(bot))
	g.must(err)
	g.connect(plaza{agent: idOf{bot, "bot"}, no: found.No}, nil)
	const line = "5d0c1c3e"
	lists := map[string]string{"/rooms": den, "/resolve?kind=room&text=hideout": den, "/room-agents": den, "/room-agents/" + bot: den,
		"/room-agents/" + bot + "/policy": den, "/connections": line, "/connections?agent=" + bot: line,
		"/resolve?kind=connection&text=5d0c": line, "/registration-keys": registration, "/resolve?kind=registration_key&text=laptop": registration}
	for path, text := range lists {
		nina.gets(200, "GET", path, "", text)
	}
	nina.gets(200, "GET", "/rooms/"+den+"/messages", "", "whisper", `"name":"nina"`)

	root := g.person("root", map[string]access.Role{"": access.Admin})
	key := root.key(`{"name":"k","role":"admin"}`)
	body := `{"name":"n","body":"b","request_id":"2","alias":"a","agent_ids":["` + bot + `"],"person_ids":["` + root.id + `"],"target_room_id":"` + bot + `"}`
	for _, outsider := range []caller{g.person("vera", map[string]access.Role{"": access.Viewer}), root, key, key.key(`{"name":"k2","role":"admin"}`)} {
		for path, text := range lists {
			outsider.gets(200, "GET", path, "", "!"+text, "!hideout")
		}
		absent := func(method, path, id string) {
			t.Helper()
			other := uuid.NewString()
			told := outsider.gets(404, method, strings.ReplaceAll(path, "{id}", other), body)
			outsider.gets(404, method, strings.ReplaceAll(path, "{id}", id), body, strings.ReplaceAll(told, other, id))
		}
		for _, rt := range routes() {
			if strings.HasPrefix(rt.path, "/rooms/{id}") {
				absent(rt.method, strings.NewReplacer("{agent}", bot, "{person}", nina.id, "{role}", "r", "{target}", bot, "{run}", bot).Replace(rt.path), den)
			}
		}
		absent("GET", "/room-agents?room={id}", den)
		absent("GET", "/room-messages/{id}", said)
		absent("GET", "/rooms/messages/{id}/explain?agent="+bot, said)
		absent("GET", "/connections/{id}", line)
		absent("DELETE", "/connections/{id}", line)
		absent("DELETE", "/registration-keys/{id}", registration)
		outsider.gets(403, "POST", "/rooms/"+den+"/messages", `{"body":"b","request_id":"3","as":"nina"}`)
		outsider.gets(403, "POST", "/room-agents", `{"name":"second","owner_id":"`+nina.id+`"}`)
		outsider.gets(403, "POST", "/registration-keys", `{"person_id":"`+nina.id+`"}`)
		outsider.gets(403, "POST", "/room-agents/"+bot+"/rotate", "")
		outsider.gets(403, "PUT", "/room-agents/"+bot+"/policy", `{"policy":null}`)
		outsider.gets(403, "DELETE", "/room-agents/"+bot, "")
	}

	g.caller("local").key(`{"name":"wall","role":"viewer"}`).gets(404, "GET", "/rooms/"+den+"/messages", "")
	g.caller("local").key(`{"name":"nobody's","role":"viewer","scopes":["rooms:read"]}`).gets(200, "GET", "/rooms/"+den+"/messages", "", "whisper")
	g.ok(200, "PUT", "/people/"+root.id+"/role", `{"role":"admin"}`, nil)
	key.gets(200, "GET", "/rooms/"+den+"/messages", "", "whisper")
}

func TestMessagesOfAPublicRoomAreForThoseInIt(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	p, nina := g.plaza(true), g.person("nina", nil)
	said := g.said(p, "hello", "1")
	nina.gets(200, "GET", "/rooms/"+p.room.ID, "")
	nina.gets(200, "GET", "/resolve?kind=person&text="+p.ben.ID[:6], "", "!Ben")
	nina.gets(403, "GET", "/rooms/"+p.room.ID+"/messages/stream", "")
	for _, path := range []string{"/rooms/" + p.room.ID + "/messages", "/room-messages/" + said.ID} {
		nina.gets(403, "GET", path, "")
		g.caller(p.ben.ID).gets(200, "GET", path, "", "hello")
	}
}
