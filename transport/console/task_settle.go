package console

import (
	"net/http"

	"signalbox/appliance/agent/task"
	"signalbox/transport/api/shape"
)

// settleActions need no agent.
func (v *visit) settleActions(view *taskView) []action {
	hasFailed := view.State == task.Failure || view.State == task.Unknown || view.Expired || view.LostAt != nil || view.Orphaned
	switch {
	case !v.may(http.MethodPost, v.api("tasks", view.Engine, view.TaskID, "settle")):
	case view.Settled:
		return []action{{Label: "Unsettle", URL: v.here() + "/unsettle", Post: true}}
	case hasFailed:
		return []action{{Label: "Mark as settled", Icon: "circle-check", URL: v.here() + "/settle", Post: true}}
	}
	return nil
}

func settleTask(verb, undo string) handler {
	return func(v *visit) (*page, error) {
		var t shape.Task
		if err := v.call(http.MethodPost, v.api("tasks", v.PathValue("engine"), v.PathValue("task_id"), verb), nil, &t); err != nil {
			return nil, err
		}
		return done(v.projectURL("tasks", t.Engine, t.TaskID), "The task is "+verb+"d.").withUndo(v.projectURL("tasks", t.Engine, t.TaskID, undo)), nil
	}
}
