package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

func setupRoutes() []route {
	return []route{
		show("/keys/revoked", revokedKeysPage),
		dialog("/keys/{id}/setups", setupsForm("keys", "api-keys", "apikeys")),
		dialog("/people/{id}/setups", setupsForm("people", "people", "people")),
	}
}

func revokedKeysPage(v *visit) (*page, error) {
	var keys []shape.APIKey
	if err := v.get(query("/api-keys", "revoked", "true"), &keys); err != nil {
		return nil, err
	}
	slices.SortStableFunc(keys, func(a, b shape.APIKey) int { return b.RevokedAt.Std().Compare(a.RevokedAt.Std()) })
	return &page{View: "keys-revoked", Data: pageOfAll(v, keys), Title: "Revoked keys", CLI: cli("apikeys", "list", "--revoked"),
		Lead: "What a key set up goes on until somebody disables it.", Crumbs: []link{{Label: "API keys", URL: v.url("keys")}}}, nil
}

// setupsForm lists what a key or a user has set up, and disables what is ticked. Its arguments are the subject's group in the
// console, the API and the command line.
func setupsForm(pages, resource, command string) func(*visit) (*form, error) {
	return func(v *visit) (*form, error) {
		id := v.PathValue("id")
		var all shape.Setups
		if err := v.get(path(resource, id, "setups"), &all); err != nil {
			return nil, err
		}
		f := &form{Title: "What " + all.Name + " set up", View: "setups", Cancel: v.url(pages), CLI: cli(command, "setups", id)}
		choices := field{Name: "ids", Kind: "checkboxes", Label: "Or choose"}
		mayDisable := v.may(http.MethodPost, path(resource, id, "setups", "disable"))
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
		if len(all.Items)+len(all.Unknown)+all.Hidden == 0 {
			f.Text = []string{"Nothing that " + all.Name + " created or changed is still active."}
		}
		if len(choices.Options) == 0 {
			return f, nil
		}
		everything := field{Name: "all", Kind: "checkbox", Label: "All of these (" + number(len(choices.Options)) + ")"}
		shown := field{Name: "shown", Kind: "hidden", Value: optionValues(choices.Options)}
		f.Text = []string{"These were created or changed by " + all.Name + " and are still active. Tick those to disable."}
		f.Fields, f.Verb, f.Danger = []field{everything, choices, shown}, "Disable", true
		f.Do = func() (*page, error) { return v.disableSetups(path(resource, id, "setups", "disable"), f.Cancel) }
		return f, nil
	}
}

func (v *visit) disableSetups(route, back string) (*page, error) {
	ids := v.PostForm["ids"]
	if v.value("all") != "" { // all that the visitor saw, and nothing that has come since
		ids = strings.Fields(v.value("shown"))
	}
	var left shape.Setups
	if err := v.call(http.MethodPost, route, map[string]any{"ids": ids}, &left); err != nil {
		return nil, err
	}
	text := "Disabled " + count(len(left.Disabled), "item") + "."
	for _, s := range left.Disabled {
		if s.Kind == "person" {
			text += " What " + s.Name + " set up goes on: see their page."
		}
	}
	for _, s := range left.Items {
		if s.Error != nil {
			text += " Not disabled: " + s.KindText() + " " + s.Name + " (" + *s.Error + ")."
		}
	}
	if len(left.Items)+len(left.Unknown)+left.Hidden > 0 {
		back = v.here()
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
		facts = append(facts, verb+actor(s.By.Name))
		if l := s.LastChangedBy; l != nil {
			facts = append(facts, "last changed by "+actor(l.Name))
		}
		if s.Blocked != nil || s.Action != "disable" {
			facts = append(facts, cmp.Or(plain(s.Blocked), "this will "+s.Effect()))
		}
	}
	return option{Value: s.ID, Label: capitalized(s.KindText()) + " " + clip(120, s.Name), Help: strings.Join(facts, " · ")}
}

// offerSetups leads on to what a key or a user has set up, once it was revoked or disabled, if anything of that is still active.
func (v *visit) offerSetups(p *page, pages, resource, id string) *page {
	var all shape.Setups
	if v.get(path(resource, id, "setups"), &all) == nil && len(all.Items)+len(all.Unknown)+all.Hidden > 0 {
		p.redirect = v.url(pages, id, "setups")
	}
	return p
}
