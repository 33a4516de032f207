package console

import (
	"cmp"
	"net/http"

	"signalbox/appliance/agent/schedule"
	"signalbox/transport/api/shape"
)

// expectLink leads to the record that expects the task's name, or to the dialog that makes one; nil without the permission.
func (v *visit) expectLink(t *shape.Task) (*action, error) {
	var records shape.Page[shape.Schedule]
	q := shape.SchedulesQuery{Engine: t.Engine, Scheduler: schedule.External}
	q.Limit = maxExpectedTasks
	if err := v.getIfAllowed(apiQuery(v.api("schedules"), q), &records); err != nil {
		return nil, err
	}
	for _, s := range records.Items {
		if s.TaskName == t.Name {
			return &action{Label: scheduleRow{Schedule: s}.Timing(), URL: v.projectURL("schedules", s.ID), Link: true}, nil
		}
	}
	if !v.may(http.MethodPost, v.api("schedules")) {
		return nil, nil
	}
	return &action{Label: "Expect this task every…", URL: v.here() + "/expect"}, nil
}

// maxExpectedTasks is how many records a task's page looks at. Beyond them the dialog says that the name is taken.
const maxExpectedTasks = 200

func expectTaskForm(v *visit) (*form, error) {
	var t shape.Task
	if err := cmp.Or(v.need(http.MethodPost, v.api("schedules")), v.get(v.api("tasks", v.PathValue("engine"), v.PathValue("task_id")), &t)); err != nil {
		return nil, err
	}
	return &form{Title: "Expect " + clip(80, t.Name), Verb: "Expect this task", Cancel: v.projectURL("tasks", t.Engine, t.TaskID),
		Text:   []string{"You get an alert when no worker has reported a task of this name for this long. Signalbox does not send it."},
		Fields: []field{{Name: "expression", Label: "Every", Value: "1h", Required: true, Help: "Such as 5m, 1h or 2d."}},
		CLI:    v.cli("tasks", "expect", t.Name, "--engine", t.Engine, "--every", "1h"),
		Do: func() (*page, error) {
			var s shape.WrittenSchedule
			if err := v.call(http.MethodPost, v.api("schedules"), shape.ExpectTask(t.Engine, t.Name, v.value("expression")), &s); err != nil {
				return nil, err
			}
			return done(v.projectURL("schedules", s.ID), "Signalbox now expects "+t.Name+"."), nil
		}}, nil
}
