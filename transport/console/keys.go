package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func keyRoutes() []route {
	return []route{
		show("/keys", keysPage),
		dialog("/keys/new", askingAgain(newKeyForm)),
		dialog("/keys/{id}/narrow", narrowKeyForm),
		dialog("/keys/{id}/revoke", revokeKeyForm),
	}
}

type keyRow struct {
	shape.APIKey
	Project string
	Limits  string // its scopes, unless they are the role's
	Expired bool
	Actions []action
}

func (v *visit) keyRow(k shape.APIKey) keyRow {
	row := keyRow{APIKey: k, Project: "all projects", Expired: k.ExpiresAt != nil && !v.c.Clock.Now().Before(k.ExpiresAt.Std())}
	if k.ProjectID != nil {
		row.Project = cmp.Or(v.projectName(v.slugOfProject(k.ProjectID)), "an unavailable project")
	}
	row.Limits = keyLimits(k)
	if v.may(http.MethodGet, "/audit") {
		row.Actions = []action{{Label: "Activity", URL: query(v.url("audit"), "user_id", k.ID), Link: true}}
	}
	row.Actions = append(row.Actions, action{Label: "What it set up", URL: v.url("keys", k.ID, "setups"), Link: true})
	if v.may(http.MethodDelete, path("api-keys", k.ID)) {
		row.Actions = append(row.Actions, action{Label: "Narrow…", URL: v.url("keys", k.ID, "narrow")},
			action{Label: "Revoke…", URL: v.url("keys", k.ID, "revoke")})
	}
	return row
}

// slugOfProject is empty for a project that the visitor cannot open.
func (v *visit) slugOfProject(id *string) string {
	for _, p := range v.projects {
		if p.ID == plain(id) {
			return p.Slug
		}
	}
	return ""
}

func keysPage(v *visit) (*page, error) {
	var q shape.APIKeysQuery
	if err := v.readQuery(&q, "private_rooms"); err != nil {
		return nil, err
	}
	var keys []shape.APIKey
	if err := v.get(apiQuery("/api-keys", q), &keys); err != nil {
		return nil, err
	}
	var rows []keyRow
	person := v.value("person_id")
	for _, k := range keys {
		if person == "" || k.Person != nil && k.Person.ID == person {
			rows = append(rows, v.keyRow(k))
		}
	}
	p := &page{View: "keys", Data: pageOfAll(v, rows), Title: "API keys", Live: true,
		CLI: cli("apikeys", "list"), Lead: count(len(rows), "key") + " for scripts and the command line."}
	if person != "" {
		p.Lead, p.Crumbs = "This user has "+count(len(rows), "key")+".", []link{{Label: "All keys", URL: v.url("keys")}}
	}
	p.Tabs = []link{{Label: "All", URL: query(v.here(), "person_id", person), Current: !q.PrivateRooms},
		{Label: "Can read private rooms", URL: query(v.here(), "person_id", person, "private_rooms", true), Current: q.PrivateRooms}}
	if q.PrivateRooms {
		p.Lead, p.CLI = count(len(rows), "key")+" can read private rooms and direct chats.", cli("apikeys", "list", "--private-rooms")
	}
	if v.may(http.MethodPost, "/api-keys") && len(v.keyProjects()) > 0 {
		p.Actions = []action{{Label: "New key…", URL: v.url("keys", "new"), Icon: "plus", Tone: "primary"}}
	} else if len(rows) == 0 {
		p.View = "keys-none"
	}
	p.Actions = slices.Insert(p.Actions, 0, action{Label: "Revoked keys", URL: v.url("keys", "revoked"), Link: true})
	return p, nil
}

// keyProjects are the projects that the visitor can make a key for.
func (v *visit) keyProjects() (choices []option) {
	if access.Reaches(v.who, nil) == nil {
		choices = []option{{Label: "All projects"}}
	}
	for _, p := range v.projects {
		choices = append(choices, option{Value: p.ID, Label: p.Name})
	}
	return choices
}

// keyRoleField offers only the roles that the visitor has somewhere.
func (v *visit) keyRoleField() field {
	f := memberRoleField("viewer")
	f.Options = slices.DeleteFunc(f.Options, func(o option) bool {
		return v.who.Kind == access.KindPerson && access.AuthorizeSomewhere(v.who, "projects", false, access.Role(o.Value)) != nil
	})
	return f
}

func newKeyForm(v *visit) (*form, error) {
	f := &form{Title: "New API key", Verb: "Create key", Cancel: v.url("keys"), Do: v.createKey,
		CLI: cli("apikeys", "create", "deploy", "--role", "viewer", "--rooms", "none", "--expires-in-days", 90),
		Fields: []field{
			{Name: "name", Label: "Name", Required: true, Placeholder: "deploy", Help: "What will use it. The audit log shows this name."},
			v.keyRoleField(),
			{Name: "project_id", Label: "Project", Kind: "select", Options: v.keyProjects()},
			{Name: "expires_in_days", Label: "Expires", Kind: "select", Value: "90", Options: []option{{Value: "7", Label: "In 7 days"},
				{Value: "30", Label: "In 30 days"}, {Value: "90", Label: "In 90 days"}, {Value: "365", Label: "In a year"}, {Label: "Never"}}},
			{Name: "scopes", Label: "Scopes", Advanced: true, Placeholder: "projects:read tasks:read",
				Help: "Limits the key to these. Leave empty for all that the role allows."},
		}}
	if access.Reaches(v.who, nil) == nil {
		rooms := keyRoomsField(access.RoomsNone)
		rooms.Help = "An admin key reads all rooms, private ones too, unless you list its scopes under More options."
		f.Fields = append(f.Fields, rooms)
	}
	if v.who.Personal() {
		me, err := v.me()
		if err != nil {
			return nil, err
		}
		f.Text = []string{"The key can never do more than you can, and stops working if your account is disabled. " + v.leaseTerms(me)}
	}
	if len(v.keyProjects()) == 0 {
		return nil, fault.New(fault.Forbidden, "you need access to a project before you can create a key")
	}
	return f, v.need(http.MethodPost, "/api-keys")
}

func (v *visit) createKey() (*page, error) {
	days, err := v.wholeDays("expires_in_days")
	scopes, scopesErr := v.newKeyScopes()
	body := shape.NewAPIKey{Name: v.value("name"), Role: new(v.value("role")), ProjectID: shape.UUID(v.value("project_id")),
		Scopes: scopes, ExpiresInDays: days}
	var address shape.Address
	if err := cmp.Or(err, scopesErr, v.get("/address", &address)); err != nil {
		return nil, err
	}
	var key shape.MintedAPIKey
	if err := v.call(http.MethodPost, "/api-keys", body, &key); err != nil {
		return nil, err
	}
	return &page{View: "key-made", Title: "Key " + key.Name + " is ready", Crumbs: []link{{Label: "API keys", URL: v.url("keys")}},
		Data: struct{ ID, Token, Warning, Use string }{key.ID, key.Token, key.Warning,
			"SIGNALBOX_API_KEY_FILE=signalbox.key " + cli("projects", "list", "--server", address.URL)}}, nil
}

func revokeKeyForm(v *visit) (*form, error) {
	var keys []shape.APIKey
	id := v.PathValue("id")
	if err := cmp.Or(v.need(http.MethodDelete, path("api-keys", id)), v.get("/api-keys", &keys)); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(keys, func(k shape.APIKey) bool { return k.ID == id })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "there is no such key, or it is already revoked")
	}
	name := keys[i].Name
	f := &form{Title: "Revoke " + name + "?", Verb: "Revoke key", Danger: true, Confirm: name, Cancel: v.url("keys"),
		CLI: cli("apikeys", "revoke", id),
		Text: []string{"Whatever uses this key stops working at once. This cannot be undone.",
			"Webhooks, schedules, policies and whatever else it set up stay active. If there are any, you can disable them next."},
		Do: func() (*page, error) {
			var q shape.RevokeKeyQuery
			if err := v.readQuery(&q, "hand_over"); err != nil {
				return nil, err
			}
			if err := v.call(http.MethodDelete, apiQuery(path("api-keys", id), q), nil, nil); err != nil {
				return nil, err
			}
			return v.offerSetups(done(v.url("keys"), "Revoked "+name+"."), "keys", "api-keys", id), nil
		}}
	if made := v.keysMadeBy(keys, id); len(made) > 0 {
		f.Text = append(f.Text, "This also revokes "+count(len(made), "key")+" created with it: "+clip(300, strings.Join(made, ", "))+".")
	}
	if keys[i].Role == string(access.Admin) { // no other makes keys
		f.Fields = []field{{Name: "hand_over", Kind: "checkbox", Label: "Keep the API keys and registration keys created with it",
			Help: "Leave this off if the key has leaked. Agents and accounts created with it stay either way."}}
	}
	if id == v.who.ID {
		f.Text = append(f.Text, "You signed in with this key, so you will be signed out. To disable what it set up, do that first.")
	}
	return f, nil
}

// keysMadeBy names the keys that end with a key. The visitor's own is spared.
func (v *visit) keysMadeBy(keys []shape.APIKey, id string) (names []string) {
	for _, k := range keys {
		if k.CreatedBy == id && k.ID != v.who.ID {
			names = append(append(names, k.Name), v.keysMadeBy(keys, k.ID)...)
		}
	}
	return names
}
