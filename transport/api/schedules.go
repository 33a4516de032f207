package api

import (
	"cmp"
	"encoding/base64"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// schedulesBase is where the routes of schedules begin, below Prefix.
const schedulesBase = "/projects/{slug}/schedules"

// scheduleBodyLimit is what releases have accepted on every route of schedules.
const scheduleBodyLimit = 4 << 20

func scheduleRoutes() []route {
	const external = " For another scheduler's schedule, this sends a command and waits 15 s: 202 with `command_id` and `pending` " +
		"without a response, 409 if no online agent lists the scheduler, 422 if it lacks the action, 502 if it fails. 409 if an agent reports the schedule."
	return section{title: "Schedules", resource: "schedules", readers: access.Viewer, writers: access.Operator}.of(
		route{at: "GET /projects/{slug}/schedules", id: "listSchedules",
			op: withQuery[shape.SchedulesQuery, shape.Page[shape.Schedule]]((*API).listSchedules), about: "List schedules by name."},
		route{at: "GET /projects/{slug}/schedules/{id:uuid}", id: "getSchedule", op: noInput[shape.ScheduleDetail]((*API).getSchedule),
			about: "Get a schedule with its missed slots."},
		route{at: "GET /projects/{slug}/schedules:preview", id: "previewSchedule", also: []int{409},
			op:    withQuery[shape.SchedulePreviewQuery, shape.SchedulePreview]((*API).previewSchedule),
			about: "Preview the next runs of a timing. It is validated as if it were saved now; 409 for another scheduler's schedule."},
		route{at: "POST /projects/{slug}/schedules", id: "createSchedule", status: 201, minBodyLimit: scheduleBodyLimit,
			op:    withBody[shape.NewSchedule, shape.WrittenSchedule]((*API).createSchedule),
			about: "Create a schedule. 409 if the name is taken."},
		route{at: "PATCH /projects/{slug}/schedules/{id:uuid}", id: "updateSchedule", also: []int{202, 502}, minBodyLimit: scheduleBodyLimit,
			op: withBody[deferred[shape.SchedulePatch], shape.WrittenSchedule]((*API).patchSchedule),
			about: "Update a schedule. Null clears `queue`, `external_id` and `source_hash`. Slots count from now if the timing changes " +
				"or the schedule is enabled. `is_enabled` works like enable and disable. 409 if an agent reports the schedule."},
		route{at: "DELETE /projects/{slug}/schedules/{id:uuid}", id: "deleteSchedule", status: 204, also: []int{202, 502},
			op:    withQuery[shape.DeleteScheduleQuery, shape.Asked]((*API).deleteSchedule),
			about: "Delete a schedule and its runs." + external},
		route{at: "POST /projects/{slug}/schedules/{id:uuid}/enable", id: "enableSchedule", also: []int{202, 502},
			op: noInput[shape.WrittenSchedule]((*API).enableSchedule), about: "Enable a schedule." + external},
		route{at: "POST /projects/{slug}/schedules/{id:uuid}/disable", id: "disableSchedule", also: []int{202, 502},
			op:    withQuery[shape.DisableScheduleQuery, shape.WrittenSchedule]((*API).disableSchedule),
			about: "Disable a schedule." + external},
		route{at: "POST /projects/{slug}/schedules/{id:uuid}/trigger", id: "triggerSchedule", also: []int{202, 429, 502},
			bodyOptional: true, minBodyLimit: scheduleBodyLimit,
			op: withBody[shape.ScheduleTrigger, shape.TriggeredSchedule]((*API).triggerSchedule),
			about: "Run a schedule now. 409 if it is disabled, or if `fire_id` belongs to another schedule or to a slot; 429 too soon " +
				"after the previous trigger." + external},
		route{at: "POST /projects/{slug}/schedules:import", id: "importSchedules",
			op: withBody[deferred[shape.ScheduleImport], shape.Imported]((*API).importSchedules),
			about: "Import schedules. All or nothing; 409 for a schedule of another source without `adopt`. If `prune` would delete more" +
				" than half of the source's schedules, `confirm_count` must be that number (422 with `count`). In the form that z4j " +
				"clients send, each schedule fails on its own (see `errors`), and the kind `one_shot` means `clocked`."},
		route{at: "POST /projects/{slug}/schedules:diff", id: "diffSchedules", readOnly: true, also: []int{409},
			op:    withBody[deferred[shape.ScheduleImport], shape.ImportDiff]((*API).diffSchedules),
			about: "Show what an import of schedules would change."},
		route{at: "POST /projects/{slug}/schedules:resync", id: "resyncSchedules", status: 202,
			op:    noInput[shape.Resync]((*API).resyncSchedules),
			about: "Ask every online agent for the schedules of its scheduler adapters."},
	)
}

// applyScheduleFields copies the fields that a request has set, for create, update, import and preview.
func applyScheduleFields(s *schedule.Spec, b shape.ScheduleBasics, o shape.ScheduleOptions) {
	copyText(&s.Name, b.Name)
	copyText(&s.Engine, b.Engine)
	copyText(&s.Kind, b.Kind)
	copyText(&s.Expression, b.Expression)
	copyText(&s.TaskName, b.TaskName)
	copyText(&s.Timezone, o.Timezone)
	copyText(&s.DayRule, o.DayRule)
	copyText(&s.Priority, o.Priority)
	copyText(&s.CatchUp, o.CatchUp)
	copyText(&s.Source, o.Source)
	copyNullable(&s.Queue, o.Queue)
	copyNullable(&s.ExternalID, o.ExternalID)
	copyNullable(&s.SourceHash, o.SourceHash)
	if o.Args != nil {
		s.Args = o.Args
	}
	if o.Kwargs != nil {
		s.Kwargs = o.Kwargs
	}
}

func copyText[T ~string](to *T, given *string) {
	if given != nil {
		*to = T(*given)
	}
}

func copyNullable[T any](to **T, given bind.Nullable[T]) {
	if given.Set {
		*to = given.Value
	}
}

func showSchedule(s *schedule.Shown) shape.Schedule {
	out := shape.Schedule{ID: s.ID.String(), ProjectID: s.ProjectID.String(), Engine: s.Engine, Scheduler: s.Scheduler, Name: s.Name,
		TaskName: s.TaskName, Kind: string(s.Kind), Expression: s.Expression, Timezone: s.Timezone, Queue: s.Queue, Priority: s.Priority,
		Args: raw(s.Args), Kwargs: raw(s.Kwargs), IsEnabled: s.IsEnabled, LastRunAt: maybe(s.LastRunAt), NextRunAt: maybe(s.NextRunAt),
		TotalRuns: s.TotalRuns, ExternalID: s.ExternalID, CatchUp: string(s.CatchUp), Source: s.Source, SourceHash: s.SourceHash,
		ConsecutiveFailures: s.ConsecutiveFailures, SkippedSlots24h: s.SkippedSlots24h, DisabledReason: s.DisabledReason,
		CreatedAt: shape.Time(s.CreatedAt), UpdatedAt: shape.Time(s.UpdatedAt), DayRule: string(s.DayRule),
		ReportedBy: maybeID(s.ReportedBy), LastTaskState: s.LastTaskState, LastTaskLost: s.LastTaskLost, OverdueSince: maybe(s.OverdueAt)}
	if s.OnlyExpects() {
		out.LastRunAt = maybe(s.SeenAt)
	}
	if !s.Ours() {
		out.ExpectedBy = maybe(s.DueAt)
		out.Unmonitored = s.IsEnabled && s.Unmonitored(s.At)
	}
	return out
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
	name, hexID, _ := strings.CutLast(text, "|")
	if name == "" || len(hexID) != 32 {
		return "", uuid.Nil
	}
	id, err := uuid.Parse(hexID)
	if err != nil {
		return "", uuid.Nil
	}
	return name, id
}

func (a *API) listSchedules(c *call, q shape.SchedulesQuery) (shape.Page[shape.Schedule], error) {
	f := schedule.Filter{Engine: q.Engine, Scheduler: q.Scheduler, Source: q.Source, Enabled: q.Enabled}
	page := schedule.Page{Limit: a.pageOf(q.PageQuery).Limit}
	page.AfterName, page.AfterID = decodeScheduleCursor(q.Cursor)
	rows, err := search(c.Context(), a.lane, func() ([]schedule.Shown, error) {
		return a.Schedules.List(c.Context(), c.project.No, f, page)
	})
	out := shape.Page[shape.Schedule]{Items: each(rows, showSchedule)}
	if len(rows) == page.Limit {
		out.NextCursor = new(encodeScheduleCursor(&rows[len(rows)-1]))
	}
	return out, err
}

func (a *API) getSchedule(c *call) (out shape.ScheduleDetail, err error) {
	s, misfires, err := a.Schedules.Get(c.Context(), c.project.No, c.id("id"))
	if err != nil {
		return out, err
	}
	out = shape.ScheduleDetail{Schedule: showSchedule(&s), Notes: s.Notes(s.At).Texts(), Misfires: each(misfires, showMisfire)}
	explained, err := a.Fires.ExplainSchedule(c.Context(), c.project.No, s.ID)
	if explained.Unconfirmed != "" {
		out.Warnings = []string{explained.Unconfirmed}
	}
	return out, err
}

const previewRuns = 5

func (a *API) previewSchedule(c *call, q shape.SchedulePreviewQuery) (out shape.SchedulePreview, err error) {
	var timing schedule.Spec
	applyScheduleFields(&timing, shape.ScheduleBasics{Kind: q.Kind, Expression: q.Expression},
		shape.ScheduleOptions{Timezone: q.Timezone, DayRule: q.DayRule})
	var stored *schedule.Schedule
	if id := q.ScheduleID.ID(); id != uuid.Nil {
		s, _, err := a.Schedules.Get(c.Context(), c.project.No, id)
		if err != nil {
			return out, err
		}
		stored = &s.Schedule
	}
	p, err := schedule.PreviewTiming(timing, stored, a.opts.Clock.Now(), cmp.Or(optional.Value(q.Limit), previewRuns))
	return shape.SchedulePreview{Timezone: p.Timezone, Notes: p.Notes.Texts(), MarkedNotes: p.Notes,
		Runs: each(p.Runs, func(at *time.Time) shape.Time { return shape.Time(*at) })}, err
}
