package api

import (
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func projectRoutes() []route {
	return section{title: "Projects", resource: "projects", readers: access.Viewer, writers: access.Admin}.of(
		route{at: "GET /projects", id: "listProjects", op: withQuery[shape.ProjectsQuery, []shape.Project]((*API).listProjects),
			where: own, about: "List the projects in which the caller has a role."},
		route{at: "POST /projects", id: "createProject", op: withBody[shape.NewProject, shape.Project]((*API).createProject),
			where: everywhere, status: 201, lenient: true, about: "Create a project. 409 if the slug is invalid or taken."},
		route{at: "GET /projects/{slug}", id: "getProject", op: noInput[shape.Project]((*API).getProject), about: "Get a project."},
		route{at: "PATCH /projects/{slug}", id: "updateProject", op: withBody[deferred[shape.ProjectPatch], shape.Project]((*API).patchProject),
			archived: true, lenient: true,
			about: "Update a project. `is_active: true` restores an archived project, which needs the admin role in all projects."},
		route{at: "DELETE /projects/{slug}", id: "archiveProject", op: noInput[none]((*API).archiveProject), where: everywhere,
			about: "Archive a project. Idempotent. 409 for the last active project."},
	)
}

func (a *API) showProject(p *access.Project) shape.Project {
	serverDays := a.Records.RetentionDays()
	days := p.AskedDays(serverDays)
	return shape.Project{ID: p.ID.String(), Slug: p.Slug, Name: p.Name, Description: p.Description,
		Environment: p.Environment, Timezone: p.Timezone, RetentionDays: days, IsActive: p.IsActive,
		DefaultSchedulerOwner: p.DefaultSchedulerOwner, AllowedSchedulers: p.AllowedSchedulers,
		CreatedAt: shape.Time(p.CreatedAt), UpdatedAt: shape.Time(p.UpdatedAt),
		EffectiveRetentionDays: min(days, serverDays)}
}

func (a *API) listProjects(c *call, q shape.ProjectsQuery) ([]shape.Project, error) {
	if q.IncludeArchived {
		if err := access.Authorize(c.who, "projects", false, access.Admin, nil); err != nil {
			return nil, err
		}
	}
	all, err := a.Access.ListProjects(c.Context(), q.IncludeArchived)
	hidden := func(p access.Project) bool {
		return access.Authorize(c.who, "projects", false, access.Viewer, &p.ID) != nil
	}
	return each(slices.DeleteFunc(all, hidden), a.showProject), err
}

func (a *API) createProject(c *call, in shape.NewProject) (shape.Project, error) {
	p, err := a.Access.CreateProject(c.Context(), c.who, access.NewProject(in))
	return a.showProject(&p), err
}

func (a *API) getProject(c *call) (shape.Project, error) { return a.showProject(&c.project), nil }

// patchProject changes fields, or restores an archived project.
func (a *API) patchProject(c *call, body deferred[shape.ProjectPatch]) (out shape.Project, err error) {
	in, checks := body.decode()
	switch bad := slices.IndexFunc(checks.Problems, problemOf("is_active")); {
	case checks.unreadable != nil:
		return out, checks.unreadable
	case bad >= 0:
		return out, invalid(inBody, "is_active", checks.Problems[bad].Rule)
	case in.IsActive != nil && !*in.IsActive:
		return out, invalid(inBody, "is_active", "must be true; DELETE archives a project")
	case in.IsActive != nil && len(checks.Given) > 1: // a rejected field would leave the request half done
		return out, invalid(inBody, "is_active", "must be the only field")
	case in.IsActive != nil:
		return a.activateProject(c)
	case !c.project.IsActive:
		return out, fault.New(fault.NotFound, "project not found")
	case checks.err() != nil:
		return out, checks.err()
	}
	p, err := a.Access.UpdateProject(c.Context(), c.who, c.project.Slug, access.ProjectPatch{
		Slug: setIfGiven(in.Slug), Name: setIfGiven(in.Name), Environment: setIfGiven(in.Environment), Timezone: setIfGiven(in.Timezone),
		RetentionDays: setIfGiven(in.RetentionDays), DefaultSchedulerOwner: setIfGiven(in.DefaultSchedulerOwner),
		Description:       access.Change[*string]{Set: in.Description.Set, To: in.Description.Value},
		AllowedSchedulers: access.Change[[]string]{Set: in.AllowedSchedulers.Set, To: optional.Value(in.AllowedSchedulers.Value)},
	})
	return a.showProject(&p), err
}

// setIfGiven leaves a field alone if the request had null or nothing for it.
func setIfGiven[T any](v *T) access.Change[T] {
	return access.Change[T]{Set: v != nil, To: optional.Value(v)}
}

func (a *API) activateProject(c *call) (shape.Project, error) {
	if err := access.Authorize(c.who, "projects", true, access.Admin, nil); err != nil {
		return shape.Project{}, err
	}
	p, err := a.Access.ActivateProject(c.Context(), c.who, c.project.Slug)
	return a.showProject(&p), err
}

func (a *API) archiveProject(c *call) (none, error) {
	return none{}, a.Access.ArchiveProject(c.Context(), c.who, c.PathValue("slug"))
}
