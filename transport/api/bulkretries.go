package api

import (
	"net/http"
	"strings"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func bulkRetryRoutes() []route {
	const base = "/projects/{slug}/bulk-retry-requests"
	return section{title: "Commands", resource: "commands", readers: access.Viewer, writers: access.Operator}.of(
		route{at: "POST " + base, id: "startBulkRetry", status: 202, also: []int{200, 400, 429}, forms: []content{asJSON[shape.BulkPlan]()},
			op: withBody[deferred[shape.NewBulkRetry], written[shape.BulkRetry]]((*API).startBulkRetry),
			about: "Start a bulk retry. In the filter, `state` defaults to failure and `until` to now. Tasks that were retried, or may " +
				"have been, are skipped and listed, and each task is checked again when it is sent. A dry run changes nothing and returns a BulkPlan (200); " +
				"other requests count towards the bulk rate limit. `confirm_count` is required above `agent.bulk_retry_confirm_above` tasks. " +
				"400 if the filter matches nothing or names tasks that cannot be retried; 409 with `count` if confirmation is needed or " +
				"another request has taken some of the tasks."},
		route{at: "GET " + base, id: "listBulkRetries", op: withQuery[shape.BulkRetriesQuery, paged[shape.BulkRetry]]((*API).listBulkRetries),
			about: "List bulk retries, newest first."},
		route{at: "GET " + base + "/{id:uuid}", id: "getBulkRetry", op: noInput[shape.BulkRetry]((*API).getBulkRetry),
			about: "Get a bulk retry. `status` and `completed` say whether the tasks were queued again; " +
				"`succeeded` and the counts after it say what became of them."},
		route{at: "GET " + base + "/{id:uuid}/tasks", id: "listBulkRetryTasks",
			op: withQuery[shape.BulkTasksQuery, paged[shape.BulkTask]]((*API).bulkRetryTasks), about: "List a bulk retry's tasks by position."},
		route{at: "POST " + base + "/{id:uuid}/cancel", id: "cancelBulkRetry", op: noInput[shape.BulkRetry]((*API).cancelBulkRetry),
			about: "Cancel a bulk retry. Retries that were already delivered to an agent continue. 409 if it has finished."},
		route{at: "POST " + base + "/{id:uuid}/pause", id: "pauseBulkRetry", op: noInput[shape.BulkRetry](pauseBulkRetry(true)),
			about: "Pause a bulk retry. No more retries are sent, and `timeout_at` does not apply. 409 if it has finished."},
		route{at: "POST " + base + "/{id:uuid}/resume", id: "resumeBulkRetry", op: noInput[shape.BulkRetry](pauseBulkRetry(false)),
			about: "Resume a bulk retry. 409 if it has finished."},
	)
}

func (c *call) showBulkRetry(b *bulkretry.BulkRetry) shape.BulkRetry {
	p, retriedLater := &b.Parent, map[string]int{}
	for outcome, n := range b.RetriedLater {
		retriedLater[string(outcome)] = n
	}
	return shape.BulkRetry{ID: p.ID.String(), ProjectID: p.ProjectID.String(), Status: string(p.Status), Engine: b.Engine, AgentID: idOrNull(b.AgentID),
		Filter: b.Filter, Total: b.Total, Waiting: b.Waiting(), InFlight: b.InFlight, Completed: b.Completed, Failed: b.Failed,
		TimedOut: b.TimedOut, Refused: b.Refused, Cancelled: b.Cancelled, WaitingFor: optional.Of(b.WaitReason), Error: p.Error,
		IssuedBy: p.IssuedBy, IssuedByName: p.IssuedByName, PausedAt: maybe(b.PausedAt), Caveat: b.Caveat(),
		CreatedAt: shape.Time(p.IssuedAt), EndedAt: maybe(p.CompletedAt), TimeoutAt: shape.Time(p.TimeoutAt), Skipped: showSkipped(p.Skipped),
		Unconfirmed: b.Unconfirmed, BulkOutcomes: showOutcomes(b.Outcomes, b.StepCounts),
		BeyondMax: b.BeyondMax(), RestCommand: b.RestCommand(c.project.Slug), RetriedLater: retriedLater}
}

func showOutcomes(n retry.OutcomeCounts, steps retry.StepCounts) shape.BulkOutcomes {
	return shape.BulkOutcomes{Succeeded: n[retry.OutcomeSucceeded], FailedAgain: n[retry.OutcomeFailedAgain], StillRunning: n[retry.OutcomeRunning],
		Unknown: n[retry.OutcomeUnknown], Revoked: n[retry.OutcomeRevoked], NotRetried: n[retry.OutcomeNotRetried],
		Steps: steps.Steps, LikelySteps: steps.Likely}
}

func showSkipped(skipped retry.Skipped) (out []shape.SkippedTasks) {
	for _, g := range skipped {
		out = append(out, shape.SkippedTasks{Reason: string(g.Reason), Count: g.Count, TaskIDs: g.TaskIDs, Summary: g.String()})
	}
	return out
}

func (a *API) startBulkRetry(c *call, body deferred[shape.NewBulkRetry]) (out written[shape.BulkRetry], err error) {
	text, err := body.raw()
	if err != nil {
		return out, err
	}
	req, err := bulkretry.ParseRequest(text)
	if !req.DryRun { // a count is a search like any list
		if err := c.countIn(a.opts.Bulk); err != nil {
			return out, err
		}
	}
	c.reportIgnoredFilters(req.RejectedKeys)
	var started bulkretry.Started
	if err == nil {
		req.ProjectNo, req.ProjectID = c.project.No, c.project.ID
		started, err = search(c.Context(), a.lane, func() (bulkretry.Started, error) {
			return a.BulkRetries.Start(c.Context(), c.who, req)
		})
	}
	if req.DryRun {
		c.status = http.StatusOK
		plan := showBulkPlan(&started.Plan)
		plan.Warning = started.Plan.OpenEnds.Warning()
		taken := started.Plan.Taken
		if n := taken[retry.Retried] + taken[retry.InProgress]; n > 0 {
			plan.Warning += " " + human.Plural(n, "task was", "tasks were") + " already retried individually and would run again."
		}
		if n := taken[retry.TaskCancelled]; n > 0 {
			plan.Warning += " " + human.Plural(n, "task was", "tasks were") + " cancelled by a user and would run all the same."
		}
		if n := taken[retry.TaskRanAgain]; n > 0 {
			plan.Warning += " " + human.Count(n, "task") + " ran again after a retry. Where that was a second delivery, the work would run twice."
		}
		if n := taken[retry.Unknown]; n > 0 {
			plan.Warning += " " + retry.UnknownAfterRestore(n) + " Such a task may have run already, and would run twice."
		}
		for _, warning := range started.Plan.Doubts.Warnings() {
			plan.Warning += " " + warning
		}
		plan.Warning = strings.TrimSpace(plan.Warning + " " + mismatchWarning(started.Plan.Mismatch))
		return out, c.respondOrBadFilter(plan, err)
	}
	return out, c.respondOrBadFilter(c.showBulkRetry(&started.BulkRetry), err)
}

func mismatchWarning(m bulkretry.TimeMismatch) string {
	if m.Outside+m.Missed == 0 {
		return ""
	}
	text := "The period selects tasks by when their first event arrived. "
	if m.Outside > 0 {
		text += "It includes " + human.Count(m.Outside, "task") + " that ran outside it. "
	}
	if m.Missed > 0 {
		text += "It misses at least " + human.Count(m.Missed, "task") + " that ran in it. "
	}
	return text + "--time activity (API: time) selects by the tasks' own times."
}

func showBulkPlan(p *bulkretry.Plan) shape.BulkPlan {
	return shape.BulkPlan{DryRun: true, Count: p.Count, More: p.More, BeyondMax: p.BeyondMax,
		MustConfirm: p.MustConfirm,
		Engine:      optional.Of(p.Engine), RejectedKeys: texts(p.RejectedKeys),
		LeftOut: p.Skipped.Count(), Skipped: showSkipped(p.Skipped), Unconfirmed: p.Taken[retry.Unconfirmed],
		Until: shape.Time(p.Until), WaitingFor: optional.Of(p.WaitReason),
		Steps: p.Workflows.Steps, LikelySteps: p.Workflows.Likely, Caveat: p.Workflows.Caveat(),
		ArgumentsMissing: p.Arguments.Missing, ArgumentsUnverified: p.Arguments.Unverified, ArgumentsWarning: p.Arguments.Warning(),
		Tasks: each(p.Tasks, func(t *bulkretry.Task) shape.PlannedTask {
			return shape.PlannedTask{TaskID: t.TaskID, TaskName: t.Name, Engine: t.Engine, Queue: optional.Of(t.Queue), State: t.State,
				FinishedAt: maybe(t.FinishedAt)}
		})}
}

func (a *API) listBulkRetries(c *call, q shape.BulkRetriesQuery) (paged[shape.BulkRetry], error) {
	return lister[bulkretry.BulkRetry, shape.BulkRetry]{
		read: func(p agent.Page) ([]bulkretry.BulkRetry, error) {
			return a.BulkRetries.List(c.Context(), c.project.No, q.Open, p)
		},
		show:  c.showBulkRetry,
		place: func(b *bulkretry.BulkRetry) agent.Cursor { return agent.Cursor{At: b.Parent.IssuedAt, ID: b.Parent.ID} },
	}.serve(a, c, q)
}

func (a *API) getBulkRetry(c *call) (shape.BulkRetry, error) {
	b, err := a.BulkRetries.Get(c.Context(), c.project.No, c.id("id"))
	return c.showBulkRetry(&b), err
}

func (a *API) cancelBulkRetry(c *call) (shape.BulkRetry, error) {
	b, err := a.BulkRetries.Cancel(c.Context(), c.who, c.project.No, c.id("id"))
	return c.showBulkRetry(&b), err
}

func pauseBulkRetry(paused bool) func(*API, *call) (shape.BulkRetry, error) {
	return func(a *API, c *call) (shape.BulkRetry, error) {
		b, err := a.BulkRetries.SetPaused(c.Context(), c.who, c.project.No, c.id("id"), paused)
		return c.showBulkRetry(&b), err
	}
}

func showBulkTask(t *bulkretry.TaskRow) shape.BulkTask {
	return shape.BulkTask{Position: t.Position, TaskID: t.TaskID, TaskName: t.TaskName, Status: string(t.Status), CommandID: idOrNull(t.CommandID),
		AgentID: idOrNull(t.AgentID), Error: t.Error, IssuedAt: maybe(t.IssuedAt), EndedAt: maybe(t.EndedAt),
		NewTaskID: optional.Of(t.NewTaskID), NewTaskState: optional.Of(t.NewTaskState), Unconfirmed: t.Unconfirmed,
		Outcome: string(t.Outcome), LastTaskID: t.LastTaskID}
}

// bulkRetryTasks pages by position, which the cursor carries as a time of so many microseconds.
func (a *API) bulkRetryTasks(c *call, q shape.BulkTasksQuery) (out paged[shape.BulkTask], err error) {
	id := c.id("id")
	return lister[bulkretry.TaskRow, shape.BulkTask]{
		read: func(p agent.Page) ([]bulkretry.TaskRow, error) {
			after := 0
			if !p.After.IsZero() {
				after = int(max(0, min(p.After.At.UnixMicro(), bulkretry.MaxTasks)))
			}
			f := bulkretry.TaskFilter{Status: bulkretry.TaskStatus(q.Status), Outcome: retry.Outcome(q.Outcome)}
			return search(c.Context(), a.lane, func() ([]bulkretry.TaskRow, error) {
				return a.BulkRetries.Tasks(c.Context(), c.project.No, id, f, after, p.Limit)
			})
		},
		show: showBulkTask,
		place: func(t *bulkretry.TaskRow) agent.Cursor {
			return agent.Cursor{At: time.UnixMicro(int64(t.Position)).UTC(), ID: id}
		},
	}.serve(a, c, q)
}
