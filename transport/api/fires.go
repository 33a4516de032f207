package api

import (
	"cmp"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func fireRoutes() []route {
	return section{title: "Scheduled runs", resource: "schedules", readers: access.Viewer}.of(
		route{at: "GET /projects/{slug}/fires", id: "listFires", op: withQuery[shape.FiresQuery, paged[shape.Fire]]((*API).listFires),
			about: "List scheduled runs, newest first."},
		route{at: "GET /projects/{slug}/fires/{id:uuid}", id: "getFire", op: noInput[shape.Fire]((*API).getFire),
			about: "Get a scheduled run by its `id` or `fire_id`."},
		route{at: "GET /projects/{slug}/fires/{id:uuid}/explain", id: "explainFire",
			op:    noInput[shape.FireExplanation]((*API).explainFire),
			about: "Explain what a scheduled run is waiting for and which agents could take it."},
		route{at: "GET /projects/{slug}/schedules/{id:uuid}/fires", id: "listScheduleFires",
			op:    withQuery[shape.ScheduleFiresQuery, []shape.Fire]((*API).scheduleFires),
			about: "List the runs of a schedule, newest first.",
			cutAt: "`limit` (default 100); `GET /projects/{slug}/fires` has pages"},
		route{at: "GET /projects/{slug}/schedules/{id:uuid}/explain", id: "explainSchedule",
			op:    noInput[shape.ScheduleExplanation]((*API).explainSchedule),
			about: "Explain a schedule. Says when it runs next, how its last runs ended and what its buffered runs are waiting for."},
		route{at: "GET /projects/{slug}/schedules/runs", id: "listRecentFires",
			op:    withQuery[shape.RecentFiresQuery, []shape.Fire]((*API).scheduleRuns),
			about: "List the last `limit` runs of every schedule, newest first.", cutAt: "5,000 runs in all, by giving each schedule fewer"},
	)
}

func declaredRoutes() []route {
	return section{title: "Agents", resource: "agents", readers: access.Viewer, writers: access.Admin}.of(
		route{at: "GET /projects/{slug}/agents/{id:uuid}/declared-engines", id: "getDeclaredEngines",
			op: noInput[shape.DeclaredEngines]((*API).getDeclared), about: "Get an agent's declared engines."},
		route{at: "PUT /projects/{slug}/agents/{id:uuid}/declared-engines", id: "declareEngines",
			op:    withBody[shape.EngineDeclaration, shape.DeclaredEngines]((*API).putDeclared),
			about: "Declare an agent's engines. Scheduled runs use them while the agent reports none, as with long polling."},
		route{at: "DELETE /projects/{slug}/agents/{id:uuid}/declared-engines", id: "clearDeclaredEngines",
			op: noInput[none]((*API).deleteDeclared), about: "Clear an agent's declared engines. Idempotent."},
	)
}

func (c *call) showFire(f *fire.Fire) shape.Fire {
	out := shape.Fire{ID: f.ID.String(), FireID: f.FireID.String(), ScheduleID: f.ScheduleID.String(), ScheduleName: f.ScheduleName,
		Engine: f.Engine, Origin: string(f.Origin), SlotAt: maybe(f.SlotAt), Status: string(f.Status), ScheduledFor: shape.Time(f.ScheduledFor),
		FiredAt: shape.Time(f.FiredAt), AckedAt: maybe(f.AckedAt), LatencyMS: f.LatencyMS, FinishedAt: maybe(f.FinishedAt),
		ErrorCode: f.ErrorCode, ErrorMessage: f.ErrorMessage, Held: f.OnHold, Sent: f.Sent, Unconfirmed: f.Unconfirmed,
		TaskID: f.TaskID, TaskState: f.TaskState, TaskLost: f.TaskLost,
		TaskExpired: f.TaskExpired, CommandID: maybeID(f.CommandID)}
	if f.TaskError != nil && c.mayHere("tasks", false, access.Viewer) == nil {
		out.TaskError = f.TaskError
	}
	return out
}

func (a *API) listFires(c *call, q shape.FiresQuery) (paged[shape.Fire], error) {
	f := fire.Filter{Status: fire.Status(q.Status), ScheduleID: q.ScheduleID.ID(), Since: q.Since.Time()}
	return lister[fire.Fire, shape.Fire]{
		read:  inLane(a, c, a.Fires.List, f),
		show:  c.showFire,
		place: (*fire.Fire).Place,
		fixed: true,
	}.serve(a, c, q)
}

func (a *API) getFire(c *call) (shape.Fire, error) {
	f, err := a.Fires.Get(c.Context(), c.project.No, c.id("id"))
	return c.showFire(&f), err
}

// Defaults of lists of fires (agents H.6).
const (
	firesShown = 100
	runsShown  = 10
)

func (a *API) scheduleFires(c *call, q shape.ScheduleFiresQuery) ([]shape.Fire, error) {
	limit := cmp.Or(q.Limit, firesShown)
	fires, err := a.Fires.OfSchedule(c.Context(), c.project.No, c.id("id"), limit+1)
	return each(cutTo(c, fires, limit), c.showFire), err
}

func (a *API) scheduleRuns(c *call, q shape.RecentFiresQuery) ([]shape.Fire, error) {
	var more bool
	fires, err := search(c.Context(), a.lane, func() (fires []fire.Fire, err error) {
		fires, more, err = a.Fires.Runs(c.Context(), c.project.No, cmp.Or(q.Limit, runsShown))
		return fires, err
	})
	if more {
		c.markTruncated()
	}
	return each(fires, c.showFire), err
}

func showFireCandidate(c *fire.Candidate) shape.FireCandidate {
	return shape.FireCandidate{AgentID: c.AgentID.String(), Name: c.Agent, State: string(c.State), Engines: texts(c.Engines), Declared: c.Declared,
		Eligible: c.Eligible, Reason: c.Reason}
}

func (a *API) explainFire(c *call) (shape.FireExplanation, error) {
	e, err := a.Fires.Explain(c.Context(), c.project.No, c.id("id"))
	return shape.FireExplanation{Fire: c.showFire(&e.Fire), Summary: e.Summary,
		Sentences: e.Sentences.Texts(), Codes: e.Sentences.Codes(),
		WaitingFor: optional.Of(e.WaitingFor), Candidates: each(e.Candidates, showFireCandidate),
		Next: shape.NextStep{Code: e.Next.Code, What: e.Next.What, At: maybe(e.Next.At)}, ExpiresAt: maybe(e.ExpiresAt)}, err
}

func (a *API) explainSchedule(c *call) (shape.ScheduleExplanation, error) {
	e, err := a.Fires.ExplainSchedule(c.Context(), c.project.No, c.id("id"))
	return shape.ScheduleExplanation{ScheduleID: e.Schedule.ID.String(), Name: e.Schedule.Name,
		Summary: e.Summary, Sentences: e.Sentences.Texts(), Codes: e.Sentences.Codes(),
		Buffered: e.Buffered, Held: e.Held, ExpiresAt: maybe(e.ExpiresAt),
		Next: shape.NextStep{Code: e.Next.Code, What: e.Next.What, At: maybe(e.Next.At)}}, err
}

func showDeclared(id uuid.UUID, d *fire.Declaration) shape.DeclaredEngines {
	return shape.DeclaredEngines{AgentID: id.String(), Engines: texts(d.Engines), DeclaredBy: optional.Of(d.By), DeclaredAt: maybe(d.At), InUse: d.InUse}
}

func (a *API) getDeclared(c *call) (shape.DeclaredEngines, error) {
	d, err := a.Fires.Declaration(c.Context(), c.project.No, c.id("id"))
	return showDeclared(c.id("id"), &d), err
}

func (a *API) putDeclared(c *call, in shape.EngineDeclaration) (shape.DeclaredEngines, error) {
	if len(in.Engines) == 0 {
		return shape.DeclaredEngines{}, invalid(inBody, "engines", "must name at least one engine; DELETE clears what is declared")
	}
	d, err := a.Fires.Declare(c.Context(), c.who, c.project.No, c.id("id"), in.Engines)
	return showDeclared(c.id("id"), &d), err
}

func (a *API) deleteDeclared(c *call) (none, error) {
	_, err := a.Fires.Declare(c.Context(), c.who, c.project.No, c.id("id"), nil)
	return none{}, err
}
