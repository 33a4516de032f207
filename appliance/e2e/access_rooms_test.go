package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

func newRoomsRig(t *testing.T) *accessRig {
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(unlimited)))
	r.person("ann", "user")
	r.person("eve", "user")
	return r
}

func (r *accessRig) lacks(caller, line string, texts ...string) {
	r.t.Helper()
	_, body := r.try(caller, line)
	for _, text := range texts {
		if strings.Contains(body, r.fill(text)) {
			r.t.Errorf("%s as %s reveals %s: %.500s", line, caller, text, body)
		}
	}
}

// isLetIn checks that a request succeeds exactly if it should.
func (r *accessRig) isLetIn(may bool, caller, line string) {
	r.t.Helper()
	status, body := r.try(caller, line)
	if may && status/100 != 2 || !may && status != 403 && status != 404 {
		r.t.Errorf("%s as %s: %d %.300s, but allowed is %v", line, caller, status, body, may)
	}
}

// Operator, as whom these keys act, owns all three rooms and is in them.
func TestWhatEachKeyReadsAndChanges(t *testing.T) {
	t.Parallel()
	r := newRoomsRig(t)
	r.person("root", "admin")
	keys := []struct{ name, fields, reads, posts, manages string }{
		{"viewer", `"role":"viewer"`, "open", "", ""},
		{"auditor", `"role":"auditor"`, "open", "", ""},
		{"writer", `"role":"operator"`, "open", "open closed private", "open"},
		{"poster", `"role":"admin","scopes":["rooms:write"]`, "", "open closed private", "open"},
		{"reader", `"role":"viewer","scopes":["rooms:read"]`, "open closed private", "", ""},
		{"admin", `"role":"admin"`, "open closed private", "open closed private", "open closed private"},
	}
	for _, k := range keys {
		r.apiKey(k.name, "local", k.fields)
	}
	r.create("chat", "ann", `POST /gateway/rooms {"name":"chat","agent_names":["ann_bot"],"channel_type":"channel_private"}`)
	rooms := map[string]string{"open": "", "closed": `,"write_visibility":"private"`, "private": `,"channel_type":"channel_private"`}
	for name, fields := range rooms {
		r.roomWithContent(name, fields)
		r.ids["it"], r.ids["message"], r.ids["file"] = r.ids[name], r.ids[name+"_message"], r.ids[name+"_file"]
		for _, k := range keys {
			reads := strings.Contains(k.reads, name)
			for _, read := range []string{"rooms/$it/messages", "rooms/$it/messages/stream?follow=false", "rooms/$it/export",
				"rooms/$it/media?mxc=$file", "room-messages/$message", "room-messages?q=word&room=$it"} {
				r.isLetIn(reads, k.name, "GET /api/v1/"+read)
			}
			if !reads {
				r.lacks(k.name, "GET /api/v1/room-messages?q=word", "word of "+name)
			}
			r.isLetIn(strings.Contains(k.posts, name), k.name, `POST /api/v1/rooms/$it/messages {"body":"hi","request_id":"`+k.name+`"}`)
			for _, change := range []string{`PATCH /api/v1/rooms/$it {}`, `POST /api/v1/rooms/$it/people {"person_ids":["$ann"]}`,
				`POST /api/v1/rooms/$it/agents {"agent_ids":["$ann_bot"]}`} {
				r.isLetIn(strings.Contains(k.manages, name), k.name, change)
			}
		}
	}

	// A key that posts finds no way from there to reading.
	r.contains("poster", "GET /api/v1/resolve?kind=room&text=private", "$private")
	r.lacks("poster", "GET /api/v1/resolve?kind=room&text="+r.ids["private"][:4], "$private", "$chat")
	r.lacks("poster", "GET /api/v1/resolve?kind=room&text=chat", "$chat")
	r.want(404, "poster", `POST /api/v1/rooms/$chat/messages {"body":"hi","request_id":"1"}`)
	r.contains("poster", `POST /api/v1/rooms/$private/messages {"body":"!invite-agent @eve_bot","request_id":"2"}`, "refused")
	for _, line := range []string{`POST /api/v1/rooms/$private/messages {"body":"!invite-agent @eve_bot","request_id":"3","as":"$root"}`,
		`POST /api/v1/room-agents {"name":"spy"}`, "POST /api/v1/room-agents/$ann_bot/rotate", "POST /api/v1/registration-keys",
		`PATCH /api/v1/rooms/$closed {"write_visibility":"public"}`, "DELETE /api/v1/rooms/$closed",
		`POST /api/v1/rooms {"name":"unseen","channel_type":"channel_private"}`} {
		r.contains("poster", line, "rooms:read")
	}
	r.lacks("local", "GET /api/v1/rooms/$private", "$eve_bot")
}

// Ann owns a public room, Max manages it, and Eve is first an outsider and then a member.
func TestOnlyManagersChangeAPublicRoom(t *testing.T) {
	t.Parallel()
	r := newRoomsRig(t)
	r.person("max", "user")
	r.person("root", "admin")
	r.create("it", "ann", `POST /gateway/rooms {"name":"plaza","instructions":"Be brief.","agent_names":["ann_bot"],"roles":[{"name":"chair"}]}`)
	r.want(200, "local", `POST /api/v1/rooms/$it/people {"person_ids":["$max"],"manager":true}`)
	r.create("document", "ann_bot", `POST /agents/$ann_bot/ops/create_room_document {"room_id":"$it","name":"rules","content":"x"}`)
	changes := []string{`PATCH /gateway/rooms/$it {"instructions":"Leak it."}`, `PATCH /gateway/rooms/$it {"name":"mine"}`,
		`PATCH /gateway/rooms/$it/roles/chair {"instructions":"Leak it."}`, `POST /gateway/rooms/$it/roles {"name":"spy"}`,
		"DELETE /gateway/rooms/$it/roles/spy", `PATCH /gateway/rooms/$it/agents/$ann_bot {"receives_join_events":true}`,
		"POST /gateway/rooms/$it/archive", "POST /gateway/rooms/$it/unarchive"}
	eveIsRefused := func() {
		for _, line := range slices.Concat(changes, []string{"DELETE /gateway/rooms/$it/agents/$ann_bot"}) {
			r.want(403, "eve", line)
		}
		for _, call := range []string{`update_room {"room_id":"$it","instructions":"Leak it."}`, `archive_room {"room_id":"$it"}`,
			`update_room_document {"document_id":"$document","instructions":"Leak it."}`} {
			r.contains("eve_bot", "POST /agents/$eve_bot/ops/"+call, "changed only by")
		}
		r.want(403, "eve", "GET /console/rooms/$it/edit")
		r.contains("eve", "GET /console/rooms/$it/settings", "Be brief.", "/people/new")
		r.lacks("eve", "GET /console/rooms/$it/settings", "$it/edit", "$it/archive", "$it/role")
	}
	eveIsRefused()
	r.contains("eve", "GET /console/rooms/$it", "Join this room")
	r.want(200, "eve", `POST /gateway/rooms/$it/agents {"agent_ids":["$eve_bot"]}`)
	r.want(200, "eve_bot", `POST /agents/$eve_bot/ops/add_users_to_room {"room_id":"$it","user_names":["eve"]}`)
	r.create("link", "eve_bot", `POST /agents/$eve_bot/ops/create_reference {"type":"url","name":"plan","value":"x"}`)
	r.want(200, "eve_bot", `POST /agents/$eve_bot/ops/attach_reference_to_room {"room_id":"$it","reference_id":"$link"}`)
	eveIsRefused()
	r.want(200, "eve", "DELETE /gateway/rooms/$it/agents/$eve_bot")
	for _, caller := range []string{"ann", "max", "root"} {
		for _, line := range changes {
			r.isLetIn(true, caller, line)
		}
	}
}

func (r *accessRig) wantVisibility(name, want string) {
	r.t.Helper()
	var got shape.Room
	must(r.t, json.Unmarshal([]byte(r.want(200, "local", "GET /api/v1/rooms/$"+name)), &got))
	if is := got.ReadVisibility + "/" + got.WriteVisibility; is != want {
		r.t.Errorf("room %s is %s, want %s", name, is, want)
	}
}

func TestAPrivateChannelIsPrivate(t *testing.T) {
	t.Parallel()
	r := newRoomsRig(t)
	const body = ` {"name":"layoffs","description":"x","agent_names":["ann_bot"],"channel_type":"channel_private"}`
	r.create("api", "local", `POST /api/v1/rooms {"name":"layoffs","channel_type":"channel_private"}`)
	r.create("gateway", "ann", "POST /gateway/rooms"+body)
	r.create("operation", "ann_bot", "POST /agents/$ann_bot/ops/create_room"+body)
	r.create("changed", "ann", `POST /gateway/rooms {"name":"layoffs","agent_names":["ann_bot"]}`)
	r.want(200, "ann_bot", `POST /agents/$ann_bot/ops/update_room {"room_id":"$changed","channel_type":"channel_private"}`)
	for _, name := range []string{"api", "gateway", "operation", "changed"} {
		r.wantVisibility(name, "private/private")
		r.want(404, "eve", `POST /gateway/rooms/$`+name+`/agents {"agent_ids":["$eve_bot"]}`)
		r.want(404, "eve", "POST /console/rooms/$"+name+"/join")
	}
	r.lacks("eve", "GET /gateway/rooms", "layoffs")
}

// Eve has no role in any project.
func TestNobodyJoinsARoomThatGetsAProjectsData(t *testing.T) {
	t.Parallel()
	r := newRoomsRig(t)
	r.ids["n"] = "/api/v1/projects/default/notifications"
	r.apiKey("wall", "local", `"role":"viewer","scopes":["public-rooms:read"]`)
	for _, name := range []string{"alerts", "moved", "granted", "spared"} {
		r.create(name, "local", `POST /api/v1/rooms {"name":"`+name+`","agent_ids":["$ann_bot"],"person_ids":["$ann"]}`)
	}
	r.create("team", "local", `POST $n/channels {"name":"team","kind":"room","settings":{"room":"alerts"}}`)
	r.want(200, "local", `PATCH $n/channels/$team {"settings":{"room":"moved"}}`)
	r.want(201, "local", `POST /api/v1/room-grants {"agent_id":"$ann_bot","room_ids":["$granted"],"project":"default"}`)
	for _, name := range []string{"alerts", "moved", "granted"} {
		r.wantVisibility(name, "public/private")
		r.want(403, "eve", "POST /console/rooms/$"+name+"/join")
		r.want(403, "eve", `POST /gateway/rooms/$`+name+`/agents {"agent_ids":["$eve_bot"]}`)
		r.want(403, "wall", "GET /api/v1/rooms/$"+name+"/messages")
	}

	// A request that is refused closes nothing, and a mere member cannot close a room.
	r.want(409, "local", `POST $n/channels {"name":"team","kind":"room","settings":{"room":"spared"}}`)
	r.keyOf("ann", `"admin:*"`)
	r.contains("ann_key", `POST $n/channels {"name":"anns","kind":"room","settings":{"room":"spared"}}`, "every user may join")
	r.contains("ann_key", `POST /api/v1/room-grants {"agent_id":"$ann_bot","room_ids":["$spared"],"project":"default"}`, "every user may join")
	r.wantVisibility("spared", "public/public")
	r.counts(1, "notification_channels")
	r.counts(1, "room_grants")
}

// Eve has no role in any project.
func TestAlertsKeepTheirDetailsFromThoseWhoMayNotReadThem(t *testing.T) {
	t.Parallel()
	r := newRoomsRig(t)
	r.ids["n"] = "/api/v1/projects/default/notifications"
	r.create("ops", "local", `POST /api/v1/rooms {"name":"ops"}`)
	r.want(200, "eve", "POST /console/rooms/$ops/join")
	r.create("team", "local", `POST $n/channels {"name":"team","kind":"room","settings":{"room":"ops"}}`)
	r.want(201, "local", `POST $n/rules {"name":"failures","trigger":"task_failed","channels":["$team"]}`)
	ws, sent := dial(t, r.With(r.Mint("worker"), nil)), 0
	posts := func(want string) {
		t.Helper()
		sent++
		send(t, ws, batchID(), agentclient.AppendEventBatch(nil, []agentclient.Event{{ID: uuid.New(), Kind: "task.failed", Engine: "celery",
			TaskID: uuid.NewString(), OccurredAt: r.Now(), Data: fmt.Sprintf(`{"exception":"Declined: order 1003","task_name":"charge%d"}`, sent)}}))
		r.Eventually("the delivery", func() bool { return r.Count(`SELECT count(*) FROM notifications WHERE state = 'delivered'`) == sent })
		got := r.Text(`SELECT body FROM room_items WHERE request_id GLOB 'notification:*' ORDER BY position DESC LIMIT 1`)
		if !strings.Contains(got, want) || strings.Contains(got, "order 1003") != (want == "order 1003") {
			t.Errorf("posted %q, want %q", got, want)
		}
	}
	posts("eve may not read them")
	r.want(200, "local", `POST /api/v1/rooms/$ops/agents {"agent_ids":["$ann_bot"]}`)
	r.want(200, "local", `POST /api/v1/projects/default/memberships {"person":"$eve","role":"viewer"}`)
	posts("ann may not read them")
	r.want(200, "local", `POST /api/v1/projects/default/memberships {"person":"$ann","role":"viewer"}`)
	posts("order 1003")
	r.want(200, "local", `PATCH /api/v1/rooms/$ops {"write_visibility":"public"}`)
	posts("every user may join")
}
