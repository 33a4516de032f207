package api

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func recordRoutes() []route {
	const base = "/projects/{slug}"
	const oneTask = base + "/tasks/{engine}/{task_id}"
	return section{title: "Tasks", resource: "tasks", readers: access.Viewer, writers: access.Operator}.of(
		route{at: "GET " + base + "/events", id: "listEvents", resource: "events",
			op: withQuery[shape.EventsQuery, paged[shape.Event]]((*API).listEvents), about: "List events, newest first."},
		route{at: "GET " + base + "/events/stream", id: "streamEvents", resource: "events",
			op:    withQuery[shape.EventStreamQuery, written[none]]((*API).streamEvents),
			forms: []content{asStream(shape.EventRecord{}, shape.GapRecord{})}, about: "Stream events in the order they were stored."},
		route{at: "GET " + base + "/tasks", id: "listTasks", op: withQuery[deferred[shape.TasksQuery], paged[shape.Task]]((*API).listTasks),
			forms: append([]content{asJSON[page[shape.TaskBrief]]()}, asExport()...),
			about: "List or export tasks, newest or slowest first. An export cannot be `brief` or `partial`. Filtering by `engine` is refused."},
		route{at: "GET " + base + "/task-counts", id: "countTasks", op: withQuery[shape.TaskCountsQuery, shape.TaskCounts]((*API).countTasks),
			about: "Count tasks by state."},
		route{at: "GET " + base + "/task-names", id: "listTaskNames", op: noInput[[]string]((*API).taskNames),
			about: "List task names. They come from the newest 1,000 tasks and from failure groups.", cutAt: "200 names"},
		route{at: "GET " + base + "/registered-tasks", id: "listRegisteredTasks", op: noInput[[]shape.RegisteredTask]((*API).registeredTasks),
			about: "List the tasks that online workers have registered. Only Celery workers report them."},
		route{at: "GET " + base + "/tasks/{task_id}", id: "findTask", op: noInput[shape.Task]((*API).getTask),
			about: "Get a task by any of its ids. `{task_id}` is `ENGINE:TASK_ID`, a `task_id` that only one engine has, or the task's `id`. " +
				"Every route that takes a task accepts these three forms, and then needs no `engine`."},
		route{at: "GET " + base + "/tasks/{task_id}/tree", id: "findTaskTree", op: noInput[shape.TaskTree]((*API).taskTree),
			about: "Get a task's tree by any of its ids."},
		route{at: "GET " + oneTask, id: "getTask", op: noInput[shape.Task]((*API).getTask), about: "Get a task."},
		route{at: "GET " + oneTask + "/tree", id: "getTaskTree", op: noInput[shape.TaskTree]((*API).taskTree),
			about: "Get up to 500 tasks that share a task's root."},
		route{at: "GET " + oneTask + "/related", id: "getTaskRelated", op: noInput[shape.TaskRelated]((*API).taskRelated),
			about: "Get a task's failure group and retries. Retries need `commands:read`."},
		route{at: "GET " + oneTask + "/explain", id: "explainTask", op: noInput[shape.TaskExplanation]((*API).explainTask),
			about: "Explain why a task has not started or finished. `candidates` is empty without `workers:read`."},
		route{at: "POST " + oneTask + "/settle", id: "settleTask", also: []int{409}, op: noInput[shape.Task]((*API).settleTask),
			about: "Mark a task as dealt with, until it is retried or runs again. Nothing is sent to its workers. 409 if it has succeeded, waits or runs."},
		route{at: "POST " + oneTask + "/unsettle", id: "unsettleTask", op: noInput[shape.Task]((*API).unsettleTask),
			about: "Take back that a task is settled."},
		route{at: "POST " + base + "/tasks/bulk-delete", id: "deleteTasks", bulk: true,
			op:    withBody[deferred[shape.DeleteTasks], shape.DeletedTasks]((*API).bulkDelete),
			about: "Delete task records. Their text is also removed from events and failure groups. Send either `task_ids` or at least one filter."},
		route{at: "GET " + base + "/workers", id: "listWorkers", resource: "workers",
			op: withQuery[shape.WorkersQuery, written[[]shape.Worker]]((*API).listWorkers), forms: []content{asJSON[shape.WorkerPage]()},
			about: "List workers: those online by name, then the others, the last to leave first.", cutAt: "`limit` (default 5,000)" + aboutFleetPages},
		route{at: "GET " + base + "/workers/{id:uuid}", id: "getWorker", resource: "workers", op: noInput[shape.WorkerDetail]((*API).getWorker),
			about: "Get a worker with its pool, registered tasks, settings and advice on them. Its running tasks are in the list of tasks."},
		route{at: "GET " + base + "/queues", id: "listQueues", resource: "queues",
			op: withQuery[shape.FleetQuery, written[[]shape.Queue]]((*API).listQueues), forms: []content{asJSON[shape.Page[shape.Queue]]()},
			about: "List queues by engine and name.", cutAt: "`limit` (default 5,000)" + aboutFleetPages},
		route{at: "GET " + base + "/dead-letters", id: "listDeadLetters", also: []int{409, 502, 504},
			op:    withQuery[shape.DeadLettersQuery, shape.DeadLetterPage]((*API).listDeadLetters),
			about: "Fetch dead letters from an agent. 409 with `candidates` if no agent can list them; 504 after 15 seconds."},
	)
}

func showEvent(e *task.Event) shape.Event {
	return shape.Event{ID: e.ID.String(), ProjectID: e.ProjectID.String(), AgentID: e.AgentID.String(), Engine: e.Engine,
		TaskID: e.TaskID, Kind: e.Kind, OccurredAt: shape.Time(e.OccurredAt), Payload: raw(e.Payload)}
}

func eventFilter(q shape.EventFilter) records.EventFilter {
	return records.EventFilter{Engine: q.Engine, TaskID: q.TaskID, Kind: q.Kind, AgentID: q.AgentID.ID(), Since: q.Since.Time()}
}

func (a *API) listEvents(c *call, q shape.EventsQuery) (paged[shape.Event], error) {
	return lister[task.Event, shape.Event]{
		search: inLane(a, c, a.Records.ListEvents, eventFilter(q.EventFilter)),
		show:   showEvent, place: records.EventCursor, fixed: true,
	}.serve(a, c, q)
}

func showTask(t *task.Task) shape.Task {
	out := shape.Task{ID: t.ID.String(), ProjectID: t.ProjectID.String(), Engine: t.Engine, TaskID: t.TaskID,
		Name: t.Name, Queue: t.Queue, State: t.State, Priority: t.Priority, Args: raw(t.Args), Kwargs: raw(t.Kwargs),
		Result: raw(t.Result), Exception: t.Exception, Traceback: t.Traceback, RetryCount: t.RetryCount,
		ETA: maybe(t.ETA), ReceivedAt: maybe(t.ReceivedAt), StartedAt: maybe(t.StartedAt),
		FinishedAt: maybe(t.FinishedAt), RuntimeMS: t.RuntimeMS, WorkerName: t.WorkerName,
		ParentTaskID: t.ParentTaskID, RootTaskID: t.RootTaskID, Tags: raw(t.Tags), CreatedAt: shape.Time(t.CreatedAt),
		UpdatedAt: shape.Time(t.UpdatedAt), LostAt: maybe(optional.Of(t.LostAt)), LostReason: optional.Of(t.LostReason), WorkerOffline: t.WorkerOffline,
		Orphaned: t.Orphaned, Expired: t.Expired, SecretsKept: t.Sealed != nil, Undone: string(t.Undone), Settled: t.Settled,
		PriorityReported: t.PriorityReported || t.Priority != task.DefaultPriority}
	if out.Tags == nil {
		out.Tags = json.RawMessage("[]")
	}
	return out
}

func (a *API) getTask(c *call) (shape.Task, error) {
	t, err := a.Records.GetTask(c.Context(), c.project.No, c.PathValue("engine"), c.PathValue("task_id"))
	return showTask(&t), err
}

func showNode(n *records.Node) shape.TaskNode {
	return shape.TaskNode{TaskID: n.TaskID, Name: n.Name, State: n.State, ParentTaskID: n.ParentTaskID,
		RootTaskID: n.RootTaskID, ReceivedAt: maybe(n.ReceivedAt), StartedAt: maybe(n.StartedAt), FinishedAt: maybe(n.FinishedAt),
		WaitMS: n.WaitMS, RuntimeMS: n.RuntimeMS}
}

func (a *API) taskTree(c *call) (shape.TaskTree, error) {
	t, err := search(c.Context(), a.lane, func() (records.Tree, error) {
		return a.Records.TaskTree(c.Context(), c.project.No, c.PathValue("engine"), c.PathValue("task_id"))
	})
	return shape.TaskTree{RootTaskID: t.RootTaskID, NodeCount: len(t.Nodes), Truncated: t.Truncated, Nodes: each(t.Nodes, showNode)}, err
}

func (a *API) settleTask(c *call) (shape.Task, error)   { return a.setSettled(c, true) }
func (a *API) unsettleTask(c *call) (shape.Task, error) { return a.setSettled(c, false) }

func (a *API) setSettled(c *call, settled bool) (shape.Task, error) {
	t, err := a.Records.SetSettled(c.Context(), c.who, c.project.No, c.PathValue("engine"), c.PathValue("task_id"), settled)
	return showTask(&t), err
}

// bulkDelete refuses unknown fields: a filter that was misspelt would delete everything.
func (a *API) bulkDelete(c *call, body deferred[shape.DeleteTasks]) (out shape.DeletedTasks, err error) {
	in, checks := body.decode()
	refs, err := a.Records.ResolveTasks(c.Context(), c.project.No, in.TaskIDs)
	if err != nil {
		return out, err
	}
	d := records.BulkDelete{By: c.who, Filter: task.Filter{State: optional.Value(in.State), Name: in.Name, Queue: in.Queue,
		Since: in.Since.Time(), Until: in.Until.Time()}}
	for _, ref := range refs {
		if ref.Engine == "" && uuid.Validate(ref.TaskID) != nil {
			checks.Bad("task_ids", "must be a list of UUIDs, ENGINE:TASK_ID, or ids of known tasks")
			break
		}
		d.IDs = append(d.IDs, ref.ID) // a task that is already gone has the nil UUID, which matches nothing
	}
	if in.State != nil && !slices.Contains(task.States(), *in.State) {
		checks.Bad("filter_state", "must be one of %v", task.States())
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	remove := func() (int, error) { return a.Records.BulkDeleteTasks(c.Context(), c.project.No, d) }
	if len(d.IDs) > 0 { // nothing to search for
		out.DeletedCount, err = remove()
	} else {
		out.DeletedCount, err = search(c.Context(), a.lane, remove)
	}
	return out, err
}

func showQueue(q *task.Queue) shape.Queue {
	return shape.Queue{ID: q.ID.String(), ProjectID: q.ProjectID.String(), Name: q.Name, Engine: q.Engine,
		BrokerType: q.BrokerType, BrokerURLHint: q.BrokerURLHint, PendingCount: q.PendingCount,
		ReservedCount: q.ReservedCount, ScheduledCount: q.ScheduledCount, ConsumerCount: q.ConsumerCount, CountedAt: maybe(optional.Of(q.CountedAt)),
		LastSeenAt: shape.Time(q.LastSeenAt), CreatedAt: shape.Time(q.CreatedAt)}
}

func (a *API) listDeadLetters(c *call, q shape.DeadLettersQuery) (shape.DeadLetterPage, error) {
	d, err := a.Commands.ListDeadLetters(c.Context(), c.who, command.DeadLetterRequest{ProjectNo: c.project.No, Engine: q.Engine,
		Queue: q.Queue, Limit: cmp.Or(q.Limit, 100), Cursor: q.Cursor})
	entries := each(d.Entries, func(e *command.DeadLetter) shape.DeadLetter { return shape.DeadLetter(*e) })
	return shape.DeadLetterPage{Entries: entries, NextCursor: d.NextCursor, Total: d.Total, Engine: d.Engine}, err
}
