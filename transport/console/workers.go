package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func workerRoutes() []route {
	const one = "/p/{slug}/workers/{id}"
	return []route{
		show("/p/{slug}/workers", workersPage),
		show(one, workerPage),
		dialog(one+"/restart", workerDialog(restartWorkerForm)),
		dialog(one+"/pool", workerDialog(resizePoolForm)),
		dialog(one+"/add-queue", workerDialog(addConsumerForm)),
		dialog(one+"/remove-queue", workerDialog(cancelConsumerForm)),
		dialog(one+"/rate-limit", workerDialog(rateLimitForm)),
	}
}

// stalledAfter is how long a worker may finish nothing while tasks wait for it, before the page points that out.
const stalledAfter = 10 * time.Minute

type workerRow struct {
	shape.Worker
	Stalled bool
	Day     *trendRow
}

type queueKey struct{ engine, name string }

// backlogs are the queues in which tasks are known to wait.
func (v *visit) backlogs() (map[queueKey]bool, error) {
	var queues []shape.Queue
	err := v.getIfAllowed(v.api("queues"), &queues)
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

func workersPage(v *visit) (*page, error) {
	var workers []shape.Worker
	if err := v.get(v.api("workers"), &workers); err != nil {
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
	var present, gone []workerRow
	var online, running int64
	for _, w := range workers {
		rows := &gone
		if w.State == "online" {
			rows, online, running = &present, online+1, running+w.ActiveTasks
		}
		if v.nameMatches(w.Name) && v.passes("state", w.State) && v.passes("engine", w.Engine) && v.passes("queue", w.Queues...) {
			row := v.workerRow(w, backlogs)
			row.Day = days[w.Name]
			*rows = append(*rows, row)
		}
	}
	state := oneOf("state", "State", "online", "offline", "draining", "unknown")
	p := &page{View: "workers", Title: "Workers", Live: true, Lead: "No worker has reported yet.",
		CLI:  v.cliWith("workers", "state", v.value("state"), "engine", v.value("engine")),
		Data: fleetOf(v, len(workers), append(present, gone...), state, field{Name: "queue", Label: "Queue"})}
	if len(workers) > 0 {
		p.Lead = fmt.Sprintf("%s of %s online, running %s at the last report.", number(online), count(len(workers), "worker"), count(running, "task"))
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
	var all []shape.Worker
	if err := v.get(v.api("workers"), &all); err != nil {
		return w, err
	}
	found := slices.DeleteFunc(slices.Clone(all), func(w shape.Worker) bool { return w.Name != ref })
	if len(found) == 0 && len(ref) >= 4 {
		found = slices.DeleteFunc(all, func(w shape.Worker) bool { return !strings.HasPrefix(w.ID, ref) })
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
	Cards             []trendCard
	LastTask          *shape.Task
	MayAdd, MayRemove bool // a queue
}

func workerPage(v *visit) (*page, error) {
	w, err := v.findWorker()
	if err != nil {
		return nil, err
	}
	if w.ID != v.PathValue("id") {
		return goTo(v.projectURL("workers", w.ID)), nil
	}
	backlogs, err := v.backlogs()
	if err != nil {
		return nil, err
	}
	d := &workerData{workerRow: v.workerRow(w.Worker, backlogs), Slug: v.project.Slug}
	if len(w.Metadata) > len("null") {
		d.Settings = w.Metadata
	}
	p := &page{View: "worker", Data: d, Title: w.Name, State: d.State, Lead: d.lead(), Live: true, CLI: v.cli("workers"),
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

// controls returns the buttons for what an agent of the worker's engine can do.
func (d *workerData) controls(v *visit) (actions []action, err error) {
	var agents []shape.Agent
	err = v.getIfAllowed(v.api("agents"), &agents)
	able := func(capability string) bool { return len(agentsOffering(agents, d.Engine, capability)) > 0 }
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
	case w.State == "offline":
		return "It has shut down."
	case w.State == "unknown":
		return "It has stopped reporting. It may have been killed, or its agent may be disconnected."
	case w.ActiveTasks == 0:
		return "It is " + w.State + ", and was idle at its last report."
	}
	return fmt.Sprintf("It is %s, and was running %s at its last report.", w.State, count(w.ActiveTasks, "task"))
}
