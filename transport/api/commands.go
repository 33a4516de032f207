package api

import (
	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func commandRoutes() []route {
	const base = "/projects/{slug}/commands"
	const one = base + "/{id:uuid}"
	return section{title: "Commands", resource: "commands", readers: access.Viewer, writers: access.Operator}.of(
		route{at: "GET " + base, id: "listCommands", op: withQuery[shape.CommandsQuery, paged[shape.Command]]((*API).listCommands),
			about: "List commands, newest first."},
		route{at: "GET " + base + "/stream", id: "streamCommands", op: withQuery[shape.CommandStreamQuery, written[none]]((*API).streamCommands),
			forms: []content{asStream(shape.TransitionRecord{}, shape.GapRecord{})}, about: "Stream the transitions of commands."},
		route{at: "GET " + one, id: "getCommand", op: noInput[shape.Command]((*API).getCommand), about: "Get a command."},
		route{at: "POST " + one + "/cancel", id: "cancelCommand", op: noInput[shape.Command]((*API).cancelCommand),
			about: "Cancel a command. 409 if it has finished."},
		route{at: "GET " + one + "/deliveries", id: "listCommandDeliveries", op: noInput[[]shape.Delivery]((*API).commandDeliveries),
			about: "List a command's delivery attempts, oldest first."},
		route{at: "GET " + one + "/timeline", id: "getCommandTimeline", op: noInput[[]shape.Transition]((*API).commandTimeline),
			about: "List a command's transitions, oldest first.", cutAt: "the newest 1,000 transitions"},
		route{at: "GET " + one + "/explain", id: "explainCommand", op: noInput[shape.CommandExplanation]((*API).explainCommand),
			about: "Explain a command's state and what happens next."},
	)
}

func showCommand(c *command.Command) shape.Command {
	agentID := idOrNull(c.AgentID)
	if c.ByServer {
		agentID = nil
	}
	return shape.Command{ID: c.ID.String(), ProjectID: c.ProjectID.String(), AgentID: agentID, ByServer: c.ByServer,
		IssuedBy: c.IssuedBy, IssuedByName: c.IssuedByName, RuleName: c.RuleName,
		Action: c.Action, TargetType: c.TargetType, TargetID: c.TargetID, Payload: raw(c.Payload),
		Status: string(c.Status), Result: raw(c.Result), Error: c.Error, IssuedAt: shape.Time(c.IssuedAt),
		DispatchedAt: maybe(c.DispatchedAt), CompletedAt: maybe(c.CompletedAt), TimeoutAt: shape.Time(c.TimeoutAt), Caveat: c.Caveat(),
		Warning: c.Warning(), Skipped: showSkipped(c.Skipped), Unconfirmed: c.Unconfirmed()}
}

func (a *API) listCommands(c *call, q shape.CommandsQuery) (paged[shape.Command], error) {
	f := command.Filter{Status: command.Status(q.Status), AgentID: q.AgentID.ID(), Action: q.Action, Since: q.Since.Time()}
	return lister[command.Command, shape.Command]{
		search: inLane(a, c, a.Commands.List, f),
		show:   showCommand,
		place:  func(c *command.Command) agent.Cursor { return agent.Cursor{At: c.IssuedAt, ID: c.ID} },
		fixed:  true,
	}.serve(a, c, q)
}

func (a *API) getCommand(c *call) (shape.Command, error) {
	cmd, err := a.Commands.Get(c.Context(), c.project.No, c.id("id"))
	return showCommand(&cmd), err
}

func (a *API) cancelCommand(c *call) (shape.Command, error) {
	cmd, err := a.Commands.Cancel(c.Context(), c.who, c.project.No, c.id("id"))
	return showCommand(&cmd), err
}

func showDelivery(d *command.Delivery) shape.Delivery {
	return shape.Delivery{Attempt: d.Attempt, Transport: string(d.Transport), SessionID: d.Session, WorkerID: optional.Of(d.Worker),
		ClaimedAt: shape.Time(d.ClaimedAt), SentAt: maybe(d.SentAt), AckedAt: maybe(d.AckedAt),
		FinishedAt: maybe(d.FinishedAt), Outcome: string(d.Outcome), Reason: d.Reason}
}

func (a *API) commandDeliveries(c *call) ([]shape.Delivery, error) {
	rows, err := a.Commands.Deliveries(c.Context(), c.project.No, c.id("id"))
	return each(rows, showDelivery), err
}

func showTransition(t *command.Transition) shape.Transition {
	return shape.Transition{Seq: t.No, At: shape.Time(t.At), Status: string(t.Status), Event: t.Event, Detail: t.Detail}
}

func (a *API) commandTimeline(c *call) ([]shape.Transition, error) {
	rows, more, err := a.Commands.Timeline(c.Context(), c.project.No, c.id("id"))
	if more {
		c.markTruncated()
	}
	return each(rows, showTransition), err
}
