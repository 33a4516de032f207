package console_test

import (
	"encoding/base32"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access/account"
	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
)

// twin is the same browser before it has heard the next answer.
func (v *visitor) twin() *visitor {
	at, _ := url.Parse(v.s.URL() + console.Prefix)
	other := stranger(v.t, v.s)
	for _, c := range v.client.Jar.Cookies(at) {
		other.client.Jar.SetCookies(at, []*http.Cookie{{Name: c.Name, Value: c.Value, Path: "/"}})
	}
	return other
}

// The browser drops the answer to the first click, which has ended the session that the second one comes with.
func TestDoubleClickOnAFormThatReplacesTheSession(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	ada := stranger(t, s)
	twice := func(form seen, pairs ...string) seen {
		t.Helper()
		thief := ada.twin()
		first := ada.twin().answer(form, pairs...).shows()
		thief.answer(form, append(pairs, "request_id", "another")...).is(401)
		second := ada.answer(form, pairs...).is(first.status)
		ada.wantSignedIn(true)
		return second
	}
	twice(ada.openLink(oneTimeLink(s, "/console-links", nil)), "name", "Ada", "email", "ada@example.org", "password", "the first one")
	twice(ada.get("/account/password"), "current_password", "the first one", "password", goodPassword)
	twice(ada.get("/sessions/end-others"))
	form := ada.get("/account/two-factor")
	seed, _ := base32.StdEncoding.DecodeString(form.handedOut())
	codes := twice(form, "current_password", goodPassword, "code", account.OneTimeCode(seed, s.Now())).shows("recovery codes").handedOut()
	stranger(t, s).atGateway("POST", "/auth/login",
		map[string]any{"email": "ada@example.org", "password": goodPassword, "code": strings.Fields(codes)[0]}, 200)
}

func TestSigningInEndsTheBrowsersFormerSession(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	newAccount(s, "ada@example.org")
	v := signedIn(t, s, "admin")
	otherTab := v.twin()
	v.post("/in", "email", "ada@example.org", "password", "a guess").is(401)
	otherTab.wantSignedIn(true)
	v.post("/in", "email", "ada@example.org", "password", goodPassword).shows()
	otherTab.wantSignedIn(false)
	v.get("/account").shows("ada@example.org")
}

func TestDisablingEndsAPersonsLinksForGood(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	ben, reset := newAccount(s, "ben@example.org"), "/people/"+newAccount(s, "ada@example.org")+"/reset"
	s.Do("POST", "/memberships", map[string]any{"person": ben, "role": "admin"}, 200, nil)
	thief := signedInAs(t, s, "ben@example.org", goodPassword)
	withKey := signedInWithKey(t, s, thief.post("/keys/new", "name", "spare", "role", "admin").capture(`(z4k_[\w-]{43})`))
	links := []string{thief.post(reset).handedOut(),
		thief.post("/invitations/new", "email", "eve@example.org", "role", "admin", "project_id", "all").handedOut(),
		withKey.post("/invitations/new", "email", "mal@example.org", "role", "admin", "project_id", "all").handedOut()}
	unrelated := oneTimeLink(s, "/invitations", map[string]any{"email": "cy@example.org", "role": "viewer"})
	s.Do("POST", "/people/"+ben+"/disable", nil, 200, nil)
	s.Do("POST", "/people/"+ben+"/enable", nil, 200, nil)
	for _, link := range links {
		stranger(t, s).openLink(link).is(410, linkGone)
	}
	stranger(t, s).openLink(unrelated).shows("invited")
}

func TestRestoreBringsNoLinkBack(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	link := oneTimeLink(s, "/people/"+newAccount(s, "ada@example.org")+"/password-link", nil)
	wall, v, backup := signedIn(t, s, "viewer"), stranger(t, s), t.TempDir()+"/backup.db"
	s.Do("POST", "/backup", map[string]any{"path": backup}, 200, nil)
	s.Restart()
	v.answer(v.openLink(link), "password", "a new password").shows()
	s.Stop()
	if err := os.Rename(backup, s.DatabasePath()); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	stranger(t, s).openLink(link).is(410, linkGone)
	wall.wantSignedIn(true)
}

func TestKeySessionFollowsItsKey(t *testing.T) {
	t.Parallel()
	master := config.NewSecret(strings.Repeat("a", 32))
	s := stoppedClock(t, appliancetest.WithConfig(func(c *config.Config) { c.Secret.Secret = master }))
	newAccount(s, "ada@example.org")
	wall, ada := signedIn(t, s, "viewer"), signedInAs(t, s, "ada@example.org", goodPassword)
	s.Clock.Advance(time.Hour)
	wall.wantSignedIn(true)
	var keys []shape.APIKey
	s.Do("GET", "/api-keys", nil, 200, &keys)
	if used := keys[len(keys)-1].LastUsedAt; used == nil || !used.Std().Equal(s.Now()) {
		t.Errorf("a key whose session is in use was last used at %v", used)
	}

	s.Config.Secret.Secret, s.Config.Secret.PreviousSecrets = config.NewSecret(strings.Repeat("b", 32)), []config.Secret{master}
	s.Restart()
	wall.wantSignedIn(true)
	s.Config.Secret.PreviousSecrets = nil // the key works no more
	s.Restart()
	wall.wantSignedIn(false)
	ada.wantSignedIn(true)
}
