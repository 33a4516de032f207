package console_test

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestSecondFactorComesBeforeALinkChangesAnything(t *testing.T) {
	t.Parallel()
	for name, link := range map[string]func(s *appliancetest.Server, id string) string{
		"reset": func(s *appliancetest.Server, id string) string {
			return oneTimeLink(s, "/people/"+id+"/password-link", nil)
		},
		"invitation": func(s *appliancetest.Server, _ string) string {
			return oneTimeLink(s, "/invitations", map[string]any{"email": "ada@example.org", "role": "viewer"})
		},
		"first admin": func(s *appliancetest.Server, _ string) string { return oneTimeLink(s, "/console-links", nil) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := stoppedClock(t)
			id := newAccount(s, "ada@example.org")
			ada, v := signedInAs(t, s, "ada@example.org", goodPassword), stranger(t, s)
			app, recovery := turnOnTwoFactor(ada)
			form := v.openLink(link(s, id)).shows()
			send := func(code string) seen {
				return v.answer(form, "name", "Ada", "email", "ada@example.org", "password", goodPassword, "factor", code)
			}
			changes := func() int {
				return s.Count("SELECT count(*) FROM audit_log WHERE action != 'person.login.failed'")
			}
			before := changes()
			if send(""); changes() != before {
				t.Fatal("something changed without the second factor")
			}
			send("").is(422, "Code from your app")
			for range 5 {
				send("12345").is(422, "not correct")
			}
			send(app()).is(429, "Too many wrong codes")
			if changes() != before || s.Count("SELECT count(*) FROM memberships") != 0 {
				t.Error("something changed with a wrong code")
			}
			ada.wantSignedIn(true)
			send(recovery[0]).shows()
			v.get("/account").shows("ada@example.org", "9 left")
		})
	}
}

func TestARefusedPasswordSpendsNeitherLinkNorCode(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	id := newAccount(s, "ada@example.org")
	ada, v := signedInAs(t, s, "ada@example.org", goodPassword), stranger(t, s)
	app, _ := turnOnTwoFactor(ada)
	link, code := oneTimeLink(s, "/people/"+id+"/password-link", nil), app()
	form := v.openLink(link)
	v.answer(form, "password", "short", "factor", code).is(422, "at least 8")
	v.answer(form, "password", "a new password", "factor", code).shows()
	v.wantSignedIn(true)
	ada.wantSignedIn(false)
	stranger(t, s).openLink(link).is(410, linkGone)
}

// userWithKeys has the API keys laptop and stolen, the registration key enrol and the room agent helper.
func userWithKeys(t *testing.T, s *appliancetest.Server) (id string, keys map[string]string) {
	id = newAccount(s, "ben@example.org")
	s.Do("POST", "/memberships", map[string]any{"person": id, "role": "viewer"}, 200, nil)
	ben := signedInAs(t, s, "ben@example.org", goodPassword)
	ben.post("/keys/new", "name", "laptop", "role", "viewer").shows()
	ben.post("/keys/new", "name", "stolen", "role", "viewer").shows()
	s.Do("POST", "/api-keys", map[string]any{"name": "unrelated", "role": "viewer"}, http.StatusCreated, nil)
	s.Do("POST", "/registration-keys", map[string]any{"label": "unrelated"}, http.StatusCreated, nil)
	s.Do("POST", "/room-agents", map[string]any{"name": "helper", "owner_id": id}, http.StatusCreated, nil)
	var enrol shape.Named
	s.Do("POST", "/registration-keys", map[string]any{"label": "enrol", "person_id": id}, http.StatusCreated, &enrol)
	var all []shape.Named
	s.Do("GET", "/api-keys", nil, 200, &all)
	keys = map[string]string{"enrol": enrol.ID}
	for _, k := range all {
		keys[k.Name] = k.ID
	}
	return id, keys
}

func wantRevoked(t *testing.T, s *appliancetest.Server) {
	t.Helper()
	if s.Count("SELECT count(*) FROM api_keys WHERE (revoked_at IS NOT NULL) != (name = 'stolen')") != 0 ||
		s.Count("SELECT count(*) FROM registration_keys WHERE (revoked_at IS NOT NULL) != (label = 'enrol')") != 0 {
		t.Error("the revoked keys are not exactly stolen and enrol")
	}
}

func TestANewPasswordOffersToRevokeKeys(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"link", "account page"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			s := stoppedClock(t)
			id, keys := userWithKeys(t, s)
			v := signedInAs(t, s, "ben@example.org", goodPassword)
			form := v.get("/account/password")
			if way == "link" {
				v = stranger(t, s)
				form = v.openLink(oneTimeLink(s, "/people/"+id+"/password-link", nil)).lacks("laptop")
			}
			review := v.answer(form, "current_password", goodPassword, "password", "a new password").
				shows("laptop", "stolen", "enrol", "helper").lacks("unrelated")
			v.answer(review, "revoke", keys["stolen"], "revoke", keys["enrol"], "revoke", keys["unrelated"]).shows("Revoked 2 keys")
			wantRevoked(t, s)
		})
	}
}

func TestAnAdminsResetOffersToRevokeKeys(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	id, keys := userWithKeys(t, s)
	ada := adminAccount(t, s, "ada@example.org")
	form := ada.get("/people/"+id+"/reset").shows("laptop", "stolen", "enrol", "helper").lacks("unrelated")
	ada.answer(form, "revoke", keys["laptop"], "current_password", "a guess").is(422)
	ada.answer(form, "revoke", keys["stolen"], "revoke", keys["enrol"], "revoke", keys["unrelated"]).shows("Reset link ready", "Revoked 2 keys")
	wantRevoked(t, s)

	s.Do("POST", "/memberships", map[string]any{"person": newAccount(s, "cy@example.org"), "role": "admin"}, 200, nil)
	signedInAs(t, s, "cy@example.org", goodPassword).get("/people/"+id+"/reset").shows("laptop", "may not list their registration keys")
}
