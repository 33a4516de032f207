package api

import (
	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func signInRoutes() []route {
	return section{title: "Sign-in", where: everywhere, resource: "auth", readers: access.Admin, writers: access.Admin}.of(
		route{at: "POST /console-links", id: "createConsoleLink", status: 201, local: true, bodyOptional: true,
			op: withBody[deferred[shape.NewConsoleLink], shape.OneTimeLink]((*API).createConsoleLink),
			about: "Create a sign-in link. It works once within 15 minutes, and signs in as the machine's administrator " +
				"or sets the password of `person_id`."},
		route{at: "POST /people/{id:uuid}/password-link", id: "createPasswordLink", resource: "users", status: 201,
			op: withBody[shape.NewPasswordLink, shape.OneTimeLink]((*API).createPasswordLink), lenient: true, bodyOptional: true,
			about: "Create a password reset link. It works once within 24 hours. 403 if the user has permissions that the caller lacks."},
		route{at: "PUT /people/{id:uuid}/sso", id: "linkSSO", resource: "users", op: withBody[shape.LinkSSO, shape.Person]((*API).linkSSO),
			about: "Link a user to single sign-on. Needs an admin of all projects and of rooms. 409 if the method is off, " +
				"or the user or subject has another link."},
		route{at: "DELETE /people/{id:uuid}/sso", id: "unlinkSSO", resource: "users", op: noInput[shape.Person]((*API).unlinkSSO),
			about: "Unlink a user from single sign-on. This ends the sessions that it began and removes the roles that groups gave."},
		route{at: "GET /sessions", id: "listSessions", op: withQuery[shape.SessionsQuery, []shape.SignIn]((*API).listSignIns),
			about: "List sessions, most recently used first."},
		route{at: "DELETE /sessions/{id:uuid}", id: "endSession", op: noInput[none]((*API).endSignIn),
			about: "End a session. 404 if it has already ended."},
		route{at: "GET /invitations", id: "listInvitations", op: noInput[[]shape.Invitation]((*API).listInvitations),
			where: own, resource: "memberships", about: "List open invitations."},
		route{at: "POST /invitations", id: "createInvitation",
			op:    withBoth[shape.CreateQuery, shape.NewInvitation, shape.Invitation]((*API).createInvitation),
			where: own, resource: "memberships", status: 201,
			about: "Invite a user. The `url` works once within 7 days. A key also needs `users:write` in all projects, " +
				"and the scopes of the role."},
		route{at: "DELETE /invitations/{id:uuid}", id: "revokeInvitation", op: noInput[none]((*API).revokeInvitation),
			where: own, resource: "memberships", about: "Revoke an invitation. 404 if it is no longer open."},
	)
}

func (a *API) showOneTimeLink(l account.Link) shape.OneTimeLink {
	return shape.OneTimeLink{URL: a.opts.URL() + "/console" + l.Path(), ExpiresAt: shape.Time(l.ExpiresAt)}
}

func (a *API) createConsoleLink(c *call, body deferred[shape.NewConsoleLink]) (out shape.OneTimeLink, err error) {
	in, checks := body.decode()
	if in.PersonID.ID() == uuid.Nil && (in.ResetTwoFactor || checks.Has("person_id")) { // a null must not get the administrator's link
		checks.Bad("person_id", "must be the id of a person")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	l, err := a.Accounts.LocalLink(c.Context(), in.PersonID.ID(), in.ResetTwoFactor)
	if err != nil {
		return out, err
	}
	return a.showOneTimeLink(l), nil
}

func (a *API) createPasswordLink(c *call, in shape.NewPasswordLink) (shape.OneTimeLink, error) {
	l, err := a.Accounts.PasswordLink(c.Context(), c.who, c.id("id"), in.ResetTwoFactor)
	if err != nil {
		return shape.OneTimeLink{}, err
	}
	return a.showOneTimeLink(l), nil
}

func (a *API) linkSSO(c *call, in shape.LinkSSO) (shape.Person, error) {
	p, err := a.Accounts.LinkSSO(c.Context(), c.who, c.id("id"),
		account.NewSSOLink{Method: account.Method(in.Method), Subject: in.Subject, Email: in.Email, DropFactor: in.ResetTwoFactor})
	return showPerson(&p), err
}

func (a *API) unlinkSSO(c *call) (shape.Person, error) {
	p, err := a.Accounts.UnlinkSSO(c.Context(), c.who, c.id("id"))
	return showPerson(&p), err
}

// ShowSignIn is the shape of a session. The console uses it for the visitor's own, which need no right.
func ShowSignIn(n *account.Session) shape.SignIn {
	return shape.SignIn{ID: n.ID.String(), Kind: string(n.Kind), Name: n.Name, Email: optional.Of(n.Email), SourceIP: n.SourceIP,
		UserAgent: n.UserAgent, CreatedAt: shape.Time(n.CreatedAt), LastSeenAt: shape.Time(n.LastSeenAt), ExpiresAt: shape.Time(n.ExpiresAt),
		OwnerID: idOrNull(n.OwnerID)}
}

func (a *API) listSignIns(c *call, q shape.SessionsQuery) ([]shape.SignIn, error) {
	all, err := a.Accounts.Sessions(c.Context(), q.PersonID.ID())
	return each(all, ShowSignIn), err
}

func (a *API) endSignIn(c *call) (none, error) {
	return none{}, a.Accounts.EndSession(c.Context(), c.who, c.id("id"))
}

func showInvitation(l *account.Link) shape.Invitation {
	return shape.Invitation{ID: l.ID.String(), Email: l.Email, Role: optional.Of(string(l.Role)), ProjectSlug: optional.Of(l.Project),
		RoomRole: string(l.RoomRole()), CreatedBy: l.MadeBy, CreatedByName: l.Maker(), CreatedAt: shape.Time(l.CreatedAt), ExpiresAt: shape.Time(l.ExpiresAt),
		ProjectID: maybeID(l.ProjectID), Room: showNamed(l.RoomID, l.Room)}
}

func (a *API) listInvitations(c *call) ([]shape.Invitation, error) {
	all, err := a.Accounts.Invitations(c.Context(), c.who)
	return each(all, showInvitation), err
}

func (a *API) createInvitation(c *call, q shape.CreateQuery, in shape.NewInvitation) (shape.Invitation, error) {
	l, err := a.Accounts.Invite(c.Context(), c.who,
		account.NewInvitation{Email: in.Email, Role: access.Role(in.Role), ProjectID: in.ProjectID.Ptr(), RoomID: in.RoomID.ID(),
			IfMissing: q.IfMissing})
	if err != nil {
		return shape.Invitation{}, err
	}
	out := showInvitation(&l)
	out.URL = a.showOneTimeLink(l).URL
	return out, nil
}

func (a *API) revokeInvitation(c *call) (none, error) {
	return none{}, a.Accounts.RevokeInvitation(c.Context(), c.who, c.id("id"))
}
