package console

import (
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func heldRoutes() []route {
	return []route{show("/held", heldPage), dialog("/held/run", heldForm("run")), dialog("/held/skip", heldForm("skip"))}
}

// heldRows is how many items the page lists.
const heldRows = 200

type heldRow struct {
	shape.HeldItem
	What, Due string
	Actions   []action
}

func heldKind(it shape.HeldItem) string { return strings.ReplaceAll(it.Kind, "_", " ") }

func heldPage(v *visit) (*page, error) {
	var all shape.Held
	if err := v.get(apiQuery("/held", shape.HeldQuery{Limit: heldRows}), &all); err != nil {
		return nil, err
	}
	var rows []heldRow
	p := &page{View: "held", Title: "Held after a restore", Lead: "Nothing is held.", Live: true, CLI: cli("held", "list")}
	for _, it := range all.Items {
		row := heldRow{HeldItem: it, What: capitalized(heldKind(it)), Due: v.localTime(it.DueAt)}
		if v.may(http.MethodPost, it.Path("run")) {
			row.Actions = []action{{Label: "Run…", URL: query(v.url("held", "run"), "id", it.ID)},
				{Label: "Skip…", URL: query(v.url("held", "skip"), "id", it.ID), Tone: "quiet"}}
			p.Actions = []action{{Label: "Run all…", URL: v.url("held", "run")}, {Label: "Skip all…", URL: v.url("held", "skip")}}
		}
		rows = append(rows, row)
	}
	if p.Data = rows; all.Total > 0 {
		p.Lead = count(all.Total, "item") + " may have run after the backup was made. Skip what has, and run the rest."
		if all.BackupAt != nil {
			p.Lead += " The backup was made at " + v.localTime(*all.BackupAt) + "."
		}
	}
	if all.Total > len(rows) {
		p.Lead += " The first " + number(len(rows)) + " are shown."
	}
	return p, nil
}

// heldForm asks about the item of the query's id, or else about all that the visitor may decide.
func heldForm(verb string) func(*visit) (*form, error) {
	return func(v *visit) (*form, error) {
		var all shape.Held
		if err := v.get("/held", &all); err != nil {
			return nil, err
		}
		id, back := v.URL.Query().Get("id"), v.url("held")
		items := slices.DeleteFunc(all.Items, func(it shape.HeldItem) bool {
			return id != "" && it.ID != id || !v.may(http.MethodPost, it.Path(verb))
		})
		if len(items) == 0 {
			return &form{Title: "Nothing to " + verb, Text: []string{"It has been decided, or your role does not allow this."}, Cancel: back}, nil
		}
		f := &form{Verb: capitalized(verb) + " " + count(len(items), "item"), Danger: verb == "run", Cancel: back, CLI: cli("held", verb, "--all"),
			Fields: []field{{Name: "items", Kind: "hidden", Value: number(len(items))}}, Text: heldEffects(items, verb)}
		if f.Title = f.Verb + "?"; id != "" {
			f.Title, f.Verb = capitalized(verb)+" "+heldKind(items[0])+" "+clip(80, items[0].Name)+"?", capitalized(verb)
			f.CLI = cli("held", verb, id)
		}
		f.Do = func() (*page, error) {
			if v.value("items") != number(len(items)) {
				return nil, fault.New(fault.Conflict, "the held work has changed; close this and review it again")
			}
			return v.decideHeld(items, verb)
		}
		return f, nil
	}
}

func heldEffects(items []shape.HeldItem, verb string) []string {
	has := func(kind string) bool {
		return slices.ContainsFunc(items, func(it shape.HeldItem) bool { return it.Kind == kind })
	}
	text := []string{"Skipped work does not run, even if it has not run before."}
	switch {
	case verb == "run" && (has("eviction") || has("purge")):
		return []string{"Work that has run since the backup runs a second time.", "Evictions and purges remove content, after the usual checks."}
	case verb == "run":
		return []string{"Work that has run since the backup runs a second time."}
	case has("purge"):
		text = append(text, "Skipping a purge puts back what is still in the trash.")
	}
	return text
}

func (v *visit) decideHeld(items []shape.HeldItem, verb string) (*page, error) {
	decided, refused := 0, []shape.HeldRefusal(nil)
	for _, r := range shape.HeldRequests(items, verb) {
		var part shape.HeldDecided
		if err := v.call(http.MethodPost, r.Path, r.HeldSelection, &part); err != nil {
			return nil, err
		}
		decided, refused = decided+part.Decided, append(refused, part.Refused...)
	}
	text := "Skipped " + count(decided, "item") + "."
	if verb == "run" {
		text = "Released " + count(decided, "item") + " to run."
	}
	if len(refused) > 0 {
		text += " " + count(len(refused), "item was", "items were") + " refused. " + clip(80, refused[0].Name) + ": " + refused[0].Reason
	}
	return done(v.url("held"), text), nil
}
