package api

import (
	"signalbox/appliance/access"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// showRetry is nil for a caller who may read tasks but not commands.
func (c *call) showRetry(r *retry.Command) *shape.TaskRetry {
	if r == nil || c.mayHere("commands", false, access.Viewer) != nil {
		return nil
	}
	return &shape.TaskRetry{CommandID: r.ID.String(), TaskID: r.TaskID, Status: r.Status, Error: optional.Of(r.Error), IssuedByName: r.By,
		IssuedAt: shape.Time(r.IssuedAt), NewTaskID: optional.Of(r.NewTaskID), NewTaskState: optional.Of(r.NewTaskState),
		RuleName: r.Rule, Exact: r.Exact, OfStep: r.OfStep, Unconfirmed: r.Unconfirmed, SucceededAs: r.SucceededAs}
}

func (a *API) briefs(c *call, f task.Filter) lister[records.Brief, shape.TaskBrief] {
	return lister[records.Brief, shape.TaskBrief]{
		search: inLane(a, c, a.Records.ListBriefs, f),
		show: func(b *records.Brief) shape.TaskBrief {
			return shape.TaskBrief{ID: b.ID.String(), Engine: b.Engine, TaskID: b.TaskID, Name: b.Name, Queue: optional.Of(b.Queue),
				State: b.State, WorkerName: optional.Of(b.Worker), Exception: optional.Of(b.Exception), RuntimeMS: b.RuntimeMS,
				ReceivedAt: maybe(b.ReceivedAt), CreatedAt: shape.Time(b.CreatedAt),
				ActiveAt: shape.Time(b.ActiveAt), Retry: c.showRetry(b.Retry),
				Arguments: optional.Of(b.Arguments), StartedAt: maybe(b.StartedAt), LostAt: maybe(optional.Of(b.LostAt)),
				LostReason: optional.Of(b.LostReason), WorkerOffline: b.WorkerOffline, Orphaned: b.Orphaned, Expired: b.Expired,
				Undone: string(b.Undone), Settled: b.Settled}
		},
		place: records.BriefCursor, fixed: true,
	}
}

func (a *API) taskRelated(c *call) (out shape.TaskRelated, err error) {
	rel, err := a.Records.RelatedTo(c.Context(), c.project.No, c.PathValue("engine"), c.PathValue("task_id"))
	if err != nil {
		return out, err
	}
	role := rel.Terms.Role()
	out = shape.TaskRelated{Exception: optional.Of(rel.Exception), FailureID: idOrNull(rel.Failure), RetryOf: c.showRetry(rel.RetryOf),
		Retries: []*shape.TaskRetry{}, Attempts: []shape.TaskAttempt{}, Receipts: rel.Attempts.Receipts,
		AttemptsAmbiguous: rel.Attempts.Ambiguous, IsStep: role == retry.Step || role == retry.LikelyStep, Expired: rel.Expired, RetryState: string(rel.RetryStatus.Risk()),
		CancelNote: rel.CancelNote, PastExpiry: rel.PastExpiry, ArgumentsAtRisk: rel.Terms.ArgumentsAtRisk, OtherQueue: rel.Terms.OtherQueue,
		WorkflowRole: string(role), ExactRetry: rel.Method.Exact, MessageLeftOut: rel.Terms.LeftOut,
		RetryRefusal: rel.Terms.Refusal(rel.Method.Refusal), NeedsRebuild: rel.Method.Refusal.CanBeRebuilt() && rel.Terms.HasAgent,
		RetryOutcome: string(rel.Work.Outcome), LastTaskID: rel.Work.LastTaskID, NeedsAgain: rel.RetryStatus.Repeats(rel.Work) != retry.NotRetried}
	for _, a := range rel.Attempts.List {
		out.Attempts = append(out.Attempts, shape.TaskAttempt{Number: a.Number, State: a.State, WorkerName: optional.Of(a.Worker),
			StartedAt: maybe(a.StartedAt), FinishedAt: maybe(a.FinishedAt), RuntimeMS: a.RuntimeMS, Error: a.Error})
	}
	for i := range rel.Retries {
		if r := c.showRetry(&rel.Retries[i]); r != nil {
			out.Retries = append(out.Retries, r)
		}
	}
	return out, nil
}

func (a *API) taskNames(c *call) ([]string, error) {
	const limit = 200
	names, err := a.Records.TaskNames(c.Context(), c.project.No, limit+1)
	return texts(cutTo(c, names, limit)), err
}

func (a *API) registeredTasks(c *call) ([]shape.RegisteredTask, error) {
	tasks, err := a.Records.RegisteredTasks(c.Context(), c.project.No)
	return each(tasks, func(t *task.Registered) shape.RegisteredTask { return shape.RegisteredTask(*t) }), err
}
