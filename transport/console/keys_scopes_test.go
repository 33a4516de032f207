package console_test

import "testing"

func TestKeysAndPrivateChats(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	r.mia.get(r.support+"/chat").shows("admins", "API key for all rooms", "whoever runs the agent").lacks("Only the two")
	chat := r.mia.post("/room-agents/" + r.s.RoomAgent("help-bot").AgentID.String() + "/chat").shows().path
	admin := signedIn(t, r.s, "admin")
	const warning, token = "private rooms and direct chats", `(z4k_[\w-]{43})`
	create := func(role, rooms string) seen {
		return admin.post("/keys/new", "name", role+"-"+rooms, "role", role, "rooms", rooms)
	}
	admin.get("/keys/new").capture(`(value="none"[^>]* checked)`)
	for rooms, status := range map[string]int{"none": 403, "public": 404} {
		signedInWithKey(t, r.s, create("viewer", rooms).shows().lacks(warning).capture(token)).get(chat).is(status)
	}
	create("admin", "none").shows(warning)
	create("admin", "public").is(422, "includes all rooms")
	create("viewer", "some").is(422, "none, public or all")

	made := create("viewer", "all").shows(warning)
	wall := signedInWithKey(t, r.s, made.capture(token))
	wall.get(chat).shows("Chat with help-bot")
	admin.get("/keys").shows("without rooms")
	admin.get("/keys?private_rooms=true").shows("viewer-all", "reads private rooms").lacks("viewer-public", "viewer-none")
	narrow := made.capture(`(/keys/[\w-]+/narrow)`)
	scopes := admin.get(narrow).capture(`(agents:read [^<]+)`)
	r.ben.get(narrow).is(404)
	admin.post(narrow, "rooms", "public", "scopes", scopes).shows("Saved the scopes")
	wall.get(chat).is(404)
	wall.get(r.support).shows()
	admin.post(narrow, "scopes", scopes).is(422, "does not have rooms:read")
}
