package console

import (
	"cmp"
	"net/http"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// The forms of memberships serve a project's page and a person's. Their query names the person and the project, where none
// means all, and "back" the page to return to.
func memberRoutes() []route {
	return []route{
		show("/p/{slug}/members", membersPage),
		dialog("/p/{slug}/members/new", addMemberForm),
		dialog("/memberships/role", changeRoleForm),
		dialog("/memberships/remove", removeMemberForm),
		act("/memberships/restore", func(v *visit) (*page, error) {
			return v.setMembership(v.value("project"), v.value("person"), v.back(v.url()))
		}),
	}
}

func memberRoleField(chosen string) field {
	return field{Name: "role", Label: "Role", Kind: "radio", Value: chosen, Required: true, Options: []option{
		{"viewer", "Viewer", "Sees tasks, schedules and workers. Changes nothing."},
		{"operator", "Operator", "Also retries and cancels tasks, and controls workers."},
		{"auditor", "Auditor", "A viewer who also reads the audit log."},
		{"admin", "Admin", "Everything, including agents, members and keys."},
	}}
}

// membershipsAPI is the route of a project's memberships, or without a slug of those for all projects.
func membershipsAPI(slug string) string {
	if slug == "" {
		return "/memberships"
	}
	return path("projects", slug, "memberships")
}

// projectName falls back on the slug for a project that the visitor cannot open.
func (v *visit) projectName(slug string) string {
	if p, ok := v.projectNamed(slug); ok {
		return p.Name
	}
	return slug
}

// placeOfRole says where a role holds.
func (v *visit) placeOfRole(slug *string) string {
	return cmp.Or(v.projectName(plain(slug)), "all projects")
}

type membershipRow struct {
	shape.Membership
	Project   string
	PersonURL string
	Actions   []action
}

func (v *visit) membershipRow(m shape.Membership) membershipRow {
	row := membershipRow{Membership: m, Project: v.projectName(plain(m.ProjectSlug))}
	if v.may(http.MethodGet, "/people") {
		row.PersonURL = v.url("people", m.PersonID)
	}
	at := func(verb string) string {
		return query(v.url("memberships", verb), "project", m.ProjectSlug, "person", m.PersonID, "back", v.here())
	}
	remove := action{Label: "Remove", URL: at("remove"), Post: true}
	if v.isPerson(m.PersonID) { // who may not be able to undo it
		remove = action{Label: "Leave…", URL: at("remove")}
	}
	switch {
	case v.may(http.MethodPost, membershipsAPI(plain(m.ProjectSlug))):
		row.Actions = []action{{Label: "Change role…", URL: at("role")}, remove}
	case v.may(http.MethodPost, "/memberships"): // the project is archived
		row.Actions = []action{remove}
	}
	return row
}

func (v *visit) isPerson(id string) bool { return v.who.PersonID.String() == id }

func membersPage(v *visit) (*page, error) {
	var all []shape.Membership
	if err := v.get(v.api("memberships"), &all); err != nil {
		return nil, err
	}
	data := struct {
		List list[membershipRow]
		Next string
	}{Next: v.cli("members", "set", "EMAIL", "viewer")}
	var rows []membershipRow
	active := map[string]bool{}
	for _, m := range all {
		row := v.membershipRow(m)
		if m.ProjectID == nil { // a button here would seem to be about this project alone
			row.Actions = nil
		}
		rows = append(rows, row)
		if !m.Disabled {
			active[m.PersonID] = true
		}
	}
	data.List = pageOfAll(v, rows)
	p := &page{View: "members", Data: data, Title: "Members", Live: true, CLI: v.cli("members", "list"),
		Lead: count(len(active), "user has", "users have") + " access to " + v.project.Name + "."}
	if len(active) == 0 {
		p.Lead = "Only API keys and the local admin have access to " + v.project.Name + "."
	}
	if v.may(http.MethodPost, v.api("memberships")) {
		p.Actions = []action{{Label: "Invitations", URL: v.url("invitations"), Link: true},
			{Label: "Add member…", URL: v.projectURL("members", "new")},
			{Label: "Invite…", URL: query(v.url("invitations", "new"), "project", v.project.Slug), Icon: "plus", Tone: "primary"}}
	}
	return p, nil
}

func addMemberForm(v *visit) (*form, error) {
	var people []shape.Person
	if err := cmp.Or(v.need(http.MethodPost, v.api("memberships")), v.getIfAllowed("/people", &people)); err != nil {
		return nil, err
	}
	person := field{Name: "person", Label: "Email", Required: true, Help: "They need an account already. Otherwise, invite them."}
	for _, p := range people {
		if !isBuiltIn(p) && p.DisabledAt == nil {
			person.Options = append(person.Options, option{Value: p.Email})
		}
	}
	back := v.projectURL("members")
	return &form{Title: "Add a member to " + v.project.Name, Fields: []field{person, memberRoleField("viewer")}, Verb: "Add member",
		Cancel: back, CLI: v.cli("members", "set", "EMAIL", "viewer"),
		Do: func() (*page, error) {
			p, err := v.setMembership(v.project.Slug, v.value("person"), back)
			if fault.Is(err, fault.NotFound) {
				return nil, fault.Field("person", "no account has this address")
			}
			return p, err
		},
	}, nil
}

func (v *visit) setMembership(slug, person, back string) (*page, error) {
	var m shape.Membership
	if err := v.call(http.MethodPost, membershipsAPI(slug), shape.NewMembership{Person: person, Role: v.value("role")}, &m); err != nil {
		return nil, err
	}
	if v.isPerson(m.PersonID) && m.Role != "admin" { // the page may be closed to them now
		back = v.url("projects")
	}
	return done(back, m.Name+" now has the "+m.Role+" role in "+v.placeOfRole(m.ProjectSlug)+"."), nil
}

// membershipOfQuery finds the membership that a form is about, and the page to return to.
func (v *visit) membershipOfQuery() (m shape.Membership, back string, err error) {
	slug, source := v.value("project"), "/memberships"
	if !v.may(http.MethodPost, source) {
		source = membershipsAPI(slug)
	}
	var all []shape.Membership
	if err := cmp.Or(v.need(http.MethodPost, source), v.get(source, &all)); err != nil {
		return m, "", err
	}
	i := slices.IndexFunc(all, func(m shape.Membership) bool { return m.PersonID == v.value("person") && plain(m.ProjectSlug) == slug })
	if i < 0 {
		return m, "", fault.New(fault.NotFound, "this membership no longer exists")
	}
	if back = v.value("back"); !v.c.local(back) {
		back = v.url("projects")
	}
	return all[i], back, nil
}

func changeRoleForm(v *visit) (*form, error) {
	m, back, err := v.membershipOfQuery()
	f := &form{Title: "Role of " + m.Name + " in " + v.placeOfRole(m.ProjectSlug), Fields: []field{memberRoleField(m.Role)},
		Text: []string{"The change applies at once, also to the API keys they created."}, Verb: "Change role", Cancel: back,
		Do: func() (*page, error) { return v.setMembership(plain(m.ProjectSlug), m.PersonID, back) },
	}
	f.trackEdits(v)
	return f, err
}

func removeMemberForm(v *visit) (*form, error) {
	m, back, err := v.membershipOfQuery()
	api, what := membershipsAPI(plain(m.ProjectSlug)), "the "+m.Role+" role in "+v.placeOfRole(m.ProjectSlug)
	return &form{Title: "Remove " + what + "?", Verb: "Remove role", Danger: true, Cancel: back,
		Text: []string{m.Name + " loses it at once, and so do the API keys they created. Only an admin can give it back."},
		Do: func() (*page, error) {
			if err := v.call(http.MethodDelete, api+path(m.PersonID), nil, nil); err != nil {
				return nil, err
			}
			if v.isPerson(m.PersonID) {
				return done(v.url("projects"), "You no longer have "+what+"."), nil
			}
			p := done(back, m.Name+" no longer has "+what+".")
			if v.may(http.MethodPost, api) {
				p.withUndo(query(v.url("memberships", "restore"), "project", m.ProjectSlug, "person", m.PersonID, "role", m.Role))
			}
			return p, nil
		},
	}, err
}
