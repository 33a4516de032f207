package console_test

import (
	"encoding/base32"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access/account"
	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
)

// turnOnTwoFactor returns the app, which waits for its next code, and the recovery codes.
func turnOnTwoFactor(v *visitor) (app func() string, recovery []string) {
	v.t.Helper()
	form := v.get("/account/two-factor").shows("Scan")
	seed, err := base32.StdEncoding.DecodeString(form.handedOut())
	if err != nil {
		v.t.Fatal(err)
	}
	app = func() string {
		v.s.Clock.Advance(30 * time.Second)
		return account.OneTimeCode(seed, v.s.Now())
	}
	form = v.answer(form, "current_password", goodPassword, "code", "12345").is(422, "not correct")
	form = v.answer(form, "current_password", "a guess", "code", app()).is(422, "not correct")
	recovery = strings.Fields(v.answer(form, "current_password", goodPassword, "code", app()).shows("recovery codes").handedOut())
	if v.s.Count("SELECT count(*) FROM second_factors WHERE instr(sealed, ?)", seed) != 0 {
		v.t.Error("the seed is stored in clear")
	}
	return app, recovery
}

func TestTwoFactor(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	master := config.NewSecret(strings.Repeat("a", 32))
	s := stoppedClock(t, appliancetest.WithConfig(func(c *config.Config) { c.Secret.Secret = master }))
	newAccount(s, "ada@example.org")
	ada, before := signedInAs(t, s, "ada@example.org", goodPassword), signedInAs(t, s, "ada@example.org", goodPassword)
	app, recovery := turnOnTwoFactor(ada)
	before.wantSignedIn(false)
	signIn := func(code string, want int) {
		t.Helper()
		v := stranger(t, s)
		v.answer(v.post("/in", "email", "ada@example.org", "password", goodPassword).shows("Two-factor"), "code", code).is(want)
		v.wantSignedIn(want == 200)
	}
	gateway := func(code string, want int) {
		t.Helper()
		stranger(t, s).atGateway("POST", "/auth/login", map[string]any{"email": "ada@example.org", "password": goodPassword, "code": code}, want)
	}
	code := app()
	signIn(code[:3]+" "+code[3:], 200)
	signIn(code, 422)
	gateway(code, 401)
	gateway("", 401)
	gateway(app(), 200)

	for range 5 {
		gateway("12345", 401)
	}
	s.Config.Secret.Secret, s.Config.Secret.PreviousSecrets = config.NewSecret(strings.Repeat("b", 32)), []config.Secret{master}
	s.Restart()
	signIn(app(), 429)
	signIn(strings.ToUpper(recovery[0]), 200)
	signIn(recovery[0], 422)
	s.Config.Secret.PreviousSecrets = nil
	for _, letter := range []string{"c", "b"} {
		s.Config.Secret.Secret = config.NewSecret(strings.Repeat(letter, 32))
		s.Restart()
		if _, lost := s.Admin("POST", "/secret/check", nil); strings.Contains(string(lost), "second_factor") != (letter == "c") {
			t.Errorf("lost under secret %s: %s", letter, lost)
		}
	}
	signIn(app(), 200)

	ada.get("/account").shows("9 left")
	renewed := strings.Fields(ada.post("/account/recovery-codes", "current_password", goodPassword).shows().handedOut())
	signIn(recovery[1], 422)
	signIn(renewed[9], 200)
	ada.post("/account/two-factor/off", "current_password", "a guess").is(422)
	ada.post("/account/two-factor/off", "current_password", goodPassword).shows("is off")
	gateway("", 200)
	wantAudited(t, s, "person.two_factor.enabled", "person.two_factor.disabled", "person.recovery_code.used", "person.recovery_codes.renewed")
}

// A server whose clock is ahead takes every code for wrong. The wait after those must not last until that date.
func TestAClockSetBackDoesNotStretchTheWaitAfterWrongCodes(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	newAccount(s, "ada@example.org")
	app, _ := turnOnTwoFactor(signedInAs(t, s, "ada@example.org", goodPassword))
	signIn := func(code string, want int) {
		t.Helper()
		stranger(t, s).atGateway("POST", "/auth/login", map[string]any{"email": "ada@example.org", "password": goodPassword, "code": code}, want)
	}
	s.Clock.Step(24 * time.Hour)
	for range 5 {
		signIn("12345", 401)
	}
	s.Clock.Step(-24 * time.Hour)
	signIn(app(), 429)
	s.Clock.Advance(time.Minute)
	signIn(app(), 200)
}

func TestLinksAreNoWayAroundTheSecondFactor(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := stoppedClock(t)
	id := newAccount(s, "ada@example.org")
	app, _ := turnOnTwoFactor(signedInAs(t, s, "ada@example.org", goodPassword))
	v := stranger(t, s)
	challenge := v.post("/in", "email", "ada@example.org", "password", goodPassword).shows("Two-factor")
	v.openLink(challenge.capture(`name="challenge" value="(\w+)"`)).is(410)
	for _, link := range []string{
		oneTimeLink(s, "/invitations", map[string]any{"email": "ada@example.org", "role": "viewer"}),
		oneTimeLink(s, "/people/"+id+"/password-link", nil),
	} {
		form := v.openLink(link).shows("Code from your app")
		v.answer(form, "password", goodPassword).is(422)
		v.wantSignedIn(false)
		stranger(t, s).answer(form, "password", goodPassword, "factor", app()).shows()
	}
	v.answer(challenge, "code", app()).is(410, "expired") // the password has changed since

	lostBoth := oneTimeLink(s, "/console-links", map[string]any{"person_id": id, "reset_two_factor": true})
	v.answer(v.openLink(lostBoth).shows("turns off two-factor"), "password", goodPassword)
	v.get("/account").shows("Set up")
}
