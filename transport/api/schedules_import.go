package api

import (
	"cmp"
	"slices"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func (a *API) importSchedules(c *call, _ deferred[shape.ScheduleImport]) (out shape.Imported, err error) {
	set, err := c.scheduleSet()
	if err != nil {
		return out, err
	}
	changes, err := a.Schedules.Apply(c.Context(), c.who, c.project, set)
	if err != nil {
		return out, err
	}
	out = a.showImport(c, changes)
	// The published clients show neither warnings nor notes, and at an application's start no errors either.
	if said := slices.Concat(out.Warnings, out.Notes); set.Declared && (out.Failed > 0 || len(said) > 0 && out.Inserted+out.Updated > 0) {
		a.opts.Log.Warn().Str("project", c.project.Slug).Strs("remarks", said).Interface("errors", out.Errors).
			Msg("declared schedules have errors or warnings")
	}
	return out, nil
}

func (a *API) diffSchedules(c *call, _ deferred[shape.ScheduleImport]) (out shape.ImportDiff, err error) {
	set, err := c.scheduleSet()
	if err != nil {
		return out, err
	}
	changes, err := a.Schedules.Diff(c.Context(), c.project, set)
	if err != nil {
		return out, err
	}
	shown := a.showImport(c, changes)
	return shape.ImportDiff{Import: shown.Import, Insert: shown.Inserted, Update: shown.Updated, Delete: shown.Deleted}, nil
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
	for i := range changes {
		ch := &changes[i]
		runs := shape.WrittenSchedule{WaitingRuns: ch.OpenRuns.Waiting, SentRuns: ch.OpenRuns.Sent, WithdrawnRuns: ch.OpenRuns.Withdrawn}
		for _, warning := range append(runs.RunWarnings(), howToStopRuns(c.project.Slug, &ch.Schedule, ch.OpenRuns)...) {
			out.Warnings = append(out.Warnings, ch.Name+": "+warning)
		}
	}
	return out
}

// scheduleSet decodes an import. Its entries are bound one by one, because the form of the request decides which fields they have.
func (c *call) scheduleSet() (schedule.Import, error) {
	var in shape.RawScheduleImport
	checks := c.decode(inBody, &in)
	set := schedule.Import{Source: in.Source, Prune: in.Prune, Adopt: in.Adopt, ConfirmCount: in.ConfirmCount}
	checkProject := func(field, slug string) {
		if slug != c.project.Slug {
			checks.Bad(field, "must be %s, the project of the path", c.project.Slug)
		}
	}
	checks.withParsed(in.Schedules, func(list rawjson.Value) {
		if set.Declared = isZ4JImport(checks, list); set.Declared {
			applyZ4JMode(checks, in.ScheduleImportOptions, &set)
		}
		if in.ProjectSlug != nil {
			checkProject("project_slug", *in.ProjectSlug)
		}
		for name, item := range checks.entries("schedules", list, schedule.MaxImport) {
			if !checks.requireObject(name, item) {
				continue
			}
			if item.Has("project_slug") && !set.Declared {
				checks.Bad(name+".project_slug", "is not a field of this request")
			}
			if slug, ok := item.Get("project_slug").Str(); ok {
				checkProject(name+".project_slug", slug)
			}
			var entry shape.ImportedSchedule
			checks.addNested(name, bind.Body(item, &entry, false))
			set.Schedules = append(set.Schedules, scheduleDefinition(entry.NewSchedule))
		}
	})
	return set, checks.err()
}

// isZ4JImport recognises the published clients. `z4j-scheduler import` sends only the list, and names the project in each entry.
func isZ4JImport(body *checks, list rawjson.Value) bool {
	if body.Has("mode") || body.Has("source_filter") || body.Has("project_slug") {
		return true
	}
	for _, item := range list.Each() {
		if item.Has("project_slug") {
			return len(body.Given) == 1
		}
	}
	return false
}

func applyZ4JMode(checks *checks, in shape.ScheduleImportOptions, set *schedule.Import) {
	if in.SourceFilter != "" && in.Source != "" && in.SourceFilter != in.Source {
		checks.Bad("source_filter", "must be the same as source")
	}
	set.Source = cmp.Or(in.SourceFilter, in.Source)
	switch in.Mode {
	case "", "upsert":
		if in.Prune {
			checks.Bad("prune", "needs the mode replace_for_source")
		}
	case "replace_for_source":
		if set.Prune = true; set.Source == "" {
			checks.Bad("source_filter", "is required with the mode replace_for_source")
		}
	default:
		checks.Bad("mode", "must be upsert or replace_for_source")
	}
}
