package console_test

import (
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

// adminAccount signs in an admin of all projects and of rooms.
func adminAccount(t *testing.T, s *appliancetest.Server, email string) *visitor {
	id := newAccount(s, email)
	s.Do("POST", "/memberships", map[string]any{"person": id, "role": "admin"}, 200, nil)
	s.Do("PUT", "/people/"+id+"/role", map[string]any{"role": "admin"}, 200, nil)
	return signedInAs(t, s, email, goodPassword)
}

// borrowed is the same browser in the hands of somebody who does not know the password.
func (v *visitor) borrowed() *visitor {
	other := *v
	other.password = ""
	return &other
}

func TestCredentialsNeedThePasswordAgain(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	ada := adminAccount(t, s, "ada@example.org").borrowed()
	room := ada.post("/rooms/new", "name", "den").shows().path
	mail := []string{"name", "mail", "settings.host", "127.0.0.1", "settings.from", "box@example.org", "settings.to", "ops@example.org"}
	var channel shape.Named
	s.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "first", "kind": "email",
		"settings": map[string]any{"host": "127.0.0.1", "from": "box@example.org", "to": []string{"ops@example.org"}}}, 201, &channel)
	changes := func() int {
		return s.Count("SELECT count(*) FROM audit_log WHERE action != 'person.login.failed'")
	}
	for path, fields := range map[string][]string{
		"/keys/new": {"name", "spare", "role", "admin"},
		"/people/" + newAccount(s, "ben@example.org") + "/reset": nil,
		"/invitations/new":      {"email", "eve@example.org", "role", "admin", "project_id", "all"},
		room + "/people/new":    {"email", "mal@example.org"},
		"/p/default/agents/new": {"name", "web", "address", s.URL()},
		"/room-agents/new":      {"name", "bot", "room", "plaza", "address", s.URL()},
		"/folders/new":          {"from.machine", "desk", "from.path", "/docs", "to.path", "/backup", "address", s.URL()},
		"/connect/daemon":       {"name", "nas", "address", s.URL()},
		"/p/default/notifications/channels/new?kind=email":          mail,
		"/p/default/notifications/channels/" + channel.ID + "/edit": append([]string{"name", "first"}, mail[2:]...),
	} {
		before := changes()
		if ada.post(path, fields...); changes() != before {
			t.Errorf("%s worked without the password", path)
			continue
		}
		ada.get(path).shows("Your password")
		ada.post(path, fields...).is(422, "Your password")
		ada.post(path, append(fields, "current_password", "a guess")...).is(422, "not correct")
		if changes() != before {
			t.Errorf("%s worked with a wrong password", path)
		}
		if ada.post(path, append(fields, "current_password", goodPassword)...).shows(); changes() == before {
			t.Errorf("%s did nothing with the password", path)
		}
	}
	ada.post(room+"/people/new", "email", "ben@example.org").shows("is in the room")
}

func TestWrongConfirmationsCountAsFailedSignIns(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	ada := adminAccount(t, s, "ada@example.org")
	for range 5 {
		ada.post("/keys/new", "name", "k", "role", "viewer", "current_password", "a guess").is(422)
		ada.atGateway("POST", "/api-keys", map[string]any{"label": "k", "current_password": "a guess"}, 403)
	}
	ada.post("/keys/new", "name", "k", "role", "viewer", "current_password", goodPassword).is(429)
	stranger(t, s).post("/in", "email", "ada@example.org", "password", goodPassword).is(429)
	s.Clock.Advance(15 * time.Minute)
	ada.post("/keys/new", "name", "k", "role", "viewer", "current_password", goodPassword).shows("is ready")
}

func TestAConsoleSessionMakesNoCredentialElsewhere(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	browser, script := adminAccount(t, s, "ada@example.org"), stranger(t, s)
	script.atGateway("POST", "/auth/login", map[string]any{"email": "ada@example.org", "password": goodPassword}, 200)
	browser.atGateway("POST", "/auth/refresh", nil, 200) // a gateway cookie, but for the same session
	for _, path := range []string{"/api-keys", "/users", "/agents/register", "/agents/register-other"} {
		body := func(name, password string) map[string]any {
			name += path[len(path)-3:]
			return map[string]any{"label": name, "name": name, "email": name + "@example.org", "password": goodPassword,
				"integration_profile": map[string]any{"connection_model": "always_on"}, "current_password": password}
		}
		browser.atGateway("POST", path, body("a", ""), 403)
		browser.atGateway("POST", path, body("a", "a guess"), 403)
		browser.atGateway("POST", path, body("a", goodPassword), 200)
		script.atGateway("POST", path, body("b", ""), 200)
	}
	script.post("/keys/new", "name", "k", "role", "viewer").is(422)

	answer, err := browser.client.Post(s.URL()+"/api/v1/api-keys", "application/json", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusUnauthorized {
		t.Errorf("the REST API answered a cookie with %d", answer.StatusCode)
	}
}

func TestAKeySessionConfirmsWithItsKey(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	wall, other := signedIn(t, s, "admin"), signedIn(t, s, "admin")
	create := func(key string) seen {
		return wall.post("/keys/new", "name", "k", "role", "admin", "current_password", key)
	}
	create("").is(422, "The API key that you signed in with")
	create("z4k_guess").is(422, "not the key")
	create(other.password).is(422, "not the key")
	create(wall.password).shows("is ready")
}

func TestALinkSessionConfirmsWithANewLink(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	newLink := func() string { return oneTimeLink(s, "/console-links", nil) }
	v, first := stranger(t, s), newLink()
	create := func(name, link string) seen {
		return v.post("/keys/new", "name", name, "role", "admin", "current_password", link)
	}
	v.openLink(first).shows("Create your admin account").lacks("new sign-in link")
	create("during setup", "").shows("is ready")

	s.Clock.Advance(15 * time.Minute)
	create("k", "").is(422, "signalbox console link")
	create("k", first).is(422, linkGone)
	create("k", oneTimeLink(s, "/invitations", map[string]any{"email": "eve@example.org"})).is(422, linkGone)
	link := newLink()
	v.post("/keys/new", "name", "k", "role", "king", "current_password", link).is(422).lacks(linkGone)
	create("k", link).shows("is ready")
	create("again", link).is(422, linkGone)

	account := []string{"name", "Ada", "email", "ada@example.org", "password", goodPassword}
	v.post("/account/new", account...).is(422, "signalbox console link")
	v.post("/account/new", append(account, "current_password", newLink())...).shows()
	v.get("/account").shows("ada@example.org")

	v.openLink(newLink()).shows() // setup is over: now there is an admin
	create("later", "").is(422, "signalbox console link")
}
