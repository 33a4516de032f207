package console

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func projectRoutes() []route {
	return []route{
		show("/projects", projectsPage),
		dialog("/projects/new", newProjectForm),
		dialog("/p/{slug}/edit", editProjectForm),
		dialog("/p/{slug}/archive", archiveProjectForm),
		act("/projects/{archived}/restore", restoreProject), // not {slug}, which finds active projects only
	}
}

type projectRow struct {
	shape.Project
	Actions []action
}

func projectsPage(v *visit) (*page, error) {
	p := &page{View: "projects", Title: "Projects", CLI: cli("projects", "list"), Live: true,
		Lead: "You have access to " + count(len(v.projects), "project") + ". Each has its own agents, tasks and schedules."}
	if len(v.projects) == 0 {
		p.Lead = "You have no access to any project."
	}
	admin := v.may(http.MethodPost, "/projects")
	if admin {
		p.Actions = []action{{Label: "New project…", URL: v.url("projects", "new"), Icon: "plus", Tone: "primary"}}
	}
	var all []shape.Project
	if err := v.get(apiQuery("/projects", shape.ProjectsQuery{IncludeArchived: admin}), &all); err != nil {
		return nil, err
	}
	rows := make([]projectRow, len(all))
	for i, project := range all {
		rows[i] = projectRow{project, v.projectActions(project)}
	}
	p.Data = rows
	return p, nil
}

func (v *visit) projectActions(p shape.Project) (actions []action) {
	if !p.IsActive {
		return []action{{Label: "Restore", URL: v.url("projects", p.Slug, "restore"), Post: true}}
	}
	api := path("projects", p.Slug)
	if v.may(http.MethodGet, api+"/memberships") {
		actions = append(actions, action{Label: "Members", URL: v.url("p", p.Slug, "members"), Link: true})
	}
	if v.may(http.MethodPatch, api) {
		actions = append(actions, action{Label: "Edit…", URL: v.url("p", p.Slug, "edit")})
	}
	if v.may(http.MethodDelete, api) && len(v.projects) > 1 {
		actions = append(actions, action{Label: "Archive…", URL: v.url("p", p.Slug, "archive")})
	}
	return actions
}

func projectFields(p shape.Project) []field {
	isNew, days := p.ID == "", ""
	slugHelp := "Used in links and commands: 3 to 50 lowercase letters, digits and hyphens."
	if !isNew {
		days, slugHelp = strconv.Itoa(p.RetentionDays), "Changing it breaks links and scripts that use the old one."
	}
	return []field{
		{Name: "name", Label: "Name", Value: p.Name, Required: true, Placeholder: "Payments"},
		{Name: "slug", Label: "Short name", Value: p.Slug, Required: true, Placeholder: "payments", Help: slugHelp},
		{Name: "description", Label: "Description", Kind: "textarea", Value: plain(p.Description)},
		{Name: "environment", Label: "Environment", Value: p.Environment, Options: options("production", "staging", "development"),
			Advanced: isNew, Required: !isNew},
		{Name: "timezone", Label: "Time zone", Value: p.Timezone, Help: "Such as UTC or Europe/Berlin.", Advanced: isNew, Required: !isNew},
		{Name: "retention_days", Label: "Days of history", Kind: "number", Value: days, Advanced: isNew, Required: !isNew,
			Help: "Older tasks and events are permanently deleted. " + cmp.Or(p.RetentionNote(), "The server’s agent.event_retention_days caps this.")},
	}
}

func (v *visit) saveProject(method, api, verb string, body any) (*page, error) {
	var p shape.Project
	if err := v.call(method, api, body, &p); err != nil {
		return nil, err
	}
	return done(v.url("projects"), strings.TrimSpace(verb+" "+p.Name+". "+p.RetentionNote())), nil
}

// wholeDays reads a number of days; nil if the field is empty.
func (v *visit) wholeDays(name string) (*int, error) {
	if v.value(name) == "" {
		return nil, nil
	}
	days, err := strconv.Atoi(v.value(name))
	if err != nil {
		return nil, fault.Field(name, "must be a whole number of days")
	}
	return &days, nil
}

func newProjectForm(v *visit) (*form, error) {
	return &form{Title: "New project", Fields: projectFields(shape.Project{}), Verb: "Create project", Cancel: v.url("projects"),
		CLI: cli("projects", "create", "payments"),
		Do: func() (*page, error) {
			days, err := v.wholeDays("retention_days")
			if err != nil {
				return nil, err
			}
			return v.saveProject(http.MethodPost, "/projects", "Created", shape.NewProject{Slug: v.value("slug"), Name: v.value("name"),
				Description: optional.Of(v.value("description")), Environment: v.value("environment"), Timezone: v.value("timezone"),
				RetentionDays: days})
		},
	}, v.need(http.MethodPost, "/projects")
}

func editProjectForm(v *visit) (*form, error) {
	p := v.project
	f := &form{Title: "Edit " + p.Name, Fields: projectFields(p), Verb: "Save changes", Cancel: v.url("projects"),
		CLI: cli("projects", "update", p.Slug, "--name", p.Name)}
	edited := f.trackEdits(v)
	f.Do = func() (_ *page, err error) {
		text := func(name string) *string { return ifEdited(edited(name), v.value(name)) }
		body := shape.ProjectPatch{Slug: text("slug"), Name: text("name"), Environment: text("environment"), Timezone: text("timezone")}
		if edited("description") {
			body.Description = bind.Set(optional.Of(v.value("description")))
		}
		if edited("retention_days") {
			if body.RetentionDays, err = v.wholeDays("retention_days"); err != nil {
				return nil, err
			}
		}
		return v.saveProject(http.MethodPatch, v.api(), "Saved", body)
	}
	// The form comes back with this question when it is sent with fewer days.
	if days, _ := strconv.Atoi(v.PostForm.Get("retention_days")); days > 0 && days < p.KeptDays() {
		f.Confirm, f.Danger = p.Slug, true
		f.Text = []string{"Tasks and events older than " + count(days, "day") + " will be permanently deleted. So far they are kept for " +
			count(p.KeptDays(), "day") + "."}
	}
	return f, v.need(http.MethodPatch, v.api())
}

// archiveProjectForm asks first although a project can be restored: what its workers miss meanwhile cannot.
func archiveProjectForm(v *visit) (*form, error) {
	return &form{Title: "Archive " + v.project.Name + "?", Verb: "Archive project", Danger: true, Cancel: v.url("projects"),
		Text: []string{"Its agents are disconnected, its schedules stop and its pages close. You can restore it later."},
		CLI:  cli("projects", "archive", v.project.Slug),
		Do: v.sending(http.MethodDelete, v.api(),
			done(v.url("projects"), "Archived "+v.project.Name+".").withUndo(v.url("projects", v.project.Slug, "restore"))),
	}, v.need(http.MethodDelete, v.api())
}

func restoreProject(v *visit) (*page, error) {
	var p shape.Project
	if err := v.call(http.MethodPatch, path("projects", v.PathValue("archived")), shape.ProjectPatch{IsActive: new(true)}, &p); err != nil {
		return nil, err
	}
	return done(v.url("projects"), "Restored "+p.Name+"."), nil
}
