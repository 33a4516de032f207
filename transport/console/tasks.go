package console

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func taskRoutes() []route {
	const one = "/p/{slug}/tasks/{engine}/{task_id}"
	return []route{
		show("/p/{slug}/tasks", tasksPage),
		show("/p/{slug}/tasks/{task_id}", taskPage),
		dialog("/p/{slug}/tasks/run", runTaskForm),
		show(one, taskPage),
		dialog(one+"/retry", retryTaskForm),
		dialog(one+"/cancel", cancelTaskForm),
	}
}

// taskFilterNames are the same in the URL, in the API's query, in a bulk retry and on the command line.
var taskFilterNames = []string{"state", "search", "name", "queue", "worker", "priority", "failure", "since", "until"}

type tasksView struct {
	Filters  filters
	List     list[shape.TaskBrief]
	Rows     []taskRow
	Selected string // URL of the dialog for the ticked rows; "" when no row can be ticked
	State    string // of the rows that can be
	Connect  []action
	Mint     string
}

// taskRow has its texts ready: calling functions from the template would take most of the page's time.
type taskRow struct {
	ID, URL, Name, Short, State, Tone, Queue, Worker, Runtime, Exception, Retry string

	At         *moment
	Selectable bool
}

func tasksPage(v *visit) (*page, error) {
	f, err := v.taskFilters()
	if err != nil {
		return nil, err
	}
	view := tasksView{Filters: f, State: cmp.Or(f.Query.Get("state"), task.Failure), Mint: v.cli("agents", "create", "web-1", "--out", "web-1.env")}
	q := bind.Values(shape.TasksQuery{Brief: true})
	maps.Copy(q, f.Query)
	if view.List, err = searchOf[shape.TaskBrief](v, v.api("tasks"), q); err != nil {
		return nil, err
	}
	mayRetry := task.Terminal(view.State) && v.may(http.MethodPost, v.api("bulk-retry-requests"))
	failed := 0
	for _, t := range view.List.Items {
		row := v.taskRow(t)
		if row.Selectable = mayRetry && t.State == view.State; row.Selectable {
			view.Selected = v.projectURL("bulk-retries", "new")
		}
		if t.State == task.Failure {
			failed++
		}
		view.Rows = append(view.Rows, row)
	}
	chosen := v.chosenTaskFilters()
	p := &page{View: "tasks", Data: &view, Title: "Tasks", Lead: view.lead(failed), Live: true,
		CLI: v.cli(append([]any{"tasks", "list"}, taskFilterFlags(chosen)...)...)}
	if view.Selected != "" {
		label := "Retry all that match…"
		if len(chosen) == 0 {
			label = "Retry all failed…"
		}
		p.Actions = []action{{Label: label, Icon: "rotate-cw", URL: withQuery(view.Selected, chosen)}}
	}
	p.Actions = append(p.Actions, v.runTaskActions()...)
	if v.may(http.MethodPost, v.api("agents")) {
		view.Connect = []action{{Label: "Connect a worker…", Icon: "plug", Tone: "primary", URL: v.projectURL("agents", "new")}}
	}
	return p, nil
}

func (v *visit) taskRow(t shape.TaskBrief) taskRow {
	return taskRow{ID: t.ID, URL: v.projectURL("tasks", t.Engine, t.TaskID), Name: clip(80, t.Name), Short: short(t.TaskID),
		State: t.State, Tone: tone(t.State), Queue: clip(24, t.Queue), Worker: clip(24, t.WorkerName), Runtime: millis(t.RuntimeMS),
		Exception: plain(t.Exception), Retry: retryLabel(t.Retry), At: instant(cmp.Or(t.ReceivedAt, &t.CreatedAt))}
}

func (view *tasksView) lead(failed int) string {
	n, noun := len(view.Rows), "task"
	if len(view.Filters.Query) > 0 {
		noun = "matching task"
	}
	text := count(n, noun)
	switch {
	case n == 0:
		return ""
	case view.List.First != "":
		text = count(n, "older "+noun)
	case view.List.Next != "":
		text = "The latest " + text
	}
	if failed > 0 && !view.Filters.Query.Has("state") && !view.Filters.Query.Has("failure") {
		text += ", of which " + number(failed) + " failed"
	}
	return text + "."
}

// taskFilters suggests the names that the project has. Rare filters appear only when a link has set them.
func (v *visit) taskFilters() (filters, error) {
	var names []string
	var queues, workers []shape.Named
	err := cmp.Or(v.get(v.api("task-names"), &names), v.getIfAllowed(v.api("queues"), &queues), v.getIfAllowed(v.api("workers"), &workers))
	if err != nil {
		return filters{}, err
	}
	suggest := func(rows []shape.Named) (out []option) {
		for _, row := range rows[:min(len(rows), pageRows)] {
			out = append(out, option{Value: row.Name})
		}
		return out
	}
	fields := []field{
		{Name: "search", Label: "Search", Kind: "search", Placeholder: "Name or ID"},
		oneOf("state", "State", task.Failure, task.Success, task.Started, task.Received, task.Retry, task.Revoked, task.Pending),
		{Name: "name", Label: "Task", Placeholder: "Any", Options: options(names...)},
		{Name: "queue", Label: "Queue", Placeholder: "Any", Options: suggest(queues)},
		{Name: "worker", Label: "Worker", Placeholder: "Any", Options: suggest(workers)},
		sinceFilter(),
	}
	group := oneOf("failure", "Failure")
	group.Options = append(group.Options, option{Value: v.value("failure"), Label: short(v.value("failure"))})
	for _, rare := range []field{oneOf("until", "Before"), oneOf("priority", "Priority", task.Priorities()...), group} {
		if v.value(rare.Name) != "" {
			fields = append(fields, rare)
		}
	}
	return v.filters(fields...), nil
}

// chosenTaskFilters are the filters of the URL as they were written.
func (v *visit) chosenTaskFilters() url.Values {
	chosen := url.Values{}
	for _, name := range taskFilterNames {
		if value := v.value(name); value != "" {
			chosen.Set(name, value)
		}
	}
	return chosen
}

func taskFilterFlags(chosen url.Values) (flags []any) {
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		flags = append(flags, "--"+name, chosen.Get(name))
	}
	return flags
}

// retryLabel says in a few words how a task's retry stands; "" for none.
func retryLabel(r *shape.TaskRetry) string {
	if r == nil {
		return ""
	}
	switch by := clip(40, retrier(r)); command.Status(r.Status) {
	case command.Completed:
		return "Retried by " + by
	case command.Pending, command.Dispatched:
		return "Retry requested by " + by
	case command.Cancelled:
		return "Retry cancelled"
	case command.TimedOut:
		return "Retry timed out"
	}
	return "Could not be retried"
}
