package console_test

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/chat/slack/slacktest"
)

// needsBridge is true of the pages that the sample shop cannot lead to, as it has no chat service.
func needsBridge(page string) bool { return strings.HasPrefix(page, "/bridges/{id}") }

func TestBridgesInTheConsole(t *testing.T) {
	t.Parallel()
	workspace := slacktest.Start(t)
	channel, account := workspace.AddChannel("alerts", false), workspace.AddUser("<b>Ben</b>")
	s := appliancetest.Start(t)
	bot := s.RoomAgent("bot")
	ops := s.Room("ops", bot).String()
	admin := adminAccount(t, s, "ada@example.com")
	benID := newAccount(s, "ben@example.com")
	ben := signedInAs(t, s, "ben@example.com", goodPassword)
	await := func(v *visitor, text string) seen {
		t.Helper()
		testkit.Eventually(t, text, func() bool { return strings.Contains(v.get("/bridges").text(), text) })
		return v.get("/bridges")
	}

	create := "/bridges/new?kind=slack&room=" + ops
	form := []string{"name", "team", "url", workspace.Options().URL, "token", slacktest.BotToken, "app_token", slacktest.AppToken, "channel"}
	ben.post(create, append(form, "alerts")...).is(http.StatusForbidden)
	admin.get(create).shows("can read all new messages", "will not work from a phone", "socket_mode_enabled")
	admin.post(create, append(form, "absent")...).is(http.StatusUnprocessableEntity).lacks(slacktest.BotToken)
	bridge := admin.post(create, append(form, "alerts")...).shows("stays there if it is deleted").lacks(slacktest.BotToken).
		first(`href="/console([^"]+)/tokens"`)
	await(ben, "connected").lacks("Unpair", "Replace tokens")
	ben.get("/rooms/"+ops).shows("bridged", "read this room too", "Bridge: connected")
	for _, action := range []string{"/tokens", "/delete", "/disable", "/rooms/" + ops + "/unpair"} {
		ben.post(bridge + action).is(http.StatusForbidden)
	}

	ben.borrowed().post(bridge + "/link").is(http.StatusUnprocessableEntity)
	signedIn(t, s, "admin").post(bridge+"/link").is(http.StatusForbidden, "your own account")
	workspace.Post(channel, slacktest.Message{UserID: account, Text: ben.post(bridge + "/link").first(`(!link [\w-]+)`)})
	link := await(ben, "Is that you?").shows(account).first(`formaction="/console([^"]+)/confirm"`)
	admin.post(link + "/confirm").is(http.StatusNotFound)
	ben.post(link + "/confirm").shows("You are linked to")
	admin.get("/bridges").shows(account)
	ben.post(link + "/unlink").shows("is not linked")

	allow := bridge + "/agents/" + bot.AgentID.String()
	ben.post(allow, "allowed", "true").is(http.StatusForbidden)
	s.Do("POST", "/room-agents", map[string]any{"name": "bens", "owner_id": benID, "open": true}, http.StatusCreated, nil)
	allow = ben.get("/room-agents/bens").first(`href="/console(/bridges/[^"]+)"`)
	ben.post(allow, "allowed", "true").shows("unlinked people may address it")
	admin.post(allow).shows("only linked users")

	cyID := newAccount(s, "cy@example.com")
	s.Do("POST", "/rooms/"+ops+"/people", map[string]any{"person_ids": []string{cyID}}, http.StatusOK, nil)
	admin.get("/rooms/" + ops + "/people/" + cyID + "/remove").shows("Members of #alerts on Slack can still read")
	admin.post("/people/" + cyID + "/disable").shows("they can still read the room ops there")

	workspace.Kick(channel)
	await(admin, "Pair again").shows("failing")
	admin.post("/bridges/new?room="+ops+"&bridge="+strings.TrimPrefix(bridge, "/bridges/"), "channel", channel).lacks("Pair again")
	setups := "/people/" + s.Text("SELECT user_id FROM audit_log WHERE action = 'bridge.created'") + "/setups/disable"
	s.Do("POST", setups, map[string]any{"ids": []string{strings.TrimPrefix(bridge, "/bridges/")}}, http.StatusOK, nil)
	admin.get("/bridges").shows("disabled")
	admin.post(bridge + "/enable")
	admin.post(bridge + "/tokens").is(http.StatusUnprocessableEntity)
	admin.post(bridge+"/tokens", "token", slacktest.BotToken).shows("Tokens replaced")
	admin.post(bridge + "/rooms/" + ops + "/unpair").shows("idle")
	ben.get("/rooms/" + ops).lacks("read this room too")
	admin.post(bridge+"/delete", "confirm", "team").shows("No bridged rooms")

	got := s.Text("SELECT group_concat(substr(action, 8), ' ' ORDER BY audit_no) FROM audit_log WHERE action LIKE 'bridge.%'")
	if got != "created paired link.started link.confirmed link.removed guests.set guests.set paired updated updated updated unpaired deleted" {
		t.Errorf("audited: %s", got)
	}
}
