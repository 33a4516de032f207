package access

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// The kinds of principals that a credential can prove.
const (
	KindLocal  = "local"
	KindAPIKey = "api_key"
	KindPerson = "person"

	KindRoomAgent = "room_agent" // has only its Grants, and only in MCP tools
)

// Grant is a role with its scopes, in one project or in all.
type Grant struct {
	ProjectID *uuid.UUID // nil: every project
	Role      Role
	Scopes    []string // e.g. "agents:write"; "admin:*" implies all
}

// Principal is who a request's credential proved. Ask Authorize what it may do.
type Principal struct {
	Kind string
	ID   string // "local", or the UUID of the API key or the person
	Name string

	// The grant in force: the only one of the admin socket and of a key that is nobody's, else the one that In chose.
	Role      Role
	Scopes    []string
	ProjectID *uuid.UUID

	PersonID  uuid.UUID // who it is, or whose key; uuid.Nil: nobody
	Grants    []Grant   // with a PersonID: one for each membership, for a key cut down to what the key allows
	RoomAdmin bool      // that person is an admin of rooms, which gives nothing in projects
	RoomGuest bool      // that person is a guest in rooms, which takes nothing away in projects

	ExpiresAt time.Time // of the credential; zero: never
	SourceIP  string    // resolved client address; "" on the unix socket
	UserAgent string
}

// Personal reports whether the principal is a person or a person's key.
func (p Principal) Personal() bool { return p.PersonID != uuid.Nil }

func (p Principal) grants() []Grant {
	if p.Personal() || p.Kind == KindRoomAgent {
		return p.Grants
	}
	return []Grant{{ProjectID: p.ProjectID, Role: p.Role, Scopes: p.Scopes}}
}

// In puts the strongest grant that reaches the project in force, for services that look at the role alone.
func (p Principal) In(project *uuid.UUID) Principal {
	if !p.Personal() {
		return p
	}
	p.Role, p.Scopes = "", nil
	for _, g := range p.Grants {
		if g.reaches(project) && (g.Role.Rank() > p.Role.Rank() || g.Role.atLeast(p.Role)) {
			p.Role, p.Scopes = g.Role, g.Scopes
		}
	}
	return p
}

// reaches reports whether the grant holds in the project; nil asks for all of them.
func (g Grant) reaches(project *uuid.UUID) bool {
	return g.ProjectID == nil || project != nil && *g.ProjectID == *project
}

// within returns what both grants allow; false when they share no project.
func (g Grant) within(limit Grant) (Grant, bool) {
	out := Grant{ProjectID: cmp.Or(g.ProjectID, limit.ProjectID), Role: Viewer} // all that an operator and an auditor have in common
	switch {
	case limit.Role.atLeast(g.Role):
		out.Role = g.Role
	case g.Role.atLeast(limit.Role):
		out.Role = limit.Role
	}
	for _, s := range slices.Concat(g.Scopes, limit.Scopes) {
		if implies(g.Scopes, s) && implies(limit.Scopes, s) && !slices.Contains(out.Scopes, s) {
			out.Scopes = append(out.Scopes, s)
		}
	}
	return out, limit.reaches(out.ProjectID)
}

// LocalPrincipal is who speaks on the unix socket: the machine's own administrator.
func LocalPrincipal() Principal {
	return Principal{Kind: KindLocal, ID: "local", Name: "local", Role: Admin, Scopes: []string{scopeAll}}
}

// PersonPrincipal returns a person with the grants of their memberships. Unauthenticated for one who is disabled or unknown.
func PersonPrincipal(tx store.Reader, id uuid.UUID) (Principal, error) {
	p, err := personByID(tx, id)
	if fault.Is(err, fault.NotFound) || p.disabled {
		return Principal{}, fault.New(fault.Unauthenticated, "this account is disabled")
	}
	if err != nil {
		return Principal{}, err
	}
	memberships, err := membershipsOf(tx, id)
	if err != nil {
		return Principal{}, err
	}
	who := Principal{Kind: KindPerson, ID: id.String(), Name: p.name, PersonID: id, RoomAdmin: p.roomAdmin, RoomGuest: p.roomGuest}
	for _, m := range memberships {
		who.Grants = append(who.Grants, m.grant())
	}
	return who.In(nil), nil
}

// KeyPrincipal returns the principal of an API key. Unauthenticated when the key is unknown, expired or revoked, or its
// person disabled.
func KeyPrincipal(tx store.Reader, id uuid.UUID) (Principal, error) {
	k, err := apiKeyByID(tx, id)
	if fault.Is(err, fault.NotFound) {
		return Principal{}, invalidKey()
	}
	if err != nil {
		return Principal{}, err
	}
	return k.principal(tx)
}

func (k APIKey) validAt(now time.Time) bool {
	return k.RevokedAt == nil && (k.ExpiresAt == nil || now.Before(*k.ExpiresAt))
}

func (k APIKey) principal(tx store.Reader) (Principal, error) {
	if !k.validAt(tx.Now()) {
		return Principal{}, invalidKey()
	}
	who := Principal{Kind: KindAPIKey, ID: k.ID.String(), Name: k.Name, Role: k.Role, Scopes: k.Scopes, ProjectID: k.ProjectID,
		ExpiresAt: optional.Value(k.ExpiresAt)}
	if k.PersonID == uuid.Nil {
		return who, nil
	}
	owner, err := PersonPrincipal(tx, k.PersonID)
	if fault.Is(err, fault.Unauthenticated) {
		return Principal{}, invalidKey()
	}
	if err != nil {
		return Principal{}, err
	}
	own := Grant{ProjectID: k.ProjectID, Role: k.Role, Scopes: k.Scopes}
	who.PersonID, who.RoomAdmin, who.RoomGuest = owner.PersonID, owner.RoomAdmin, owner.RoomGuest
	for _, limit := range owner.Grants {
		if g, ok := own.within(limit); ok {
			who.Grants = append(who.Grants, g)
		}
	}
	return who.In(k.ProjectID), nil
}

// PrincipalByID returns the principal that has this Principal.ID, with the rights that it has now.
func PrincipalByID(tx store.Reader, text string) (Principal, error) {
	if local := LocalPrincipal(); text == local.ID {
		return local, nil
	}
	id, err := uuid.Parse(text)
	if err != nil {
		return Principal{}, invalidKey()
	}
	if _, err := personByID(tx, id); fault.Is(err, fault.NotFound) {
		return KeyPrincipal(tx, id)
	}
	return PersonPrincipal(tx, id)
}

// Principal is PrincipalByID outside a transaction.
func (d *Directory) Principal(ctx context.Context, id string) (Principal, error) {
	return store.Get(ctx, d.st, func(tx store.Reader) (Principal, error) { return PrincipalByID(tx, id) })
}

// NameOf returns the name of the person or API key that has this Principal.ID, or else the id itself.
func NameOf(tx store.Reader, id string) (string, error) {
	name, err := principalName(tx, id)
	if name == nil {
		return id, err
	}
	return *name, err
}

// Names returns the names of the people and API keys among the ids; nil for any other id.
func (d *Directory) Names(ctx context.Context, ids ...string) (map[string]*string, error) {
	names := map[string]*string{}
	return names, d.st.View(ctx, func(tx store.Reader) (err error) {
		for _, id := range ids {
			if _, known := names[id]; known {
				continue
			}
			if names[id], err = principalName(tx, id); err != nil {
				return err
			}
		}
		return nil
	})
}
