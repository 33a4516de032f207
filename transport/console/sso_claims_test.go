package console_test

import (
	"encoding/base32"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access/account"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func forStaff(c *config.Config) {
	c.OIDC.AllowedDomains, c.OIDC.AllowedGroups = nil, []string{"staff"}
	c.OIDC.Roles = []config.GroupRole{{Group: "ops", Role: "admin"}}
}

func memberOfGroups(name string, groups ...string) claims {
	return userClaims(name, "name", name, "groups", append([]string{}, groups...))
}

func (r *ssoRig) user(name string) shape.Person {
	r.t.Helper()
	var all []shape.Person
	r.Do("GET", "/people", nil, 200, &all)
	i := slices.IndexFunc(all, func(p shape.Person) bool { return p.Name == name })
	if i < 0 {
		r.t.Fatalf("no %s in %+v", name, all)
	}
	return all[i]
}

func TestSSOGroupAdmitsAnUnverifiedAddress(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) { c.OIDC.AllowedGroups = []string{"staff"} })
	unverified := func(name, email string) claims {
		return claims{"sub": "id-" + name, "name": name, "email": email, "groups": []string{"staff"}}
	}
	ada := adminAccount(t, r.Server, "ada@example.org")
	r.Do("PUT", r.userPath("ada")+"/sso", shape.LinkSSO{Email: "ada@example.org"}, 200, nil)
	r.try(userClaims("ada")).is(403, "not linked") // verifying links nothing
	r.Do("PUT", r.userPath("ada")+"/sso", claims{}, 200, nil)
	r.try(unverified("other", "ada@example.org")).is(403, "link your subject")
	r.try(userClaims("ada", "email_verified", false, "groups", "guests")).is(403, "allowed_domains needs").lacks("exists")
	r.signIn(claims{"sub": "no-address", "groups": "staff"})
	r.signIn(claims{"sub": "entra", "email": "eve@example.org", "xms_edov": true, "groups": "staff"})
	r.signIn(userClaims("eve", "sub", "authentik", "email_verified", false, "groups", "staff"))

	// Nothing that is meant for the address reaches those who merely state it.
	invitation := oneTimeLink(r.Server, "/invitations", claims{"email": "eve@example.org", "role": "viewer"})
	other := r.signIn(unverified("other", "eve@example.org"))
	other.get("/account").shows("placeholder until an admin verifies eve@example.org")
	other.answer(other.openLink(invitation)).is(409, "has not verified this address")
	if r.Try("POST", "/memberships", claims{"person": "eve@example.org", "role": "admin"}, nil) == nil {
		t.Error("a role went to an unverified address")
	}

	eve := r.signIn(unverified("eve", "eve@example.org"))
	page := "/people/" + r.user("eve").ID
	ada.get("/people").shows("(unverified) eve@example.org")
	ada.get(page).shows("Unverified email", "Verify email")
	eve.post(page+"/verify", "email", "eve@example.org").is(403)
	for email, status := range map[string]int{"": 422, "<eve@example.org>": 422, "ada@example.org": 409} {
		ada.post(page+"/verify", "email", email).is(status)
	}
	ada.post(page+"/verify", "email", "eve@example.org").shows("is verified").lacks("placeholder")
	r.Do("PUT", page+"/sso", shape.LinkSSO{Email: "eve@example.org"}, 200, nil)
	r.Do("PUT", page+"/sso", shape.LinkSSO{Email: "new@example.org"}, 409, nil)
	eve.answer(eve.openLink(invitation)).shows("Invitation accepted")
	r.try(userClaims("eve", "email_verified", false, "groups", "guests")).is(403)
	r.wantSuspension("eve", "not_allowed") // the domain never admitted her

	r.try(userClaims("other", "email", "eve@example.org")).shows("placeholder")
	r.try(userClaims("other")).shows("(other@example.org)").lacks("placeholder")
	r.try(claims{"sub": "id-other", "email": "other@example.org", "groups": "guests"}).is(403)
	r.wantSuspension("other", "") // the domain did, and its claim is missing

	r.signIn(unverified("early", "kim@example.org"))
	r.try(userClaims("kim", "name", "kim")).shows("as kim (kim@example.org)")
}

func TestSSOGroupsInOtherShapes(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, forStaff)
	nested := userClaims("ada", "realm_access", claims{"roles": []string{"staff"}}, "private", confidential)
	r.try(nested).is(403, "oidc.groups_claim", `"realm_access.roles"`)
	r.try(memberOfGroups("ada", "/staff", "Staff", hostile)).is(403, `Groups received: ["/staff" "Staff"`)
	r.try(memberOfGroups("ada", slices.Repeat([]string{strings.Repeat("<", 300)}, 200)...)).is(403, "and 160 more")
	for _, text := range []string{"realm_access.roles", "/staff", "and 160 more"} {
		audited := r.Count("SELECT count(*) FROM audit_log WHERE action = 'person.login.failed' AND instr(metadata, ?)", text)
		if audited != 1 || len(testkit.FilesWith(t, r.logs, text)) != 1 {
			t.Errorf("%s is missing from the log or the audit log", text)
		}
	}

	r.reconfigure(func(c *config.Config) { c.OIDC.GroupsClaim = "realm_access.roles" })
	v := r.signIn(nested)
	back := r.authorize(v.leave(ssoStart), claims{"sub": "id-ben", "email": "ben@example.org", "realm_access": claims{}})
	r.provider.Locked(func() {
		r.provider.UserInfo = claims{"sub": "id-ben", "email_verified": true, "realm_access": nested["realm_access"]}
	})
	v.get(back).shows("until an admin verifies ben@example.org")

	const roles = "urn:zitadel:iam:org:project:roles"
	r.reconfigure(func(c *config.Config) { c.OIDC.GroupsClaim, c.OIDC.GroupsSeparator = roles, " " })
	r.signIn(userClaims("ada", roles, claims{"staff": claims{"1": "example.com"}}))
	r.signIn(userClaims("ada", roles, "media staff"))
}

func TestSSOProxyGroups(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, func(c *config.Config) {
		withAuthProxy(c)
		c.ProxyAuth.AllowedDomains, c.ProxyAuth.AllowedGroups = nil, []string{"staff"}
	})
	v := r.stranger().namedByProxy("ada")
	with := func(groups ...string) *visitor {
		v.header["Remote-Groups"] = groups
		return v
	}
	with("staff|media").get("/account").is(403, `["staff|media"]`)
	r.reconfigure(func(c *config.Config) { c.ProxyAuth.GroupsSeparator = "|" })
	v.wantSignedIn(true)
	with().get("/in/proxy").is(403, "no list of groups")
	r.wantSuspension("ada@example.org", "")
	with("staff").wantSignedIn(true)
	with("media|former,staff").get("/in/proxy").is(403)
	r.wantSuspension("ada@example.org", "not_allowed")
	with("media", "staff").wantSignedIn(true)
}

func TestSSOConfirmsWithoutAuthTime(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, forStaff)
	seed := account.NewSeed().Reveal()
	code := func() string {
		r.Clock.Advance(30 * time.Second)
		return account.OneTimeCode(testkit.Must(base32.StdEncoding.DecodeString(seed)), r.Now())
	}
	setUp := func(v *visitor) seen { return v.post("/account/two-factor", "seed", seed, "code", code()) }
	makeKey := func(v *visitor, proof string) seen {
		return v.post("/keys/new", "name", "k", "role", "viewer", "current_password", proof)
	}
	ada := r.signIn(memberOfGroups("ada", "staff", "ops"))
	r.signIn(memberOfGroups("ben", "staff"))
	r.trip(ada, "/in/sso/again", userClaims("ada", "groups", []string{"staff", "ops"}, "auth_time", nil)).
		is(403, "two-factor code")
	makeKey(ada, code()).is(403, "Set up two-factor")
	setUp(ada).shows("recovery codes")
	makeKey(ada, "").is(422, "Code from your app")
	makeKey(ada, "12345").is(422, "not correct")
	makeKey(ada, code()).shows("is ready")
	makeKey(ada, "").shows("is ready")
	r.Clock.Advance(15 * time.Minute)
	ada.post("/account/two-factor/off", "current_password", "12345").is(422)
	for range 4 {
		makeKey(ada, "12345").is(422)
	}
	makeKey(ada, code()).is(429)

	ben := r.signIn(memberOfGroups("ben", "staff")) // as anybody at his browser could
	setUp(ben).is(403, "--reset-two-factor")
	adminAccount(t, r.Server, "root@example.org").post(r.userPath("ben") + "/two-factor").shows("can set up")
	setUp(ben).shows("recovery codes")
	ben.atGateway("POST", "/agents/register-other", claims{"name": "bot", "description": "d", "current_password": code()}, 200)
}
