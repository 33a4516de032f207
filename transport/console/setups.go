package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
	"signalbox/transport/api/userkeys"
)

func setupRoutes() []route {
	return []route{
		show("/keys/revoked", revokedKeysPage),
		dialog("/keys/{id}/setups", setupsForm("keys", "api-keys", "apikeys")),
		dialog("/people/{id}/setups", setupsForm("people", "people", "users")),
	}
}

func revokedKeysPage(v *visit) (*page, error) {
	var keys []shape.APIKey
	if err := v.get(apiQuery("/api-keys", shape.APIKeysQuery{Revoked: true}), &keys); err != nil {
		return nil, err
	}
	slices.SortStableFunc(keys, func(a, b shape.APIKey) int { return b.RevokedAt.Std().Compare(a.RevokedAt.Std()) })
	return &page{View: "keys-revoked", Data: pageOfAll(v, keys), Title: "Revoked keys", CLI: cli("apikeys", "list", "--revoked"),
		Lead: "What a key set up stays active until somebody disables it.", Crumbs: []link{{Label: "API keys", URL: v.url("keys")}}}, nil
}

// setupsForm lists what a key or a user has set up, and disables what is ticked. Its arguments are the subject's group in the
// console, the API and the command line. The id of the path may be several, joined by commas: see setupsOfKeys.
func setupsForm(pages, resource, command string) func(*visit) (*form, error) {
	return func(v *visit) (*form, error) {
		id := v.PathValue("id")
		var all shape.Setups
		var routes []string
		mayDisable := true
		for _, subject := range slices.Compact(slices.Sorted(strings.SplitSeq(id, ","))) {
			var one shape.Setups
			list := setupsPath(resource, subject)
			if err := v.get(list, &one); err != nil {
				return nil, err
			}
			all.Add(one)
			routes, mayDisable = append(routes, list+"/disable"), mayDisable && v.may(http.MethodPost, list+"/disable")
		}
		all.Name = cmp.Or(all.Name, "this key")
		f := &form{Title: "What " + all.Name + " set up", View: "setups", Cancel: cmp.Or(v.wanted(), v.url(pages))}
		if len(routes) == 1 && !strings.HasPrefix(id, registrationKeyPrefix) {
			f.CLI = cli(command, "setups", id)
		}
		choices := field{Name: "ids", Kind: "checkboxes", Label: "Or choose"}
		var blocked []option
		for _, s := range all.Items {
			if o := setupOption(s); s.Blocked == nil && mayDisable {
				choices.Options = append(choices.Options, o)
			} else {
				blocked = append(blocked, o)
			}
		}
		f.Data = struct {
			Blocked, Unknown []option
			Hidden           int
		}{blocked, setupOptions(all.Unknown), all.Hidden}
		if all.Empty() {
			f.Text = []string{"Nothing that " + all.Name + " created or changed is still active."}
		}
		if len(choices.Options) == 0 {
			return f, nil
		}
		everything := field{Name: "all", Kind: "checkbox", Label: "All of these (" + number(len(choices.Options)) + ")"}
		shown := field{Name: "shown", Kind: "hidden", Value: optionValues(choices.Options)}
		f.Text = []string{"These were created or changed by " + all.Name + " and are still active. Tick those to disable."}
		f.Fields, f.Verb, f.Danger = []field{everything, choices, shown}, "Disable", true
		f.Do = func() (*page, error) { return v.disableSetups(routes, f.Cancel) }
		return f, nil
	}
}

// registrationKeyPrefix marks the id of a registration key among those of API keys.
const registrationKeyPrefix = "registration."

func setupsPath(resource, subject string) string {
	if id, ok := strings.CutPrefix(subject, registrationKeyPrefix); ok {
		return path("registration-keys", id, "setups")
	}
	return path(resource, subject, "setups")
}

// setupsOfKeys is the address of one list of what the revoked ones among the keys set up, which leads on to next. It is "" when
// nothing of that is active.
func (v *visit) setupsOfKeys(keys []userkeys.Key, next string) string {
	var subjects []string
	for _, k := range keys {
		subject := k.ID
		if k.Kind == userkeys.RegistrationKey {
			subject = registrationKeyPrefix + k.ID
		}
		if k.Revoked && v.hasSetups("api-keys", subject) {
			subjects = append(subjects, subject)
		}
	}
	if len(subjects) == 0 {
		return ""
	}
	return query(v.url("keys", strings.Join(subjects, ","), "setups"), "next", next)
}

func (v *visit) hasSetups(resource, subject string) bool {
	var all shape.Setups
	return v.get(setupsPath(resource, subject), &all) == nil && !all.Empty()
}

func (v *visit) disableSetups(routes []string, back string) (*page, error) {
	ids := v.PostForm["ids"]
	if v.value("all") != "" { // all that the visitor saw, and nothing that has come since
		ids = strings.Fields(v.value("shown"))
	}
	var left shape.Setups
	for _, route := range routes { // each ignores the ids that are not its own
		var one shape.Setups
		if err := v.call(http.MethodPost, route, shape.DisableSetups{IDs: shape.UUIDs(ids)}, &one); err != nil {
			return nil, err
		}
		left.Add(one)
	}
	text := "Disabled " + count(len(left.Disabled), "item") + "."
	for _, s := range left.Disabled {
		if s.Kind == "person" {
			text += " What " + s.Name + " set up stays active: see their page."
		}
	}
	for _, s := range left.Items {
		if s.Error != nil {
			text += " Not disabled: " + s.KindText() + " " + s.Name + " (" + *s.Error + ")."
		}
	}
	if !left.Empty() {
		back = query(v.here(), "next", v.wanted())
	}
	return done(back, clip(1000, text)), nil
}

func optionValues(options []option) string {
	values := make([]string, len(options))
	for i, o := range options {
		values[i] = o.Value
	}
	return strings.Join(values, " ")
}

func setupOptions(list []shape.Setup) (out []option) {
	for _, s := range list {
		out = append(out, setupOption(s))
	}
	return out
}

func setupOption(s shape.Setup) option {
	var facts []string
	if s.Project != nil {
		facts = append(facts, "project "+*s.Project)
	}
	if s.Detail != "" {
		facts = append(facts, clip(200, s.Detail))
	}
	if s.By != nil {
		verb := "changed by "
		if s.By.Created {
			verb = "created by "
		}
		facts = append(facts, verb+actor(s.By.Who()))
		if l := s.LastChangedBy; l != nil {
			facts = append(facts, "last changed by "+actor(l.Who()))
		}
		if s.Blocked != nil || s.Action != "disable" {
			facts = append(facts, cmp.Or(plain(s.Blocked), "this will "+s.Effect()))
		}
	}
	return option{Value: s.ID, Label: capitalized(s.KindText()) + " " + clip(120, s.Name), Help: strings.Join(facts, " · ")}
}

// offerSetups leads on to what a key or a user has set up, once it was revoked or disabled, if anything of that is still active.
func (v *visit) offerSetups(p *page, pages, resource, id string) *page {
	if v.hasSetups(resource, id) {
		p.redirect = v.url(pages, id, "setups")
	}
	return p
}
