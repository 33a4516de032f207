package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func workerRoutes() []route {
	const one = "/p/{slug}/workers/{id}"
	return []route{
		show("/p/{slug}/workers", workersPage),
		show(one, about((*visit).findWorker, workerPage)),
		dialog(one+"/restart", workerDialog(restartWorkerForm)),
		dialog(one+"/pool", workerDialog(resizePoolForm)),
		dialog(one+"/add-queue", workerDialog(addConsumerForm)),
		dialog(one+"/remove-queue", workerDialog(cancelConsumerForm)),
		dialog(one+"/rate-limit", workerDialog(rateLimitForm)),
	}
}

// stalledAfter is how long a worker may finish nothing while tasks wait for it, before the page points that out.
const stalledAfter = 10 * time.Minute

// startedRows is how many running tasks a worker's page lists.
const startedRows = 20

type workerRow struct {
	shape.Worker
	Stalled bool
	Day     *trendRow
}

type queueKey struct{ engine, name string }

// backlogs are the queues in which tasks are known to wait.
func (v *visit) backlogs() (map[queueKey]bool, error) {
	queues, err := v.allQueues()
	waiting := map[queueKey]bool{}
	for _, q := range queues {
		waiting[queueKey{q.Engine, q.Name}] = q.PendingCount != nil && *q.PendingCount > 0
	}
	return waiting, err
}

func (v *visit) workerRow(w shape.Worker, backlogs map[queueKey]bool) workerRow {
	idle := v.c.Clock.Now().Sub(cmp.Or(w.LastFinishedAt, &w.CreatedAt).Std())
	known := w.LastFinishedAt != nil || w.Processed == 0 // older versions kept the count alone
	return workerRow{Worker: w, Stalled: w.State == "online" && known && idle > stalledAfter &&
		slices.ContainsFunc(w.Queues, func(name string) bool { return backlogs[queueKey{w.Engine, name}] })}
}

// nameMatches reports whether a name has the text of the filter "name" in it.
func (v *visit) nameMatches(name string) bool {
	return strings.Contains(strings.ToLower(name), strings.ToLower(v.value("name")))
}

// passes reports whether a filter is not set, or set to one of the values.
func (v *visit) passes(filter string, values ...string) bool {
	return v.value(filter) == "" || slices.Contains(values, v.value(filter))
}

type workersData struct {
	fleet[workerRow]
	Departed    int64  // how many are folded away
	DepartedURL string // of the list with them
}

func workersPage(v *visit) (*page, error) {
	d := workersData{fleet: fleetOf[workerRow](v, 0, nil, oneOf("state", "State", "online", "offline", "draining", "unknown"),
		field{Name: "queue", Label: "Queue"}, field{Name: "all", Kind: "hidden"})}
	q := shape.WorkersQuery{State: v.value("state"), Queue: v.value("queue"), FleetQuery: shape.FleetQuery{Engine: v.value("engine"),
		Search: v.value("name"), Paged: true, PageQuery: shape.PageQuery{Cursor: v.value("cursor"), Limit: pageRows}}}
	if q.State == "" && q.Search == "" && v.value("all") == "" {
		q.Departed = new(false)
	}
	var found shape.WorkerPage
	if err := v.get(apiQuery(v.api("workers"), q), &found); err != nil {
		return nil, err
	}
	backlogs, err := v.backlogs()
	if err != nil {
		return nil, err
	}
	days, err := v.lastDayBy("worker")
	if err != nil {
		return nil, err
	}
	for _, w := range found.Items {
		row := v.workerRow(w, backlogs)
		row.Day = days[w.Name]
		d.List.Items = append(d.List.Items, row)
	}
	d.List = pageUpTo(v, d.List.Items, found.NextCursor)
	n := found.Counts
	if d.Known = int(n.Total); q.Departed != nil {
		d.Departed, d.DepartedURL = n.Departed, v.hereWith("all", "true")
	}
	p := &page{View: "workers", Title: "Workers", Live: true, Lead: "No worker has reported yet.", Data: d,
		CLI: v.cliWith("workers", "state", q.State, "engine", q.Engine, "queue", q.Queue, "search", q.Search, "all?", v.value("all"))}
	if n.Total > 0 {
		p.Lead = fmt.Sprintf("%s online, running %s at the last report.", count(n.Online, "worker"), count(n.ActiveTasks, "task"))
	}
	if n.Down > 0 {
		p.Lead += " " + count(n.Down, "worker") + " went offline without a known shutdown."
	}
	return p, nil
}

// fleet is the list of workers, of queues or of agents.
type fleet[T any] struct {
	Slug    string
	Known   int // before filtering
	Filters filters
	List    list[T]
	Start   firstAgent
}

func fleetOf[T any](v *visit, known int, rows []T, more ...field) fleet[T] {
	fields := append([]field{{Name: "name", Label: "Name", Kind: "search"}}, more...)
	if v.value("engine") != "" {
		fields = append(fields, oneOf("engine", "Engine"))
	}
	return fleet[T]{v.project.Slug, known, v.filters(fields...), pageOfAll(v, rows), v.firstAgent()}
}

// findWorker reads the worker whose id, name or beginning of an id is in the path.
func (v *visit) findWorker() (w shape.WorkerDetail, err error) {
	ref := v.PathValue("id")
	if uuid.Validate(ref) == nil { // RQ's names look like ids too
		if err := v.get(v.api("workers", ref), &w); !fault.Is(err, fault.NotFound) {
			return w, err
		}
	}
	var found []shape.Worker
	if err = v.get(apiQuery(v.api("workers"), shape.FleetQuery{Name: ref}), &found); err == nil && len(found) == 0 && len(ref) >= 4 {
		err = v.get(apiQuery(v.api("workers"), shape.FleetQuery{Search: ref}), &found)
		found = slices.DeleteFunc(found, func(w shape.Worker) bool { return !strings.HasPrefix(w.ID, ref) })
	}
	if err != nil && !fault.Is(err, fault.Invalid) { // too long for a name
		return w, err
	}
	switch len(found) {
	case 0:
		return w, fault.New(fault.NotFound, "no worker has the name or id %q", ref)
	case 1:
		err = v.get(v.api("workers", found[0].ID), &w)
		return w, err
	}
	return w, fault.New(fault.Conflict, "%q matches several workers: pick one from the list", ref)
}

type workerData struct {
	workerRow
	Slug              string
	Settings          any
	Pool              *shape.WorkerPool
	Registered        []string
	Advice            []shape.WorkerAdvice
	Started           *shape.Page[shape.Task] // nil without the permission
	Cards             []trendCard
	LastTask          *shape.Task
	MayAdd, MayRemove bool // a queue
}

// IsGone reports whether it has stopped without a known shutdown.
func (d *workerData) IsGone() bool {
	switch agent.EndReason(plain(d.OfflineReason)) {
	case agent.EndConnectionLost, agent.EndNoHeartbeat, agent.EndNotReconnected, agent.EndInGap:
		return true
	}
	return false
}

// RunsAllStarted reports whether the tasks that it has started and not ended may all be running.
func (d *workerData) RunsAllStarted() bool {
	return d.State == "online" && !slices.ContainsFunc(d.Started.Items, func(t shape.Task) bool { return t.LostAt != nil || t.Orphaned })
}

func workerPage(v *visit, w shape.WorkerDetail) (*page, error) {
	if w.ID != v.PathValue("id") {
		return goTo(v.projectURL("workers", w.ID)), nil
	}
	backlogs, err := v.backlogs()
	if err != nil {
		return nil, err
	}
	d := &workerData{workerRow: v.workerRow(w.Worker, backlogs), Slug: v.project.Slug, Pool: w.Pool, Registered: w.RegisteredTasks,
		Advice: w.Advice}
	if len(w.Metadata) > len("null") {
		d.Settings = w.Metadata
	}
	p := &page{View: "worker", Data: d, Title: w.Name, State: d.State, Lead: d.lead(), Live: true, CLI: v.cli("workers", "show", w.Name),
		Crumbs: []link{{Label: "Workers", URL: v.projectURL("workers")}}}
	if err := d.readWork(v); err != nil {
		return nil, err
	}
	if v.may(http.MethodPost, v.api("commands", "restart-worker")) {
		p.Actions, err = d.controls(v)
	}
	return p, err
}

func (d *workerData) readWork(v *visit) error {
	started := shape.TasksQuery{TaskFilter: shape.TaskFilter{State: "started", Worker: d.Name}}
	started.Limit, started.Partial = startedRows, true
	if err := v.getIfAllowed(apiQuery(v.api("tasks"), started), &d.Started); err != nil && !fault.Is(err, fault.Invalid) {
		return err // Invalid: the name is too long to filter by
	}
	var t *shape.Trend
	if err := v.getIfAllowed(v.trendPath("1h", shape.TrendQuery{By: "worker", Name: d.Name}), &t); t == nil || err != nil {
		return err
	}
	d.Cards, d.Day = v.trendCards(t, "worker"), new(v.trendRow(t, "worker", &t.Total))
	if d.LastFinishedTaskID == nil {
		return nil
	}
	return v.getIfAllowed(v.api("tasks", d.Engine, d.LastFinishedTaskID), &d.LastTask)
}

// controls returns the buttons for what the server or an agent of the worker's engine can do.
func (d *workerData) controls(v *visit) (actions []action, err error) {
	var agents []shape.Agent
	byServer, err := v.serverControls(d.Engine)
	err = cmp.Or(err, v.getIfAllowed(v.api("agents"), &agents))
	able := func(capability string) bool { return byServer || len(agentsOffering(agents, d.Engine, capability)) > 0 }
	for _, c := range []struct{ label, page, capability string }{
		{"Resize pool…", "pool", "pool_grow"}, {"Rate limit…", "rate-limit", "rate_limit"}, {"Restart…", "restart", ""},
	} {
		if able(c.capability) {
			actions = append(actions, action{Label: c.label, URL: v.projectURL("workers", d.ID, c.page)})
		}
	}
	d.MayAdd, d.MayRemove = able("add_consumer"), able("cancel_consumer")
	return actions, err
}

func (w workerRow) lead() string {
	switch {
	case w.Stalled:
		return fmt.Sprintf("It sends heartbeats, but has finished nothing for over %s while tasks wait in its queues.", seconds(stalledAfter.Seconds()))
	case w.OfflineReason != nil:
		return sentence(agent.EndReason(*w.OfflineReason).Text())
	case w.EventsOff:
		return sentence("it sends heartbeats but no task events, so " + task.EventsOffAdvice)
	case w.State != "online":
		return "Nothing has been reported of it lately. It has no connection of its own, so it may be idle or gone."
	case w.ActiveTasks == 0:
		return "It is " + w.State + ", and was idle at its last report."
	}
	return fmt.Sprintf("It is %s, and was running %s at its last report.", w.State, count(w.ActiveTasks, "task"))
}
