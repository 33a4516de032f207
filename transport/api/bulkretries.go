package api

import (
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/optional"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

func bulkRetryRoutes() []route {
	const base = "/projects/{slug}/bulk-retry-requests"
	return []route{
		{method: "POST", path: base, resource: "commands", write: true, role: access.Operator, handle: (*API).startBulkRetry,
			doc: doc{group: groupCommands, body: "`filter` of `task_ids`, `engine`, `state` or `status` (default failure), `queue`, `name`, `worker`, " +
				"`priority`, `search`, `failure` (id of a group), `updated_before`, `since`, " +
				"`until` (default: the moment of the request); other keys are dropped and audited. Tasks whose retry by another bulk retry is under " +
				"way or has succeeded since they failed are left out. Optional `max` 1..10000 (1000), `agent_id`, `idempotency_key` 1..200, `dry_run`, " +
				"`skip_retried`, `skip_unconfirmed`, `recorded_arguments`, `confirm_count`, which must be the number of tasks when that is above `agent.bulk_retry_confirm_above`. " +
				"Counts in the bulk bucket, unless it is a dry run",
				answer: "202 BulkRetry; for a dry run 200 `{dry_run, count, more, must_confirm, engine, rejected_keys, left_out, unconfirmed, until, waiting_for, " +
					"tasks}`, with the first 20 tasks, and nothing is written; 400 for a filter that matches nothing or names tasks that cannot be retried; 409 with " +
					"`count` when it must be confirmed, or when another request took tasks meanwhile"}},
		{method: "GET", path: base, resource: "commands", role: access.Viewer, handle: (*API).listBulkRetries,
			doc: doc{group: groupCommands, query: "`open=true`, " + pageQuery, answer: "200 list of BulkRetry, newest first"}},
		{method: "GET", path: base + "/{id}", resource: "commands", role: access.Viewer, handle: (*API).getBulkRetry,
			doc: doc{group: groupCommands, answer: "200 BulkRetry: `{id, project_id, status, engine, agent_id, filter, total, waiting, in_flight, " +
				"completed, failed, timeout, refused, cancelled, waiting_for, error, issued_by, created_at, ended_at, timeout_at, paused_at}`; " +
				"`id` is that of its command"}},
		{method: "GET", path: base + "/{id}/tasks", resource: "commands", role: access.Viewer, handle: (*API).bulkRetryTasks,
			doc: doc{group: groupCommands, query: "`status`, " + pageQuery, answer: "200 list of `{position, task_id, task_name, status, " +
				"command_id, agent_id, error, issued_at, ended_at, new_task_id, new_task_state}`, by position"}},
		{method: "POST", path: base + "/{id}/cancel", resource: "commands", write: true, role: access.Operator, handle: (*API).cancelBulkRetry,
			doc: doc{group: groupCommands, answer: "200 BulkRetry: what no agent has taken is cancelled; 409 when it has ended"}},
		{method: "POST", path: base + "/{id}/pause", resource: "commands", write: true, role: access.Operator, handle: pauseBulkRetry(true),
			doc: doc{group: groupCommands, answer: "200 BulkRetry: no further task is handed over, and `timeout_at` does not count; 409 when it has ended"}},
		{method: "POST", path: base + "/{id}/resume", resource: "commands", write: true, role: access.Operator, handle: pauseBulkRetry(false),
			doc: doc{group: groupCommands, answer: "200 BulkRetry; 409 when it has ended"}},
		{method: "GET", path: "/projects/{slug}/dead-letters", resource: "tasks", role: access.Viewer, handle: (*API).listDeadLetters,
			doc: doc{group: groupRecords, query: "`engine` (required), `queue`, `limit` 1..200 (100), `cursor`",
				answer: "200 `{entries: [{task_id, task_name, queue, failed_at, error_excerpt, attempts}], next_cursor, total, engine}`, as an " +
					"agent answers now; 409 with `candidates` when none can, 504 without an answer in 15 s, 502 when it failed"}},
	}
}

func showBulkRetry(b *bulkretry.BulkRetry) shape.BulkRetry {
	p := &b.Parent
	return shape.BulkRetry{ID: p.ID.String(), ProjectID: p.ProjectID.String(), Status: string(p.Status), Engine: b.Engine, AgentID: idOrNull(b.AgentID),
		Filter: b.Filter, Total: b.Total, Waiting: b.Waiting(), InFlight: b.InFlight, Completed: b.Completed, Failed: b.Failed,
		TimedOut: b.TimedOut, Refused: b.Refused, Cancelled: b.Cancelled, WaitingFor: optional.Of(b.WaitReason), Error: p.Error,
		IssuedBy: p.IssuedBy, IssuedByName: p.IssuedByName, PausedAt: maybe(b.PausedAt),
		CreatedAt: shape.Time(p.IssuedAt), EndedAt: maybe(p.CompletedAt), TimeoutAt: shape.Time(p.TimeoutAt)}
}

func (a *API) startBulkRetry(w http.ResponseWriter, c *call) error {
	text, err := readBody(c.Request)
	if err != nil {
		return err
	}
	req, err := bulkretry.ParseRequest(text)
	if !req.DryRun { // a count is a search like any list
		if err := a.countBulk(c); err != nil {
			return err
		}
	}
	var started bulkretry.Started
	if err == nil {
		req.ProjectNo, req.ProjectID = c.project.No, c.project.ID
		started, err = a.BulkRetries.Start(c.Context(), c.who, req)
	}
	if _, inProcess := w.(*kept); badFilter(err) && !inProcess { // a Client takes the error itself
		transport.WriteErrorAs(w, c.Request, http.StatusBadRequest, err)
		return nil
	}
	if err != nil {
		return err
	}
	if !req.DryRun {
		return reply(w, c, http.StatusAccepted, showBulkRetry(&started.BulkRetry))
	}
	p := started.Plan
	if p.RejectedKeys == nil {
		p.RejectedKeys = []string{}
	}
	return reply(w, c, http.StatusOK, shape.BulkPlan{DryRun: true, Count: p.Count, More: p.More, MustConfirm: p.MustConfirm,
		Engine: optional.Of(p.Engine), RejectedKeys: p.RejectedKeys, LeftOut: p.LeftOut, Unconfirmed: p.Unconfirmed,
		Until: shape.Time(p.Until), WaitingFor: optional.Of(p.WaitReason),
		Tasks: each(p.Tasks, func(t *bulkretry.Task) shape.PlannedTask {
			return shape.PlannedTask{TaskID: t.TaskID, TaskName: t.Name, Engine: t.Engine, Queue: optional.Of(t.Queue), State: t.State,
				FinishedAt: maybe(t.FinishedAt)}
		})})
}

func (a *API) listBulkRetries(w http.ResponseWriter, c *call) error {
	q := c.query()
	open := q.flag("open", false)
	page := a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return serveList(a, w, c, page, lister[bulkretry.BulkRetry, shape.BulkRetry]{
		read: func(p agent.Page) ([]bulkretry.BulkRetry, error) {
			return a.BulkRetries.List(c.Context(), c.project.No, open, p)
		},
		show:  showBulkRetry,
		place: func(b *bulkretry.BulkRetry) agent.Cursor { return agent.Cursor{At: b.Parent.IssuedAt, ID: b.Parent.ID} },
	})
}

func (a *API) getBulkRetry(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		b, err := a.BulkRetries.Get(c.Context(), c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, showBulkRetry(&b))
	})
}

func (a *API) cancelBulkRetry(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		b, err := a.BulkRetries.Cancel(c.Context(), c.who, c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, showBulkRetry(&b))
	})
}

func pauseBulkRetry(paused bool) handler {
	return func(a *API, w http.ResponseWriter, c *call) error {
		return a.withCommand(c, func(id uuid.UUID) error {
			b, err := a.BulkRetries.SetPaused(c.Context(), c.who, c.project.No, id, paused)
			if err != nil {
				return err
			}
			return reply(w, c, http.StatusOK, showBulkRetry(&b))
		})
	}
}

func showBulkTask(t *bulkretry.TaskRow) shape.BulkTask {
	return shape.BulkTask{Position: t.Position, TaskID: t.TaskID, TaskName: t.TaskName, Status: string(t.Status), CommandID: idOrNull(t.CommandID),
		AgentID: idOrNull(t.AgentID), Error: t.Error, IssuedAt: maybe(t.IssuedAt), EndedAt: maybe(t.EndedAt),
		NewTaskID: optional.Of(t.NewTaskID), NewTaskState: optional.Of(t.NewTaskState)}
}

// bulkRetryTasks pages by position, which the cursor carries as a time of so many microseconds.
func (a *API) bulkRetryTasks(w http.ResponseWriter, c *call) error {
	q := c.query()
	status := bulkretry.TaskStatus(q.oneOf("status", bulkretry.Statuses()...))
	page := a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return a.withCommand(c, func(id uuid.UUID) error {
		return serveList(a, w, c, page, lister[bulkretry.TaskRow, shape.BulkTask]{
			read: func(p agent.Page) ([]bulkretry.TaskRow, error) {
				after := 0
				if !p.After.IsZero() {
					after = int(max(0, min(p.After.At.UnixMicro(), bulkretry.MaxTasks)))
				}
				return a.BulkRetries.Tasks(c.Context(), c.project.No, id, status, after, p.Limit)
			},
			show: showBulkTask,
			place: func(t *bulkretry.TaskRow) agent.Cursor {
				return agent.Cursor{At: time.UnixMicro(int64(t.Position)).UTC(), ID: id}
			},
		})
	})
}

// maxDeadLetters is the most entries of a page (agents E.10).
const maxDeadLetters = 200

func (a *API) listDeadLetters(w http.ResponseWriter, c *call) error {
	q := c.query()
	r := command.DeadLetterRequest{ProjectNo: c.project.No, Engine: q.text("engine", 40), Queue: q.text("queue", 200),
		Limit: q.number("limit", 100, maxDeadLetters), Cursor: q.values.Get("cursor")}
	if !q.values.Has("engine") {
		q.bad("engine", "is required")
	}
	if err := q.err(); err != nil {
		return err
	}
	d, err := a.Commands.ListDeadLetters(c.Context(), c.who, r)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.DeadLetterPage{Entries: each(d.Entries, func(e *command.DeadLetter) shape.DeadLetter { return shape.DeadLetter(*e) }), NextCursor: d.NextCursor, Total: d.Total, Engine: d.Engine})
}
