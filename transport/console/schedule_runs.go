package console

import (
	"cmp"

	"signalbox/appliance/agent/task"
	"signalbox/transport/api/shape"
)

// runState is what pages call the status of a fire or, once a worker has reported it, the state of its task.
type runState struct{ status, Word string }

func (s runState) Tone() string { return tone(s.Word) }

var runStates = []runState{{"acked_success", "submitted"}, {"buffered", "waiting"}, {"delivered", "sent to agent"},
	{"acked_failed", "not submitted"}, {"failed", "not sent"}, {"buffer_expired", "expired"}}

var taskOutcomes = map[string]string{task.Success: "succeeded", task.Failure: "failed", task.Started: "running", task.Received: "queued",
	task.Pending: "queued", task.Revoked: "cancelled"}

// scheduleRun is a fire in a list.
type scheduleRun struct{ shape.Fire }

func (r scheduleRun) State() runState {
	switch {
	case r.Unconfirmed && r.TaskID != nil:
		return runState{Word: "probably submitted"}
	case r.TaskLost:
		return runState{Word: task.Lost}
	case r.TaskExpired:
		return runState{Word: "expired"}
	case r.TaskState != nil:
		return runState{Word: cmp.Or(taskOutcomes[*r.TaskState], *r.TaskState)}
	case r.Held:
		return runState{Word: "held"}
	case r.Sent, r.Unconfirmed:
		return runState{Word: "may have run"}
	}
	for _, state := range runStates {
		if state.status == r.Status {
			return state
		}
	}
	return runState{Word: words(r.Status)}
}

// Failure is why the run or its task failed.
func (r scheduleRun) Failure() *string { return cmp.Or(r.ErrorMessage, r.TaskError) }

func (r scheduleRun) Cause() string {
	return map[string]string{"slot": "On schedule", "catch_up": "Catching up", "trigger": "Run manually"}[r.Origin]
}

func runsPage(v *visit) (*page, error) {
	var schedules shape.Page[shape.Named]
	if err := v.get(apiQuery(v.api("schedules"), shape.PageQuery{Limit: pageRows}), &schedules); err != nil {
		return nil, err
	}
	status, of := oneOf("status", "Delivery"), oneOf("schedule_id", cutLabel("Schedule", len(schedules.Items), schedules.NextCursor != nil))
	for _, state := range runStates {
		status.Options = append(status.Options, option{Value: state.status, Label: state.Word})
	}
	for _, s := range schedules.Items {
		of.Options = append(of.Options, option{Value: s.ID, Label: s.Name})
	}
	f := v.filters(of, status, sinceFilter())
	l, err := listOf[scheduleRun](v, v.api("fires"), f.Query)
	if err != nil {
		return nil, err
	}
	data := struct {
		Slug    string
		Filters filters
		List    list[scheduleRun]
	}{v.project.Slug, f, l}
	return &page{View: "schedule-runs", Data: data, Title: "Schedules", Lead: "Every run, and how its task went.",
		Tabs: v.scheduleTabs(), Live: true,
		CLI: v.cliWith("fires list", "schedule", v.value("schedule_id"), "state", v.value("status"), "since", v.value("since"))}, nil
}
