package account

import (
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/room/identity"
)

// Method is a kind of single sign-on.
type Method string

// The methods.
const (
	ByOIDC  Method = "oidc"
	ByProxy Method = "proxy"
)

// ProxyIssuer is the issuer of the users that a proxy names. It is no URL, so no provider can have it.
const ProxyIssuer = "proxy"

// Claims are what a provider or proxy says about a user. The transport has checked that they come from there.
type Claims struct {
	Method        Method
	Subject       string
	Name, Email   string
	EmailVerified bool
	Groups        []string // nil if the claim is missing or unreadable, which is not the same as being in no group
	Received      []string // the names of the claims or headers, to explain a refusal
}

func (c Claims) verifiedEmail() string {
	if !c.EmailVerified {
		return ""
	}
	return c.statedEmail()
}

// statedEmail is the address as accounts store it, or "".
func (c Claims) statedEmail() string {
	email, err := identity.CleanEmail(c.Email)
	// Some letters, such as the Kelvin sign, turn into ASCII in lower case, and so into somebody else's address.
	if err != nil || len(email) != len(c.Email) {
		return ""
	}
	return email
}

// Policy says whom a method admits, and with which roles.
type Policy struct {
	Issuer          string
	Domains, Groups []string
	Roles           []GroupRole
}

// GroupRole gives a group's members a role in the project with a slug, or without one in all.
type GroupRole struct {
	Group, Project string
	Role           access.Role
}

func (p Policy) hasAllowlist() bool { return len(p.Domains)+len(p.Groups) > 0 }

func (p Policy) allowsDomain(email string) bool {
	return slices.ContainsFunc(p.Domains, func(d string) bool { return strings.HasSuffix(email, "@"+strings.ToLower(d)) })
}

func (p Policy) allows(c Claims) bool {
	return p.allowsDomain(c.verifiedEmail()) || slices.ContainsFunc(p.Groups, func(g string) bool { return slices.Contains(c.Groups, g) })
}

// refusal is "" if the policy allows the claims. It is notAllowed only if no claim is missing that could have admitted the user.
// byDomain says that their address could have.
func (p Policy) refusal(c Claims, byDomain bool) ssoRefusal {
	switch {
	case p.allows(c):
		return ""
	case len(p.Groups) > 0 && c.Groups == nil:
		return missingGroups
	case len(p.Domains) > 0 && c.verifiedEmail() == "" && (byDomain || len(p.Groups) == 0):
		return unverifiedEmail
	}
	return notAllowed
}

// rolesOf has the highest role in each project. An auditor can do all that a viewer can.
func (p Policy) rolesOf(groups []string) map[string]access.Role {
	roles := map[string]access.Role{}
	for _, r := range p.Roles {
		if has := roles[r.Project]; slices.Contains(groups, r.Group) && (r.Role.Rank() > has.Rank() || has == access.Viewer) {
			roles[r.Project] = r.Role
		}
	}
	return roles
}
