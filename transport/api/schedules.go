package api

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/schedule"
	"signalbox/transport/api/shape"
)

const groupSchedules = "Schedules"

// schedulesBase is where the routes of schedules begin, below Prefix.
const schedulesBase = "/projects/{slug}/schedules"

func scheduleRoutes() []route {
	const (
		fields = "`name`, `engine`, `kind`, `expression`, `task_name`; optional `timezone`, `queue`, `priority`, `args`, `kwargs`, " +
			"`catch_up`, `is_enabled`, `external_id`, `source`, `source_hash`, `day_rule` (either or both)"
		set = "`source`, `schedules` (at most 1000, fields as of POST), `prune`, `adopt`, `confirm_count`; or, as the z4j clients " +
			"send it, `schedules`, `mode` (upsert or replace_for_source), `source_filter`, `project_slug`"
		asks = ". Another scheduler is asked, and its answer awaited for 15 s: 202 with `command_id` and `pending` when none has come, " +
			"409 when no online agent lists it, 422 when it does not offer the action, 502 when it fails"
		alike = ". Of another scheduler: as DELETE"
	)
	write := func(method, path, body, answer string, handle handler) route {
		return route{method: method, path: schedulesBase + path, resource: "schedules", write: true, role: access.Operator,
			handle: handle, doc: doc{group: groupSchedules, body: body, answer: answer}}
	}
	return []route{
		{method: "GET", path: schedulesBase, resource: "schedules", role: access.Viewer, handle: (*API).listSchedules,
			doc: doc{group: groupSchedules, query: "`engine`, `scheduler`, `source`, `enabled`, " + pageQuery,
				answer: "200 list of Schedule, by name"}},
		{method: "GET", path: schedulesBase + "/{id}", resource: "schedules", role: access.Viewer, handle: (*API).getSchedule,
			doc: doc{group: groupSchedules, answer: "200 Schedule, `notes` and `misfires`, at most 20, newest first: `{at, first_slot, last_slot, slots, reason}`"}},
		{method: "GET", path: schedulesBase + ":preview", resource: "schedules", role: access.Viewer, handle: (*API).previewSchedule,
			doc: doc{group: groupSchedules, query: "`kind`, `expression`, `timezone`, `day_rule`; `schedule_id` supplies those left out; `limit` 1..100 (5)",
				answer: "200 `{timezone, runs, notes, marked_notes?}`: the next runs if this timing were saved now; 422 as of POST; 409 for another scheduler's"}},
		write("POST", "", fields+", `scheduler`", "201 Schedule, `notes` on how its cron expression is read, and `warnings`, such as "+
			"that no agent of the project lists its engine or scheduler; 409 for a taken name", (*API).createSchedule),
		write("PATCH", "/{id}", "any of the fields of POST but `scheduler`; null clears `queue`, `external_id`, `source_hash`",
			"200 Schedule and `warnings`, as of POST. Slots count from now when the timing changes or it is enabled", (*API).patchSchedule),
		write("DELETE", "/{id}", "", "204, with its fires; `?forget=true` removes the record here alone"+asks, (*API).deleteSchedule),
		write("POST", "/{id}/enable", "", "200 Schedule and `warnings`"+alike, enableSchedule(true)),
		write("POST", "/{id}/disable", "", "200 Schedule and `warnings`, with `waiting_runs` and `sent_runs` if runs came due already; "+
			"`?withdraw=true` drops those that no agent has acknowledged"+alike,
			enableSchedule(false)),
		write("POST", "/{id}/trigger", "optional `fire_id`: a repeat with it answers with the same fire, at any time",
			"200 Schedule and `fire`: `{fire_id, command_id, buffered, repeated}`, null for another scheduler's, which got a command. 409 for a "+
				"disabled one, and for a `fire_id` that is the id of another schedule's fire or of a slot's; 429 too soon after the one before"+alike,
			(*API).triggerSchedule),
		write("POST", ":import", set, "200 `{changes, warnings, notes, inserted, updated, unchanged, deleted, failed, errors}`: "+
			"`changes` is an array of `{action: create|update|unchanged|delete|fail, name, id, fields}`. "+
			"In the z4j clients' form a schedule fails alone, and `errors` has the reasons by index. Otherwise "+
			"all or nothing; 409 for a schedule of another source unless `adopt`; 422 of `confirm_count`, with `count`, when `prune` would "+
			"delete more than half of the source's schedules and it is not that number", importSchedules(true)),
		{method: "POST", path: schedulesBase + ":diff", resource: "schedules", role: access.Viewer, handle: importSchedules(false),
			doc: doc{group: groupSchedules, body: set, answer: "200 `{changes, warnings, notes, insert, update, unchanged, delete}`: what `:import` would do; " +
				"changes nothing, so the scope is `schedules:read`"}},
		write("POST", ":resync", "", "202 `{agents_dispatched, schedulers_observed}`: every online agent is asked for the schedules of each "+
			"scheduler adapter that it lists", (*API).resyncSchedules),
	}
}

func showSchedule(s *schedule.Shown) shape.Schedule {
	return shape.Schedule{ID: s.ID.String(), ProjectID: s.ProjectID.String(), Engine: s.Engine, Scheduler: s.Scheduler, Name: s.Name,
		TaskName: s.TaskName, Kind: string(s.Kind), Expression: s.Expression, Timezone: s.Timezone, Queue: s.Queue, Priority: s.Priority,
		Args: raw(s.Args), Kwargs: raw(s.Kwargs), IsEnabled: s.IsEnabled, LastRunAt: maybe(s.LastRunAt), NextRunAt: maybe(s.NextRunAt),
		TotalRuns: s.TotalRuns, ExternalID: s.ExternalID, CatchUp: string(s.CatchUp), Source: s.Source, SourceHash: s.SourceHash,
		ConsecutiveFailures: s.ConsecutiveFailures, SkippedSlots24h: s.SkippedSlots24h, DisabledReason: s.DisabledReason,
		CreatedAt: shape.Time(s.CreatedAt), UpdatedAt: shape.Time(s.UpdatedAt), DayRule: string(s.DayRule)}
}

func showMisfire(m *schedule.Misfire) shape.Misfire {
	return shape.Misfire{At: shape.Time(m.At), FirstSlot: shape.Time(m.FirstSlot), LastSlot: shape.Time(m.LastSlot), Slots: m.Slots,
		Reason: string(m.Reason)}
}

// encodeScheduleCursor writes the place of a schedule (agents H.3): base64url of <name>|<uuid hex>.
func encodeScheduleCursor(s *schedule.Shown) string {
	return base64.RawURLEncoding.EncodeToString([]byte(s.Name + "|" + strings.ReplaceAll(s.ID.String(), "-", "")))
}

// maxScheduleCursor bounds what is decoded: a name of 200 characters has 800 bytes at most.
const maxScheduleCursor = 1200

// decodeScheduleCursor reads a cursor, encoded or plain; one that is malformed is the first page.
func decodeScheduleCursor(s string) (name string, id uuid.UUID) {
	if len(s) > maxScheduleCursor {
		return "", uuid.Nil
	}
	text := s
	if b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(s, "=")); err == nil {
		text = string(b)
	}
	at := strings.LastIndexByte(text, '|')
	if at < 1 || len(text)-at-1 != 32 {
		return "", uuid.Nil
	}
	id, err := uuid.Parse(text[at+1:])
	if err != nil {
		return "", uuid.Nil
	}
	return text[:at], id
}

// maxSourceLen is the longest source (agents G.1).
const maxSourceLen = 64

func (a *API) listSchedules(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := schedule.Filter{Engine: q.text("engine", maxEngineLen), Scheduler: q.text("scheduler", maxEngineLen), Source: q.text("source", maxSourceLen)}
	if q.values.Has("enabled") {
		enabled := q.flag("enabled", false)
		f.Enabled = &enabled
	}
	page := schedule.Page{Limit: a.page(q).Limit}
	page.AfterName, page.AfterID = decodeScheduleCursor(q.values.Get("cursor"))
	if err := q.err(); err != nil {
		return err
	}
	rows, err := a.Schedules.List(c.Context(), c.project.No, f, page)
	if err != nil {
		return err
	}
	out := shape.Page[shape.Schedule]{Items: each(rows, showSchedule)}
	if len(rows) == page.Limit {
		next := encodeScheduleCursor(&rows[len(rows)-1])
		out.NextCursor = &next
	}
	return reply(w, c, http.StatusOK, out)
}

func (a *API) getSchedule(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	s, misfires, err := a.Schedules.Get(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.ScheduleDetail{Schedule: showSchedule(&s), Notes: s.Notes(s.At).Texts(),
		Misfires: each(misfires, showMisfire)})
}
