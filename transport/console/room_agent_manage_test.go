package console_test

import (
	"strings"
	"testing"
)

func TestAnAgentsPageWatchesRotatesAndDeletesIt(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	ada := adminAccount(t, s, "ada@example.org")
	bot := s.AlwaysOnRoomAgent("bot")
	s.Room("plaza", bot)
	page := "/room-agents/" + bot.AgentID.String()
	ada.get(page).shows("Watched Yes", "Stop watching", "Rotate key", "Delete")
	ada.post(page + "/watch").shows("Watched No").lacks("Stop watching")
	ada.post(page + "/watch?watched=true").shows("Watched Yes")

	rotated := ada.post(page+"/rotate", "address", "https://signalbox.example.org", "current_password", goodPassword).shows("shown only once")
	if key := rotated.first(`SWITCH_API_TOKEN=(\S+)`); strings.Contains(key, bot.Token.Reveal()) {
		t.Error("the old key is shown")
	}
	if bot.Do(t.Context(), "GET", "/agents/"+bot.AgentID.String()+"/ops", nil, nil, nil) == nil {
		t.Error("the old key still works")
	}
	ada.post(page+"/delete", "confirm", "bot").shows("Deleted bot.", "No room agents yet")
}
