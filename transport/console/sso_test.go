package console_test

import (
	"crypto/ed25519"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

func TestSSOMatchesByIssuerAndSubject(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, nil)
	r.stranger().get("/").shows("Sign in with SSO", "Password")
	ada := r.signIn(userClaims("ada"))
	ada.atGateway("GET", "/auth/me", nil, 200)
	r.try(userClaims("ben")).shows("as ben@example.org") // the name is taken
	r.try(userClaims("ada", "email", "ben@example.org")).shows("(ada@example.org)")
	r.try(userClaims("ada", "sub", "other")).is(403, "not linked", "ask an admin", `"other"`)
	r.try(userClaims("eve", "email_verified", false)).is(403, "no verified email")
	r.try(claims{"sub": "eve", "email": "eve@example.org"}).is(403, "no verified email")
	r.try(userClaims("eve", "email", "eve@notexample.org")).is(403, "allowed domains", "Ask an admin")
	r.try(userClaims("eve", "sub", "")).is(422, "ubject")
	r.Do("POST", r.userPath("ben")+"/disable", nil, 200, nil)
	r.try(userClaims("ben")).is(403, "disabled", "Ask an admin")
	wantAudited(t, r.Server, "person.created", "person.sso.linked", "person.login", "person.login.failed")

	r.Clock.Advance(23 * time.Hour)
	ada.post("/sessions/end-others").shows() // replaces the session, but not its end
	ada.wantSignedIn(true)
	r.Clock.Advance(time.Hour)
	ada.wantSignedIn(false)

	r.reconfigure(func(c *config.Config) { c.OIDC.AllowedDomains = nil })
	r.try(userClaims("cy")).is(403, "allowed domains")
	ada = r.signIn(userClaims("ada"))
	r.reconfigure(func(*config.Config) { r.Write("UPDATE sso_identities SET issuer = 'https://former.example'") })
	ada.wantSignedIn(false)
	r.try(userClaims("ada")).is(403, "not linked")
}

func TestSSOChecksTheProvider(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) { c.OIDC.Roles = []config.GroupRole{{Group: "ops", Role: "viewer"}} })
	r.try(userClaims("ada", "aud", "other")).is(403, "wrong audience")
	r.try(userClaims("ada", "aud", []string{"box", "other"}, "azp", "other")).is(403, "wrong audience")
	r.try(userClaims("ada", "iss", "https://other.example")).is(403, "could not be verified")
	r.try(userClaims("ada", "exp", r.Now().Unix()-1)).is(403, "expired")
	r.try(userClaims("ada", "nonce", nil)).is(403, "another sign-in")

	v := r.signIn(userClaims("ada"))
	var rotated ed25519.PublicKey
	r.provider.Locked(func() { rotated, r.provider.Signer, _ = ed25519.GenerateKey(nil) })
	r.try(userClaims("ada")).is(403, "could not be verified")
	r.provider.Locked(func() { r.provider.Published = rotated })
	for subject, want := range map[string]int{"id-ada": 200, "other": 503} {
		back := r.authorize(v.leave(ssoStart), claims{"sub": "id-ada"})
		r.provider.Locked(func() { r.provider.UserInfo = userClaims("ada", "sub", subject, "groups", "ops") })
		v.get(back).is(want)
	}
	for path, status := range map[string]int{"/token": 503, "/me": 503, "/keys": 403} {
		r.provider.Locked(func() { r.provider.Broken = path })
		r.try(userClaims("ada")).is(status, "an admin").lacks(confidential)
	}
	r.provider.Locked(func() { r.provider.Broken = "/" })
	r.Restart()
	r.stranger().get(ssoStart).is(503, "discovery", "oidc.issuer")
	v.get("/account").shows("viewer in all projects")
}

func TestSSOEndsOnlyWhereItBegan(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, nil)
	ada, other := r.stranger(), r.stranger()
	back := r.authorize(ada.leave(ssoStart), userClaims("ada"))
	other.get(back).is(403, "another tab, browser")
	state := "&state=" + testkit.Must(url.Parse(other.leave(ssoStart))).Query().Get("state")
	other.get(back).is(403, "another tab, browser")
	code, _, _ := strings.Cut(back, "&")
	other.get(code+state).is(503, "invalid_grant") // PKCE
	other.wantSignedIn(false)
	ada.get(back).shows("ada@example.org")
	ada.get(back).is(403, "expired")

	back = r.authorize(other.leave(ssoStart), userClaims("ben"))
	other.get(strings.Replace(back, "code=", "error=access_denied&x=", 1)).is(403, "access_denied")
	back = r.authorize(other.leave(ssoStart), userClaims("ben"))
	r.Clock.Advance(15 * time.Minute)
	other.get(back).is(403, "expired")

	for _, next := range []string{r.provider.Issuer, strings.TrimPrefix(r.provider.Issuer, "http:"), "/console/../healthz"} {
		back := r.authorize(ada.leave("/in/sso?next="+next), userClaims("ada"))
		if to := ada.leave(back + "&next=" + next); to != "/console/in/done" {
			t.Errorf("next=%s led to %s", next, to)
		}
	}
}

func TestSSOLinkedByTheUser(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, nil)
	ada := adminAccount(t, r.Server, "ada@example.org")
	begin := func(name string) string {
		return r.authorize(ada.post("/account/link/oidc").shows().capture(`href="(http[^"]*/auth\?.*?)"`), userClaims(name))
	}
	r.try(userClaims("ada")).is(403, "not linked")
	ada.post("/account/link/oidc", "current_password", "a guess").is(422, "not correct")
	r.signIn(userClaims("ben")).get(begin("ada")).is(403, "another tab, browser")
	ada.get(begin("ben")).is(409, "linked to another account")
	back := begin("ada")
	ada.post("/in", "email", "ada@example.org", "password", goodPassword)
	ada.get(back).is(403, "session that began this has ended")
	ada.get(begin("ada")).shows("Your account is linked", "id-ada")
	ada.get(begin("eve")).is(409, "another subject")
	r.try(userClaims("ada")).shows("admin in all projects")

	app, _ := turnOnTwoFactor(ada)
	v := r.stranger()
	second := r.trip(v, ssoStart, userClaims("ada")).shows("Two-factor")
	v.wantSignedIn(false)
	v.answer(second, "code", app()).shows("You are signed in")
	r.Do("PUT", r.userPath("ada")+"/sso", shape.LinkSSO{ResetTwoFactor: true}, 200, nil)
	r.signIn(userClaims("ada"))
	r.Do("DELETE", r.userPath("ada")+"/sso", nil, 200, nil)
	v.wantSignedIn(false)
	ada.wantSignedIn(true)
}

func TestSSOLinkedByAnAdmin(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) {
		c.OIDC.AllowedDomains, c.OIDC.Roles = []string{"example.com"}, []config.GroupRole{{Group: "ops", Role: "admin"}}
	})
	ada := adminAccount(t, r.Server, "ada@example.org")
	r.Do("POST", "/people", shape.NewUser{Name: "Kim", Email: "kim@example.org"}, 201, nil)
	kim := r.userPath("kim")
	r.Do("PUT", kim+"/sso", shape.LinkSSO{Method: "proxy"}, 409, nil)
	ada.post(kim+"/link", "current_password", "a guess").is(422)
	ada.post(kim+"/link").shows("can use single sign-on", "Unlink SSO")
	r.try(userClaims("kim", "email_verified", false)).is(403)
	r.try(userClaims("\u212aim")).is(403)
	r.signIn(userClaims("kim"))
	v := r.signIn(userClaims("kim", "groups", "ops"))
	r.try(userClaims("kim", "sub", "second")).is(403, "not linked")
	r.trip(v, "/in/sso/again", userClaims("kim", "groups", "ops"))
	v.post(r.userPath("ada")+"/link", "subject", "mine").is(403)
	v.post("/people/"+newAccount(r.Server, "ben@example.org")+"/link").is(403, "admin of all projects and of rooms")

	ada.post(kim+"/unlink").shows("is unlinked", "No access to any project")
	v.wantSignedIn(false)
	ada.post(kim+"/link", "subject", "second").shows()
	r.try(claims{"sub": "second"}).shows("kim@example.org")
}

func TestSSOGroupsGiveRoles(t *testing.T) {
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) {
		c.OIDC.AllowedDomains, c.OIDC.AllowedGroups = nil, []string{"staff"}
		c.OIDC.Roles = []config.GroupRole{{Group: "ops", Role: "operator", Project: "default"}, {Group: "dev", Role: "viewer", Project: "default"},
			{Group: "ops", Role: "admin", Project: "shop"}, {Group: "ops", Role: "admin", Project: "missing"}}
	})
	r.NewProject("shop")
	in := func(groups ...string) claims { return userClaims("ada", "groups", groups) }
	wantRoles := func(want string) {
		t.Helper()
		if got := r.Text("SELECT group_concat(role ORDER BY project_no) FROM memberships"); got != want {
			t.Errorf("roles %s, want %s", got, want)
		}
	}
	r.try(in("ops")).is(403, "allowed domains or groups")
	ada := r.signIn(in("staff", "dev", "ops"))
	wantRoles("operator,admin")
	r.Do("DELETE", "/projects/shop/memberships/ada@example.org", nil, 409, nil)
	r.Do("POST", "/projects/shop/memberships", claims{"person": "ada@example.org", "role": "admin"}, 200, nil)
	r.signIn(in("staff", "dev"))
	wantRoles("viewer,admin")

	tab := ada.follow(ada.get("/p/default/tasks"))
	tab.until("event: ping")
	r.signIn(in("staff"))
	tab.until("EOF")
	wantRoles("admin")
	wantAudited(t, r.Server, "membership.granted", "membership.updated", "membership.revoked")

	r.Do("PUT", r.userPath("ada")+"/sso", shape.LinkSSO{ResetTwoFactor: true}, 200, nil)
	r.signIn(in("staff", "dev"))
	r.try(in("dev")).is(403, "allowed domains or groups")
	ada.wantSignedIn(false)
	wantRoles("admin")
}

func TestARestoreGivesNoAccessBackThroughSSO(t *testing.T) {
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) { c.OIDC.Roles = []config.GroupRole{{Group: "ops", Role: "admin"}} })
	lowered, left := userClaims("ada", "groups", []string{"ops"}), userClaims("ben", "groups", []string{"ops"})
	r.signIn(userClaims("cy", "groups", []string{"ops"}))
	r.signIn(lowered)
	backup := filepath.Join(t.TempDir(), "backup.db")
	r.Do("POST", "/backup", claims{"path": backup}, 200, nil)
	r.signIn(left)
	r.Do("POST", r.userPath("ben")+"/disable", nil, 200, nil)
	r.Do("POST", "/memberships", claims{"person": "ada@example.org", "role": "viewer"}, 200, nil)
	r.Stop()
	testkit.Must(store.Restore(t.Context(), backup, r.DatabasePath(), r.Now(), new(recovery.Carryover).Apply))
	r.Restart()
	r.try(left).is(403, "disabled")
	r.signIn(lowered).get("/people").is(403)
}

func TestSSOUsersSignInAgain(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, nil)
	ada, elsewhere := r.signIn(userClaims("ada")), r.signIn(userClaims("ada"))
	r.signIn(userClaims("ben"))
	r.Do("POST", "/memberships", claims{"person": "ada@example.org", "role": "admin"}, 200, nil)
	makeKeys := func(v *visitor, want int) {
		t.Helper()
		v.post("/keys/new", "name", "k", "role", "viewer").is(want)
		v.atGateway("POST", "/api-keys", claims{"label": "k"}, want)
	}
	again := ada.get("/keys/new").shows("Sign in again with SSO").lacks("Your password").capture(`href="/console(/in/sso/again.*?)"`)
	r.trip(ada, again, userClaims("ben")).is(403, "somebody else")
	for _, at := range []any{nil, r.Now().Unix() - 300, r.Now().Unix() + 3600} {
		r.trip(ada, again, userClaims("ada", "auth_time", at)).is(403, "auth_time")
	}
	makeKeys(ada, 403)
	ada.post("/account/two-factor/off").is(403, "Sign in again")

	if p := r.trip(ada, again, userClaims("ada")).shows().lacks("Sign in again"); p.path != "/keys/new" {
		t.Errorf("came back to %s", p.path)
	}
	makeKeys(ada, 200)
	makeKeys(elsewhere, 403)
	ada.post("/account/two-factor/off").shows()
	ada.post("/account/password", "password", goodPassword).is(403, "only an admin")
	r.Clock.Advance(5 * time.Minute)
	makeKeys(ada, 403)
	wantAudited(t, r.Server, "session.confirmed")
}

func TestSSOWithPasswordsOff(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, nil)
	newAccount(r.Server, "ada@example.org")
	ada, v, script := r.userPath("ada"), signedInAs(t, r.Server, "ada@example.org", goodPassword), r.stranger()
	login := claims{"email": "ada@example.org", "password": goodPassword}
	script.atGateway("POST", "/auth/login", login, 200)
	reset := oneTimeLink(r.Server, ada+"/password-link", nil)
	r.reconfigure(func(c *config.Config) { c.SignIn.Passwords = false })

	const off = "turned off"
	v.wantSignedIn(false)
	script.atGateway("POST", "/auth/refresh", nil, 401)
	script.atGateway("POST", "/auth/login", login, 403)
	if text, _ := io.ReadAll(script.atGateway("GET", "/auth/config", nil, 200).Body); !strings.Contains(string(text), `"password_login":false`) {
		t.Errorf("the gateway says %s", text)
	}
	v.get("/in").shows("Sign in with SSO").lacks("assword")
	v.post("/in", "email", "ada@example.org", "password", goodPassword).is(403, off)
	v.post("/in/forgot", "email", "ada@example.org").is(409, off)
	v.answer(v.openLink(reset), "password", goodPassword).is(403, off)
	r.Do("POST", ada+"/password-link", nil, 403, nil)
	r.Do("PUT", ada+"/password", claims{"password": goodPassword}, 403, nil)
	r.Do("POST", "/people", shape.NewUser{Name: "Cy", Email: "cy@example.org", Password: goodPassword}, 403, nil)

	r.Do("PUT", ada+"/sso", claims{}, 200, nil)
	linked := r.signIn(userClaims("ada"))
	linked.atGateway("POST", "/api-keys", claims{"label": "k", "current_password": goodPassword}, 403)
	invitation := oneTimeLink(r.Server, "/invitations", claims{"email": "ben@example.org", "role": "viewer"})
	for _, other := range []*visitor{v, linked} {
		other.answer(other.openLink(invitation), "name", "Ben", "password", goodPassword).is(409, "Sign in as ben@example.org first")
	}
	ben := r.signIn(userClaims("ben"))
	ben.answer(ben.openLink(invitation)).shows("Invitation accepted")
	ben.get("/account").shows("viewer in all projects").lacks("Change password")

	v.openLink(oneTimeLink(r.Server, "/console-links", nil)).shows().lacks("Create your admin account")
	v.get("/people").shows("ada@example.org")
}
