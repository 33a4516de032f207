package api

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/access/account"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

const groupSignIn = "Sessions, invitations and links"

func signInRoutes() []route {
	return []route{
		{method: "POST", path: "/console-links", where: everywhere, resource: "auth", write: true, role: access.Admin, local: true,
			handle: (*API).createConsoleLink,
			doc: doc{group: groupSignIn, body: "optional `person_id`, and beside it `reset_two_factor`",
				answer: "201 `{url, expires_at}`: works once within 15 minutes, and signs in as the machine's administrator or sets that person's password"}},
		{method: "POST", path: "/people/{id}/password-link", where: everywhere, resource: "users", write: true, role: access.Admin,
			handle: (*API).createPasswordLink,
			doc: doc{group: groupSignIn, body: "optional `reset_two_factor`",
				answer: "201 `{url, expires_at}`: works once within 24 hours; 403 when the person has rights that the caller lacks"}},
		{method: "GET", path: "/sessions", where: everywhere, resource: "auth", role: access.Admin, handle: (*API).listSignIns,
			doc: doc{group: groupSignIn, query: "`person_id`", answer: "200 array of the 1000 last used `{id, kind: person|api_key|local, " +
				"owner_id, name, email, source_ip, user_agent, created_at, last_seen_at, expires_at}`"}},
		{method: "DELETE", path: "/sessions/{id}", where: everywhere, resource: "auth", write: true, role: access.Admin,
			handle: (*API).endSignIn, doc: doc{group: groupSignIn, answer: "204; 404 when it has ended"}},
		{method: "GET", path: "/invitations", where: own, resource: "memberships", role: access.Admin, handle: (*API).listInvitations,
			doc: doc{group: groupSignIn, answer: "200 array of the open `{id, email, role, project_id, project_slug, room, room_role, created_by, " +
				"created_by_name, created_at, expires_at}`. `room` is null unless the caller may read it; `room_role` (guest or user) is that of an account that it creates"}},
		{method: "POST", path: "/invitations", where: own, resource: "memberships", write: true, role: access.Admin,
			handle: (*API).createInvitation,
			doc: doc{group: groupSignIn, body: "`email`; optional `role` (absent: rooms only), `project_id` (absent: all projects) and `room_id` (a room that the caller manages; a newcomer becomes a guest)",
				answer: "201 the same and `url`, which works once within 7 days. A key also needs `users:write` in all projects, and " +
					"the scopes of the role"}},
		{method: "DELETE", path: "/invitations/{id}", where: own, resource: "memberships", write: true, role: access.Admin,
			handle: (*API).revokeInvitation, doc: doc{group: groupSignIn, answer: "204; 404 when it has ended"}},
	}
}

func (a *API) showOneTimeLink(l account.Link) shape.OneTimeLink {
	return shape.OneTimeLink{URL: a.opts.URL() + "/console" + l.Path(), ExpiresAt: shape.Time(l.ExpiresAt)}
}

func (a *API) createConsoleLink(w http.ResponseWriter, c *call) error {
	b, err := c.bodyOr("{}")
	if err != nil {
		return err
	}
	defer b.release()
	b.only("person_id", "reset_two_factor") // a misspelt person would get the administrator's link
	person, drop := optional.Value(b.id("person_id")), optional.Value(b.flag("reset_two_factor"))
	if person == uuid.Nil && (drop || b.has("person_id")) {
		b.bad("person_id", "must be the id of a person")
	}
	if err := b.err(); err != nil {
		return err
	}
	l, err := a.Accounts.LocalLink(c.Context(), person, drop)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, a.showOneTimeLink(l))
}

func (a *API) createPasswordLink(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	b, err := c.bodyOr("{}")
	if err != nil {
		return err
	}
	defer b.release()
	drop := optional.Value(b.flag("reset_two_factor"))
	if err := b.err(); err != nil {
		return err
	}
	l, err := a.Accounts.PasswordLink(c.Context(), c.who, id, drop)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, a.showOneTimeLink(l))
}

// ShowSignIn is the shape of a session. The console uses it for the visitor's own, which need no right.
func ShowSignIn(n *account.Session) shape.SignIn {
	out := shape.SignIn{ID: n.ID.String(), Kind: string(n.Kind), Name: n.Name, Email: optional.Of(n.Email), SourceIP: n.SourceIP,
		UserAgent: n.UserAgent, CreatedAt: shape.Time(n.CreatedAt), LastSeenAt: shape.Time(n.LastSeenAt), ExpiresAt: shape.Time(n.ExpiresAt)}
	if n.OwnerID != uuid.Nil {
		out.OwnerID = optional.Of(n.OwnerID.String())
	}
	return out
}

func (a *API) listSignIns(w http.ResponseWriter, c *call) error {
	q := c.query()
	person := q.id("person_id")
	if err := q.err(); err != nil {
		return err
	}
	all, err := a.Accounts.Sessions(c.Context(), person)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(all, ShowSignIn))
}

func (a *API) endSignIn(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.Accounts.EndSession(c.Context(), c.who, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func showInvitation(l *account.Link) shape.Invitation {
	out := shape.Invitation{ID: l.ID.String(), Email: l.Email, Role: optional.Of(string(l.Role)), ProjectSlug: optional.Of(l.Project),
		RoomRole: string(l.RoomRole()), CreatedBy: l.MadeBy, CreatedByName: l.Maker(), CreatedAt: shape.Time(l.CreatedAt), ExpiresAt: shape.Time(l.ExpiresAt)}
	if l.ProjectID != nil {
		out.ProjectID = optional.Of(l.ProjectID.String())
	}
	if l.RoomID != uuid.Nil {
		out.Room = &shape.Named{ID: l.RoomID.String(), Name: l.Room}
	}
	return out
}

func (a *API) listInvitations(w http.ResponseWriter, c *call) error {
	all, err := a.Accounts.Invitations(c.Context(), c.who)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(all, showInvitation))
}

func (a *API) createInvitation(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("email", "role", "project_id", "room_id") // a misspelt project would mean all of them
	n := account.NewInvitation{Email: b.required("email"), Role: access.Role(optional.Value(b.text("role"))), ProjectID: b.id("project_id"),
		RoomID: optional.Value(b.id("room_id"))}
	if err := b.err(); err != nil {
		return err
	}
	l, err := a.Accounts.Invite(c.Context(), c.who, n)
	if err != nil {
		return err
	}
	out := showInvitation(&l)
	out.URL = a.showOneTimeLink(l).URL
	return reply(w, c, http.StatusCreated, out)
}

func (a *API) revokeInvitation(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	if err := a.Accounts.RevokeInvitation(c.Context(), c.who, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
