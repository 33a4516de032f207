package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/condition"
	"signalbox/transport/api/shape"
)

func nowRoutes() []route { return []route{show("/{$}", nowPage), show("/p/{slug}/overview", nowPage)} }

// concernLines are the rows of the partial "concerns".
type concernLines struct {
	Lines     []concernLine
	Truncated bool
}

type concernLine struct {
	shape.Concern
	State, Headline, URL string
	Where                string // the project, unless it is the one in the header
	Actions              []action
	Spark                spark // of a failure group
}

func nowPage(v *visit) (*page, error) {
	v.namesFolders = true
	var a shape.Attention
	if err := v.get("/attention", &a); err != nil {
		return nil, err
	}
	var data struct {
		goingOn
		Outages  outageList
		Failures failureList
		Recovery *recoveryPanel

		Watched     string
		NotWatched  []shape.Gap
		BrokerFails bool
		Unheard     string // who has not been heard yet; "" if nobody
	}
	data.Watched, data.NotWatched = shape.WatchedText(a.Watched), a.NotWatched
	data.BrokerFails = shape.HasUnreachableBroker(a.NotWatched)
	switch {
	case shape.HasUnheardWorkers(a.NotWatched):
		data.Unheard = "workers"
	case shape.HasUnheardDaemons(a.NotWatched):
		data.Unheard = "archive daemons"
	}
	outages, failures := shape.SplitConcerns(a.Items)
	data.Outages = v.outageList(outages, a.MoreOutages)
	if err := data.read(v); err != nil {
		return nil, err
	}
	if err := data.Failures.read(v, failures, a.Failures, data.Projects); err != nil {
		return nil, err
	}
	if len(a.Advice) > 0 {
		var err error
		if data.Recovery, err = v.recoveryPanel(); err != nil {
			return nil, err
		}
	}
	things := len(outages) + a.Failures.Failing
	p := &page{View: "now", Data: &data, Title: "Overview", Live: true, Lead: count(things, "thing needs", "things need") + " attention."}
	switch {
	case a.MoreOutages:
		p.Lead = "More than " + p.Lead
	case things == 0 && data.Unheard != "":
		p.Lead = "Not all " + data.Unheard + " have reported yet."
	case things == 0 && len(data.Doors) > 0:
		p.Lead = "Nothing needs attention. Choose where to start."
	case things == 0:
		p.Lead = "Nothing needs attention."
	}
	if len(data.Doors) == 0 && slices.ContainsFunc(v.doors(), func(d door) bool { return !d.Action.Link }) {
		p.Actions = []action{{Label: "Connect more", URL: v.url("connect"), Icon: "plug", Link: true}}
	}
	if v.may(http.MethodGet, "/status") {
		p.CLI = cli("status")
	}
	return p, nil
}

func (v *visit) concernLines(a shape.Attention) concernLines {
	out := concernLines{Truncated: a.Truncated}
	for _, c := range a.Items {
		l := concernLine{Concern: c, State: concernState(c), Headline: c.Title}
		if of := plain(c.Of); c.Name == nil || of != "failure" && of != "message" { // those begin with their name
			l.Headline = capitalized(c.Title)
		}
		if c.Trigger == "work_held" {
			l.leadTo("Review", v.url("held"))
		} else if c.Project != nil {
			v.leadIntoProject(&l, *c.Project)
		} else {
			v.leadElsewhere(&l)
		}
		out.Lines = append(out.Lines, l)
	}
	return out
}

// Counting reads a group's failures at every update of the page, so it stops at this many.
const countedFailures = 500

// countRetries puts the number of tasks on the buttons that retry, and takes away those that would find none.
func (c concernLines) countRetries(v *visit) error {
	failures := countedFailures
	for i := range c.Lines {
		l := &c.Lines[i]
		retry := slices.IndexFunc(l.Actions, func(a action) bool { return a.URL == l.URL+"/retry" })
		if retry < 0 || l.Count > int64(failures) {
			continue
		}
		var g *shape.FailureDetail
		q := shape.FailureQuery{Latest: new(0)}
		if err := v.getIfAllowed(apiQuery(path("projects", *l.Project, "failures", l.ID), q), &g); err != nil {
			return err
		}
		if g == nil {
			continue
		}
		var agents *[]shape.Agent
		if err := v.getIfAllowed(path("projects", *l.Project, "agents"), &agents); err != nil {
			return err
		}
		if warning := g.InCommon.RetryWarning; warning != "" {
			l.Detail = new(plain(l.Detail) + " · " + warning)
		}
		switch failures -= g.InCommon.Tasks; {
		case !g.CatchAll && !engine.Of(g.Engine).RetriesInBulk(), agents != nil && len(*agents) == 0: // its page says why
			l.Actions = slices.Delete(l.Actions, retry, retry+1)
		case g.InCommon.More: // only the dialog counts them all
		case g.InCommon.Retryable > 0:
			l.Actions[retry].Label = "Retry " + count(g.InCommon.Retryable, "task") + "…"
		case g.InCommon.RetryWarning != "": // the dialog offers to include them
		default:
			l.Actions = slices.Delete(l.Actions, retry, retry+1)
			l.Detail = new(plain(l.Detail) + " · nothing left to retry")
		}
	}
	return nil
}

// capitalized is sentence without the full stop.
func capitalized(s string) string { return sentence(s)[:len(s)] }

func concernState(c shape.Concern) string {
	switch {
	case c.Trigger == "room_agent_deaf":
		return "not listening"
	case c.Trigger == "agent_offline", c.Trigger == "worker_offline", c.Trigger == "daemon_offline":
		return "offline"
	case c.Trigger == "queue_unserved":
		return "no worker"
	case c.Reason == "falling_behind":
		return "behind"
	case c.Trigger == "queue_stalled":
		return "stalled"
	case c.Trigger == "job_failed":
		return "failed"
	case c.Level == "expiring":
		return "waiting"
	}
	return c.Level
}

// leadTo links the line to a page, and adds a button for it.
func (l *concernLine) leadTo(label, url string) {
	l.URL = url
	l.Actions = append(l.Actions, action{Label: label, URL: url, Link: true})
}

func (v *visit) leadIntoProject(l *concernLine, slug string) {
	url := func(segments ...any) string { return v.url("p", slug) + path(segments...) }
	offer := func(a action, route ...any) {
		if v.may(http.MethodPost, path("projects", slug)+path(route...)) {
			l.Actions = append(l.Actions, a)
		}
	}
	if p, ok := v.projectNamed(slug); ok && slug != v.project.Slug {
		l.Where = p.Name
	}
	switch of := plain(l.Of); of {
	case "failure":
		l.URL = url("failures", l.ID)
		offer(action{Label: "Retry…", Icon: "rotate-cw", URL: l.URL + "/retry"}, "bulk-retry-requests")
		offer(action{Label: "Resolve", URL: l.URL + "/resolve", Post: true, Tone: "quiet"}, "failures", l.ID, "resolve")
		offer(action{Label: "Ignore", URL: l.URL + "/ignore", Post: true, Tone: "quiet"}, "failures", l.ID, "ignore")
	case "command", "fire":
		l.leadTo("See why", url(of+"s", l.ID))
		if l.Count > 1 && v.here() != url("waiting") {
			l.URL = url("waiting")
		}
	case "agent":
		if l.Until != nil {
			l.leadTo("View commands", query(url("commands"), "status", "pending", "agent_id", l.ID))
		} else {
			l.leadTo("View agent", url("agents", l.ID))
		}
		l.URL = url("agents", l.ID)
	case "schedule":
		if l.Trigger == "schedule_removed" { // it has no page any more
			l.leadTo("View schedules", url("schedules"))
			return
		}
		l.leadTo("See why", url("schedules", l.ID))
		if l.Trigger == "circuit_breaker" { // an overdue schedule is enabled already
			offer(action{Label: "Enable", URL: l.URL + "/enable", Post: true}, "schedules", l.ID, "enable")
		}
	case "project": // its lost, orphaned, unknown or dropped tasks
		state, _, _ := strings.Cut(l.Key, "-")
		switch state {
		case retry.UndoneFilter:
			l.leadTo("View tasks", query(url("tasks"), retry.UndoneFilter, "true"))
			return
		case task.Unknown:
			state = task.MayNotHaveRun
		case task.Orphaned:
			state = task.WorkerWentAway
		}
		l.leadTo("View tasks", query(url("tasks"), "state", state))
	case "rule":
		l.leadTo("See why", url("automation", l.ID))
	case "bulk_retry":
		l.leadTo("See why", url("bulk-retries", l.ID))
	case "worker":
		l.leadTo("View worker", url("workers", l.ID))
	case "task":
		l.leadTo("See why", url("tasks", l.ID))
	case "queue":
		l.leadTo("View workers", url("workers"))
		l.URL = query(url("tasks"), "queue", l.Name)
	case "notification_rule":
		l.leadTo("View rules", url("notifications", "rules"))
	case "broker":
		l.leadTo("View queues", url("queues"))
	case "notification":
		l.leadTo("See why", url("notifications", l.ID))
	}
}

func (v *visit) leadElsewhere(l *concernLine) {
	switch of := plain(l.Of); {
	case l.Trigger == "history_limit_unset" && v.may(http.MethodPut, "/disk/limit"):
		l.URL = v.url("system")
		l.Actions = append(l.Actions, action{Label: "Choose…", URL: v.url("system", "limit")})
	case l.Key == clockConcern && v.may(http.MethodPost, resumePruningPath):
		l.URL = v.url("system")
		l.Actions = append(l.Actions, action{Label: "Confirm date…", URL: v.url("system", "pruning")})
	case l.Key == pruningConcern && v.may(http.MethodPost, resumePruningPath):
		l.URL = v.url("system")
		l.Actions = append(l.Actions, v.resumePruningAction())
	case l.Key == lostChangesConcern && v.may(http.MethodPost, reviewAccessPath):
		l.URL = v.url("system")
		l.Actions = append(l.Actions, action{Label: "Review access…", URL: v.url("system", "review")})
	case of == "bridge":
		if v.may(http.MethodGet, "/bridges") {
			l.leadTo("View bridges", v.url("bridges"))
		}
	case of == "":
		l.leadTo("View system", v.url("system"))
	case of == "person":
		if v.may(http.MethodGet, path("people", l.ID)) {
			l.leadTo("View user", v.url("people", l.ID))
		}
	case l.Position > 0:
		l.leadTo("Review", fmt.Sprintf("%s#%d", v.url("rooms", l.RoomID), l.Position))
	case of == "room":
		l.leadTo("View room", v.url("rooms", l.ID))
	case of == "message":
		l.leadTo("See why", query(v.url("messages", l.ID), "agent", l.Name))
	case !v.may(http.MethodGet, "/jobs"): // knows of the archive only through the status
	case l.Condition == condition.CopyCorrupt.Name:
		l.leadTo("View copies", query(v.url("copies"), "verdict", "rotten", "daemon", l.ID))
	case l.Condition == condition.ContentLost.Name:
		l.leadTo("View content", query(v.url("copies"), "verdict", "lost", "daemon", l.ID))
	case l.Condition == condition.CopyIncomplete.Name:
		l.leadTo("View copies", query(v.url("copies"), "missing", "true", "daemon", l.ID))
	case l.Condition == condition.RefreshHeld.Name:
		l.leadTo("Review", v.url("folders", l.ID, "large-change"))
		l.Headline, l.Detail = "The backup of "+plain(l.Name)+" is on hold", new("Many files were replaced or removed at once, as by ransomware.")
	case of == "batch":
		l.leadTo("See why", query(v.url("batches", l.ID), "state", "failed"))
	case l.Condition == condition.PolicyInterrupted.Name:
		l.leadTo("Review", v.url("policies", l.ID))
	case of == "policy":
		l.leadTo("See why", query(v.url("policies", l.ID), "verdict", shape.VerdictLabel("unmet")))
	case l.Trigger == "job_held" && v.operates():
		l.leadTo("Compare and decide", v.url("jobs", l.ID))
	case of == "job":
		l.leadTo("See why", v.url("jobs", l.ID))
	default:
		l.leadTo("View "+of, v.url(of+"s", l.ID))
	}

}
