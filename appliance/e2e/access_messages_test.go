package e2e

import (
	"strings"
	"testing"
)

func TestWhoSearchesEditsAndDeletesMessages(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	for name, role := range map[string]string{"member": "user", "manager": "user", "root": "admin"} {
		r.person(name, role)
	}
	r.want(200, "local", `POST /api/v1/rooms/$plaza/people {"person_ids":["$member"]}`)
	r.want(200, "local", `POST /api/v1/rooms/$plaza/people {"person_ids":["$manager"],"manager":true}`)
	for _, c := range []struct {
		who          string
		finds        bool
		edit, delete int
	}{{"guest", true, 200, 200}, {"member", true, 403, 403}, {"manager", true, 403, 200}, {"ann", true, 403, 200},
		{"root", true, 403, 200}, {"hidden", false, 403, 403}} {
		r.keyOf(c.who, `"admin:*"`)
		key, text := c.who+"_key", "pasted-for-"+c.who
		r.create("it", "guest_key", `POST /api/v1/rooms/$plaza/messages {"body":"`+text+`","request_id":"`+c.who+`"}`)
		found := func(caller, path string) bool {
			return strings.Contains(r.want(200, caller, "GET "+path+"?q="+text), r.ids["it"])
		}
		if found(key, "/api/v1/room-messages") != c.finds || found(c.who, "/console/messages") != c.finds {
			t.Errorf("%s finds it: want %t", c.who, c.finds)
		}
		r.want(c.edit, c.who, "GET /console/messages/$it/edit")
		r.want(c.delete, c.who, "GET /console/messages/$it/delete")
		r.want(c.edit, key, `PATCH /api/v1/room-messages/$it {"body":"`+text+` again"}`)
		r.want(c.delete, key, "DELETE /api/v1/room-messages/$it")
		if found("local", "/api/v1/room-messages") == (c.delete == 200) {
			t.Errorf("search after %s got %d for deleting", c.who, c.delete)
		}
	}
	r.want(403, "hidden_key", "GET /api/v1/room-messages?q=e&room=$plaza")
	r.want(404, "guest_key", "GET /api/v1/room-messages?q=e&room=$other")
	r.want(422, "guest_key", "GET /api/v1/room-messages?q=e&cursor=$hidden_said")
	r.keepsHidden("search", r.want(200, "root_key", "GET /api/v1/room-messages?q=hidden&room=$plaza"))

	r.want(200, "local", "POST /api/v1/rooms/$plaza/archive")
	r.want(409, "guest_key", `PATCH /api/v1/room-messages/$it {"body":"x"}`)
	r.want(200, "guest_key", "DELETE /api/v1/room-messages/$it")
	r.want(200, "guest_key", "DELETE /api/v1/room-messages/$it")
	r.want(200, "local", "POST /api/v1/rooms/$plaza/unarchive")
	r.want(409, "guest_key", `PATCH /api/v1/room-messages/$it {"body":"x"}`)
	rows := r.want(200, "local", "GET /api/v1/audit?action_prefix=room_message")
	if strings.Count(rows, "room_message.deleted") != 5 || strings.Contains(rows, "pasted-for") {
		t.Errorf("audit: %s", rows)
	}
}

func TestMessageDialogsNameWhoKeepsIt(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.want(200, "local", `POST /api/v1/rooms/$plaza/agents {"agent_ids":["$hidden_bot"]}`)
	events := r.connect("ann_bot", "plaza")
	r.create("it", "local", `POST /api/v1/rooms/$plaza/messages {"body":"<i>pasted</i>","request_id":"2","as":"ann","thread_id":"$said"}`)
	events.until("pasted")
	for _, dialog := range []string{"edit", "delete"} {
		r.contains("ann", "GET /console/messages/$it/"+dialog, "already have it: ann_bot.", "on record: hidden_bot.", "backups keep", "&lt;i&gt;")
	}
	r.contains("ann", "GET /console/messages?q=PASTED", "&lt;i&gt;pasted", "/rooms/$plaza?thread=$said#")
}
