package api

import (
	"encoding/json"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/transport/api/shape"
)

func recordRoutes() []route {
	const exports = "; for an export `format` csv, json or xlsx and `fields`, a list of columns"
	return []route{
		{method: "GET", path: "/projects/{slug}/events", resource: "events", role: access.Viewer, handle: (*API).listEvents,
			doc: doc{group: groupRecords, query: "`engine`, `task_id`, `kind`, `agent_id`, `since`, `partial=true`, " + pageQuery,
				answer: "200 list of Event"}},
		{method: "GET", path: "/projects/{slug}/events/stream", resource: "events", role: access.Viewer,
			handle: (*API).streamEvents,
			doc: doc{group: groupRecords, query: "`cursor`, `follow` (true), `engine`, `task_id`, `kind`, `agent_id`, `since`",
				answer: "200 NDJSON, see Streams"}},
		{method: "GET", path: "/projects/{slug}/tasks", resource: "tasks", role: access.Viewer, handle: (*API).listTasks,
			doc: doc{group: groupRecords, query: "`state`, `priority`, `name`, `search`, `queue`, `worker`, `failure` (id of a group), `since`, `until`, " +
				"`brief=true`, `partial=true`, " + pageQuery + exports, answer: "200 list of Task, or all rows without pages. Brief: `{id, engine, task_id, name, " +
				"queue, state, worker_name, exception, runtime_ms, received_at, created_at, retry}`, with one line of the exception and the " +
				"newest Retry of a failed task"}},
		{method: "GET", path: "/projects/{slug}/task-names", resource: "tasks", role: access.Viewer, handle: (*API).taskNames,
			doc: doc{group: groupRecords, answer: "200 array of at most 200 names: of the newest 1,000 tasks and of failure groups"}},
		{method: "GET", path: "/projects/{slug}/tasks/{engine}/{task_id}/related", resource: "tasks", role: access.Viewer, handle: (*API).taskRelated,
			doc: doc{group: groupRecords, answer: "200 `{exception, failure_id, retry_of, retries}`. A Retry is `{command_id, task_id, status, error, " +
				"issued_by_name, issued_at, new_task_id, new_task_state}`, and is shown only to callers who may read commands"}},
		{method: "GET", path: "/projects/{slug}/tasks/{task_id}", resource: "tasks", role: access.Viewer, handle: (*API).getTask,
			doc: doc{group: groupRecords, answer: "200 Task; `{task_id}` is `ENGINE:TASK_ID`, a bare `task_id` that only one engine has, or the " +
				"task's `id`. Every route that takes a task takes these three, and then needs no `engine`"}},
		{method: "GET", path: "/projects/{slug}/tasks/{task_id}/tree", resource: "tasks", role: access.Viewer, handle: (*API).taskTree,
			doc: doc{group: groupRecords, answer: "200, as with the engine in the path"}},
		{method: "GET", path: "/projects/{slug}/tasks/{engine}/{task_id}", resource: "tasks", role: access.Viewer,
			handle: (*API).getTask,
			doc:    doc{group: groupRecords, answer: "200 Task"}},
		{method: "GET", path: "/projects/{slug}/tasks/{engine}/{task_id}/tree", resource: "tasks", role: access.Viewer,
			handle: (*API).taskTree,
			doc:    doc{group: groupRecords, answer: "200 `{root_task_id, node_count, truncated, nodes}`, at most 500 nodes"}},
		{method: "GET", path: "/projects/{slug}/tasks/{engine}/{task_id}/explain", resource: "tasks", role: access.Viewer,
			handle: (*API).explainTask,
			doc: doc{group: groupRecords, answer: "200 `{task, summary, sentences, waiting_for, advice, due_at, candidates: [{worker_id, " +
				"worker, eligible, reason}]}`; no candidates without `workers:read`"}},
		{method: "POST", path: "/projects/{slug}/tasks/bulk-delete", resource: "tasks", write: true, role: access.Operator,
			bulk:   true,
			handle: (*API).bulkDelete,
			doc: doc{group: groupRecords, body: "`task_ids` (≤1000, each as `GET …/tasks/{task_id}` takes it), or any of `filter_state`, `filter_name`, " +
				"`filter_queue`, `filter_since`, `filter_until`. Unknown fields are refused", answer: "200 `{deleted_count}`"}},
		{method: "GET", path: "/projects/{slug}/workers", resource: "workers", role: access.Viewer, handle: (*API).listWorkers,
			doc: doc{group: groupRecords, answer: "200 array of Worker, with `last_finished_at` and `last_finished_task_id`"}},
		{method: "GET", path: "/projects/{slug}/workers/{id}", resource: "workers", role: access.Viewer,
			handle: (*API).getWorker,
			doc:    doc{group: groupRecords, answer: "200 Worker and `metadata`"}},
		{method: "GET", path: "/projects/{slug}/queues", resource: "queues", role: access.Viewer, handle: (*API).listQueues,
			doc: doc{group: groupRecords, answer: "200 array of Queue"}},
	}
}

// Bounds of the names that lists are filtered by (agents H.5).
const (
	maxEngineLen = 40
	maxTaskIDLen = 200
	maxKindLen   = 80
	maxNameLen   = 500
	maxSearchLen = 500
)

func showEvent(e *task.Event) shape.Event {
	return shape.Event{ID: e.ID.String(), ProjectID: e.ProjectID.String(), AgentID: e.AgentID.String(), Engine: e.Engine,
		TaskID: e.TaskID, Kind: e.Kind, OccurredAt: shape.Time(e.OccurredAt), Payload: raw(e.Payload)}
}

// eventFilter reads what lists and streams of events are filtered by.
func eventFilter(q *query) task.EventFilter {
	return task.EventFilter{Engine: q.text("engine", maxEngineLen), TaskID: q.text("task_id", maxTaskIDLen),
		Kind: q.text("kind", maxKindLen), AgentID: q.id("agent_id"), Since: q.time("since")}
}

func (a *API) listEvents(w http.ResponseWriter, c *call) error {
	q := c.query()
	f, page := eventFilter(q), a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return serveList(a, w, c, page, lister[task.Event, shape.Event]{
		search: func(p agent.Page) (agent.Stretch[task.Event], error) {
			return a.Records.ListEvents(c.Context(), c.project.No, f, p)
		},
		show: showEvent, place: task.EventCursor, fixed: true,
	})
}

func showTask(t *task.Task) shape.Task {
	out := shape.Task{ID: t.ID.String(), ProjectID: t.ProjectID.String(), Engine: t.Engine, TaskID: t.TaskID,
		Name: t.Name, Queue: t.Queue, State: t.State, Priority: t.Priority, Args: raw(t.Args), Kwargs: raw(t.Kwargs),
		Result: raw(t.Result), Exception: t.Exception, Traceback: t.Traceback, RetryCount: t.RetryCount,
		ETA: maybe(t.ETA), ReceivedAt: maybe(t.ReceivedAt), StartedAt: maybe(t.StartedAt),
		FinishedAt: maybe(t.FinishedAt), RuntimeMS: t.RuntimeMS, WorkerName: t.WorkerName,
		ParentTaskID: t.ParentTaskID, RootTaskID: t.RootTaskID, Tags: raw(t.Tags), CreatedAt: shape.Time(t.CreatedAt),
		UpdatedAt: shape.Time(t.UpdatedAt)}
	if out.Tags == nil {
		out.Tags = json.RawMessage("[]")
	}
	return out
}

func (a *API) listTasks(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := task.Filter{State: q.oneOf("state", task.States()...),
		Priority: q.oneOf("priority", task.Priorities()...), Name: q.text("name", maxNameLen),
		Search: q.text("search", maxSearchLen), Queue: q.text("queue", maxTaskIDLen),
		Worker: q.text("worker", maxTaskIDLen), Since: q.time("since"), Until: q.time("until"), Failure: q.id("failure")}
	if q.values.Has("engine") { // ignoring a filter would answer with rows that were not asked for
		q.bad("engine", "tasks cannot be listed by engine")
	}
	page, form := a.page(q), exportForm(q, taskColumns)
	brief := q.flag("brief", false)
	if brief && form != nil {
		q.bad("brief", "cannot be combined with an export")
	}
	if q.flag("partial", false) && form != nil {
		q.bad("partial", "cannot be combined with an export")
	}
	if err := q.err(); err != nil {
		return err
	}
	if brief {
		return a.listBriefs(w, c, f, page)
	}
	tasks := lister[task.Task, shape.Task]{
		search: func(p agent.Page) (agent.Stretch[task.Task], error) {
			return a.Records.ListTasks(c.Context(), c.project.No, f, p)
		},
		show: showTask, place: task.Cursor, fixed: true,
	}
	if form != nil {
		return a.export(w, c, "tasks", form, tasks.pages())
	}
	return serveList(a, w, c, page, tasks)
}

func (a *API) getTask(w http.ResponseWriter, c *call) error {
	t, err := a.Records.GetTask(c.Context(), c.project.No, c.PathValue("engine"), c.PathValue("task_id"))
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, showTask(&t))
}

func showNode(n *task.Node) shape.TaskNode {
	return shape.TaskNode{TaskID: n.TaskID, Name: n.Name, State: n.State, ParentTaskID: n.ParentTaskID,
		RootTaskID: n.RootTaskID, ReceivedAt: maybe(n.ReceivedAt), FinishedAt: maybe(n.FinishedAt)}
}

func (a *API) taskTree(w http.ResponseWriter, c *call) error {
	t, err := a.Records.TaskTree(c.Context(), c.project.No, c.PathValue("engine"), c.PathValue("task_id"))
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.TaskTree{RootTaskID: t.RootTaskID, NodeCount: len(t.Nodes),
		Truncated: t.Truncated, Nodes: each(t.Nodes, showNode)})
}

// maxBulkIDs is the most tasks one bulk-delete names (agents H.5).
const maxBulkIDs = 1000

// taskRecordIDs reads task_ids. A task that is gone already becomes the nil UUID, which matches nothing.
func (a *API) taskRecordIDs(c *call, b *body) (ids []uuid.UUID, err error) {
	refs, err := a.Records.ResolveTasks(c.Context(), c.project.No, b.texts("task_ids", maxBulkIDs))
	if err != nil {
		return nil, err
	}
	for _, ref := range refs {
		if ref.Engine == "" && uuid.Validate(ref.TaskID) != nil {
			b.bad("task_ids", "must be a list of UUIDs, ENGINE:TASK_ID, or ids of known tasks")
			break
		}
		ids = append(ids, ref.ID)
	}
	return ids, nil
}

// bulkDelete refuses unknown fields: a filter that was misspelt would delete everything.
func (a *API) bulkDelete(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	b.only("task_ids", "filter_state", "filter_name", "filter_queue", "filter_since", "filter_until")
	ids, err := a.taskRecordIDs(c, b)
	if err != nil {
		return err
	}
	d := task.BulkDelete{By: c.who, IDs: ids, Filter: task.Filter{
		State: b.word("filter_state", task.States()), Name: b.short("filter_name", maxNameLen),
		Queue: b.short("filter_queue", maxTaskIDLen), Since: b.time("filter_since"), Until: b.time("filter_until")}}
	if err := b.err(); err != nil {
		return err
	}
	n, err := a.Records.BulkDeleteTasks(c.Context(), c.project.No, d)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.DeletedTasks{DeletedCount: n})
}

func showWorker(w *task.Worker) shape.Worker {
	return shape.Worker{ID: w.ID.String(), ProjectID: w.ProjectID.String(), Engine: w.Engine, Name: w.Name,
		Hostname: w.Hostname, PID: w.PID, Concurrency: w.Concurrency, Queues: texts(w.Queues), State: w.State,
		LastHeartbeat: maybe(w.LastHeartbeat), LoadAverage: raw(w.LoadAverage), ActiveTasks: w.ActiveTasks,
		Processed: w.Processed, Failed: w.Failed, Succeeded: w.Succeeded, Retried: w.Retried,
		CreatedAt: shape.Time(w.CreatedAt), LastFinishedAt: maybe(w.LastFinishedAt), LastFinishedTaskID: w.LastFinishedTaskID}
}

func (a *API) listWorkers(w http.ResponseWriter, c *call) error {
	rows, err := a.Records.ListWorkers(c.Context(), c.project.No)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(rows, showWorker))
}

func (a *API) getWorker(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	row, err := a.Records.GetWorker(c.Context(), c.project.No, id)
	if err != nil {
		return err
	}
	meta := raw(row.Metadata)
	if meta == nil {
		meta = json.RawMessage("{}")
	}
	return reply(w, c, http.StatusOK, shape.WorkerDetail{Worker: showWorker(&row), Metadata: meta})
}

func showQueue(q *task.Queue) shape.Queue {
	return shape.Queue{ID: q.ID.String(), ProjectID: q.ProjectID.String(), Name: q.Name, Engine: q.Engine,
		BrokerType: q.BrokerType, BrokerURLHint: q.BrokerURLHint, PendingCount: q.PendingCount,
		LastSeenAt: shape.Time(q.LastSeenAt), CreatedAt: shape.Time(q.CreatedAt)}
}

func (a *API) listQueues(w http.ResponseWriter, c *call) error {
	rows, err := a.Records.ListQueues(c.Context(), c.project.No)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(rows, showQueue))
}
