package api

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/shape"
)

// importSchedules makes the project's schedules what the body says, or tells what that would change.
func importSchedules(apply bool) handler {
	return func(a *API, w http.ResponseWriter, c *call) error {
		b, err := c.body()
		if err != nil {
			return err
		}
		defer b.release()
		in := b.importSet(c.project.Slug)
		if err := b.err(); err != nil {
			return err
		}
		var changes []schedule.ImportChange
		if apply {
			changes, err = a.Schedules.Apply(c.Context(), c.who, c.project, in)
		} else {
			changes, err = a.Schedules.Diff(c.Context(), c.project, in)
		}
		if err != nil {
			return err
		}
		out := a.showImport(c, changes)
		if !apply {
			return reply(w, c, http.StatusOK, shape.ImportDiff{Import: out.Import, Insert: out.Inserted, Update: out.Updated, Delete: out.Deleted})
		}
		// The published clients show neither warnings nor notes, and at an application's start no errors either.
		if said := slices.Concat(out.Warnings, out.Notes); in.Declared && (out.Failed > 0 || len(said) > 0 && out.Inserted+out.Updated > 0) {
			a.opts.Log.Warn().Str("project", c.project.Slug).Strs("remarks", said).Interface("errors", out.Errors).
				Msg("declared schedules need a look")
		}
		return reply(w, c, http.StatusOK, out)
	}
}

func (a *API) showImport(c *call, changes []schedule.ImportChange) shape.Imported {
	out := shape.Imported{Import: shape.Import{Changes: []shape.ImportChange{}, Notes: []string{}}, Errors: map[int]string{}}
	counts := map[schedule.ImportAction]*int{schedule.ImportCreate: &out.Inserted, schedule.ImportUpdate: &out.Updated,
		schedule.ImportUnchanged: &out.Unchanged, schedule.ImportDelete: &out.Deleted, schedule.ImportFail: &out.Failed}
	var kept []schedule.Schedule
	for i := range changes {
		ch := &changes[i]
		*counts[ch.Action]++
		out.Changes = append(out.Changes, shape.ImportChange{Action: string(ch.Action), Name: ch.Name, ID: maybeID(ch.ID), Fields: texts(ch.Fields)})
		for _, note := range ch.Notes {
			out.Notes = append(out.Notes, ch.Name+": "+note)
		}
		if ch.Err != nil {
			out.Errors[i] = truncate.Runes(ch.Name, 200) + ": " + fault.Message(ch.Err)
		} else if ch.Action != schedule.ImportDelete {
			kept = append(kept, ch.Schedule)
		}
	}
	out.Warnings = a.scheduleWarnings(c, kept...)
	return out
}

// importSet reads a set of schedules, in our form or in that of the published z4j clients.
func (b *body) importSet(slug string) schedule.Import {
	b.only("source", "schedules", "prune", "adopt", "confirm_count", "mode", "source_filter", "project_slug")
	in := schedule.Import{Source: optional.Value(b.text("source")), Prune: isTrue(b.flag("prune")), Adopt: isTrue(b.flag("adopt")),
		ConfirmCount: b.int("confirm_count"), Declared: b.declared()}
	fields := append([]string{"scheduler"}, scheduleFields...)
	if in.Declared {
		b.declaredMode(&in)
		b.ofProject(slug)
		fields = append(fields, "project_slug")
	}
	v := b.root.Get("schedules")
	if v.Kind() != rawjson.Array || v.Len() > schedule.MaxImport {
		b.bad("schedules", "must be a list of at most %d objects", schedule.MaxImport)
		return in
	}
	for i, e := range v.Each() {
		item := &body{doc: b.doc, root: e, prefix: fmt.Sprintf("schedules[%d].", i)}
		if e.Kind() != rawjson.Object {
			b.bad(fmt.Sprintf("schedules[%d]", i), "must be an object")
			continue
		}
		item.only(fields...)
		item.ofProject(slug)
		in.Schedules = append(in.Schedules, item.definition())
		if b.items = append(b.items, item.items...); len(b.items) > 50 {
			break
		}
	}
	return in
}

// declared tells the published clients' bodies from ours. `z4j-scheduler import` sends nothing but the list, and names the
// project in each entry.
func (b *body) declared() bool {
	if b.has("mode") || b.has("source_filter") || b.has("project_slug") {
		return true
	}
	for _, e := range b.root.Get("schedules").Each() {
		if e.Has("project_slug") {
			return b.root.Len() == 1
		}
	}
	return false
}

func (b *body) declaredMode(in *schedule.Import) {
	filter := optional.Value(b.text("source_filter"))
	if filter != "" && in.Source != "" && filter != in.Source {
		b.bad("source_filter", "must be the same as source")
	}
	in.Source = cmp.Or(filter, in.Source)
	switch optional.Value(b.text("mode")) {
	case "", "upsert":
		if in.Prune {
			b.bad("prune", "needs the mode replace_for_source")
		}
	case "replace_for_source":
		if in.Prune = true; in.Source == "" {
			b.bad("source_filter", "is required with the mode replace_for_source")
		}
	default:
		b.bad("mode", "must be upsert or replace_for_source")
	}
}

// ofProject refuses what was written for another project than that of the path.
func (b *body) ofProject(slug string) {
	if named := b.text("project_slug"); named != nil && *named != slug {
		b.bad("project_slug", "must be %s, the project of the path", slug)
	}
}
