package server

import (
	"cmp"

	"signalbox/appliance/access"
	"signalbox/appliance/access/account"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/transport"
	"signalbox/transport/console"
	"signalbox/transport/sso"
)

func ssoPolicies(c *config.Config) map[account.Method]account.Policy {
	policies := map[account.Method]account.Policy{}
	if o := c.OIDC; o.Issuer != "" {
		policies[account.ByOIDC] = ssoPolicy(o.Issuer, o.AllowedDomains, o.AllowedGroups, o.Roles)
	}
	if p := c.ProxyAuth; p.UserHeader != "" {
		policies[account.ByProxy] = ssoPolicy(account.ProxyIssuer, p.AllowedDomains, p.AllowedGroups, p.Roles)
	}
	return policies
}

func ssoPolicy(issuer string, domains, groups []string, roles []config.GroupRole) account.Policy {
	p := account.Policy{Issuer: issuer, Domains: domains, Groups: groups}
	for _, r := range roles {
		p.Roles = append(p.Roles, account.GroupRole{Group: r.Group, Project: r.Project, Role: access.Role(r.Role)})
	}
	return p
}

// oidcClient is nil when OpenID Connect is off.
func oidcClient(b *base) *sso.OIDC {
	o := b.cfg.OIDC
	if o.Issuer == "" {
		return nil
	}
	return &sso.OIDC{
		Name:            cmp.Or(o.Name, "SSO"),
		Issuer:          o.Issuer,
		ClientID:        o.ClientID,
		ClientSecret:    secret.NewText(o.ClientSecret.Reveal()),
		RedirectURL:     b.cfg.Server.PublicURL + console.Prefix + console.CallbackPath,
		ExtraScopes:     o.ExtraScopes,
		GroupsClaim:     cmp.Or(o.GroupsClaim, "groups"),
		GroupsSeparator: o.GroupsSeparator,
		NeedsGroups:     len(o.AllowedGroups)+len(o.Roles) > 0,
		Sealer:          b.sealer,
		Clock:           b.clock,
	}
}

// authProxy is nil when no proxy signs users in.
func authProxy(p config.ProxyAuth) *sso.Proxy {
	if p.UserHeader == "" {
		return nil
	}
	return &sso.Proxy{UserHeader: p.UserHeader, EmailHeader: p.EmailHeader, GroupsHeader: p.GroupsHeader, GroupsSeparator: p.GroupsSeparator,
		Addresses: transport.NewNetworks(p.Addresses), Secret: secret.NewText(p.SharedSecret.Reveal())}
}
