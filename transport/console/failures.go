package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/transport/api/shape"
)

func failureRoutes() []route {
	const one = "/p/{slug}/failures/{id}"
	return []route{
		show("/p/{slug}/failures", failuresPage),
		showOne(one, inProject("failure"), failurePage),
		dialog(one+"/retry", about((*visit).failureOfPath, retryFailureForm)),
		act(one+"/resolve", changeFailure("resolve", "Resolved %s. It reopens if it happens again.")),
		act(one+"/ignore", changeFailure("ignore", "Ignored %s. It is still counted, but nobody is notified.")),
		act(one+"/reopen", changeFailure("reopen", "Reopened %s.")),
	}
}

type failuresView struct {
	Filters    filters
	List       list[shape.Failure]
	Rows       []failureRow
	State      string
	Tasks, Try string
}

type failureRow struct {
	shape.Failure
	URL, Title, Message string
	TasksInPeriod       string
	Spark               spark
	Actions             []action
}

func failuresPage(v *visit) (*page, error) {
	var names []string
	if err := v.get(v.api("task-names"), &names); err != nil {
		return nil, err
	}
	state := field{Name: "state", Label: "State", Kind: "select", Options: []option{{Label: "Open"}, {Value: "resolved", Label: "Resolved"},
		{Value: "ignored", Label: "Ignored"}, {Value: "any", Label: "Any"}}}
	past := v.value("until") != ""
	if past && v.value("state") == "" { // that day's outage has probably been resolved since
		v.Form.Set("state", "any")
	}
	if past || v.value("state") == string(failure.Open) {
		state.Options[0].Value = string(failure.Open)
	}
	fields := []field{state, {Name: "task_name", Label: "Task", Placeholder: "Any", Options: options(names...)}}
	fields = append(fields, v.periodFilter(sinceFilter())...)
	if v.value("engine") != "" {
		fields = append(fields, oneOf("engine", "Engine"))
	}
	view := &failuresView{Filters: v.filters(fields...), Tasks: v.projectURL("tasks"), Try: v.cli("tasks", "list", "--state", "failure")}
	q := maps.Clone(view.Filters.Query)
	if q.Del("state"); v.value("state") != "any" {
		view.State = cmp.Or(v.value("state"), string(failure.Open))
		q.Set("state", view.State)
	}
	var err error
	if view.List, err = listOf[shape.Failure](v, v.api("failures"), q); err != nil {
		return nil, err
	}
	hours, err := v.failuresByHour(view.List.Items...)
	if err != nil {
		return nil, err
	}
	for _, g := range view.List.Items {
		if g.InPeriod != nil {
			g.SampleException = g.InPeriod.SampleException
		}
		message := firstLine(strings.TrimPrefix(task.Headline(g.SampleException), g.ExceptionClass+": "))
		view.Rows = append(view.Rows, failureRow{g, v.keepPeriod(v.projectURL("failures", g.ID)), failureTitle(g), message,
			query(view.Tasks, "failure", g.ID, "since", v.value("since"), "until", v.value("until"), "time", task.TimeActivity),
			failureSpark(hours.Groups[g.ID]), v.failureStateActions(g)})
	}
	line := withFlags("failures list", "state", view.State, "name", v.value("task_name"), "since", v.value("since"), "until", v.value("until"),
		"engine", v.value("engine"))
	p := &page{View: "failures", Data: view, Title: "Failures", Live: true, CLI: v.cli(line...), Lead: "Failed tasks, grouped by cause."}
	if n := len(view.Rows); n > 0 && view.List.Next == "" && view.List.First == "" {
		p.Lead = count(n, strings.TrimSpace(view.State+" failure")) + ". Tasks that fail for the same reason are grouped."
	}
	return p, nil
}

// failuresByHour counts the last day's failures of each group.
func (v *visit) failuresByHour(groups ...shape.Failure) (hours shape.FailureTrends, err error) {
	if len(groups) == 0 {
		return hours, nil
	}
	q := shape.FailureTrendsQuery{TrendRange: shape.TrendRange{Last: "24h", Step: "1h"}}
	for _, g := range groups {
		q.IDs = append(q.IDs, g.ID)
	}
	err = v.get(apiQuery(v.api("trends", "failures"), q), &hours)
	return hours, err
}

func failureSpark(hours []int64) spark { return sparkOf("Failures in the last 24 hours", hours, hours) }

func failureTitle(g shape.Failure) string {
	if g.CatchAll {
		return "All other failures"
	}
	return strings.TrimSuffix(clip(80, cmp.Or(g.TaskName, "unknown"))+" · "+clip(60, g.ExceptionClass), " · ")
}

func (v *visit) failureStateActions(g shape.Failure) []action {
	at := v.projectURL("failures", g.ID)
	switch {
	case !v.may(http.MethodPost, v.api("failures", g.ID, "resolve")):
		return nil
	case g.State != string(failure.Open):
		return []action{{Label: "Reopen", URL: at + "/reopen", Post: true}}
	}
	return []action{{Label: "Resolve", URL: at + "/resolve", Post: true}, {Label: "Ignore", URL: at + "/ignore", Post: true}}
}

// failureVerbs lead to each state.
var failureVerbs = map[failure.State]string{failure.Open: "reopen", failure.Resolved: "resolve", failure.Ignored: "ignore"}

func changeFailure(verb, notice string) handler {
	return about((*visit).failureOfPath, func(v *visit, before shape.Failure) (*page, error) {
		var after shape.ChangedFailure
		if err := v.call(http.MethodPost, v.api("failures", before.ID, verb), nil, &after); err != nil {
			return nil, err
		}
		at := v.projectURL("failures", before.ID)
		text := fmt.Sprintf(notice, failureTitle(before))
		if after.Undone != nil {
			text += " But " + after.Undone.Summary + "."
		}
		p := done(v.back(at), text)
		if undo := failureVerbs[failure.State(before.State)]; undo != verb {
			p.withUndo(at + "/" + undo)
		}
		return p, nil
	})
}

func (v *visit) failureOfPath() (g shape.Failure, err error) {
	err = v.get(apiQuery(v.api("failures", v.PathValue("id")), shape.FailureQuery{Latest: new(0)}), &g)
	return g, err
}
