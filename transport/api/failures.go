package api

import (
	"net/http"
	"strconv"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/failure"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

const groupFailures = "Failures"

func failureRoutes() []route {
	const base = "/projects/{slug}/failures"
	change := func(verb string, to failure.State, answer string) route {
		return route{method: "POST", path: base + "/{id}/" + verb, resource: "failures", write: true, role: access.Operator,
			handle: setFailureState(to), doc: doc{group: groupFailures, answer: answer}}
	}
	return []route{
		{method: "GET", path: base, resource: "failures", role: access.Viewer, handle: (*API).listFailures,
			doc: doc{group: groupFailures, query: "`state` open, resolved or ignored, `engine`, `task_name`, `since` (last seen), " + pageQuery,
				answer: "200 list of FailureGroup, the last seen first: `id`, `project_id`, `fingerprint`, `catch_all`, `engine`, " +
					"`task_name`, `exception_class`, `frames`, `state`, `state_by`, `state_at`, `reopened`, `failures`, " +
					"`first_seen_at`, `last_seen_at`, `sample_task_id`, `sample_exception`"}},
		{method: "GET", path: base + "/{id}", resource: "failures", role: access.Viewer, handle: (*API).getFailure,
			doc: doc{group: groupFailures, query: "`latest` 0..500, default 20",
				answer: "200 FailureGroup, `sample_traceback` and `latest`, newest first: `{event_id, engine, task_id, occurred_at, " +
					"task_name, task_state, retry}`, the last three of the task as it is now, or null; `in_common`, of the latest 500 failures: " +
					"`{tasks, more, retryable, workers, queues, agents}`, the last three lists of `{name, tasks}`"}},
		change("resolve", failure.Resolved, "200 FailureGroup; a failure that happens later opens it again"),
		change("ignore", failure.Ignored, "200 FailureGroup; failures are counted, and it stays ignored"),
		change("reopen", failure.Open, "200 FailureGroup"),
	}
}

func showFailure(g *failure.Group) shape.Failure {
	return shape.Failure{ID: g.ID.String(), ProjectID: g.ProjectID.String(), Fingerprint: g.Fingerprint, CatchAll: g.CatchAll(),
		Engine: g.Engine, TaskName: g.TaskName, ExceptionClass: g.Class, Frames: texts(g.Frames), State: string(g.State),
		StateBy: optional.Of(g.StateBy), StateAt: shape.Time(g.StateAt), Reopened: g.Reopened, Failures: g.Failures,
		FirstSeenAt: shape.Time(g.FirstSeen), LastSeenAt: shape.Time(g.LastSeen), SampleTaskID: g.Sample.TaskID,
		SampleException: g.Sample.Exception}
}

func (c *call) showFailedTask(f *failure.Failure) shape.FailedTask {
	return shape.FailedTask{EventID: f.EventID.String(), Engine: f.Engine, TaskID: f.TaskID, OccurredAt: shape.Time(f.OccurredAt),
		TaskName: optional.Of(f.TaskName), TaskState: optional.Of(f.TaskState), Retry: c.showRetry(f.Retry)}
}

func (a *API) listFailures(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := failure.Filter{State: q.oneOf("state", failure.States()...), Engine: q.text("engine", maxEngineLen),
		TaskName: q.text("task_name", maxNameLen), Since: q.time("since")}
	page := a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return serveList(a, w, c, page, lister[failure.Group, shape.Failure]{
		read: func(p agent.Page) ([]failure.Group, error) { return a.Failures.List(c.Context(), c.project.No, f, p) },
		show: showFailure, place: failure.Cursor,
	})
}

// shownFailures is how many failures of a group are shown when the request does not say.
const shownFailures = 20

func (a *API) getFailure(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	q, n := c.query(), shownFailures
	if q.values.Has("latest") {
		if n, err = strconv.Atoi(q.values.Get("latest")); err != nil || n < 0 || n > failure.MaxShown {
			q.bad("latest", "must be an integer from 0 to %d", failure.MaxShown)
		}
	}
	if err := q.err(); err != nil {
		return err
	}
	g, latest, err := a.Failures.Show(c.Context(), c.project.No, id, n)
	if err != nil {
		return err
	}
	common, err := a.Failures.InCommon(c.Context(), &g)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.FailureDetail{Failure: showFailure(&g), SampleTraceback: optional.Of(g.Sample.Traceback),
		Latest: each(latest, c.showFailedTask), InCommon: showInCommon(&common)})
}

func showInCommon(c *failure.Common) shape.InCommon {
	share := func(s *failure.Share) shape.TaskShare { return shape.TaskShare(*s) }
	return shape.InCommon{Tasks: c.Tasks, More: c.More, Retryable: c.Retryable, Workers: each(c.Workers, share),
		Queues: each(c.Queues, share), Agents: each(c.Agents, share)}
}

func setFailureState(to failure.State) handler {
	return func(a *API, w http.ResponseWriter, c *call) error {
		id, err := c.pathID("id")
		if err != nil {
			return err
		}
		g, err := a.Failures.SetState(c.Context(), c.who, c.project.No, id, to)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, showFailure(&g))
	}
}
