package api

import (
	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func membershipRoutes() []route {
	list, remove := noInput[[]shape.Membership]((*API).listMemberships), noInput[none]((*API).removeMembership)
	set := withBody[shape.NewMembership, shape.Membership]((*API).setMembership)
	const lastAdmin = " 409 if the only admin of all projects steps down."
	return section{title: "Memberships", resource: "memberships", readers: access.Admin, writers: access.Admin}.of(
		route{at: "GET /projects/{slug}/memberships", id: "listProjectMemberships", op: list,
			about: "List a project's members by name. Members of all projects are included, with a null project."},
		route{at: "POST /projects/{slug}/memberships", id: "setProjectMembership", op: set, lenient: true,
			about: "Set a user's role in a project. Nobody can grant or remove more than they have (403)."},
		route{at: "DELETE /projects/{slug}/memberships/{person}", id: "removeProjectMembership", op: remove, archived: true,
			about: "Remove a user from a project. `person` is an id, email or name."},
		route{at: "GET /memberships", id: "listMemberships", op: list, where: everywhere, about: "List all memberships."},
		route{at: "POST /memberships", id: "setGlobalMembership", op: set, where: everywhere, lenient: true,
			about: "Set a user's role in all projects, including future ones." + lastAdmin},
		route{at: "DELETE /memberships/{person}", id: "removeGlobalMembership", op: remove, where: everywhere,
			about: "Remove a user's role in all projects. Memberships in single projects stay." + lastAdmin},
	)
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

func (a *API) listMemberships(c *call) ([]shape.Membership, error) {
	all, err := a.Access.Memberships(c.Context(), c.projectID())
	return each(all, showMembership), err
}

func (a *API) setMembership(c *call, in shape.NewMembership) (shape.Membership, error) {
	p, err := a.personNamed(c.Context(), in.Person)
	if err != nil {
		return shape.Membership{}, err
	}
	m, err := a.Access.SetMembership(c.Context(), c.who, p.ID, access.Role(in.Role), c.projectID())
	return showMembership(&m), err
}

func (a *API) removeMembership(c *call) (none, error) {
	p, err := a.personNamed(c.Context(), c.PathValue("person"))
	if err != nil {
		return none{}, err
	}
	return none{}, a.Access.RemoveMembership(c.Context(), c.who, p.ID, c.projectID())
}
