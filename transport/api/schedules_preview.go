package api

import (
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/schedule"
	"signalbox/transport/api/shape"
)

// Runs in a preview, and the longest text that is read; the schedule's own rules are stricter.
const (
	previewRuns    = 5
	maxPreviewRuns = 100
	maxTimingText  = 4096
)

func (a *API) previewSchedule(w http.ResponseWriter, c *call) error {
	q := c.query()
	d := schedule.Definition{Kind: schedule.Kind(q.text("kind", maxTimingText)), Expression: q.text("expression", maxTimingText),
		Timezone: q.text("timezone", maxTimingText),
		DayRule:  schedule.DayRule(q.oneOf("day_rule", string(schedule.EitherDay), string(schedule.BothDays)))}
	id, limit := q.id("schedule_id"), q.number("limit", previewRuns, maxPreviewRuns)
	if err := q.err(); err != nil {
		return err
	}
	var stored *schedule.Schedule
	if id != uuid.Nil {
		s, _, err := a.Schedules.Get(c.Context(), c.project.No, id)
		if err != nil {
			return err
		}
		stored = &s.Schedule
	}
	p, err := schedule.PreviewTiming(d, stored, a.opts.Clock.Now(), limit)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.SchedulePreview{Timezone: p.Timezone, Notes: p.Notes.Texts(), MarkedNotes: p.Notes,
		Runs: each(p.Runs, func(at *time.Time) shape.Time { return shape.Time(*at) })})
}
