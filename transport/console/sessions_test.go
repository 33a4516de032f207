package console_test

import (
	"io"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/api/shape"
)

func TestSessionAges(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	s := stoppedClock(t)
	busy, idle := signedIn(t, s, "viewer"), signedIn(t, s, "viewer")
	oneTimeLink(s, "/console-links", nil)
	s.Clock.Advance(4 * time.Minute)
	busy.wantSignedIn(true)
	if s.Count("SELECT count(*) FROM sign_in_sessions WHERE last_seen_at > created_at") != 0 {
		t.Error("every request writes")
	}
	for range 4 {
		s.Clock.Advance(6 * day)
		busy.wantSignedIn(true)
	}
	idle.wantSignedIn(false)
	s.Clock.Advance(6 * day)
	busy.wantSignedIn(false)
	s.Eventually("pruning", func() bool {
		s.Clock.Advance(time.Hour)
		return s.Count("SELECT (SELECT count(*) FROM sign_in_sessions) + (SELECT count(*) FROM sign_in_links)") == 0
	})
}

func TestOneSessionForConsoleAndGateway(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := stoppedClock(t)
	ada := newAccount(s, "ada@example.org")
	admin := signedIn(t, s, "admin")
	admin.atGateway("GET", "/auth/me", nil, 401)
	endButton := func() string {
		return admin.get("/sessions?person_id="+ada).shows("1 active session", hostile).capture(`/console(/sessions/[\w-]+/end)"`)
	}
	ways := map[string]func() *visitor{
		"console": func() *visitor { return signedInAs(t, s, "ada@example.org", goodPassword) },
		"gateway": func() *visitor {
			v := stranger(t, s)
			v.atGateway("POST", "/auth/login", map[string]any{"email": "ada@example.org", "password": goodPassword}, 200)
			return v
		},
	}
	for way, signIn := range ways {
		for cause, end := range map[string]func(*visitor){
			"signing out":    func(v *visitor) { v.post("/out") },
			"gateway logout": func(v *visitor) { v.atGateway("POST", "/auth/logout", nil, 200) },
			"an admin":       func(*visitor) { admin.post(endButton()).shows("Session ended") },
			"a new password": func(*visitor) {
				s.Do("PUT", "/people/"+ada+"/password", map[string]any{"password": goodPassword}, 204, nil)
			},
			"disabling": func(v *visitor) {
				s.Do("POST", "/people/"+ada+"/disable", nil, 200, nil)
				v.post("/account/password").is(401, "This account is disabled")
				s.Do("POST", "/people/"+ada+"/enable", nil, 200, nil)
			},
		} {
			t.Logf("begun at the %s, ended by %s", way, cause)
			v := signIn()
			v.wantSignedIn(true)
			stream := v.atGateway("GET", "/chats/events", nil, 200)
			v.atGateway("POST", "/auth/refresh", nil, 200)
			end(v)
			if _, err := io.Copy(io.Discard, stream.Body); err != nil {
				t.Errorf("the stream did not end: %v", err)
			}
			v.wantSignedIn(false)
			v.atGateway("GET", "/auth/me", nil, 401)
			admin.get("/sessions?person_id=" + ada).shows("No active sessions")
		}
	}
}

func TestOwnSessions(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := stoppedClock(t)
	newAccount(s, "ada@example.org")
	var key struct{ ID, Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "wall", "role": "viewer"}, 201, &key)
	wall := signedInWithKey(t, s, key.Token)
	var listed []shape.SignIn
	s.Do("GET", "/sessions", nil, 200, &listed)

	another := func() *visitor { return signedInAs(t, s, "ada@example.org", goodPassword) }
	ada, phone := another(), stranger(t, s)
	phone.header.Set("User-Agent", "Mozilla/5.0 (Linux; Android 16) Chrome/156.0 Safari/537.36 "+hostile)
	phone.post("/in", "email", "ada@example.org", "password", goodPassword)
	end := ada.get("/sessions").shows("2 active sessions", "Chrome on Android", "current").lacks("wall").capture(`/console(/sessions/[\w-]+/end)"`)
	wall.get("/sessions").shows("1 active session", "wall").lacks("ada@")
	wall.post(end).is(404)
	wall.get("/account/password").is(403)
	ada.post("/sessions/" + listed[0].ID + "/end").is(404)
	ada.post(end).shows("Session ended")
	phone.wantSignedIn(false)

	phone = another()
	ada.post("/sessions/end-others").shows("have ended", "1 active session")
	phone.wantSignedIn(false)

	phone = another()
	ada.post("/account/password", "current_password", "a guess", "password", "a new password").is(422, "not correct")
	ada.post("/account/password", "current_password", goodPassword, "password", "a new password").shows("Password changed")
	phone.wantSignedIn(false)
	signedInAs(t, s, "ada@example.org", "a new password")

	s.Do("DELETE", "/api-keys/"+key.ID, nil, 204, nil)
	wall.post(end).is(401, "revoked")
}
