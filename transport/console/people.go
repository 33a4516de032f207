package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

func peopleRoutes() []route {
	return []route{
		show("/people", peoplePage),
		showOne("/people/{id}", inRooms("person"), personPage),
		dialog("/people/{id}/access", personAccessForm),
		dialog("/people/{id}/rooms", personRoomsForm),
		act("/people/{id}/promote", promoteGuest),
		dialog("/people/{id}/hand-over", handOverForm),
		act("/people/{id}/disable", switchPerson("disable", "enable", " is disabled and signed out.")),
		act("/people/{id}/enable", switchPerson("enable", "disable", " is enabled again.")),
	}
}

// isBuiltIn reports whether the server made the person itself.
func isBuiltIn(p shape.Person) bool { return p.Kind != "person" }

func personState(p shape.Person) string {
	switch {
	case p.Suspension != "":
		return "suspended"
	case p.DisabledAt != nil:
		return "disabled"
	case isBuiltIn(p):
		return "built in"
	case !p.HasSignIn():
		return "no password"
	}
	return "active"
}

func (v *visit) membershipsByPerson() (map[string][]shape.Membership, error) {
	var all []shape.Membership
	err := v.getIfAllowed("/memberships", &all)
	by := map[string][]shape.Membership{}
	for _, m := range all {
		by[m.PersonID] = append(by[m.PersonID], m)
	}
	return by, err
}

// accessText is "admin in Shop, viewer in all projects"; empty for a visitor who may not know.
func (v *visit) accessText(memberships []shape.Membership) string {
	if !v.may(http.MethodGet, "/memberships") {
		return ""
	}
	var roles []string
	for _, m := range memberships {
		roles = append(roles, m.Role+" in "+v.placeOfRole(m.ProjectSlug))
	}
	return cmp.Or(strings.Join(roles, ", "), "rooms only")
}

type personRow struct {
	shape.Person
	State, Access string
}

func peoplePage(v *visit) (*page, error) {
	var people []shape.Person
	q, err := v.usersQuery()
	if err != nil {
		return nil, err
	}
	memberships, err := v.membershipsByPerson()
	if err := cmp.Or(err, v.get(apiQuery("/people", q), &people)); err != nil {
		return nil, err
	}
	var rows []personRow
	active := 0
	for _, p := range people {
		if p.HasSignIn() && p.DisabledAt == nil {
			active++
		}
		if (!isBuiltIn(p) || p.HasPassword) && strings.Contains(strings.ToLower(p.Name+" "+p.ShownEmail()), strings.ToLower(v.value("search"))) {
			rows = append(rows, personRow{p, personState(p), v.accessText(memberships[p.ID])})
		}
	}
	slices.SortStableFunc(rows, func(a, b personRow) int { return cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	p := &page{View: "people", Title: "Users", Live: true, CLI: cli("users", "list"), Lead: count(active, "user") + " can sign in.",
		Data: struct {
			Filters filters
			List    list[personRow]
		}{v.usersFilters(), pageOfAll(v, rows)}}
	if q.UnconfirmedSince != "" {
		p.Lead = "The provider has not confirmed " + count(len(people), "user") + " in that time."
		p.CLI = cli("users", "list", "--unconfirmed-since", v.value("unconfirmed"))
	}
	if v.may(http.MethodPost, "/invitations") {
		p.Actions = []action{{Label: "Invitations", URL: v.url("invitations"), Link: true},
			{Label: "Invite…", URL: v.url("invitations", "new"), Icon: "plus", Tone: "primary"}}
	}
	return p, nil
}

type personView struct {
	shape.Person
	ShowProjects   bool
	Memberships    []membershipRow
	Give, RoomRole []action
	Links          []link
	Rooms          []shape.Room // that they are in and the visitor may know of
}

func personPage(v *visit, id string) (*page, error) {
	var data personView
	memberships, err := v.membershipsByPerson()
	if err := cmp.Or(err, v.get(path("people", id), &data.Person)); err != nil {
		return nil, err
	}
	for _, m := range memberships[id] {
		data.Memberships = append(data.Memberships, v.membershipRow(m))
	}
	data.ShowProjects = !isBuiltIn(data.Person) && v.may(http.MethodGet, "/memberships")
	if v.may(http.MethodPost, "/memberships") {
		data.Give = []action{{Label: "Grant access…", URL: v.url("people", id, "access"), Icon: "plus"}}
	}
	if !isBuiltIn(data.Person) && v.managesRoomAdmins(id) == nil {
		data.RoomRole = []action{{Label: "Change role…", URL: v.url("people", id, "rooms")}}
	}
	if data.Role == "guest" && v.may(http.MethodPut, path("people", id, "role")) && access.MayMakeRoomUser(v.who) == nil {
		data.RoomRole = append(data.RoomRole, action{Label: "Promote to user", URL: v.url("people", id, "promote"), Post: true})
	}
	if err := v.getIfAllowed(apiQuery("/rooms", shape.RoomsQuery{Person: shape.UUID(id), IncludeArchived: true}), &data.Rooms); err != nil {
		return nil, err
	}
	for _, l := range []struct{ label, api, page, by string }{{"Sessions", "/sessions", "sessions", "person_id"},
		{"API keys", "/api-keys", "keys", "person_id"}, {"Activity", "/audit", "audit", "user_id"}} {
		if v.may(http.MethodGet, l.api) {
			data.Links = append(data.Links, link{Label: l.label, URL: query(v.url(l.page), l.by, id)})
		}
	}
	if v.may(http.MethodGet, path("people", id, "setups")) {
		data.Links = append(data.Links, link{Label: "What they set up", URL: v.url("people", id, "setups")})
	}
	lead := sentence(v.accessText(memberships[id]))
	if data.DisabledAt != nil {
		lead = "Cannot sign in. Their API keys and room agents are refused."
	}
	if data.Suspension != "" {
		lead = sentence(room.Suspension(data.Suspension).Explain()) +
			" Their API keys and room agents are refused until single sign-on admits them again. Disable them if they have left."
	}
	return &page{View: "person", Data: data, Title: data.Name, State: personState(data.Person), Lead: lead, Live: true,
		Crumbs: []link{{Label: "Users", URL: v.url("people")}}, Actions: v.personActions(data.Person), CLI: cli("users", "show", data.Email)}, nil
}

func (v *visit) managesRoomAdmins(id string) error {
	return cmp.Or(v.need(http.MethodPut, path("people", id, "role")), access.MayMakeRoomAdmin(v.who))
}

func (v *visit) personActions(p shape.Person) (actions []action) {
	if v.isPerson(p.ID) {
		return append(v.verifyAction(p), action{Label: "Your account", URL: v.url("account"), Link: true})
	}
	offer := func(when bool, label, verb string, post bool) {
		if when {
			actions = append(actions, action{Label: label, URL: v.url("people", p.ID, verb), Post: post})
		}
	}
	disabled, roomAdmin := p.DisabledAt != nil, v.managesRoomAdmins(p.ID) == nil
	manages := v.may(http.MethodPost, path("people", p.ID, "disable")) && (p.Role != "admin" && !isBuiltIn(p) || roomAdmin) &&
		(p.Role == "guest" || !v.who.RoomGuest)
	linkable := manages && !isBuiltIn(p) && len(v.c.ssoMethods()) > 0
	offer(linkable && roomAdmin, "Link SSO…", "link", false)
	actions = append(actions, v.verifyAction(p)...)
	offer(linkable && roomAdmin && p.HasSSO && !disabled, "Reset two-factor…", "two-factor", false)
	offer(linkable && p.HasSSO, "Unlink SSO…", "unlink", false)
	offer(manages && !disabled && v.c.Accounts.Passwords() && v.may(http.MethodPost, path("people", p.ID, "password-link")),
		"Reset password…", "reset", false)
	offer(manages && (!disabled || p.Suspension != "") && p.Kind != "operator", "Disable", "disable", true)
	offer(roomAdmin && disabled, "Hand over agents…", "hand-over", false)
	offer(manages && disabled, "Enable", "enable", true)
	return actions
}

func switchPerson(verb, undo, result string) handler {
	return func(v *visit) (*page, error) {
		before, _, err := v.personOfPath()
		if err != nil {
			return nil, err
		}
		var p shape.Person
		if err := v.call(http.MethodPost, path("people", v.PathValue("id"), verb), nil, &p); err != nil {
			return nil, err
		}
		next := done(v.url("people", p.ID), withWarnings(p.Name+result, p.Warnings))
		if before.Suspension == "" { // neither verb brings a suspension back
			next = next.withUndo(v.url("people", p.ID, undo))
		}
		if p.DisabledAt == nil {
			return next, nil
		}
		return v.offerSetups(next, "people", "people", p.ID), nil
	}
}

func (v *visit) personOfPath() (p shape.Person, back string, err error) {
	err = v.get(path("people", v.PathValue("id")), &p)
	return p, v.url("people", p.ID), err
}

func personAccessForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	project := field{Name: "project", Label: "Project", Kind: "select", Value: v.project.Slug,
		Help: "“All projects” includes future ones, the archive and the server itself."}
	for _, p := range v.projects {
		project.Options = append(project.Options, option{Value: p.Slug, Label: p.Name})
	}
	project.Options = append(project.Options, option{Label: "All projects"})
	return &form{Title: "Grant " + p.Name + " access", Fields: []field{project, memberRoleField("viewer")}, Verb: "Grant access", Cancel: back,
		CLI: v.cli("members", "set", p.Email, "viewer"),
		Do: func() (*page, error) {
			if !v.PostForm.Has("project") { // "all" must be chosen, not fallen into
				return nil, fault.Field("project", "must be chosen")
			}
			return v.setMembership(v.value("project"), p.ID, back)
		},
	}, cmp.Or(err, v.need(http.MethodPost, "/memberships"))
}

func promoteGuest(v *visit) (*page, error) {
	var p shape.Person
	err := v.call(http.MethodPut, path("people", v.PathValue("id"), "role"), shape.SetUserRole{Role: "user"}, &p)
	return done(v.url("people", p.ID), p.Name+" is now a user."), err
}

func personRoomsForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	f := &form{Title: "Role of " + p.Name + " in rooms", Verb: "Change role", Cancel: back, CLI: cli("users", "role", p.Email, p.Role),
		Fields: []field{{Name: "role", Label: "Role", Kind: "radio", Value: p.Role, Required: true, Options: []option{
			{"guest", "Guest", "Reads and posts in the rooms they are in, and changes nothing. Their room agents stop working."},
			{"user", "User", "Sees public rooms and their own."},
			{"admin", "Admin", "Reads and manages every room, private chats included. Gives no access to projects."}}}},
		Do: func() (*page, error) {
			return done(back, p.Name+" now has the "+v.value("role")+" role in rooms."),
				v.call(http.MethodPut, path("people", p.ID, "role"), shape.SetUserRole{Role: v.value("role")}, nil)
		},
	}
	f.trackEdits(v)
	return f, cmp.Or(err, v.managesRoomAdmins(p.ID))
}

func handOverForm(v *visit) (*form, error) {
	p, back, err := v.personOfPath()
	var people []shape.Person
	if err := cmp.Or(err, v.managesRoomAdmins(p.ID), v.get("/people", &people)); err != nil {
		return nil, err
	}
	heir := field{Name: "hand_over_to", Label: "New owner", Kind: "select", Required: true}
	for _, other := range people {
		if other.ID != p.ID && other.DisabledAt == nil {
			heir.Options = append(heir.Options, option{Value: other.ID, Label: other.Name + " (" + other.Email + ")"})
		}
	}
	return &form{Title: "Hand over the room agents of " + p.Name, Fields: []field{heir}, Verb: "Hand over", Cancel: back,
		Text: []string{"Their agents and registration keys keep working with the new owner’s permissions while " + p.Name + " is disabled.",
			"The keys do not change. Rotate any that " + p.Name + " still has."},
		Do: func() (*page, error) {
			q := shape.HandOverQuery{HandOverTo: shape.UUID(v.value("hand_over_to"))}
			return done(back, "Handed over the agents of "+p.Name+"."),
				v.call(http.MethodPost, apiQuery(path("people", p.ID, "disable"), q), nil, nil)
		},
	}, nil
}
