// Package sso finds out who a user is from an OpenID Connect provider or an authenticating proxy. Package account decides what
// follows from that. Tokens never leave this package, and its errors quote no response, which might hold one.
package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/url"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
)

// OIDC is a client of one provider. It fetches the provider's settings and keys for each sign-in and at no other time, so an
// outage affects nothing else, and a key counts exactly as long as it is published.
type OIDC struct {
	Name             string // as users know the provider
	Issuer, ClientID string
	ClientSecret     secret.Text
	RedirectURL      string
	ExtraScopes      []string
	GroupsClaim      string
	GroupsSeparator  string // of a claim that is one string; "": it names one group
	NeedsGroups      bool
	Sealer           *secret.Sealer
	Clock            clock.Clock
}

func (o *OIDC) discover(ctx context.Context) (*oidc.Provider, *oauth2.Config, error) {
	provider, err := oidc.NewProvider(ctx, o.Issuer)
	if other, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return nil, nil, fault.New(fault.Unavailable, "the provider's issuer is %.200q. Ask an admin to check oidc.issuer", other.Discovered)
	}
	var supports struct {
		Auth []string `json:"token_endpoint_auth_methods_supported"`
	}
	if err == nil {
		err = provider.Claims(&supports)
	}
	if err != nil {
		return nil, nil, failed("discovery", err, "the provider and oidc.issuer")
	}
	endpoint := provider.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInHeader // the library's probing would present a code twice
	if o.ClientSecret.IsZero() || len(supports.Auth) > 0 && !slices.Contains(supports.Auth, "client_secret_basic") {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return provider, &oauth2.Config{ClientID: o.ClientID, ClientSecret: o.ClientSecret.Reveal(), Endpoint: endpoint,
		RedirectURL: o.RedirectURL, Scopes: append([]string{oidc.ScopeOpenID, "email", "profile"}, o.ExtraScopes...)}, nil
}

// Begin returns where to send the browser, and the cookie that it must bring back.
func (o *OIDC) Begin(ctx context.Context, intent Intent) (address, cookie string, err error) {
	_, client, err := o.discover(withClient(ctx))
	if err != nil {
		return "", "", err
	}
	f := Flow{Intent: intent, State: rand.Text(), Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Begun: o.Clock.Now()}
	options := []oauth2.AuthCodeOption{oidc.Nonce(f.Nonce), oauth2.S256ChallengeOption(f.Verifier)}
	if intent.Purpose != SignIn {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"), oauth2.SetAuthURLParam("max_age", "0"))
	}
	cookie, err = o.seal(f)
	return client.AuthCodeURL(f.State, options...), cookie, err
}

// Finish redeems the code in the query of a callback. authTime is when the provider last checked the user's credentials.
func (o *OIDC) Finish(ctx context.Context, f Flow, callback url.Values) (c account.Claims, authTime time.Time, err error) {
	if callback.Get("code") == "" {
		return c, authTime, fault.New(fault.Forbidden, "the provider did not sign you in (%s). Try again, or ask its admin for access to Signalbox",
			knownCode(callback.Get("error")))
	}
	ctx = withClient(ctx)
	provider, client, err := o.discover(ctx)
	if err != nil {
		return c, authTime, err
	}
	tokens, err := client.Exchange(ctx, callback.Get("code"), oauth2.VerifierOption(f.Verifier))
	if err != nil {
		return c, authTime, failed("token", err, "oidc.client_id and oidc.client_secret")
	}
	stated, err := o.verify(ctx, provider, tokens, f.Nonce)
	if err == nil {
		err = o.addUserInfo(ctx, provider, tokens, stated)
	}
	if err != nil {
		return c, authTime, err
	}
	seconds, _ := stated["auth_time"].(float64)
	return account.Claims{Method: account.ByOIDC, Subject: stated.text("sub"), Email: stated.text("email"),
		Name:          cmp.Or(stated.text("name"), stated.text("preferred_username")),
		EmailVerified: stated["email_verified"] == true || stated.text("email_verified") == "true",
		Groups:        stated.groups(o.GroupsClaim, o.GroupsSeparator), Received: stated.names()}, time.Unix(int64(seconds), 0), nil
}

func (o *OIDC) verify(ctx context.Context, provider *oidc.Provider, tokens *oauth2.Token, nonce string) (stated claims, err error) {
	raw, _ := tokens.Extra("id_token").(string)
	// The audience is checked below, because the library's error for it cannot be told from others.
	token, err := provider.VerifierContext(ctx, &oidc.Config{SkipClientIDCheck: true, Now: o.Clock.Now}).Verify(ctx, raw)
	_, expired := errors.AsType[*oidc.TokenExpiredError](err)
	var why string
	switch {
	case expired:
		why = "has expired. Ask an admin to check the clocks"
	case err != nil || token.Claims(&stated) != nil:
		why = "could not be verified. Ask an admin to check its issuer, and that the provider publishes the key that signs it"
	case !slices.Contains(token.Audience, o.ClientID) || cmp.Or(stated.text("azp"), o.ClientID) != o.ClientID:
		why = "has the wrong audience. Ask an admin to check oidc.client_id"
	case !secret.Equal(token.Nonce, nonce):
		why = "belongs to another sign-in. Try again"
	default:
		return stated, nil
	}
	return nil, fault.New(fault.Forbidden, "the provider's ID token %s", why)
}

// addUserInfo fetches what the ID token leaves out. A failure fails the sign-in: it must not pass for a user without groups.
func (o *OIDC) addUserInfo(ctx context.Context, provider *oidc.Provider, tokens *oauth2.Token, stated claims) error {
	hasEmail := stated["email"] != nil && stated["email_verified"] != nil
	if provider.UserInfoEndpoint() == "" || hasEmail && (!o.NeedsGroups || stated.find(o.GroupsClaim) != nil) {
		return nil
	}
	var more claims
	info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(tokens))
	if err != nil || info.Subject != stated.text("sub") || info.Claims(&more) != nil {
		return failed("userinfo", err, "the provider")
	}
	if !hasEmail && more["email"] != nil { // as a pair, or one address would vouch for another
		stated["email"], stated["email_verified"] = more["email"], more["email_verified"]
	}
	for name, value := range more {
		if stated[name] == nil && name != "email_verified" && name != "auth_time" {
			stated[name] = value
		}
	}
	if stated.find(o.GroupsClaim) == nil { // the ID token may have the outer claim without the inner one
		stated[o.GroupsClaim] = more.find(o.GroupsClaim)
	}
	return nil
}
