package api

import (
	"cmp"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func failureRoutes() []route {
	const base = "/projects/{slug}/failures"
	const one = base + "/{id:uuid}"
	return section{title: "Failures", resource: "failures", readers: access.Viewer, writers: access.Operator}.of(
		route{at: "GET " + base, id: "listFailures", op: withQuery[shape.FailuresQuery, paged[shape.Failure]]((*API).listFailures),
			about: "List failure groups, most recently seen first."},
		route{at: "GET " + one, id: "getFailure", op: withQuery[shape.FailureQuery, shape.FailureDetail]((*API).getFailure),
			about: "Get a failure group with its latest failures."},
		route{at: "POST " + one + "/resolve", id: "resolveFailure", op: noInput[shape.ChangedFailure](setFailureState(failure.Resolved)),
			about: "Resolve a failure group. A later failure reopens it."},
		route{at: "POST " + one + "/ignore", id: "ignoreFailure", op: noInput[shape.ChangedFailure](setFailureState(failure.Ignored)),
			about: "Ignore a failure group. Later failures are counted but do not reopen it."},
		route{at: "POST " + one + "/reopen", id: "reopenFailure", op: noInput[shape.ChangedFailure](setFailureState(failure.Open)),
			about: "Reopen a failure group."},
	)
}

func showFailure(g *failure.Group) shape.Failure {
	return shape.Failure{ID: g.ID.String(), ProjectID: g.ProjectID.String(), Fingerprint: g.Fingerprint, CatchAll: g.CatchAll(),
		Engine: g.Engine, TaskName: g.TaskName, ExceptionClass: g.Class, Frames: texts(g.Frames), State: string(g.State),
		StateBy: optional.Of(g.StateBy), StateAt: shape.Time(g.StateAt), Reopened: g.Reopened, Failures: g.Failures,
		FirstSeenAt: shape.Time(g.FirstSeen), LastSeenAt: shape.Time(g.LastSeen), SampleTaskID: g.Sample.TaskID,
		SampleException: g.Sample.Exception, InPeriod: showFailurePeriod(g.InPeriod)}
}

func showFailurePeriod(p *failure.Period) *shape.FailurePeriod {
	switch {
	case p == nil:
		return nil
	case p.Failures == 0:
		return &shape.FailurePeriod{SampleException: p.Sample.Exception}
	}
	return &shape.FailurePeriod{Failures: p.Failures, FirstAt: maybe(&p.First), LastAt: maybe(&p.Last),
		SampleTaskID: p.Sample.TaskID, SampleException: p.Sample.Exception}
}

func (c *call) showFailedTask(f *failure.Failure) shape.FailedTask {
	out := shape.FailedTask{EventID: f.EventID.String(), Engine: f.Engine, TaskID: f.TaskID, OccurredAt: shape.Time(f.OccurredAt),
		TaskName: optional.Of(f.TaskName), TaskState: optional.Of(f.TaskState), Retry: c.showRetry(f.Retry)}
	if c.mayHere("tasks", false, access.Viewer) == nil {
		out.Arguments = f.Arguments
	}
	return out
}

func (a *API) listFailures(c *call, q shape.FailuresQuery) (paged[shape.Failure], error) {
	f := failure.Filter{State: q.State, Engine: q.Engine, TaskName: q.TaskName, Since: q.Since.Time(), Until: q.Until.Time()}
	return lister[failure.Group, shape.Failure]{
		read: func(p agent.Page) ([]failure.Group, error) { return a.Failures.List(c.Context(), c.project.No, f, p) },
		show: showFailure, place: failure.Cursor,
	}.serve(a, c, q)
}

// shownFailures is how many failures of a group are shown when the request does not say.
const shownFailures = 20

func (a *API) getFailure(c *call, q shape.FailureQuery) (out shape.FailureDetail, err error) {
	period := failure.Filter{Since: q.Since.Time(), Until: q.Until.Time()}
	g, latest, err := a.Failures.Show(c.Context(), c.project.No, c.id("id"), period, *cmp.Or(q.Latest, new(shownFailures)))
	if err != nil {
		return out, err
	}
	common, err := a.Failures.InCommon(c.Context(), &g, period)
	if err != nil {
		return out, err
	}
	if g.InPeriod != nil {
		g.Sample = g.InPeriod.Sample
	}
	out = shape.FailureDetail{Failure: showFailure(&g), SampleTraceback: optional.Of(g.Sample.Traceback),
		Latest: each(latest, c.showFailedTask), InCommon: showInCommon(&common)}
	if g.InPeriod != nil || len(latest) == 0 {
		return out, nil
	}
	out.Undone, err = a.undoneBy(c, &g)
	return out, err
}

// undoneBy is nil if the group has left nothing undone.
func (a *API) undoneBy(c *call, g *failure.Group) (*shape.UndoneWork, error) {
	undone, err := a.Failures.Undone(c.Context(), g)
	if err != nil || undone.Summary() == "" {
		return nil, err
	}
	return &shape.UndoneWork{NotDone: undone.NotDone(), Summary: undone.Summary(), Detail: undone.String(),
		Next: undone.ListCommand(g.ID, c.project.Slug)}, nil
}

func showInCommon(c *failure.Common) shape.InCommon {
	share := func(s *failure.Share) shape.TaskShare { return shape.TaskShare(*s) }
	return shape.InCommon{Tasks: c.Tasks, More: c.More, Retryable: c.Retryable, RetryWarning: c.Retries.Doubts(), Workers: each(c.Workers, share),
		Queues: each(c.Queues, share), Agents: each(c.Agents, share)}
}

func setFailureState(to failure.State) func(*API, *call) (shape.ChangedFailure, error) {
	return func(a *API, c *call) (out shape.ChangedFailure, err error) {
		g, err := a.Failures.SetState(c.Context(), c.who, c.project.No, c.id("id"), to)
		out.Failure = showFailure(&g)
		if err == nil && to != failure.Open {
			out.Undone, err = a.undoneBy(c, &g)
		}
		return out, err
	}
}
