package console_test

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
)

func TestRoomShowsARunAndStopsIt(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	bot := s.RoomAgent("bot")
	plaza := s.Room("plaza", bot)
	if _, err := s.Say(plaza, "@bot work"); err != nil {
		t.Fatal(err)
	}
	poll := room.RunPoll{TokenHash: secret.RoomKeyHash("token"), MaxTurns: 1, MaxAgeSeconds: 3600}
	var polled room.RunPolled
	if err := bot.Do(t.Context(), "POST", "/agents/"+bot.AgentID.String()+"/runs/poll", poll, nil, &polled); err != nil {
		t.Fatal(err)
	}
	followUp := map[string]string{"body": "and more", "thread_id": polled.Run.ThreadID.String(), "request_id": "more"}
	s.Do("POST", "/rooms/"+plaza.String()+"/messages", followUp, 201, nil)
	admin, page := signedIn(t, s, "admin"), "/rooms/"+plaza.String()
	stop := admin.get(page).shows("bot is working.", "bot working").lacks("offline", "not listening", "no live connection").first(`formaction="/console([^"]+/stop)"`)
	if after := admin.post(stop).shows("bot was asked to stop by").shows("1 queued message was dropped"); strings.Contains(after.html, "room-runs") {
		t.Error("the stopped run is still shown")
	}
}
