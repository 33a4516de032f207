package e2e

import (
	"encoding/json"
	"io"
	"net/url"
	"strings"
	"testing"
)

func TestGuestWhoIsAdminOfProjectsShutsOutOnlyGuests(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.person("root", "admin")
	r.keyOf("guest", `"admin:*"`)
	r.keyOf("root", `"admin:*"`)
	r.accept("colleague", r.invite("root_key", "colleague", `"role":"viewer"`))
	r.accept("twin", r.invite("guest_key", "twin", `"role":"viewer"`))
	r.create("enrol", "local", `POST /api/v1/registration-keys {"person_id":"$ann"}`)

	var sessions []struct{ ID, Name string }
	must(t, json.Unmarshal([]byte(r.want(200, "local", "GET /api/v1/sessions")), &sessions))
	for _, s := range sessions {
		r.ids[s.Name+"_session"] = s.ID
	}
	r.want(403, "guest_key", "DELETE /api/v1/sessions/$colleague_session")
	r.want(204, "guest_key", "DELETE /api/v1/sessions/$twin_session")
	r.want(404, "guest_key", "DELETE /api/v1/registration-keys/$enrol")
	r.contains("guest_key", "GET /api/v1/people/$root/setups", `"blocked":"a guest may`)
	if done := r.disableAll("guest_key", "/api/v1/people/$root").Disabled; len(done) > 0 {
		t.Errorf("a guest disabled %+v", done)
	}
	if page := r.want(200, "guest", "GET /console/people/$ann"); strings.Contains(page, "/disable") {
		t.Error("the console offers a guest to disable a user")
	}
	r.want(403, "guest_key", "POST /api/v1/people/$root/disable")
	r.want(403, "guest_key", "POST /api/v1/people/$ann/disable")
	r.want(200, "guest_key", "POST /api/v1/people/$twin/disable")
	r.want(200, "guest_key", "POST /api/v1/people/$twin/enable")
}

func TestGuestsGetNoAdviceThatTheyCannotUse(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.want(200, "local", `PUT /api/v1/room-agents/$ann_bot/policy {"policy":{"rules":[{"users":[],"agents":[],"owner":true}]}}`)
	if strings.Contains(r.want(200, "guest", "GET /console/keys"), "apikeys create") {
		t.Error("a guest without a project is advised to create a key")
	}
	r.keyOf("guest", `"admin:*"`)
	for _, path := range []string{"room-agents", "room-agents/$ann_bot", "room-agents/$ann_bot/policy", "rooms/$plaza", "rooms/$plaza/policy"} {
		r.contains("local", "GET /api/v1/"+path, "--open")
		if body := r.want(200, "guest_key", "GET /api/v1/"+path); strings.Contains(body, "--open") {
			t.Errorf("%s advises a guest to open an agent: %s", path, body)
		}
	}
}

func TestAGuestsInvitationSaysThatItCreatesAGuest(t *testing.T) {
	t.Parallel()
	r := newGuestRig(t)
	r.keyOf("guest", `"admin:*"`)
	for maker, want := range map[string]bool{"guest_key": true, "local": false} {
		form := url.Values{"code": {r.invite(maker, "by"+maker, `"role":"viewer"`)}}
		response, err := r.Client().PostForm(r.URL()+"/console/in/link", form)
		must(t, err)
		page, err := io.ReadAll(response.Body)
		response.Body.Close()
		must(t, err)
		if !strings.Contains(string(page), "Accept invitation") || strings.Contains(string(page), "a guest") != want {
			t.Errorf("invitation by %s: %s", maker, page)
		}
	}
}
