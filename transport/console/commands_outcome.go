package console

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"signalbox/appliance/agent/command"
	"signalbox/transport/api/shape"
)

// commandOutcome is what became of the task that a command was to queue. The command completes as soon as the task is queued,
// but people want to know whether the task worked.
type commandOutcome struct {
	Tone, Icon, Text, Detail string
	Actions                  []action
	TaskURL                  string // "" until a worker has reported the task
}

// reportedTask returns nil for a task that is not known, or that the visitor may not read.
func (v *visit) reportedTask(engine, taskID string) (t *shape.Task, err error) {
	if engine != "" && taskID != "" {
		err = v.getIfAllowed(v.api("tasks", engine, taskID), &t)
	}
	return t, err
}

// commandOutcome is nil where the command's explanation says it all.
func (v *visit) commandOutcome(c commandRow) (*commandOutcome, error) {
	switch {
	case c.Action == "retry_task" && c.Status == "failed":
		return v.refusedRetry(c)
	case c.Status != "completed":
		return nil, nil
	case c.Action == "retry_task", c.Action == "requeue_dead_letter":
		return v.queuedTask(c, "The retry")
	case c.Action == "submit_task", c.Action == "schedule.fire":
		return v.queuedTask(c, "The task")
	}
	return nil, nil
}

func (v *visit) queuedTask(c commandRow, subject string) (*commandOutcome, error) {
	var result struct {
		Engine    string `json:"engine"`
		TaskID    string `json:"task_id"`
		NewTaskID string `json:"new_task_id"`
	}
	_ = json.Unmarshal(c.Result, &result) // agents may answer with anything
	id := cmp.Or(result.NewTaskID, result.TaskID, c.TaskID)
	if id == "" {
		return nil, nil
	}
	return v.taskOutcome(c, cmp.Or(c.Engine, result.Engine), id, subject)
}

func (v *visit) taskOutcome(c commandRow, engine, id, subject string) (*commandOutcome, error) {
	o := &commandOutcome{Tone: "runs", Icon: "hourglass", Text: subject + " was queued.", Detail: "There is no report on it from a worker."}
	t, err := v.reportedTask(engine, id)
	if t == nil {
		return o, err
	}
	o.TaskURL = v.projectURL("tasks", t.Engine, t.TaskID)
	o.Actions = []action{{Label: "View task", URL: o.TaskURL, Link: true, Tone: "primary"}}
	switch {
	case id == c.TaskID && t.FinishedAt != nil && t.FinishedAt.Std().Before(c.IssuedAt.Std()):
		// Some engines retry under the same id, and the task shows its old end until it has a new one.
		o.Detail = "It has not finished yet."
	case t.State == "success":
		o.Tone, o.Icon, o.Text, o.Detail = "good", "circle-check", subject+" succeeded.", ""
		if t.RuntimeMS != nil {
			o.Detail = t.Name + " ran for " + millis(t.RuntimeMS) + "."
		}
		return o, v.offerResolve(o, c)
	case t.State == "failure":
		o.Tone, o.Icon, o.Text, o.Detail = "bad", "triangle-alert", subject+" ran and failed.", firstLine(t.Exception)
	case t.State == "revoked":
		o.Tone, o.Icon, o.Text, o.Detail = "muted", "x", subject+" was cancelled.", ""
	case t.State == "started":
		o.Icon, o.Text, o.Detail = "play", subject+" is running.", ""
	default:
		o.Detail = "It is waiting to start."
	}
	return o, nil
}

// offerResolve adds the step after a retry that worked: the failure stays on Now until somebody resolves it.
func (v *visit) offerResolve(o *commandOutcome, c commandRow) error {
	if c.TaskID == "" {
		return nil
	}
	var related shape.TaskRelated
	if err := v.getIfAllowed(v.api("tasks", c.Engine, c.TaskID, "related"), &related); err != nil || related.FailureID == nil {
		return err
	}
	var group struct{ State string }
	err := v.getIfAllowed(v.api("failures", related.FailureID), &group)
	if group.State == "open" && v.may(http.MethodPost, v.api("failures", related.FailureID, "resolve")) {
		o.Actions = append(o.Actions, action{Label: "Resolve the failure", URL: v.projectURL("failures", related.FailureID, "resolve"), Post: true})
	}
	return err
}

// refusedRetry follows the second command that the server sends when an engine has not kept the arguments.
func (v *visit) refusedRetry(c commandRow) (*commandOutcome, error) {
	o := &commandOutcome{Tone: "bad", Icon: "triangle-alert", Text: "The agent could not retry the task.", Detail: plain(c.Error)}
	var related *shape.TaskRelated
	if err := v.getIfAllowed(v.api("tasks", c.Engine, c.TaskID, "related"), &related); related == nil {
		return o, err
	}
	o.Actions = []action{{Label: "Back to the task", URL: v.projectURL("tasks", c.Engine, c.TaskID), Link: true}}
	// The second command is issued in the transaction that ends the first. Retries come newest first.
	i := slices.IndexFunc(related.Retries, func(r *shape.TaskRetry) bool { return r.CommandID == c.ID }) - 1
	if i < 0 || !command.LacksArguments(o.Detail) || !related.Retries[i].IssuedAt.Std().Equal(c.CompletedAt.Std()) {
		return o, nil
	}
	var second shape.Command
	if err := v.get(v.api("commands", related.Retries[i].CommandID), &second); err != nil {
		return nil, err
	}
	o, err := v.commandOutcome(newCommandRow(second, nil))
	if o == nil {
		o = &commandOutcome{Tone: tone(second.Status), Icon: "info", Text: "The retry is on its way."}
		if second.Terminal() {
			o.Text = "The agent did not confirm the retry."
		}
	}
	o.Detail = sentence(o.Detail) + " The engine had not kept the arguments, so a second command sent the ones that Signalbox recorded."
	o.Actions = append(o.Actions, action{Label: "View second command", URL: v.projectURL("commands", second.ID), Link: true})
	return o, err
}
