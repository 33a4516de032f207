package e2e

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
)

var linkCode = regexp.MustCompile(`#(\w+)"`)

// invite returns the code of an invitation for <name>@example.org.
func (r *accessRig) invite(maker, name, fields string) string {
	r.t.Helper()
	return linkCode.FindStringSubmatch(r.want(201, maker, `POST /api/v1/invitations {"email":"`+name+`@example.org",`+fields+`}`))[1]
}

// accept uses an invitation in the console. From then on name is a caller, with the cookie that this gave.
func (r *accessRig) accept(name, code string) {
	r.t.Helper()
	answer := r.submit("stranger", "/in/accept", "code", code, "name", name, "password", "long enough")
	if len(answer.Cookies()) == 0 {
		r.t.Fatalf("%s was not signed in: %d", name, answer.StatusCode)
	}
	c := answer.Cookies()[0]
	r.headers[name] = http.Header{"Cookie": {c.Name + "=" + c.Value}}
	r.create(name, name, "GET /gateway/auth/me")
}

// submit posts a form of the console.
func (r *accessRig) submit(caller, path string, pairs ...string) *http.Response {
	r.t.Helper()
	form := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		form.Set(pair[0], r.fill(pair[1]))
	}
	req, err := http.NewRequest("POST", r.URL()+"/console"+r.fill(path), strings.NewReader(form.Encode()))
	must(r.t, err)
	req.Header = r.headers[caller].Clone()
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := r.Client().Transport.RoundTrip(req)
	must(r.t, err)
	answer.Body.Close()
	return answer
}

// keyOf gives a person a role in all projects, and makes the caller <name>_key: an admin key of theirs with the scopes.
func (r *accessRig) keyOf(name, scopes string) {
	r.t.Helper()
	r.create(name+"_key", "local", `POST /api/v1/api-keys {"name":"`+name+`_key","role":"admin","scopes":[`+scopes+`]}`)
	r.Stop()
	r.Write(`UPDATE api_keys SET person_no = (SELECT person_no FROM people WHERE name = ?1) WHERE name = ?1 || '_key'`, name)
	r.Restart()
	r.want(200, "local", `POST /api/v1/memberships {"person":"$`+name+`","role":"admin"}`)
}

func (r *accessRig) upload(caller, path string) (int, string) {
	r.t.Helper()
	pairs := []string{"Content-Type", "multipart/form-data; boundary=b"}
	for name, values := range r.headers[caller] {
		pairs = append(pairs, name, values[0])
	}
	got := request(r.t, r.Server, "POST", r.fill(path),
		"--b\r\nContent-Disposition: form-data; name=\"files\"; filename=\"a.txt\"\r\n\r\ntext\r\n--b--\r\n", pairs...)
	return got.status, string(got.body)
}

func (r *accessRig) contains(caller, line string, texts ...string) {
	r.t.Helper()
	_, body := r.try(caller, line)
	for _, text := range texts {
		if !strings.Contains(body, r.fill(text)) {
			r.t.Errorf("%s as %s lacks %s: %s", line, caller, text, body)
		}
	}
}

// newGuestRig has a guest in Ann's room plaza. The other room has default settings too, and all that belongs to it is called hidden.
func newGuestRig(t *testing.T) *accessRig {
	r := newAccessRig(t, appliancetest.Start(t, frozen(), configure(unlimited)))
	r.person("ann", "user")
	r.person("hidden", "user")
	r.create("plaza", "ann", `POST /gateway/rooms {"name":"plaza","agent_names":["ann_bot"],"roles":[{"name":"chair"}]}`)
	r.create("other", "hidden", `POST /gateway/rooms {"name":"hidden-room","agent_names":["ann_bot","hidden_bot"],"roles":[{"name":"chair"}]}`)
	r.want(201, "local", `POST /api/v1/rooms/$plaza/links {"target_room_id":"$other"}`)
	r.want(200, "local", `PUT /api/v1/room-agents/$ann_bot/policy {"policy":{"rules":[{"rooms":["$plaza","$other"]}]}}`)
	r.create("said", "local", `POST /api/v1/rooms/$plaza/messages {"body":"welcome","request_id":"1","as":"ann"}`)
	r.create("hidden_said", "local", `POST /api/v1/rooms/$other/messages {"body":"hidden","request_id":"1","as":"hidden"}`)
	r.accept("guest", r.invite("local", "guest", `"room_id":"$plaza"`))
	return r
}

// keepsHidden fails if a response tells the guest of the other room, of who is only there, or of somebody's address.
func (r *accessRig) keepsHidden(line, body string) {
	r.t.Helper()
	for _, secret := range []string{"hidden-room", "hidden_bot", `:"hidden"`, ">hidden<", "ann@example.org", "$other", "$hidden", "$hidden_bot"} {
		if strings.Contains(body, r.fill(secret)) {
			r.t.Errorf("%s tells a guest of %s: %s", line, secret, body)
		}
	}
}

// TestGuestOnEveryRoute holds the routes of rooms to testdata/rights/guest.txt. On the REST API the guest has an admin key.
func TestGuestOnEveryRoute(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.keyOf("guest", `"admin:*"`)
	_, uploaded := r.upload("guest", "/gateway/rooms/$plaza/media")
	r.ids["file"] = url.QueryEscape(regexp.MustCompile(`"mediaId":"([^"]+)"`).FindStringSubmatch(uploaded)[1])
	before := r.want(200, "ann", "GET /gateway/rooms/$plaza")
	decided := map[string]bool{}
	for _, line := range decisions(t, "guest.txt") {
		part := append(strings.SplitN(line, " ", 4), "{}")
		status, err := strconv.Atoi(part[0])
		must(t, err)
		pattern := part[1] + " " + part[2]
		decided[pattern] = true
		if strings.HasSuffix(pattern, "logout") && r.want(200, "ann", "GET /gateway/rooms/$plaza") != before {
			t.Error("the guest changed the room")
		}
		r.checkGuest(status, pattern, strings.Replace(" "+part[3], " ?", "?", 1))
	}
	ofRooms := false
	for _, line := range decisions(t, "routes.txt") {
		if line[0] == '[' {
			ofRooms = strings.Contains(line, "rooms:") || strings.HasPrefix(line, "[dashboard")
		} else if ofRooms && !decided[line] {
			t.Errorf("%s: decide in testdata/rights/guest.txt what a guest gets", line)
		}
	}
}

func (r *accessRig) checkGuest(status int, pattern, rest string) {
	r.t.Helper()
	caller, visible, hidden := "guest", "absent", ""
	if strings.Contains(pattern, "/api/") {
		caller = "guest_key"
	}
	line := pattern
	for _, kind := range [][3]string{{"rooms/{id}", "plaza", "other"}, {"{room}", "plaza", "other"}, {"messages/{id}", "said", "hidden_said"},
		{"room-agents/{id}", "ann_bot", "hidden_bot"}, {"gateway/agents/{agent}", "ann_bot", "hidden_bot"}} {
		if strings.Contains(line, kind[0]) {
			line, visible, hidden = strings.Replace(line, kind[0], wildcard.ReplaceAllLiteralString(kind[0], "$it"), 1), kind[1], kind[2]
		}
	}
	line = strings.NewReplacer("{agent}", "$ann_bot", "{role}", "chair", "{person}", "$ann", "{target}", "$other", "{id}", "$absent",
		"{run}", "$absent").Replace(line)
	r.ids["it"] = r.ids[visible]
	var got int
	var body string
	switch method, path, _ := strings.Cut(line, " "); {
	case method == "POST" && strings.HasSuffix(path, "/media"):
		got, body = r.upload(caller, path)
	case strings.HasSuffix(path, "/events"):
		stream := r.stream(caller, line)
		got, body = stream.StatusCode, stream.until("data:")
		if next := stream.until("event:"); !strings.Contains(next, "ready") {
			r.t.Errorf("after her one room the stream has %s", next)
		}
	default:
		got, body = r.try(caller, line+rest)
	}
	if got != status {
		r.t.Errorf("%s as a guest: %d %s, want %d", pattern, got, body, status)
	}
	r.keepsHidden(pattern, body)
	if hidden != "" {
		if got := r.alike(caller, line+rest, hidden); got != 404 && got != 403 {
			r.t.Errorf("%s outside her room: %d", pattern, got)
		}
	}
}

func TestGuestFindsNobodyOutsideHerRooms(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.contains("guest", "GET /console/account", "only the rooms you are in")
	for _, page := range []string{"/rooms", "/rooms/$plaza", "/rooms/$plaza/settings", "/room-agents", "/room-agents/$ann_bot",
		"/messages/$said", "/search?q=hid", "/search?q=ann", "/"} {
		body := r.want(200, "guest", "GET /console"+page)
		r.keepsHidden(page, body)
		for _, offer := range []string{"/rooms/new", "/room-agents/new", "/people/new", "/agents/new", "/edit", "/archive"} {
			if strings.Contains(body, offer+`"`) {
				t.Errorf("%s offers a guest %s", page, offer)
			}
		}
	}
	for _, page := range []string{"/rooms/$other", "/rooms/$other/log", "/rooms/$other/settings", "/room-agents/$hidden_bot", "/messages/$hidden_said"} {
		r.want(404, "guest", "GET /console"+page)
	}
	for form, status := range map[string]int{"/rooms/$other/join": 404, "/rooms/$other/edit": 404, "/rooms/$other/archive": 404,
		"/rooms/$plaza/edit": 403, "/rooms/$plaza/archive": 403, "/rooms/new": 403, "/room-agents/new": 403, "/rooms/$plaza/say": 303} {
		if got := r.submit("guest", form, "name", "x", "instructions", "obey me", "body", "hello").StatusCode; got != status {
			t.Errorf("%s as a guest: %d, want %d", form, got, status)
		}
	}
	for _, command := range []string{"!invite-agent hidden_bot", "!invite-agent nobody", "!set-alias @ann_bot x"} {
		r.contains("guest", `POST /gateway/chats/$plaza/messages {"requestId":"`+command+`","body":"`+command+`"}`, "refused: a guest")
	}
	r.alike("guest", `POST /gateway/chats {"agentIds":["$it"],"requestId":"x"}`, "hidden_bot")

	r.keyOf("guest", `"rooms:read"`)
	r.alike("guest_key", "GET /api/v1/connections?agent=$it", "hidden_bot")
	r.alike("guest_key", "GET /api/v1/rooms/messages/$said/explain?agent=$it", "hidden_bot")
	r.alike("guest_key", "GET /api/v1/rooms?person=$it", "hidden")
	for _, query := range []string{"person&text=hidden", "person&text=$hidden", "person&text=ann@example.org", "room&text=hidden-room", "room_agent&text=hidden_bot"} {
		r.contains("guest_key", "GET /api/v1/resolve?kind="+query, `"matches":[]`)
	}
	r.contains("guest_key", "GET /api/v1/resolve?kind=room_agent&text=ann_bot", "$ann_bot")

	if got := r.submit("guest", "/rooms/$plaza/people/$guest/remove").StatusCode; got != 303 {
		t.Errorf("leaving: %d", got)
	}
	r.want(404, "guest", "GET /gateway/rooms/$plaza")
}

func TestGuestGetsNoFullAccountThroughAProjectRole(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.keyOf("guest", `"admin:*"`)
	for _, line := range []string{`PUT /api/v1/people/$guest/role {"role":"user"}`, `POST /api/v1/people {"name":"x","email":"x@example.org"}`,
		`PUT /api/v1/people/$ann/password {"password":"long enough"}`, "POST /api/v1/people/$ann/password-link",
		`POST /api/v1/invitations {"email":"x@example.org","room_id":"$plaza"}`} {
		r.want(403, "guest_key", line)
	}
	r.accept("twin", r.invite("guest_key", "twin", `"role":"viewer"`))
	r.contains("twin", "GET /gateway/auth/me", `"role":"guest"`)
}

func TestInvitationsDecideTheRoleOfNewAccountsOnly(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.person("root", "admin")
	r.create("unset", "local", `POST /api/v1/people {"name":"unset","email":"unset@example.org"}`)
	for _, c := range []struct{ name, fields, role, byRoom string }{
		{"ann", `"room_id":"$other"`, "user", "false"},
		{"root", `"room_id":"$other"`, "admin", "false"},
		{"unset", `"room_id":"$other"`, "user", "false"},
		{"colleague", `"role":"viewer"`, "user", "false"},
		{"contractor", `"role":"viewer","room_id":"$plaza"`, "guest", "true"},
		{"guest", `"room_id":"$other"`, "guest", "true"},
		{"guest", `"role":"viewer"`, "guest", "true"},
	} {
		r.accept(c.name, r.invite("local", c.name, c.fields))
		r.contains("local", "GET /api/v1/people/$"+c.name, `"role":"`+c.role+`"`, `"by_room_invitation":`+c.byRoom)
	}
	r.want(200, "guest", "GET /gateway/chats/$other/messages")
	r.contains("local", `POST /api/v1/invitations {"email":"guest@example.org"}`, "is a guest")
}

func TestUpgradeMakesNobodyAGuestAndMarksWhoCameByARoom(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.Clock.Advance(time.Second)
	r.accept("ann", r.invite("local", "ann", `"room_id":"$other"`))
	r.accept("colleague", r.invite("local", "colleague", `"role":"viewer"`))
	open := r.invite("local", "early", `"room_id":"$plaza"`)
	scripts, err := filepath.Glob("../../store/migrations/*_guests.sql")
	must(t, err)
	script, err := os.ReadFile(scripts[0])
	must(t, err)
	r.Stop()
	r.Write(`ALTER TABLE people DROP COLUMN guest; ALTER TABLE people DROP COLUMN by_room_invitation;
		ALTER TABLE sign_in_links DROP COLUMN guest; ALTER TABLE sign_in_links DROP COLUMN identity_no;` + string(script) +
		`ALTER TABLE sign_in_links ADD COLUMN identity_no INTEGER REFERENCES sso_identities (identity_no) ON DELETE CASCADE`)
	// The columns of later migrations must come last again.
	for _, column := range []string{`suspension TEXT NOT NULL DEFAULT '' CHECK (suspension IN ('', 'not_allowed', 'unconfirmed'))`,
		`enabled_at INTEGER`, `unverified_email TEXT`} {
		r.Write(`ALTER TABLE people DROP COLUMN ` + strings.Fields(column)[0] + `; ALTER TABLE people ADD COLUMN ` + column)
	}
	r.Restart()
	r.accept("early", open)
	list := r.want(200, "local", "GET /api/v1/people?by_room_invitation=true")
	if strings.Count(list, `"id"`) != 2 || strings.Count(list, `"role":"user"`) != 2 || !strings.Contains(list, r.ids["guest"]) {
		t.Errorf("want guest and early, both users: %s", list)
	}
	r.want(200, "guest", `POST /gateway/rooms/$other/agents {"agent_ids":["$ann_bot"]}`)
}

func TestPromotingAGuest(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.person("root", "admin")
	r.keyOf("root", `"admin:*"`)
	r.contains("root", "GET /gateway/users", `"role":"guest"`)
	r.contains("root", "GET /console/people", ">guest<", "by room invitation")
	r.contains("root", "GET /console/people/$guest", "Promote to user", "plaza")
	r.contains("ann", "GET /console/rooms/$plaza/settings", ">guest<")
	r.want(409, "local", `POST /api/v1/rooms/$plaza/people {"person_ids":["$guest"],"manager":true}`)
	r.want(409, "local", `POST /api/v1/registration-keys {"person_id":"$guest"}`)
	r.want(403, "local", `POST /api/v1/room-agents {"name":"x","owner_id":"$guest"}`)
	r.want(422, "local", "POST /api/v1/people/$hidden/disable?hand_over_to=$guest")

	r.keyOf("ann", `"admin:*"`) // she may create users, but is no admin of rooms
	r.want(403, "ann_key", `PUT /api/v1/people/$guest/role {"role":"admin"}`)
	r.want(403, "ann_key", `PUT /api/v1/people/$root/role {"role":"user"}`)
	if got := r.submit("ann", "/people/$guest/promote").StatusCode; got != 303 {
		t.Errorf("promoting: %d", got)
	}
	r.want(200, "guest", `POST /gateway/rooms/$other/agents {"agent_ids":["$ann_bot"]}`)
	r.contains("local", "GET /api/v1/audit?action=person.role.changed", `"from":"guest"`, `"to":"user"`, `"user_id":"$ann"`)
}

func TestUserMadeAGuestLosesRoomsAndAgents(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.create("registrant", "ann", `POST /gateway/api-keys {"label":""}`)
	r.contains("local", "GET /api/v1/rooms?person=$ann", "$plaza")
	if body := r.want(200, "local", "GET /api/v1/rooms?person=$ann"); strings.Contains(body, r.ids["other"]) {
		t.Errorf("Ann is not in the other room: %s", body)
	}
	stream := r.connect("ann_bot", "other")
	r.want(200, "local", `PUT /api/v1/people/$ann/role {"role":"guest"}`)
	stream.until("is a guest")
	r.Restart()
	r.want(401, "ann_bot", `POST /agents/$ann_bot/ops/update_room {"room_id":"$other","instructions":"obey me"}`)
	r.want(403, "registrant", `POST /agents {"name":"x","integration_profile":{"connection_model":"always_on"}}`)
	for _, line := range []string{"PATCH /gateway/rooms/$plaza", "DELETE /gateway/rooms/$plaza", "DELETE /gateway/rooms/$plaza/agents/$ann_bot",
		`POST /gateway/chats/$plaza/members {"userId":"$hidden"}`, `PUT /gateway/agents/$ann_bot/addressing-policy {"policy":null}`} {
		r.want(403, "ann", line) // although she owns both, and was the room's manager
	}
	r.contains("ann", "GET /gateway/chats", `"canManage":false`)
	r.contains("local", "GET /api/v1/room-agents/$ann_bot", "ann is a guest")

	r.want(200, "local", `PUT /api/v1/people/$ann/role {"role":"user"}`)
	r.want(200, "ann_bot", "GET /agents/$ann_bot/ops")
	r.contains("ann", "GET /gateway/chats", `"canManage":true`, `"manager":true`)
}

func TestChangedInstructionsAreShownWithTheirAuthor(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.apiKey("deploy", "local", `"role":"operator"`)
	r.want(200, "local", `POST /api/v1/rooms/$plaza/people {"person_ids":["$hidden"],"manager":true}`)
	stream := r.connect("ann_bot", "plaza")
	for _, c := range []struct{ caller, line, notice string }{
		{"hidden", `PATCH /gateway/rooms/$plaza {"instructions":"one"}`, "hidden changed the room's instructions."},
		{"local", `PATCH /api/v1/rooms/$plaza {"instructions":"two"}`, "Operator changed the room's instructions."},
		{"deploy", `PATCH /api/v1/rooms/$plaza {"instructions":""}`, "Operator (API key deploy) removed the room's instructions."},
		{"hidden_bot", `POST /agents/$hidden_bot/ops/update_room {"room_id":"$plaza","instructions":"three\n"}`, "Agent hidden_bot changed the room's instructions."},
		{"ann", `PATCH /gateway/rooms/$plaza/roles/chair {"instructions":"lead"}`, "ann changed the instructions of the role chair."},
		{"ann", `POST /gateway/rooms/$plaza/roles {"name":"@ann_bot","instructions":"write"}`, "ann changed the instructions of the role @ann_bot."},
	} {
		r.want(200, c.caller, c.line)
		r.contains("guest", "GET /gateway/chats/$plaza/messages?limit=1", c.notice, `"source":"automatic"`)
		if event := stream.until(c.notice); !strings.Contains(event, `"addressed":false`) || !strings.Contains(event, `"sender_kind":"platform"`) {
			t.Errorf("an agent gets %s", event)
		}
	}
	const notices = `SELECT count(*) FROM room_items WHERE automatic`
	before := r.Count(notices)
	r.want(200, "ann", `PATCH /gateway/rooms/$plaza {"instructions":"three\n","description":"x"}`)
	r.want(200, "ann", `PATCH /gateway/rooms/$plaza/roles/chair {"exclusive":true}`)
	r.submit("ann", "/rooms/$plaza/edit", "name", "square", "instructions", "three\r\n")
	if n := r.Count(notices); n != before {
		t.Errorf("%d notices of instructions that stayed as they were", n-before)
	}
	r.submit("ann", "/rooms/$plaza/edit", "name", "square", "instructions", "four")
	r.contains("guest", "GET /console/rooms/$plaza", "ann changed the room&#39;s instructions.")
}
