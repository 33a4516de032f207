package console_test

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/sample"
)

func TestARoomAsANotificationChannel(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	p := r.ada.get("/p/default/notifications/channels/new?kind=room")
	p.first(`<option value="(support)"`)
	p = r.ada.fillIn(p, "name", "team", "settings.room", "nowhere").is(422, "a room that you are in")
	id := r.ada.fillIn(p, "settings.room", "support").shows("Room · support").first(`id="channel-([^"]+)"`)

	forMe := strings.Count(r.mia.get(r.support).html, `class="for-me"`)
	r.s.Do("POST", "/rooms/"+r.support[strings.LastIndex(r.support, "/")+1:]+"/people", map[string]any{"person_ids": []string{
		r.s.Text(`SELECT lower(hex(id)) FROM people WHERE kind = 'operator'`)}}, 200, nil)
	r.s.Do("POST", "/projects/default/notifications/channels/"+id+"/send?wait=30",
		map[string]string{"text": "@everyone\n```\n[pay](https://other.test)\r````\n[out](/console/sign-out)"}, 201, nil)
	p = r.mia.get(r.support).shows("[pay](https://other.test)", "[out](/console/sign-out)")
	if strings.Contains(p.html, `href="https://other.test`) || strings.Count(p.html, `class="for-me"`) != forMe {
		t.Errorf("quoted text links or mentions: %s", p.html)
	}
	r.ada.get(p.first(`<a href="/console([^"]+)">Open in the console`)).shows("team")
}

func TestTurnLimitInTheConsole(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	p := r.ada.fillIn(r.ada.get(r.support+"/edit"), "turn_limit", "-1").is(422, "0 for no limit")
	r.ada.fillIn(p, "turn_limit", "7").shows("Saved")
	r.s.Stop()
	r.s.Write(`UPDATE rooms SET turns = 7, turns_since = created_at, turns_paused = 1 WHERE turn_limit = 7`)
	r.s.Restart()
	r.ada = signedInAs(t, r.s, sample.AdaEmail, sample.Password)
	r.ada.choose(r.ada.get("/").shows("reached the turn limit in support", "7 turns without a person"), "View room").shows("support")
}
