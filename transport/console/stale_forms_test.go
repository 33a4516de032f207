package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/chat/slack/slacktest"
)

// staleForm is a form that is opened several times before anybody saves it.
type staleForm struct {
	path   string
	theirs []string // changes a field
	mine   []string // changes it otherwise, if it has a third value
	other  []string // changes another field, if there is one
	stored string   // SQL for what is stored
	want   []string // after theirs, after other, and after mine
}

func (c staleForm) check(t *testing.T, v *visitor) {
	expect := func(when, want string) {
		t.Helper()
		if got := v.s.Text(c.stored); got != want {
			t.Errorf("%s, %s: stored %q, want %q", c.path, when, got, want)
		}
	}
	const audited = `SELECT count(*) FROM audit_log`
	opened, rows := v.get(c.path).shows(), v.s.Count(audited)
	v.fillIn(opened, c.theirs...).shows()
	if v.s.Count(audited) == rows {
		t.Errorf("%s: the change has no audit row, so a form that is being saved would not notice it", c.path)
	}
	expect("after the first change", c.want[0])
	v.fillIn(opened).shows()
	expect("after saving no change", c.want[0])
	v.fillIn(opened, c.other...).shows()
	expect("after a change of another field", c.want[1])
	if c.mine == nil {
		return
	}
	refused := v.fillIn(opened, c.mine...).is(http.StatusConflict, "Nothing was saved", "changed after you opened")
	expect("after a conflict", c.want[1])
	v.fillIn(refused).shows()
	expect("after saving again", c.want[2])
}

func pair(name, value string) []string { return []string{name, value} }

func TestStaleFormsOfRooms(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	bot := s.RoomAgent("bot")
	v, ben := adminAccount(t, s, "ada@example.com"), newAccount(s, "ben@example.com")
	room := v.post("/rooms/new", "name", "ops", "read_visibility", "public", "write_visibility", "public").path
	v.post(room+"/agents/new", "agent_ids", bot.AgentID.String()).shows()
	v.post(room+"/role", "name", "lead").shows()
	v.post(room+"/say", "body", "first").shows()
	message := v.get(room).first(`(/messages/[^/"]+/edit)`)
	for _, c := range []staleForm{
		{room + "/edit", pair("read_visibility", "private"), nil, pair("name", "ops2"),
			`SELECT concat_ws(' ', name, read_visibility, write_visibility) FROM rooms`, []string{"ops private private", "ops2 private private"}},
		{room + "/edit", pair("description", "a"), pair("description", "b"), pair("turn_limit", "3"),
			`SELECT concat_ws(' ', description, turn_limit = 3) FROM rooms`, []string{"a 0", "a 1", "b 1"}},
		{room + "/role?of=lead", pair("instructions", "a"), pair("instructions", "b"), pair("exclusive", "true"),
			`SELECT concat_ws(' ', instructions, exclusive) FROM room_roles`, []string{"a 0", "a 1", "b 1"}},
		{room + "/agents/" + bot.AgentID.String(), pair("alias", "a"), pair("alias", "b"), pair("listening", "true"),
			`SELECT concat_ws(' ', alias, listening) FROM room_members`, []string{"a 0", "a 1", "b 1"}},
		{message, pair("body", "a"), pair("body", "b"), nil, `SELECT body FROM room_items WHERE body IN ('first', 'a', 'b')`,
			[]string{"a", "a", "b"}},
		{"/people/" + ben + "/rooms", pair("role", "guest"), pair("role", "admin"), nil,
			`SELECT iif(guest, 'guest', role) FROM people WHERE email = 'ben@example.com'`, []string{"guest", "guest", "admin"}},
	} {
		c.check(t, v)
	}

	// The fields of an addressing policy are one setting.
	opened := v.get("/room-agents/" + bot.AgentID.String() + "/policy")
	v.fillIn(opened, "who", "owner").shows("Saved")
	v.fillIn(opened).shows("Nothing was changed")
	v.fillIn(opened, "policy", "null").is(http.StatusConflict, "is now “Its owner only”")

	// A browser drops the line breaks of a text input.
	s.Do("PATCH", room, map[string]any{"description": "two\nlines"}, http.StatusOK, nil)
	v.fillIn(v.get(room+"/edit"), "description", "twolines", "name", "ops3").shows("Saved")
	if got := s.Text(`SELECT description FROM rooms`); got != "two\nlines" {
		t.Errorf("the description became %q", got)
	}
}

func TestStaleFormsOfProjects(t *testing.T) {
	t.Parallel()
	peer := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(peer.Close)
	s := appliancetest.Start(t)
	v, ben := signedIn(t, s, "admin"), newAccount(s, "ben@example.com")
	create := func(path string, status int, body map[string]any) string {
		var made struct{ ID string }
		s.Do("POST", "/projects/default"+path, body, status, &made)
		return made.ID
	}
	create("/memberships", http.StatusOK, map[string]any{"person": ben, "role": "operator"})
	channel := create("/notifications/channels", http.StatusCreated, map[string]any{"name": "ops", "kind": "webhook", "settings": map[string]any{"url": peer.URL}})
	rule := create("/notifications/rules", http.StatusCreated, map[string]any{"name": "r", "trigger": "task_failed", "channels": []string{channel}})
	automation := create("/rules", http.StatusCreated, map[string]any{"name": "r", "trigger": "task_failed", "action": "retry"})
	schedule := create("/schedules", http.StatusCreated, map[string]any{"name": "n", "engine": "celery", "task_name": "t", "kind": "interval", "expression": "3600"})
	newBroker := v.get("/p/default/brokers/new")
	url := "redis://" + peer.Listener.Addr().String()
	broker := create("/brokers", http.StatusOK, map[string]any{"url": url})
	const p = "/p/default/"
	for _, c := range []staleForm{
		{p + "edit", pair("retention_days", "400"), pair("retention_days", "500"), pair("name", "Shop"),
			`SELECT concat_ws(' ', retention_days, name = 'Shop') FROM projects`, []string{"400 0", "400 1", "500 1"}},
		{"/memberships/role?project=default&person=" + ben, pair("role", "viewer"), pair("role", "admin"), nil,
			`SELECT role FROM memberships`, []string{"viewer", "viewer", "admin"}},
		{p + "notifications/channels/" + channel + "/edit", pair("settings.url", strings.Replace(peer.URL, "127.0.0.1", "localhost", 1)), pair("settings.url", peer.URL), pair("name", "b"),
			`SELECT concat_ws(' ', target LIKE '%localhost%', name) FROM notification_channels`, []string{"1 ops", "1 b", "0 b"}},
		{p + "notifications/rules/" + rule + "/edit", pair("pattern", "a"), pair("pattern", "b"), pair("name", "s"),
			`SELECT concat_ws(' ', pattern, name) FROM notification_rules`, []string{"a r", "a s", "b s"}},
		{p + "automation/" + automation + "/edit", pair("task", "a"), pair("task", "b"), pair("name", "s"),
			`SELECT concat_ws(' ', definition ->> 'task', name) FROM automation_rules`, []string{"a r", "a s", "b s"}},
		{p + "schedules/" + schedule + "/edit", pair("expression", "60"), []string{"kind", "cron", "expression", "@daily"}, pair("name", "m"),
			`SELECT concat_ws(' ', expression, name) FROM schedules`, []string{"60 n", "60 m", "@daily m"}},
		{p + "brokers/" + broker + "/edit", pair("key_prefix", "a"), pair("key_prefix", "b"), pair("separator", ":"),
			`SELECT concat(layout ->> 'key_prefix', layout ->> 'separator') FROM brokers`, []string{"a", "a:", "b:"}},
		{"/system/limit", pair("limit", "off"), pair("limit", "900GiB"), nil,
			`SELECT CAST(CAST(value AS TEXT) = 'off' AS TEXT) FROM meta WHERE key = 'history_limit'`, []string{"1", "1", "0"}},
	} {
		c.check(t, v)
	}
	v.fillIn(newBroker, "url", url).is(http.StatusConflict, "has a broker already")

	// Of those who save at the same moment, one wins and the others are told.
	opened, statuses := v.get(p+"edit"), make([]int, 4)
	var saving sync.WaitGroup
	for i := range statuses {
		saving.Go(func() { statuses[i] = v.fillIn(opened, "name", fmt.Sprint("name ", i)).status })
	}
	saving.Wait()
	if got := fmt.Sprint(statuses); strings.Count(got, "200") != 1 || strings.Count(got, "409") != 3 {
		t.Errorf("statuses %s", got)
	}

	// The API's change stays: either it comes last, or the form has a conflict with it.
	for i := range 20 {
		opened, name := v.get(p+"edit"), fmt.Sprint("api ", i)
		saving.Go(func() { v.fillIn(opened, "name", fmt.Sprint("form ", i)) })
		s.Do("PATCH", "/projects/default", map[string]any{"name": name}, http.StatusOK, nil)
		saving.Wait()
		if got := s.Text(`SELECT name FROM projects`); got != name {
			t.Fatalf("%q has replaced %q", got, name)
		}
	}
}

func TestStaleFormsOfBridges(t *testing.T) {
	t.Parallel()
	workspace := slacktest.Start(t)
	workspace.AddChannel("alerts", false)
	s := appliancetest.Start(t)
	ops := s.Room("ops", s.RoomAgent("bot")).String()
	v := adminAccount(t, s, "ada@example.com")
	v.post("/bridges/new?kind=slack&room="+ops, "name", "team", "url", workspace.Options().URL, "token", slacktest.BotToken,
		"app_token", slacktest.AppToken, "channel", "alerts").shows()
	allow := v.get("/room-agents/bot").first(`href="/console(/bridges/[^"]+)"`)
	staleForm{allow, pair("allowed", "true"), nil, nil, `SELECT CAST(count(*) AS TEXT) FROM bridge_agents`, []string{"1", "1"}}.check(t, v)
}

func TestStaleFormsOfTheArchive(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := newArchiveRig(t, func(_, _ *appliancetest.Machine) {})
	policy := r.post("/policies/new", "name", "keep", "rule.source", r.nas.ID.String(), "rule.select.all", "true", "rule.copies", "1").shows().path
	for _, c := range []staleForm{
		{policy + "/edit", pair("rule.every_seconds", "2h"), pair("rule.every_seconds", "3h"), pair("rule.copies", "2"),
			`SELECT concat_ws(' ', rule ->> 'copies', revision) FROM archive_policies`, []string{"1 2", "2 3", "2 4"}},
		{"/daemons/" + r.nas.ID.String() + "/limit", pair("jobs", "7"), pair("jobs", "8"), nil, `SELECT jobs FROM archive_limits`, []string{"7", "7", "8"}},
	} {
		c.check(t, r.visitor)
	}
	limits := r.get("/routes/" + r.route + "/limits")
	r.fillIn(limits, "hours", "01:00-02:00").shows("01:00-02:00")
	r.fillIn(limits, "bandwidth", "1MiB").shows("01:00-02:00", "1.0 MiB/s")
	r.fillIn(limits, "hours", "03:00-04:00").is(http.StatusConflict, "is now “01:00-02:00”")
}
