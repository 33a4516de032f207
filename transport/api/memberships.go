package api

import (
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

const groupMemberships = "Memberships"

func membershipRoutes() []route {
	const base = "/projects/{slug}/memberships"
	const body = "`person`: id, email or name; `role` viewer, operator, admin or auditor"
	line := func(method, path string, at where, handle handler, d doc) route {
		d.group = groupMemberships
		return route{method: method, path: path, where: at, resource: "memberships", write: method != "GET", role: access.Admin,
			archived: method == "DELETE", handle: handle, doc: d}
	}
	return []route{
		line("GET", base, inProject, (*API).listMemberships, doc{answer: "200 array of `{person_id, name, email, disabled, project_id, " +
			"project_slug, role, created_at, updated_at}`, by name; members of all projects are among them, with a null project"}),
		line("POST", base, inProject, (*API).setMembership, doc{body: body,
			answer: "200 the membership, which replaces the person's earlier one here. Nobody gives or takes more than they have (403)"}),
		line("DELETE", base+"/{person}", inProject, (*API).removeMembership, doc{answer: "204; `{person}` is an id, email or name"}),
		line("GET", "/memberships", everywhere, (*API).listMemberships, doc{answer: "200 array of every membership"}),
		line("POST", "/memberships", everywhere, (*API).setMembership, doc{body: body,
			answer: "200 a membership in all projects, future ones too; 409 when their only admin steps down"}),
		line("DELETE", "/memberships/{person}", everywhere, (*API).removeMembership,
			doc{answer: "204; memberships in single projects stay; 409 as above"}),
	}
}

func showMembership(m *access.Membership) shape.Membership {
	return shape.Membership{PersonID: m.PersonID.String(), Name: m.Name, Email: m.Email, Disabled: m.Disabled,
		ProjectID: idOrNull(optional.Value(m.ProjectID)), ProjectSlug: m.ProjectSlug, Role: string(m.Role),
		CreatedAt: shape.Time(m.CreatedAt), UpdatedAt: shape.Time(m.UpdatedAt)}
}

// projectID is nil on a route outside any project.
func (c *call) projectID() *uuid.UUID {
	if c.route.where != inProject {
		return nil
	}
	return &c.project.ID
}

func (a *API) listMemberships(w http.ResponseWriter, c *call) error {
	all, err := a.Access.Memberships(c.Context(), c.projectID())
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(all, showMembership))
}

func (a *API) setMembership(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	person, role := b.required("person"), access.Role(b.required("role"))
	if err := b.err(); err != nil {
		return err
	}
	p, err := a.personNamed(c.Context(), person)
	if err != nil {
		return err
	}
	m, err := a.Access.SetMembership(c.Context(), c.who, p.ID, role, c.projectID())
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showMembership(&m))
}

func (a *API) removeMembership(w http.ResponseWriter, c *call) error {
	p, err := a.personNamed(c.Context(), c.PathValue("person"))
	if err != nil {
		return err
	}
	if err := a.Access.RemoveMembership(c.Context(), c.who, p.ID, c.projectID()); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
