package console_test

import (
	"net/netip"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/sso"
)

func withAuthProxy(c *config.Config) {
	c.OIDC = config.OIDC{}
	c.ProxyAuth = config.ProxyAuth{UserHeader: "Remote-User", EmailHeader: "Remote-Email", GroupsHeader: "Remote-Groups",
		Addresses: config.Prefixes{netip.MustParsePrefix("127.0.0.1/32")}, SharedSecret: config.NewSecret(confidential),
		AllowedDomains: []string{"example.org"}, Roles: []config.GroupRole{{Group: "ops", Role: "operator"}}}
}

func (v *visitor) namedByProxy(name string) *visitor {
	v.header.Set("Remote-User", name)
	v.header.Set("Remote-Email", name+"@example.org")
	v.header.Set("Remote-Groups", "admin, ops")
	v.header.Set(sso.SecretHeader, confidential)
	return v
}

func TestSSOProxySessionFollowsTheHeader(t *testing.T) {
	t.Parallel()
	r := newSSORig(t, withAuthProxy)
	v := r.stranger().namedByProxy("ada")
	v.get("/account").shows("ada@example.org", "operator in all projects").lacks("admin")
	v.atGateway("POST", "/auth/refresh", nil, 200)
	v.atGateway("POST", "/api-keys", claims{"label": "k"}, 403)
	v.get("/account/two-factor").shows("the proxy cannot confirm")
	v.post("/sessions/end-others").shows()
	tab := v.follow(v.get("/p/default/tasks"))
	tab.until("event: ping")

	v.header.Del("Remote-User")
	v.wantSignedIn(false)
	v.atGateway("GET", "/auth/me", nil, 401)
	v.namedByProxy("ada").atGateway("GET", "/auth/me", nil, 200)
	v.namedByProxy("ben").atGateway("GET", "/auth/me", nil, 401)
	tab.until("EOF")
	v.namedByProxy("ada").atGateway("GET", "/auth/me", nil, 401)
	v.namedByProxy("ben").get("/account").shows("ben@example.org")
	v.post("/out").shows("Sign in as ben@example.org")
	r.Do("POST", r.userPath("ben")+"/disable", nil, 200, nil)
	v.get("/account").is(403, "disabled")
}

func TestSSOProxyOpensNoExistingAccount(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, withAuthProxy)
	ada, v := adminAccount(t, r.Server, "ada@example.org").namedByProxy("ada"), r.stranger().namedByProxy("ada")
	v.get("/account").is(403, "not linked")
	ada.post("/account/link/proxy", "subject", "ada", "current_password", "a guess").is(422)
	ada.post("/account/link/proxy", "subject", "ben").is(409)
	ada.answer(ada.get("/account/link/proxy")).shows("Your account is linked")
	app, _ := turnOnTwoFactor(ada)
	v.answer(v.get("/account").shows("Code from your app"), "code", app()).shows("ada@example.org")
	v.namedByProxy("ben").get("/account").shows("ben@example.org")
}

func TestSSOProxyIsBelievedOnlyAsConfigured(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, withAuthProxy)
	v := r.stranger().namedByProxy("ada")
	v.wantSignedIn(true)
	v.sendJSON("GET", "/api/v1/projects", nil, 401)
	v.sendJSON("GET", "/api/v1/agent/commands", nil, 401)
	v.sendJSON("POST", "/mcp", claims{}, 401)
	v.sendJSON("POST", "/daemon/v2/join", claims{"name": "nas", "client_id": uuid.New()}, 410)
	v.header.Add("Remote-User", "ben")
	v.get("/account").shows("names several users")
	for _, wrong := range []string{"", "a guess"} {
		v.namedByProxy("ada").header.Set(sso.SecretHeader, wrong)
		v.get("/account").shows("proxy_auth.shared_secret")
		v.get("/in/proxy").is(403)
	}
	r.reconfigure(func(c *config.Config) {
		c.Server.TrustedProxies, c.ProxyAuth.Addresses = c.ProxyAuth.Addresses, config.Prefixes{netip.MustParsePrefix("192.0.2.1/32")}
	})
	v.namedByProxy("ada").header.Set("X-Forwarded-For", "192.0.2.1")
	v.get("/account").shows("came from 127.0.0.1", "proxy_auth.addresses")
	r.reconfigure(func(c *config.Config) { c.ProxyAuth = config.Default().ProxyAuth })
	v.wantSignedIn(false)
}
