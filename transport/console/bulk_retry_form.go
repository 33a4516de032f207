package console

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

// retryMatchingForm retries the tasks that the URL's filters match, or those that were ticked.
func retryMatchingForm(v *visit) (*form, error) {
	chosen := v.chosenTaskFilters()
	back := withQuery(v.projectURL("tasks"), chosen)
	chosen.Del("undone")                                                             // a bulk retry skips the other tasks by itself
	if (v.Form.Has("selected") || chosen.Has("bulk_retry")) && !v.Form.Has("task") { // that filter would be ignored
		return &form{Title: "No tasks selected", Text: []string{"Tick the tasks that you want to retry."}, Cancel: back}, nil
	}
	about := describeTaskFilter(inAPIWords(v.Form).Get)
	if v.Form.Has("task") {
		about = "Selected tasks"
	}
	return v.bulkRetryForm(chosen, about, back)
}

func retryFailureForm(v *visit, g shape.Failure) (*form, error) {
	chosen, about := v.tasksOfFailure(g.ID), failureTitle(g)
	if chosen.Has("time") {
		about += ", in the selected period"
	}
	return v.bulkRetryForm(chosen, about, v.keepPeriod(v.projectURL("failures", g.ID)))
}

func retryFailedAgainForm(v *visit) (*form, error) {
	var b shape.BulkRetry
	if err := v.get(v.api("bulk-retry-requests", v.PathValue("id")), &b); err != nil {
		return nil, err
	}
	return v.bulkRetryForm(url.Values{"failed_again_in": {b.ID}}, aboutFailedAgain(b.ID), v.projectURL("bulk-retries", b.ID))
}

func aboutFailedAgain(bulkRetryID string) string {
	return "Tasks that failed again in bulk retry " + short(bulkRetryID)
}

// bulkRetryForm counts first. The form carries the count and its moment, so what fails while it is open is not retried, and the API
// refuses any other number than the one on the button.
func (v *visit) bulkRetryForm(chosen url.Values, about, back string) (*form, error) {
	route := v.api("bulk-retry-requests")
	if err := v.need(http.MethodPost, route); err != nil {
		return nil, err
	}
	counted, err := time.Parse(time.RFC3339Nano, v.PostForm.Get("counted_at"))
	if err != nil {
		counted = v.c.Clock.Now().UTC().Truncate(time.Microsecond).Add(time.Microsecond)
	}
	chosen.Set("state", cmp.Or(chosen.Get("state"), task.Failure))
	chosen = inAPIWords(chosen)
	if engine := v.URL.Query().Get("engine"); engine != "" {
		chosen.Set("engine", engine)
	}
	body := shape.NewBulkRetry{Filter: v.bulkRetryFilter(chosen, counted), Max: bulkretry.MaxTasks, DryRun: true}
	body.SkipRetried = new(true)
	if v.includesDoubtful() {
		body.SkipUnconfirmed = new(false)
	}
	var plan shape.BulkPlan
	if err := v.call(http.MethodPost, route, body, &plan); err != nil {
		return v.cannotRetryInBulk(err, back)
	}
	f := &form{Title: "Nothing to retry", Text: bulkPlanText(plan, about), Cancel: back, Alternative: v.includeDoubtfulLink(plan)}
	f.Warnings = slices.DeleteFunc([]string{plan.ArgumentsWarning, plan.Warning}, func(text string) bool { return text == "" })
	if plan.Count == 0 {
		if f.Alternative != nil {
			f.Title = "These tasks may have been retried"
			f.Text[0] = about + ": check your application’s records before you retry them."
		}
		return f, nil
	}
	f.Verb = "Retry " + count(plan.Count, "task")
	f.Title, f.CLI = f.Verb+"?", v.bulkRetryCLI(chosen, plan)
	if f.Fields, err = v.bulkRetryFields(plan, counted); err != nil {
		return nil, err
	}
	f.Do = func() (*page, error) {
		if now := strconv.Itoa(plan.Count); v.PostForm.Get("count") != now {
			v.PostForm.Set("count", now) // the form comes back as it was sent
			return nil, fault.New(fault.Conflict, "the number of tasks has changed, so nothing was retried. Please confirm again")
		}
		body.DryRun, body.ConfirmCount, body.IdempotencyKey = false, &plan.Count, v.requestID()
		body.RecordedArguments, body.AgentID = v.value("recorded_arguments") != "", shape.UUID(v.value("agent_id"))
		var b shape.BulkRetry
		err := v.call(http.MethodPost, route, body, &b)
		return goTo(v.projectURL("bulk-retries", b.ID)), err
	}
	return f, nil
}

func (v *visit) includesDoubtful() bool { return v.URL.Query().Get("skip_unconfirmed") == "false" }

// includeDoubtfulLink leads to the same dialog with the tasks that may have been retried; nil if it skips none.
func (v *visit) includeDoubtfulLink(plan shape.BulkPlan) *link {
	n := 0
	for _, group := range plan.Skipped {
		if retry.State(group.Reason).InDoubt() {
			n += group.Count
		}
	}
	if n == 0 {
		return nil
	}
	q := v.URL.Query()
	q.Set("skip_unconfirmed", "false")
	return &link{Label: "Include " + count(n, "task") + " that may run twice…", URL: withQuery(v.here(), q)}
}

func (v *visit) bulkRetryFilter(chosen url.Values, counted time.Time) shape.BulkRetryFilter {
	at := func(name string) shape.Timestamp {
		if ago, err := input.Duration(chosen.Get(name)); err == nil {
			return shape.At(counted.Add(-ago))
		}
		return shape.Timestamp(chosen.Get(name))
	}
	return shape.BulkRetryFilter{TaskIDs: v.Form["task"], UpdatedBefore: shape.At(counted), Worker: chosen.Get("worker"), Words: chosen.Get("words"),
		Priority: chosen.Get("priority"), Search: chosen.Get("search"), Containing: chosen.Get("containing"), Failure: shape.UUID(chosen.Get("failure")),
		Time: chosen.Get("time"), FailedAgainIn: shape.UUID(chosen.Get("failed_again_in")),
		RetryFilter: shape.RetryFilter{Engine: chosen.Get("engine"), State: chosen.Get("state"), Queue: chosen.Get("queue"),
			Name: chosen.Get("name"), Since: at("since"), Until: at("until")}}
}

func (v *visit) bulkRetryFields(plan shape.BulkPlan, counted time.Time) ([]field, error) {
	fields := []field{{Name: "count", Kind: "hidden", Value: strconv.Itoa(plan.Count)},
		{Name: "counted_at", Kind: "hidden", Value: counted.Format(time.RFC3339Nano)}}
	first := plan.Tasks[0]
	if first.Engine == "celery" && plan.Caveat != "" { // some are rebuilt
		fields = append(fields, recordedArgumentsField())
	}
	agents, err := v.agentsFor(first.Engine, first.TaskID, "retry_task")
	if err != nil && !fault.Is(err, fault.Forbidden) {
		return nil, err
	}
	if len(agents) > 1 {
		choice := agentChoice(agents)
		choice.Options = slices.Insert(choice.Options, 0, option{Label: "Any that is online"})
		fields = append(fields, choice)
	}
	return fields, nil
}

func (v *visit) bulkRetryCLI(chosen url.Values, plan shape.BulkPlan) string {
	const fewIDs = 5 // more would bury the dialog
	if len(v.Form["task"]) > fewIDs {
		return ""
	}
	if state := chosen.Get("state"); state == task.Orphaned {
		chosen = maps.Clone(chosen)
		chosen.Set("state", task.FilterWord(state))
	}
	line := append([]any{"bulk-retries", "start"}, taskFilterFlags(chosen)...)
	if id := chosen.Get("failed_again_in"); id != "" {
		line = append(line, "--failed-again-in", short(id))
	}
	if v.includesDoubtful() {
		line = append(line, "--skip-unconfirmed=false")
	}
	for _, id := range v.Form["task"] {
		line = append(line, "--task-id", id)
	}
	if plan.Count > bulkretry.DefaultMax {
		line = append(line, "--max", plan.Count)
	}
	return v.cli(line...)
}

func bulkPlanText(plan shape.BulkPlan, about string) []string {
	text := []string{about + ": each task is queued again and runs from the start. You can pause or cancel on the next page."}
	switch plan.Count {
	case 0:
		text[0] = about + ": no task is left to retry."
	case 1:
		text[0] = about + ": the task is queued again and runs from the start."
	}
	if plan.Steps > 0 {
		text = append(text, retry.StepsWarning(plan.Steps, plan.LikelySteps))
	} else if plan.Caveat != "" {
		text = append(text, sentence(plan.Caveat))
	}
	if plan.More {
		text = append(text, "These are the oldest: "+bulkretry.BeyondMaxText(plan.BeyondMax)+". Retry again for the rest.")
	}
	for _, group := range plan.Skipped {
		text = append(text, "Skipping "+group.Summary+".")
	}
	if plan.Unconfirmed > 0 {
		text = append(text, "An earlier retry of "+count(plan.Unconfirmed, "task")+" was never confirmed. Where it did go through, the task runs twice.")
	}
	if plan.WaitingFor != nil {
		text = append(text, sentence(plan.WaitingFor)+" The retry waits for a worker to connect.")
	}
	return text
}

// cannotRetryInBulk turns a refused count into the next step.
func (v *visit) cannotRetryInBulk(err error, back string) (*form, error) {
	details := fault.Details(err)
	engines, mixed := details["engines"].([]string)
	switch {
	case details["error"] == "override_arguments_required" && engine.Of(plain(details["engine"])).Retry == engine.NoRetry:
		return &form{Title: "These tasks cannot be retried", Cancel: back, Text: []string{sentence(fault.Message(err))}}, nil
	case details["error"] == "override_arguments_required":
		return &form{Title: "Retry these tasks one by one", Cancel: back, Text: []string{"The agent of " + plain(details["engine"]) +
			" cannot look up a task’s arguments. Open a task and choose Retry to enter them."}}, nil
	case mixed && v.Form.Has("task"):
		return &form{Title: "Select tasks of one engine", Cancel: back,
			Text: []string{"You selected tasks of " + strings.Join(engines, " and ") + ", which have to be retried separately."}}, nil
	case mixed:
		return &form{Title: "Retry the tasks of which engine?", Cancel: back, Verb: "Continue",
			Fields: []field{{Name: "engine", Label: "Engine", Kind: "radio", Value: engines[0], Options: options(engines...)}},
			Do: func() (*page, error) {
				q := v.URL.Query()
				q.Set("engine", v.value("engine"))
				return goTo(withQuery(v.here(), q)), nil
			}}, nil
	}
	return nil, err
}

// describeTaskFilter is "Failed tasks named mail.send in queue mail".
func describeTaskFilter(value func(name string) string) string {
	text := "Failed tasks"
	switch state := value("state"); state {
	case "", task.Failure:
	case task.AllLost:
		text = "Lost tasks (also those whose outcome is unknown)"
	case task.Lost, task.Orphaned:
		text = "Lost tasks (" + task.LossReason(state) + ")"
	default:
		text = "Tasks in state " + state
	}
	if group := value("failure"); group != "" {
		text = "Tasks of failure " + short(group)
	}
	for _, part := range [][2]string{{"engine", "of"}, {"name", "named"}, {"search", "matching"}, {"containing", "containing"},
		{"words", "with the words"}, {"queue", "in queue"}, {"worker", "on"},
		{"priority", "with priority"}, {"since", "since"}, {"until", "before"}} {
		if s := value(part[0]); s != "" {
			text += " " + part[1] + " " + clip(80, s)
		}
	}
	switch value("time") {
	case task.TimeActivity:
		text += ", by time of activity"
	case task.TimeFinished:
		text += ", by finish time"
	}
	return text
}
