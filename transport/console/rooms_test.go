package console_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
)

func TestRoomPages(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	v := signedIn(t, s, "viewer")
	v.get("/rooms").shows("signalbox rooms create lobby")
	v.get("/room-agents").shows("signalbox roomagents register")

	sample.Open(t, s.URL(), s.Config.DataDir).FillRooms()
	v.get("/rooms").shows("2 rooms", "Mia Lindqvist Two customers").lacks("summer-sale")
	v.get("/rooms?include_archived=true").shows("summer-sale archived")
	v.get("/rooms/summer-sale").shows("Nobody can post")
	releases := v.get("/rooms/releases").shows("review-bot is offline", "build-bot listening", "no live connection", "1 reply", "Delivery status")
	v.get("/rooms/nowhere").is(http.StatusNotFound)
	s.RoomAgent("lone-bot")
	v.get("/room-agents").shows("2 of 3 agents are not listening")
	v.get("/room-agents?room=" + strings.TrimPrefix(releases.path, "/rooms/")).shows("Agents in releases").lacks("lone-bot")
	v.get("/room-agents/build-bot").shows("releases listening", "websocket connected")
	v.get("/room-agents/lone-bot").shows("signalbox rooms invite plaza lone-bot")

	long := s.Room("long")
	var first appliancetest.Said
	for i := range 51 {
		said, err := s.Say(long, fmt.Sprintf("line %d.", i))
		if err != nil {
			t.Fatal(err)
		}
		if i == 1 {
			first = said
		}
	}
	older := fmt.Sprintf("/rooms/%s?before=%d", long, first.Position)
	newest := v.get("/rooms/long").shows("line 1.", "line 50.").lacks("line 0.")
	for _, want := range []string{older, fmt.Sprintf(`id="%d"`, first.Position)} {
		if !strings.Contains(newest.html, want) {
			t.Errorf("the newest messages lack %s", want)
		}
	}
	v.get(older).shows("line 0.", "Newest").lacks("line 1.", "Older")

	mia := stranger(t, s)
	mia.post("/in", "email", sample.MiaEmail, "password", sample.Password).shows()
	mia.get("/rooms").shows("long", "Two customers").lacks("line 50.")
	mia.get("/rooms/long").shows("Only members").lacks("line 50.")
}
