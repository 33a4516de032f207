package access

import (
	"cmp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
)

// Role is what a principal may do inside its projects: viewer < operator < admin; auditor reads the audit log and what
// a viewer reads.
type Role string

// The roles of agents H.1.
const (
	Viewer   Role = "viewer"
	Operator Role = "operator"
	Admin    Role = "admin"
	Auditor  Role = "auditor"
)

// scopeAll is the scope that implies every other.
const scopeAll = "admin:*"

// maxScopes bounds the scopes of one key (agents H.7).
const maxScopes = 64

// scopeResources are the resources that scopes speak of (agents H.1), rooms and the archive plane.
var scopeResources = []string{"auth", "home", "projects", "tasks", "workers", "queues", "agents", "commands",
	"schedules", "audit", "memberships", "notifications", "users", "rooms", "archive"}

// resourceAliases are resources whose access goes with another one's scope (agents H.1).
var resourceAliases = map[string]string{"events": "tasks", "stats": "tasks", "dead-letters": "tasks",
	"failures": "tasks", "rules": "commands"}

// AllScopes lists every scope that an API key can have.
func AllScopes() []string {
	out := make([]string, 0, 2*len(scopeResources)+2)
	for _, r := range scopeResources {
		out = append(out, r+":read", r+":write")
	}
	return append(out, scopePublicRooms, scopeAll)
}

// DefaultScopes are the scopes of a key that asks for none: what its role is for. Only an admin's include private rooms. nil for an
// unknown role.
func DefaultScopes(r Role) []string {
	read := []string{"home:read", "projects:read", "tasks:read", "workers:read", "queues:read", "agents:read",
		"commands:read", "schedules:read", scopePublicRooms, "archive:read", "notifications:read"}
	switch r {
	case Viewer:
		return read
	case Operator:
		return append(read, "tasks:write", "workers:write", "queues:write", "commands:write", "schedules:write", "rooms:write",
			"archive:write", "notifications:write")
	case Auditor:
		return append(read, "audit:read")
	case Admin:
		return []string{scopeAll}
	}
	return nil
}

// Rank orders the roles that act; 0 is no such role. The auditor acts as a viewer.
func (r Role) Rank() int {
	switch r {
	case Viewer, Auditor:
		return 1
	case Operator:
		return 2
	case Admin:
		return 3
	}
	return 0
}

// atLeast reports whether role r may do what needs role need. Only an admin and an auditor are as good as an auditor.
func (r Role) atLeast(need Role) bool {
	if need == Auditor {
		return r == Auditor || r == Admin
	}
	return need.Rank() > 0 && r.Rank() >= need.Rank()
}

// hasScope reports whether the scopes grant access to the resource: admin:* implies all, and write implies read, except in rooms.
func hasScope(scopes []string, resource string, write bool) bool {
	resource = ScopeResource(resource)
	switch {
	case slices.Contains(scopes, scopeAll):
		return true
	case write:
		return slices.Contains(scopes, resource+":write")
	case resource == PublicRooms:
		return slices.Contains(scopes, scopePublicRooms) || slices.Contains(scopes, scopeAllRooms)
	case resource == "rooms":
		return slices.Contains(scopes, scopeAllRooms)
	}
	return slices.Contains(scopes, resource+":read") || slices.Contains(scopes, resource+":write")
}

// Authorize decides whether a principal may read or write a resource (agents H.1). project is the project acted
// in; nil is an act on all of them, which a principal bound to a project may not do. A write needs an operator even
// where minRole says less: viewers and auditors only read. The error is Forbidden and says what is missing.
func Authorize(who Principal, resource string, write bool, minRole Role, project *uuid.UUID) error {
	refusal := Reaches(who, project)
	for _, g := range who.grants() {
		if !g.reaches(project) {
			continue
		}
		if refusal = g.allows(resource, write, minRole); refusal == nil {
			return nil
		}
		if who.Kind == KindPerson { // people are given roles, not scopes
			refusal = needsRole(leastRole(resource, write, minRole))
		}
	}
	return refusal
}

// AuthorizeSomewhere is Authorize for an act that needs the right in at least one project.
func AuthorizeSomewhere(who Principal, resource string, write bool, minRole Role) error {
	var refusal error = fault.New(fault.Forbidden, "you are not a member of any project")
	for _, g := range who.grants() {
		if refusal = Authorize(who, resource, write, minRole, g.ProjectID); refusal == nil {
			break
		}
	}
	return refusal
}

func (g Grant) allows(resource string, write bool, minRole Role) error {
	switch {
	case !hasScope(g.Scopes, resource, write):
		verb := "read"
		if write {
			verb = "write"
		}
		return fault.New(fault.Forbidden, "this needs the scope %s:%s", ScopeResource(resource), verb)
	case !g.Role.atLeast(minRole):
		return needsRole(minRole)
	case write && !g.Role.atLeast(Operator):
		return needsRole(Operator)
	case resource == "rooms" && minRole == Admin && !hasScope(g.Scopes, resource, false):
		// An agent's key, a registration key and a bridge all lead into private rooms.
		return fault.New(fault.Forbidden, "this also needs the scope %s", scopeAllRooms)
	}
	return nil
}

func needsRole(r Role) error { return fault.New(fault.Forbidden, "this needs the role %s", r) }

// leastRole is the weakest role whose members may do the act.
func leastRole(resource string, write bool, minRole Role) Role {
	for _, r := range []Role{Viewer, Auditor, Operator} {
		if (Membership{Role: r}).grant().allows(resource, write, minRole) == nil {
			return r
		}
	}
	return Admin
}

// Reaches is the part of Authorize that holds a principal to its projects.
func Reaches(who Principal, project *uuid.UUID) error {
	switch {
	case slices.ContainsFunc(who.grants(), func(g Grant) bool { return g.reaches(project) }):
		return nil
	case who.ProjectID != nil && project == nil:
		return fault.New(fault.Forbidden, "this credential is bound to one project")
	case who.ProjectID != nil && *who.ProjectID != *project:
		return fault.New(fault.Forbidden, "this credential is bound to another project")
	case project == nil:
		return fault.New(fault.Forbidden, "this needs a role in all projects")
	}
	return fault.New(fault.Forbidden, "you are not a member of this project")
}

// ScopeResource is the resource whose scope gives access to the one named.
func ScopeResource(resource string) string {
	return cmp.Or(resourceAliases[resource], resource)
}

func checkRole(r Role) error {
	if r.Rank() == 0 {
		return fault.Field("role", "must be viewer, operator, admin or auditor")
	}
	return nil
}

// checkScopes checks the scopes of a new key.
func checkScopes(scopes []string) error {
	if len(scopes) > maxScopes {
		return fault.Field("scopes", "must have at most %d entries", maxScopes)
	}
	for _, s := range scopes {
		resource, verb, ok := strings.Cut(s, ":")
		if s != scopeAll && s != scopePublicRooms && (!ok || verb != "read" && verb != "write" || !slices.Contains(scopeResources, resource)) {
			return fault.Field("scopes", "each must be <resource>:read, <resource>:write, %s or %s, with a resource of %s",
				scopePublicRooms, scopeAll, strings.Join(scopeResources, ", "))
		}
	}
	return nil
}

// mayGrant decides whether a principal may give a role with these scopes: nobody gives more than they have.
func mayGrant(who Principal, role Role, scopes []string, project *uuid.UUID) error {
	var refusal error = fault.New(fault.Forbidden, "must be a project that you are a member of").At("project_id")
	if who.ProjectID != nil {
		refusal = fault.New(fault.Forbidden, "a key bound to one project makes keys for that project only").At("project_id")
	}
	for _, g := range who.grants() {
		if !g.reaches(project) {
			continue
		}
		if refusal = g.covers(role, scopes); refusal == nil {
			break
		}
	}
	return refusal
}

func (g Grant) covers(role Role, scopes []string) error {
	if !g.Role.atLeast(role) {
		return fault.New(fault.Forbidden, "you cannot give more than your own role %s", g.Role).At("role")
	}
	for _, s := range scopes {
		if !implies(g.Scopes, s) {
			return fault.New(fault.Forbidden, "you cannot give %s, which you do not have", s).At("scopes")
		}
	}
	return nil
}

// implies reports whether whoever has the scopes has this one.
func implies(scopes []string, scope string) bool {
	if scope == scopeAll {
		return slices.Contains(scopes, scopeAll)
	}
	resource, verb, _ := strings.Cut(scope, ":")
	return hasScope(scopes, resource, verb == "write")
}
