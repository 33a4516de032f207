package api

import (
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

func commandRoutes() []route {
	const base = "/projects/{slug}/commands"
	return []route{
		{method: "GET", path: base, resource: "commands", role: access.Viewer, handle: (*API).listCommands,
			doc: doc{group: groupCommands, query: "`status`, `agent_id`, `action`, `since`, `partial=true`, " + pageQuery,
				answer: "200 list of Command"}},
		{method: "POST", path: base, resource: "commands", write: true, role: access.Operator, handle: (*API).issueAny,
			doc: doc{group: groupCommands, body: "`agent_id`, `action`; optional `target_type`, `target_id`, `payload`, " +
				"`idempotency_key` 1..200, `timeout_seconds` 1..86400. Any action of the table below; bulk actions count in the bulk bucket",
				answer: "202 Command"}},
		{method: "GET", path: base + "/stream", resource: "commands", role: access.Viewer, handle: (*API).streamCommands,
			doc: doc{group: groupCommands, query: "`cursor`, `follow` (true), `command_id`, `status`, `agent_id`, `action`",
				answer: "200 NDJSON, see Streams"}},
		{method: "GET", path: base + "/{id}", resource: "commands", role: access.Viewer, handle: (*API).getCommand,
			doc: doc{group: groupCommands, answer: "200 Command"}},
		{method: "POST", path: base + "/{id}/cancel", resource: "commands", write: true, role: access.Operator,
			handle: (*API).cancelCommand,
			doc:    doc{group: groupCommands, answer: "200 Command; 409 when it has ended"}},
		{method: "GET", path: base + "/{id}/deliveries", resource: "commands", role: access.Viewer,
			handle: (*API).commandDeliveries,
			doc: doc{group: groupCommands, answer: "200 array of `{attempt, transport, session_id, worker_id, claimed_at, " +
				"sent_at, acked_at, finished_at, outcome, reason}`, oldest first"}},
		{method: "GET", path: base + "/{id}/timeline", resource: "commands", role: access.Viewer, handle: (*API).commandTimeline,
			doc: doc{group: groupCommands, answer: "200 array of `{seq, at, status, event, detail}`, oldest first"}},
		{method: "GET", path: base + "/{id}/explain", resource: "commands", role: access.Viewer, handle: (*API).explainCommand,
			doc: doc{group: groupCommands, answer: "200 `{command, summary, sentences, waiting_for, candidates, next, " +
				"deliveries, timeline}`"}},
	}
}

// issueRoutes are the routes of agents E.9, from the table of actions.
func issueRoutes() []route {
	var out []route
	for _, spec := range command.Actions() {
		path := "/projects/{slug}/commands/" + spec.Route
		if spec.Route == "" || slices.ContainsFunc(out, func(rt route) bool { return rt.path == path }) {
			continue
		}
		out = append(out, route{method: "POST", path: path, resource: "commands", write: true, role: spec.Role,
			bulk: spec.Bulk, handle: issueRoute(spec.Route), doc: doc{group: groupCommands, body: issueBody(spec),
				answer: "202 Command"}})
	}
	return out
}

func showCommand(c *command.Command) shape.Command {
	return shape.Command{ID: c.ID.String(), ProjectID: c.ProjectID.String(), AgentID: idOrNull(c.AgentID),
		IssuedBy: c.IssuedBy, IssuedByName: c.IssuedByName,
		Action: c.Action, TargetType: c.TargetType, TargetID: c.TargetID, Payload: raw(c.Payload),
		Status: string(c.Status), Result: raw(c.Result), Error: c.Error, IssuedAt: shape.Time(c.IssuedAt),
		DispatchedAt: maybe(c.DispatchedAt), CompletedAt: maybe(c.CompletedAt), TimeoutAt: shape.Time(c.TimeoutAt), Caveat: c.Caveat()}
}

// issueRoute serves one of the routes of agents E.9.
func issueRoute(name string) func(*API, http.ResponseWriter, *call) error {
	return func(a *API, w http.ResponseWriter, c *call) error {
		text, err := readBody(c.Request)
		if err != nil {
			return err
		}
		req, err := command.ParseRoute(name, text)
		if err == nil && namesTasks(req) { // agents E.9
			return fault.New(fault.Gone, "tasks are no longer named here: POST %s/projects/%s/bulk-retry-requests retries each with a "+
				"command of its own", Prefix, c.project.Slug).With("route", "bulk-retry-requests")
		}
		if err == nil {
			err = a.issue(w, c, req)
		}
		if badFilter(err) { // a bulk retry: agents E.9
			transport.WriteErrorAs(w, c.Request, http.StatusBadRequest, err)
			return nil
		}
		return err
	}
}

// namesTasks reports whether a request is for one bulk_retry command that names its tasks.
func namesTasks(req command.IssueRequest) bool {
	if req.Action != "bulk_retry" {
		return false
	}
	doc, err := rawjson.Parse(req.Payload)
	if err != nil {
		return false
	}
	defer doc.Release()
	return !doc.Root().Get("filter").Get("task_ids").IsAbsent()
}

// badFilter reports whether err is about the filter of a bulk action.
func badFilter(err error) bool {
	field, _ := fault.Details(err)["field"].(string)
	return fault.Is(err, fault.Invalid) && (field == "filter" || strings.HasPrefix(field, "filter."))
}

// issueAny serves every action by one body. Bulk actions count as they do on their own routes.
func (a *API) issueAny(w http.ResponseWriter, c *call) error {
	text, err := readBody(c.Request)
	if err != nil {
		return err
	}
	req, err := command.ParseGeneric(text)
	if err != nil {
		return err
	}
	if spec, ok := command.LookupAction(req.Action); ok && spec.Bulk {
		if err := a.countBulk(c); err != nil {
			return err
		}
	}
	return a.issue(w, c, req)
}

func (a *API) issue(w http.ResponseWriter, c *call, req command.IssueRequest) error {
	req.ProjectNo = c.project.No
	issued, err := a.Commands.Issue(c.Context(), c.who, req)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusAccepted, showCommand(&issued.Command))
}

// statuses are the words of a status filter.
var statuses = []string{string(command.Pending), string(command.Dispatched), string(command.Completed), string(command.Failed),
	string(command.TimedOut), string(command.Cancelled)}

// maxActionLen is the longest action (agents E.1).
const maxActionLen = 80

func (a *API) listCommands(w http.ResponseWriter, c *call) error {
	q := c.query()
	f := command.Filter{Status: command.Status(q.oneOf("status", statuses...)), AgentID: q.id("agent_id"),
		Action: q.text("action", maxActionLen), Since: q.time("since")}
	page := a.page(q)
	if err := q.err(); err != nil {
		return err
	}
	return serveList(a, w, c, page, lister[command.Command, shape.Command]{
		search: func(p agent.Page) (agent.Stretch[command.Command], error) {
			return a.Commands.List(c.Context(), c.project.No, f, p)
		},
		show:  showCommand,
		place: func(c *command.Command) agent.Cursor { return agent.Cursor{At: c.IssuedAt, ID: c.ID} },
		fixed: true,
	})
}

func (a *API) getCommand(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		cmd, err := a.Commands.Get(c.Context(), c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, showCommand(&cmd))
	})
}

func (a *API) withCommand(c *call, fn func(uuid.UUID) error) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	return fn(id)
}

func (a *API) cancelCommand(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		cmd, err := a.Commands.Cancel(c.Context(), c.who, c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, showCommand(&cmd))
	})
}

func showDelivery(d *command.Delivery) shape.Delivery {
	return shape.Delivery{Attempt: d.Attempt, Transport: string(d.Transport), SessionID: d.Session, WorkerID: optional.Of(d.Worker),
		ClaimedAt: shape.Time(d.ClaimedAt), SentAt: maybe(d.SentAt), AckedAt: maybe(d.AckedAt),
		FinishedAt: maybe(d.FinishedAt), Outcome: string(d.Outcome), Reason: d.Reason}
}

func (a *API) commandDeliveries(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		rows, err := a.Commands.Deliveries(c.Context(), c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, each(rows, showDelivery))
	})
}

func showTransition(t *command.Transition) shape.Transition {
	return shape.Transition{Seq: t.No, At: shape.Time(t.At), Status: string(t.Status), Event: t.Event, Detail: t.Detail}
}

func (a *API) commandTimeline(w http.ResponseWriter, c *call) error {
	return a.withCommand(c, func(id uuid.UUID) error {
		rows, err := a.Commands.Timeline(c.Context(), c.project.No, id)
		if err != nil {
			return err
		}
		return reply(w, c, http.StatusOK, each(rows, showTransition))
	})
}
