package api

import (
	"net/http"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport/api/shape"
)

func projectRoutes() []route {
	return []route{
		{method: "GET", path: "/projects", where: own, resource: "projects", role: access.Viewer, handle: (*API).listProjects,
			doc: doc{group: groupProjects, query: "`include_archived=true` (admin of all projects)",
				answer: "200 array of Project: those that the caller has a role in"}},
		{method: "POST", path: "/projects", where: everywhere, resource: "projects", write: true, role: access.Admin,
			handle: (*API).createProject,
			doc: doc{group: groupProjects, body: "`slug`, `name`; optional `description`, `environment`, `timezone`, " +
				"`retention_days`, `default_scheduler_owner`, `allowed_schedulers`",
				answer: "201 Project; 409 for a bad or taken slug"}},
		{method: "GET", path: "/projects/{slug}", resource: "projects", role: access.Viewer, handle: (*API).getProject,
			doc: doc{group: groupProjects, answer: "200 Project"}},
		{method: "PATCH", path: "/projects/{slug}", resource: "projects", write: true, role: access.Admin, archived: true,
			handle: (*API).patchProject,
			doc: doc{group: groupProjects, body: "any of the fields of POST; or `is_active: true` alone (admin of all " +
				"projects), which brings an archived project back", answer: "200 Project"}},
		{method: "DELETE", path: "/projects/{slug}", where: everywhere, resource: "projects", write: true, role: access.Admin,
			handle: (*API).archiveProject,
			doc:    doc{group: groupProjects, answer: "204 archived, also when repeated; 409 for the last active project"}},
	}
}

func showProject(p *access.Project) shape.Project {
	return shape.Project{ID: p.ID.String(), Slug: p.Slug, Name: p.Name, Description: p.Description,
		Environment: p.Environment, Timezone: p.Timezone, RetentionDays: p.RetentionDays, IsActive: p.IsActive,
		DefaultSchedulerOwner: p.DefaultSchedulerOwner, AllowedSchedulers: p.AllowedSchedulers,
		CreatedAt: shape.Time(p.CreatedAt), UpdatedAt: shape.Time(p.UpdatedAt)}
}

// listProjects lists the projects that the principal has a role in.
func (a *API) listProjects(w http.ResponseWriter, c *call) error {
	q := c.query()
	archived := q.flag("include_archived", false)
	if err := q.err(); err != nil {
		return err
	}
	if archived {
		if err := access.Authorize(c.who, "projects", false, access.Admin, nil); err != nil {
			return err
		}
	}
	all, err := a.Access.ListProjects(c.Context(), archived)
	if err != nil {
		return err
	}
	out := make([]shape.Project, 0, len(all))
	for i := range all {
		if access.Authorize(c.who, "projects", false, access.Viewer, &all[i].ID) == nil {
			out = append(out, showProject(&all[i]))
		}
	}
	return reply(w, c, http.StatusOK, out)
}

func (a *API) createProject(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	n := access.NewProject{Slug: b.required("slug"), Name: b.required("name"), Description: b.text("description"),
		Environment: optional.Value(b.text("environment")), Timezone: optional.Value(b.text("timezone")),
		RetentionDays: b.int("retention_days"), DefaultSchedulerOwner: optional.Value(b.text("default_scheduler_owner")),
		AllowedSchedulers: b.texts("allowed_schedulers", maxSchedulers)}
	if err := b.err(); err != nil {
		return err
	}
	p, err := a.Access.CreateProject(c.Context(), c.who, n)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, showProject(&p))
}

// maxSchedulers bounds what is read of allowed_schedulers; the Directory has the rule.
const maxSchedulers = 1000

func (a *API) getProject(w http.ResponseWriter, c *call) error {
	return reply(w, c, http.StatusOK, showProject(&c.project))
}

// patchProject changes fields, or brings an archived project back: the one request that finds archived projects.
func (a *API) patchProject(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	if active := b.flag("is_active"); active != nil || b.err() != nil {
		return a.activateProject(w, c, b)
	}
	if !c.project.IsActive {
		return fault.New(fault.NotFound, "project not found")
	}
	var p access.ProjectPatch
	change(b, "slug", b.text, &p.Slug)
	change(b, "name", b.text, &p.Name)
	change(b, "environment", b.text, &p.Environment)
	change(b, "timezone", b.text, &p.Timezone)
	change(b, "retention_days", b.int, &p.RetentionDays)
	change(b, "default_scheduler_owner", b.text, &p.DefaultSchedulerOwner)
	if b.has("description") {
		p.Description = access.SetTo(b.text("description"))
	}
	if b.has("allowed_schedulers") {
		p.AllowedSchedulers = access.SetTo(b.texts("allowed_schedulers", maxSchedulers))
	}
	if err := b.err(); err != nil {
		return err
	}
	updated, err := a.Access.UpdateProject(c.Context(), c.who, c.project.Slug, p)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showProject(&updated))
}

// activateProject brings a project back. It stands alone, so that a refused field cannot leave half of a request done.
func (a *API) activateProject(w http.ResponseWriter, c *call, b *body) error {
	if b.err() == nil {
		if active, _ := b.root.Get("is_active").Bool(); !active {
			b.bad("is_active", "must be true; DELETE archives a project")
		} else if members(b.root) > 1 {
			b.bad("is_active", "must be the only field")
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	if err := access.Authorize(c.who, "projects", true, access.Admin, nil); err != nil {
		return err
	}
	p, err := a.Access.ActivateProject(c.Context(), c.who, c.project.Slug)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showProject(&p))
}

func members(v rawjson.Value) (n int) {
	for range v.EachMember() {
		n++
	}
	return n
}

func (a *API) archiveProject(w http.ResponseWriter, c *call) error {
	if err := a.Access.ArchiveProject(c.Context(), c.who, c.PathValue("slug")); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
