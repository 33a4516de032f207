package console_test

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestAnAdminGrantsAndRevokes(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	bot := s.RoomAgent("bot")
	admin, page := signedIn(t, s, "admin"), "/room-agents/"+bot.AgentID.String()
	admin.get(page + "/grant").shows("Add bot to a room first.")
	ops := s.Room("ops", bot).String()
	admin.get(page + "/grant").shows("Members of these rooms can learn whatever the agent can read")
	admin.post(page+"/grant", "project", "default").is(http.StatusUnprocessableEntity, "at least one room")
	signedIn(t, s, "operator").post(page+"/grant", "project", "default", "room_ids", ops).is(http.StatusForbidden)
	revoke := admin.post(page+"/grant", "project", "default", "room_ids", ops).shows("Reads project default").
		first(`href="/console([^"]+/revoke)"`)
	admin.post(page+"/grant", "project", ":archive", "room_ids", ops).shows("Reads the archive")
	admin.post(revoke).shows("Reads the archive")
	admin.get(revoke).is(http.StatusNotFound)
}
