package sso_test

import (
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access/account"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/sso"
	"signalbox/transport/sso/ssotest"
)

const clientID, redirectURL = "signalbox", "http://localhost/callback"

func TestMockProvider(t *testing.T) {
	p := ssotest.Start(t)
	checkProvider(t, p.Issuer, func(address string) string {
		return p.Authorize(address, time.Now(),
			map[string]any{"sub": "ada", "name": "ada", "email": "ada@example.org", "email_verified": true, "groups": []string{"admins"}})
	})
}

// checkProvider is what both the mock and a real provider must pass. authorize signs ada in and returns the callback's URL.
func checkProvider(t *testing.T, issuer string, authorize func(address string) string) {
	type attempt struct {
		sso.OIDC
		flow     sso.Flow
		callback url.Values
	}
	begin := func(purpose sso.Purpose) *attempt {
		a := &attempt{OIDC: sso.OIDC{Issuer: issuer, ClientID: clientID, ClientSecret: secret.NewText(ssotest.Secret), RedirectURL: redirectURL,
			ExtraScopes: []string{"groups"}, GroupsClaim: "groups", NeedsGroups: true, Clock: clock.System(),
			Sealer: testkit.Must(secret.NewSealer(secret.NewBytes(make([]byte, 32))))}}
		address, cookie, err := a.Begin(t.Context(), sso.Intent{Purpose: purpose})
		testkit.NoError(t, err)
		a.callback = testkit.Must(url.Parse(authorize(address))).Query()
		a.flow, err = a.Resume(a.callback.Get("state"), cookie)
		testkit.NoError(t, err)
		return a
	}

	want := account.Claims{Method: account.ByOIDC, Subject: "ada", Name: "ada", Email: "ada@example.org", EmailVerified: true, Groups: []string{"admins"}}
	for _, purpose := range []sso.Purpose{sso.SignIn, sso.Confirm} {
		a := begin(purpose)
		got, authTime, err := a.Finish(t.Context(), a.flow, a.callback)
		if !slices.Contains(got.Received, "groups") {
			t.Errorf("received %q", got.Received)
		}
		got.Received = nil
		if fresh := authTime.Unix() >= a.flow.Begun.Unix(); err != nil || !reflect.DeepEqual(got, want) || fresh != (purpose == sso.Confirm) {
			t.Errorf("purpose %d: %+v, authenticated at %v: %v", purpose, got, authTime, err)
		}
	}

	for name, c := range map[string]struct {
		change func(*attempt)
		want   string
	}{
		"used code":      {func(a *attempt) { _, _, _ = a.Finish(t.Context(), a.flow, a.callback) }, "invalid_grant"},
		"unknown code":   {func(a *attempt) { a.callback.Set("code", "guess") }, "invalid_grant"},
		"other verifier": {func(a *attempt) { a.flow.Verifier += "x" }, "invalid_grant"},
		"other redirect": {func(a *attempt) { a.RedirectURL += "x" }, "invalid_grant"},
		"wrong secret":   {func(a *attempt) { a.ClientSecret = secret.NewText("guess") }, "invalid_client"},
		"other nonce":    {func(a *attempt) { a.flow.Nonce += "x" }, "another sign-in"},
		"expired token":  {func(a *attempt) { a.Clock = clock.NewFake(time.Now().Add(2 * time.Hour)) }, "has expired"},
		"other issuer":   {func(a *attempt) { a.Issuer += "/" }, "the provider's issuer is"},
	} {
		a := begin(sso.SignIn)
		c.change(a)
		if _, _, err := a.Finish(t.Context(), a.flow, a.callback); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
}
