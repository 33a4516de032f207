package console

import (
	"cmp"
	"encoding/json"
	"net/http"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/transport/api/shape"
)

func bulkRetryRoutes() []route {
	const one = "/p/{slug}/bulk-retries/{id}"
	return []route{
		show("/p/{slug}/bulk-retries", bulkRetriesPage),
		dialog("/p/{slug}/bulk-retries/new", retryMatchingForm),
		showOne(one, inProject("command"), bulkRetryPage),
		act(one+"/pause", steerBulkRetry("pause", "Paused. Tasks that are already on their way are still retried.")),
		act(one+"/resume", steerBulkRetry("resume", "Resumed.")),
		dialog(one+"/retry", retryFailedAgainForm),
		dialog(one+"/cancel", cancelBulkRetryForm),
	}
}

// bulkRetryRow is a bulk retry in the words of a page.
type bulkRetryRow struct {
	shape.BulkRetry
	URL, State, About, Failure string
	Outcomes                   retry.OutcomeCounts
}

func (v *visit) bulkRetryRow(b shape.BulkRetry) bulkRetryRow {
	var filter map[string]any
	_ = json.Unmarshal(b.Filter, &filter) // the server's own object
	delete(filter, "since")               // too long for a title
	delete(filter, "until")
	row := bulkRetryRow{b, v.projectURL("bulk-retries", b.ID), "running",
		describeTaskFilter(func(name string) string { return plain(filter[name]) }), plain(filter["failure"]),
		shape.OutcomeCounts[retry.Outcome](b.BulkOutcomes)}
	if filter["task_ids_count"] != nil {
		row.About = "Selected tasks"
	}
	if earlier := plain(filter["failed_again_in"]); earlier != "" {
		row.About = aboutFailedAgain(earlier)
	}
	switch {
	case b.Status == "completed" && b.StillRunning > 0: // the tasks are queued again, but the work is not over
	case b.Status == "completed" && b.Succeeded < b.Total:
		row.State = "incomplete"
	case b.Terminal():
		row.State = b.Status
	case b.PausedAt != nil:
		row.State = "paused"
	case b.WaitingFor != nil:
		row.State = "waiting"
	}
	return row
}

func bulkRetriesPage(v *visit) (*page, error) {
	f := v.filters(field{Name: "open", Label: "Show", Kind: "select", Options: []option{{Label: "All"}, {Value: "true", Label: "Unfinished"}}})
	l, err := listOf[shape.BulkRetry](v, v.api("bulk-retry-requests"), f.Query)
	if err != nil {
		return nil, err
	}
	var rows []bulkRetryRow
	open := 0
	for _, b := range l.Items {
		row := v.bulkRetryRow(b)
		if rows = append(rows, row); !b.Terminal() || row.State == "running" {
			open++
		}
	}
	p := &page{View: "bulk_retries", Title: "Bulk retries", Live: true, CLI: v.cliWith("bulk-retries list", "open?", v.value("open")), Data: struct {
		Filters       filters
		List          list[shape.BulkRetry]
		Rows          []bulkRetryRow
		Failures, Try string
	}{f, l, rows, v.projectURL("failures"), v.cli("bulk-retries", "start", "--state", "failure", "--since", "2h", "--dry-run")}}
	if open > 0 {
		p.Lead = count(open, "bulk retry has", "bulk retries have") + " not finished."
	} else if len(rows) > 0 {
		p.Lead = "All of these have finished."
	}
	return p, nil
}

type bulkRetryView struct {
	bulkRetryRow
	Slug     string
	List     list[shape.BulkTask]
	Rows     []bulkTaskRow
	Counts   []link
	Results  []link
	MayRetry bool
}

type bulkTaskRow struct {
	shape.BulkTask
	Label, Reason, Result, ResultTone string
}

// bulkTaskLabels replace the words that would read as states of the task itself.
var bulkTaskLabels = map[string]string{"completed": "retried", "failed": "not retried", "issued": "in progress", "timeout": "timed out"}

var outcomeTones = map[retry.Outcome]string{retry.OutcomeSucceeded: tone(task.Success), retry.OutcomeRunning: tone(task.Started),
	retry.OutcomeUnknown: "waits", retry.OutcomeFailedAgain: "bad", retry.OutcomeRevoked: "bad", retry.OutcomeNotRetried: "bad"}

// StepsWarning names the workflows that the retries have not continued.
func (b bulkRetryRow) StepsWarning() string { return retry.StepsWarning(b.Steps, b.LikelySteps) }

// Rest says that the maximum has left tasks out; "" if it has not.
func (b bulkRetryRow) Rest() string {
	if b.BeyondMax == 0 {
		return ""
	}
	return sentence(bulkretry.BeyondMaxText(b.BeyondMax) + ", because this bulk retry took only the oldest " + number(b.Total))
}

func bulkTaskLabel(t shape.BulkTask) string {
	if t.Status == "failed" && t.Unconfirmed {
		return "unconfirmed"
	}
	return cmp.Or(bulkTaskLabels[t.Status], t.Status)
}

// failedTabLabel names the tasks with the status failed, which include the unconfirmed ones.
func failedTabLabel(b shape.BulkRetry) string {
	switch b.Unconfirmed {
	case 0:
		return "Not retried"
	case b.Failed:
		return "Unconfirmed"
	}
	return "Not retried or unconfirmed"
}

func bulkRetryPage(v *visit, id string) (_ *page, err error) {
	var b shape.BulkRetry
	at := v.api("bulk-retry-requests", id)
	if err := v.get(at, &b); err != nil {
		return nil, err
	}
	view := &bulkRetryView{bulkRetryRow: v.bulkRetryRow(b), Slug: v.project.Slug, MayRetry: v.may(http.MethodPost, at+"/cancel")}
	if view.List, err = listOf[shape.BulkTask](v, at+"/tasks", v.filters(field{Name: "status"}, field{Name: "outcome"}).Query); err != nil {
		return nil, err
	}
	for _, t := range view.List.Items {
		outcome := retry.Outcome(t.Outcome)
		view.Rows = append(view.Rows, bulkTaskRow{t, bulkTaskLabel(t), clip(400, retryError(t.Error)), outcome.Label(), outcomeTones[outcome]})
	}
	for _, outcome := range retry.Outcomes() {
		if n, current := view.Outcomes[outcome], string(outcome) == v.value("outcome"); n > 0 || current {
			view.Results = append(view.Results, link{Label: capitalized(outcome.Label()) + " " + number(n),
				URL: query(view.URL, "outcome", string(outcome)), Current: current})
		}
	}
	for _, c := range []struct {
		status, label string
		n             int
	}{{"", "All", b.Total}, {"completed", "Retried", b.Completed}, {"issued", "In progress", b.InFlight}, {"waiting", "Waiting", b.Waiting},
		{"failed", failedTabLabel(b), b.Failed}, {"timeout", "Timed out", b.TimedOut}, {"refused", "Refused", b.Refused}, {"cancelled", "Cancelled", b.Cancelled}} {
		if current := c.status == v.value("status") && v.value("outcome") == ""; c.n > 0 || current {
			view.Counts = append(view.Counts, link{Label: c.label + " " + number(c.n), URL: query(view.URL, "status", c.status), Current: current})
		}
	}
	p := &page{View: "bulk_retry", Data: view, Title: "Retry of " + count(b.Total, "task"), State: view.State, Lead: view.lead(), Live: true,
		Crumbs: []link{{Label: "Bulk retries", URL: v.projectURL("bulk-retries")}},
		CLI:    v.cliWith("bulk-retries show "+short(id), "tasks?", "true", "state", v.value("status"), "outcome", v.value("outcome"))}
	if view.MayRetry && !b.Terminal() {
		steer := action{Label: "Pause", Icon: "pause", URL: view.URL + "/pause", Post: true}
		if b.PausedAt != nil {
			steer = action{Label: "Resume", Icon: "play", URL: view.URL + "/resume", Post: true, Tone: "primary"}
		}
		p.Actions = []action{steer, {Label: "Cancel…", Tone: "danger", URL: view.URL + "/cancel"}}
	}
	if n := b.FailedAgain - b.RetriedLater[string(retry.OutcomeFailedAgain)]; n > 0 && v.may(http.MethodPost, v.api("bulk-retry-requests")) {
		p.Actions = append(p.Actions, action{Label: "Retry " + count(n, "task") + " that failed again…", Icon: "rotate-cw",
			Tone: "primary", URL: view.URL + "/retry"})
	}
	return p, nil
}

func (b bulkRetryRow) lead() string {
	text := number(b.Completed) + " of " + count(b.Total, "task") + " queued again."
	if b.Unconfirmed > 0 {
		text += " " + number(b.Unconfirmed) + " " + retry.MayHaveRun + "."
	}
	if n := b.Failed - b.Unconfirmed + b.Refused; n > 0 {
		text += " " + number(n) + " could not be retried."
	}
	if b.Completed > 0 {
		text += " Outcome: " + b.Outcomes.String() + "."
	}
	later := 0
	for _, n := range b.RetriedLater {
		later += n
	}
	if later > 0 {
		text += " A later retry has taken up " + count(later, "task") + "."
	}
	if b.BeyondMax > 0 {
		text += " " + sentence(bulkretry.BeyondMaxText(b.BeyondMax))
	}
	switch b.State {
	case "paused":
		text += " The rest wait until you resume."
	case "timeout":
		text += " " + sentence(b.Error)
	}
	return text
}

func steerBulkRetry(verb, notice string) handler {
	return func(v *visit) (*page, error) {
		id := v.PathValue("id")
		p := done(v.back(v.projectURL("bulk-retries", id)), notice)
		if verb == "pause" { // a resume hands tasks over at once
			p.withUndo(v.projectURL("bulk-retries", id, "resume"))
		}
		return p, v.call(http.MethodPost, v.api("bulk-retry-requests", id, verb), nil, nil)
	}
}

func cancelBulkRetryForm(v *visit) (*form, error) {
	var b shape.BulkRetry
	at := v.api("bulk-retry-requests", v.PathValue("id"))
	if err := cmp.Or(v.need(http.MethodPost, at+"/cancel"), v.get(at, &b)); err != nil {
		return nil, err
	}
	back := v.projectURL("bulk-retries", b.ID)
	if b.Terminal() {
		return &form{Title: "This bulk retry has already ended", Cancel: back}, nil
	}
	return &form{Title: "Cancel this bulk retry?", Verb: "Cancel the bulk retry", Danger: true, Cancel: back,
		Text: []string{count(b.Waiting, "waiting task") + " will not be retried. Tasks that an agent has already taken still run."},
		CLI:  v.cli("bulk-retries", "cancel", short(b.ID)),
		Do:   v.sending(http.MethodPost, at+"/cancel", done(back, "Cancelled the bulk retry.")),
	}, nil
}
