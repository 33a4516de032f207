package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/loopback"
)

// SignIn is the [sign_in] section.
type SignIn struct {
	Passwords    bool     `toml:"passwords"`
	SuspendAfter Duration `toml:"suspend_after"`
}

// OIDC is the [oidc] section: single sign-on through an OpenID Connect provider.
type OIDC struct {
	Issuer          string      `toml:"issuer"`
	ClientID        string      `toml:"client_id"`
	ClientSecret    Secret      `toml:"client_secret"`
	Name            string      `toml:"name"`
	ExtraScopes     []string    `toml:"extra_scopes"`
	GroupsClaim     string      `toml:"groups_claim"`
	GroupsSeparator string      `toml:"groups_separator"`
	AllowedDomains  []string    `toml:"allowed_domains"`
	AllowedGroups   []string    `toml:"allowed_groups"`
	Roles           []GroupRole `toml:"roles"`
}

// ProxyAuth is the [proxy_auth] section: single sign-on by the headers of an authenticating proxy.
type ProxyAuth struct {
	UserHeader      string      `toml:"user_header"`
	EmailHeader     string      `toml:"email_header"`
	GroupsHeader    string      `toml:"groups_header"`
	GroupsSeparator string      `toml:"groups_separator"`
	Addresses       Prefixes    `toml:"addresses"`
	SharedSecret    Secret      `toml:"shared_secret"`
	AllowedDomains  []string    `toml:"allowed_domains"`
	AllowedGroups   []string    `toml:"allowed_groups"`
	Roles           []GroupRole `toml:"roles"`
}

// GroupRole gives a group's members a role in a project, or without one in all.
type GroupRole struct{ Group, Role, Project string }

func (g GroupRole) String() string { return strings.TrimSuffix(g.Group+"="+g.Role+"@"+g.Project, "@") }

func bindSignIn(s *SignIn) []binding {
	return []binding{
		key("sign_in.passwords", boolValue{p: &s.Passwords},
			"Whether users can sign in with a password. API keys and signalbox console link work either way.",
			"Turn it off once everybody uses single sign-on."),
		key("sign_in.suspend_after", durationValue{&s.SuspendAfter, 0, 3650 * 24 * time.Hour},
			"Suspend linked users, with their keys and room agents, after this long without a single sign-on; 0 means never.",
			"Their next sign-in lifts it. Choose more than the longest holiday, and at least 2d."),
	}
}

func bindOIDC(o *OIDC) []binding {
	return append([]binding{
		key("oidc.issuer", textValue{p: &o.Issuer, text: "an https URL, or empty", ok: optional(checkIssuer)},
			"Issuer URL of the provider; empty turns OpenID Connect off.",
			"Copy it exactly, with or without its last slash."),
		key("oidc.client_id", matching(&o.ClientID, `^[!-~]+$`, "printable characters without spaces"),
			"ID of the client that you registered for Signalbox.",
			"Its redirect URI is server.public_url followed by /console/in/sso/callback."),
		key("oidc.client_secret", secretValue{p: &o.ClientSecret, text: "printable characters without spaces, or empty", judge: checkCredential},
			"Secret of that client; empty for a public client.",
			"Best set by client_secret_file.", secret),
		key("oidc.name", matching(&o.Name, `^\PC{1,30}$`, "at most 30 characters on one line"),
			"Name of the provider on the sign-in button; empty means SSO.",
			"Use the name that your users know."),
		key("oidc.extra_scopes", matchingList(&o.ExtraScopes, `^[!-~]+$`, "scopes without spaces"),
			"Scopes to request besides openid, email and profile.",
			"Add groups if your provider needs that to send them."),
		key("oidc.groups_claim", matching(&o.GroupsClaim, `^[!-~]+$`, "the name of a claim"),
			"Claim that lists a user's groups, or a path to it such as realm_access.roles; empty means groups.",
			"Set it if your provider uses another name."),
		key("oidc.groups_separator", separatorValue(&o.GroupsSeparator),
			"Separator of groups in a claim that is one string; empty means that the string names one group.",
			"Lists and objects need none."),
	}, bindAdmission("oidc", &o.AllowedDomains, &o.AllowedGroups, rolesValue(&o.Roles, "viewer", "auditor", "operator", "admin"))...)
}

func bindProxyAuth(p *ProxyAuth) []binding {
	header := func(name *string) value { return matching(name, `^[A-Za-z0-9-]+$`, "the name of a header") }
	return append([]binding{
		key("proxy_auth.user_header", header(&p.UserHeader),
			"Header in which the proxy names the signed-in user; empty turns this off.",
			"The proxy must replace this header and the next two in every request."),
		key("proxy_auth.email_header", header(&p.EmailHeader),
			"Header with the user's verified email address; empty means user_header.",
			"Set it if user_header holds no address."),
		key("proxy_auth.groups_header", header(&p.GroupsHeader),
			"Header with the user's groups.",
			"Set it to use allowed_groups or roles."),
		key("proxy_auth.groups_separator", separatorValue(&p.GroupsSeparator),
			"Separator of the groups in that header; empty means a comma.",
			"Authentik uses a vertical bar."),
		key("proxy_auth.addresses", prefixesValue(&p.Addresses),
			"Peers whose headers are believed. server.trusted_proxies does not count here.",
			"List the proxy and nothing else."),
		key("proxy_auth.shared_secret", secretValue{p: &p.SharedSecret, text: "at least 32 printable characters without spaces, or empty",
			judge: func(s Secret) error { return cmp.Or(checkCredential(s), masterSecretRule(s)) }},
			"Secret that the proxy must send in Signalbox-Proxy-Secret, or as the password of basic authentication.",
			"Without it, every program at those addresses can sign in as any of the proxy's users.", secret),
	}, bindAdmission("proxy_auth", &p.AllowedDomains, &p.AllowedGroups, rolesValue(&p.Roles, "viewer", "auditor", "operator"))...)
}

func bindAdmission(section string, domains, groups *[]string, roles value) []binding {
	return []binding{
		key(section+".allowed_domains", matchingList(domains, `^[A-Za-z0-9-]+(\.[A-Za-z0-9-]+)*$`, "domains such as example.com, without @ or *"),
			"Users with a verified address in one of these domains get an account.",
			"With this and allowed_groups empty, nobody new is admitted."),
		key(section+".allowed_groups", matchingList(groups, `^\PC+$`, "group names"),
			"Members of one of these groups get an account, even without a verified address.",
			"Use it instead of allowed_domains to admit only some of a domain."),
		key(section+".roles", roles,
			"Roles that groups give, updated at each sign-in. Without a project, a role holds in all.",
			"Set it to manage roles by groups. Roles given by hand stay."),
	}
}

func separatorValue(p *string) value {
	return matching(p, `^[ [:punct:]]$`, "one punctuation mark or a space")
}

func matchingList(p *[]string, pattern, rule string) value {
	return listValue[string]{p: p, name: "list of names", text: rule, most: maxListEntries,
		parse: func(s string) (string, error) { return s, nil }, show: func(s string) string { return s },
		judge: func(s string) error {
			if !regexp.MustCompile(pattern).MatchString(s) {
				return fmt.Errorf("must hold %s, got %q", rule, s)
			}
			return nil
		}}
}

func rolesValue(p *[]GroupRole, roles ...string) value {
	choices := strings.Join(roles, ", ")
	return listValue[GroupRole]{p: p, name: "list of group roles", most: maxListEntries, show: GroupRole.String,
		text: "GROUP=ROLE or GROUP=ROLE@PROJECT, with the roles " + choices,
		parse: func(s string) (GroupRole, error) {
			m := regexp.MustCompile(`^\s*(\PC*\S)\s*=\s*(\w+)(?:@([a-z0-9_-]+))?\s*$`).FindStringSubmatch(s)
			if m == nil {
				return GroupRole{}, fmt.Errorf("must be GROUP=ROLE or GROUP=ROLE@PROJECT, got %q", s)
			}
			return GroupRole{m[1], m[2], m[3]}, nil
		},
		judge: func(g GroupRole) error {
			if !slices.Contains(roles, g.Role) {
				return fmt.Errorf("the role must be one of %s, got %q", choices, g.Role)
			}
			return nil
		}}
}

func checkIssuer(s string) error {
	u, err := url.Parse(s)
	switch {
	case err != nil || u.Hostname() == "" || u.User != nil || strings.ContainsAny(s, "?# ") ||
		u.Scheme != "https" && (u.Scheme != "http" || !loopback.Is(u.Hostname())):
		return errors.New("must be an https URL without user or query, such as https://auth.example.com; http works for localhost only")
	case strings.Contains(u.Path, "/.well-known/"):
		return errors.New("must end before /.well-known/")
	}
	return nil
}

func (v *validator) singleSignOn() {
	need := func(missing bool, key, because string) {
		if missing && v.fine(key) {
			v.add(key, "must be set for "+because)
		}
	}
	limit := v.c.SignIn.SuspendAfter.Std()
	if limit > 0 && limit < 48*time.Hour {
		v.add("sign_in.suspend_after", "must be 0 or at least 2d, because even active users sign in only once a day")
	}
	if o := v.c.OIDC; o.Issuer != "" {
		need(o.ClientID == "", "oidc.client_id", "oidc.issuer")
		need(v.c.Server.PublicURL == "", "server.public_url", "oidc.issuer, because the provider sends users back there")
	}
	if p := v.c.ProxyAuth; p.UserHeader != "" {
		need(len(p.Addresses) == 0, "proxy_auth.addresses", "proxy_auth.user_header")
		need(p.GroupsHeader == "" && len(p.AllowedGroups)+len(p.Roles) > 0, "proxy_auth.groups_header", "allowed_groups and roles")
		need(p.SharedSecret.IsZero() && slices.ContainsFunc(p.Addresses, func(r netip.Prefix) bool { return r.Bits() == 0 }),
			"proxy_auth.shared_secret", "proxy_auth.addresses that cover everybody")
	}
}
