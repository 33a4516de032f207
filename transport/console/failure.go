package console

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/human"
	"signalbox/transport/api/shape"
)

// failureLatestStep is how many tasks a failure's page shows at first, and how many more at each request.
const failureLatestStep = 20

type failureView struct {
	shape.FailureDetail
	Slug      string
	Filters   filters // the period
	Tasks     string  // URL of its tasks in the period
	Problem   *exceptionView
	LastDay   int64
	DayFrom   string // when LastDay begins
	Upgraded  bool   // within that day, from a version without trends
	Spark     spark
	Common    []failureTrait
	Connected string // how the beginning relates to the agent's last start
	Rows      []failureTaskRow
	More      string

	NeedsAgent *agentOffer
}

// failureTrait is how the tasks are spread over workers or queues.
type failureTrait struct {
	Label, Filter string
	Shares        []shape.TaskShare
}

type failureTaskRow struct {
	shape.FailedTask
	RetryLabel string
}

func failurePage(v *visit, id string) (*page, error) {
	latest, _ := strconv.Atoi(v.value("latest"))
	latest = min(max(latest, failureLatestStep), pageRows)
	view := &failureView{Slug: v.project.Slug, Filters: v.filters(field{Name: "since"}, field{Name: "until"}),
		Tasks: withQuery(v.projectURL("tasks"), v.tasksOfFailure(id))}
	times := view.Filters.Query
	q := shape.FailureQuery{Latest: new(latest + 1), Since: shape.Timestamp(times.Get("since")), Until: shape.Timestamp(times.Get("until"))}
	if err := v.get(apiQuery(v.api("failures", id), q), &view.FailureDetail); err != nil {
		return nil, err
	}
	if len(view.Latest) > latest && latest < pageRows {
		view.More = v.keepPeriod(v.here(), "latest", latest+failureLatestStep) + "#event-" + view.Latest[latest].EventID
	}
	for _, t := range view.Latest[:min(len(view.Latest), latest)] {
		view.Rows = append(view.Rows, failureTaskRow{t, retryLabel(t.Retry)})
	}
	if err := view.describe(v); err != nil {
		return nil, err
	}
	return &page{View: "failure", Data: view, Title: failureTitle(view.Failure), State: view.State, Lead: view.lead(), Live: true,
		Crumbs: []link{{Label: "Failures", URL: v.keepPeriod(v.projectURL("failures"))}}, Actions: view.actions(v),
		CLI: v.cli(withFlags("failures show "+short(id), "since", v.value("since"), "until", v.value("until"))...)}, nil
}

// tasksOfFailure is the filter for a group's tasks in the period of this page.
func (v *visit) tasksOfFailure(id string) url.Values {
	filter := url.Values{"failure": {id}}
	for _, end := range []string{"since", "until"} {
		if v.value(end) != "" {
			filter.Set(end, v.value(end))
			filter.Set("time", task.TimeActivity)
		}
	}
	return filter
}

func (view *failureView) describe(v *visit) error {
	view.Problem = exceptionOf(view.SampleException, plain(view.SampleTraceback))
	view.Common = []failureTrait{{"Worker", "worker", view.InCommon.Workers}, {"Queue", "queue", view.InCommon.Queues}}
	hours, err := v.failuresByHour(view.Failure)
	if err != nil {
		return err
	}
	view.Spark, view.Upgraded = failureSpark(hours.Groups[view.ID]), hours.CountedSince != nil
	view.DayFrom = instant(hours.From).ISO
	for _, n := range hours.Groups[view.ID] {
		view.LastDay += n
	}
	if view.NeedsAgent, err = v.withoutControl(); err != nil {
		return err
	}
	return view.noteDeployment(v)
}

// noteDeployment points out that the failures began soon after their only agent connected.
func (view *failureView) noteDeployment(v *visit) error {
	const soon = 30 * time.Minute
	if len(view.InCommon.Agents) != 1 {
		return nil
	}
	var agents []shape.Agent
	err := v.getIfAllowed(v.api("agents"), &agents)
	for _, a := range agents {
		if a.Name != view.InCommon.Agents[0].Name || a.LastConnectAt == nil {
			continue
		}
		if after := view.Since().Std().Sub(a.LastConnectAt.Std().Truncate(time.Second)); after >= 0 && after <= soon {
			view.Connected = human.DecimalSpan(max(1, after.Seconds())) + " after " + a.Name + " connected"
			if a.AgentVersion != nil {
				view.Connected += " as version " + *a.AgentVersion
			}
		}
	}
	return err
}

func (view *failureView) lead() string {
	text := "Failed " + count(view.Failures, "time")
	if view.Failures == 1 {
		text = "Failed once"
	}
	if len(view.Frames) > 0 {
		if file, function, ok := strings.Cut(view.Places()[0], " in "); ok {
			text += ", in " + function + "() of " + file
		}
	}
	switch {
	case view.State != string(failure.Open) && view.StateBy != nil:
		return text + ". " + sentence(view.State+" by "+actor(view.StateBy))
	case view.CameBack():
		return text + ". It regressed after being resolved."
	}
	return text + "."
}

// RetryAdvice stands in place of the button, where the engine cannot retry in bulk.
func (view *failureView) RetryAdvice() string { return sentence(engine.Of(view.Engine).RetryAdvice()) }

func (view *failureView) actions(v *visit) (actions []action) {
	can := engine.Of(view.Engine)
	if c := view.InCommon; (c.Retryable > 0 || c.More || c.RetryWarning != "") && (view.CatchAll || can.RetriesInBulk()) && view.NeedsAgent == nil &&
		v.may(http.MethodPost, v.api("bulk-retry-requests")) {
		label := "Retry " + count(c.Retryable, "failed task") + "…"
		if c.More || c.Retryable == 0 { // only the dialog counts them all
			label = "Retry failed tasks…"
		}
		actions = append(actions, action{Label: label, Icon: "rotate-cw", Tone: "primary", URL: v.keepPeriod(v.here() + "/retry")})
	}
	actions = append(actions, v.failureStateActions(view.Failure)...)
	if view.State != string(failure.Ignored) && v.may(http.MethodPost, v.api("notifications", "rules")) {
		actions = append(actions, action{Label: "Notify me when it happens again…", Icon: "bell",
			URL: query(v.projectURL("notifications", "rules", "new"), "trigger", "task_failed", "task", view.TaskName)})
	}
	if !view.CatchAll && can.RuleObstacle(true) == "" && view.NeedsAgent == nil && v.may(http.MethodPost, v.api("rules")) {
		actions = append(actions, action{Label: "Retry automatically…", Icon: "play", Link: true,
			URL: query(v.projectURL("automation", "new"), "task", view.TaskName, "exception", view.ExceptionClass)})
	}
	return actions
}

// TasksWith narrows Tasks by one more filter.
func (view *failureView) TasksWith(filter, value string) string {
	return view.Tasks + "&" + url.Values{filter: {value}}.Encode()
}
