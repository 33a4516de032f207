package command

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// Where it may control Celery's broker, the server carries out commands itself. They are stored for the hidden agent that also reports
// Celery's events, so they have the same deadlines, guards and timeline as those of any agent.

// serverFor returns the project's hidden agent if the server can carry out the action for Celery.
func (c *Commands) serverFor(tx store.Reader, projectNo int64, action string) (server Agent, serves bool, err error) {
	if !slices.Contains(c.opts.ServerActions, action) || action == "retry_task" { // that depends on the task
		return server, false, nil
	}
	server, err = SelectServer(tx, projectNo)
	return server, err == nil, store.NoRowIsZero(err)
}

// Outcome is what became of a command that the server has carried out.
type Outcome struct {
	Result map[string]any
	Error  string // "": it has worked
	// Unconfirmed goes with an Error after which the command may have worked all the same.
	Unconfirmed bool
}

// Finish ends a command that ClaimPending has given to the server.
func (c *Commands) Finish(ctx context.Context, claimed Command, o Outcome) error {
	result := map[string]any{}
	if o.Result != nil {
		result = o.Result
	}
	if o.Unconfirmed {
		result["indeterminate"] = true // as agents spell it
	}
	text, err := json.Marshal(result)
	if err != nil {
		return err
	}
	doc, err := rawjson.Parse(text)
	if err != nil {
		return err
	}
	defer doc.Release()
	r := resultFrame{success: o.Error == "", result: doc.Root(), err: optional.Of(o.Error)}
	return c.st.Update(ctx, "finish command", func(tx *store.Tx) error {
		cmd, err := ByNo(tx, claimed.No)
		if err != nil {
			return err
		}
		if r.success && cmd.Action == "cancel_task" { // Workers also accept the cancel of a task that has ended.
			seen, err := judgeCancel(tx, cmd, r.result)
			if err != nil {
				return err
			}
			r.success, r.err = seen.missing == "", optional.Of(seen.missing)
		}
		if err := c.recordResult(tx, cmd, r); err != nil || cmd.Status.Terminal() {
			return err
		}
		return c.end(tx, cmd, r.success, text, r.err)
	})
}

// ServerPeer is the session in which the server claims a project's commands.
func ServerPeer(server Agent) agent.Peer {
	return agent.Peer{ProjectNo: server.ProjectNo, ProjectID: server.ProjectID, AgentNo: server.No, AgentID: server.ID, Transport: agent.InProcess}
}

// byTheServer explains an open command of the server's own.
func (e *explanation) byTheServer() {
	e.out.WaitingFor, e.out.Summary = WaitsForAgent, "It is waiting for the server, which sends it while it may control the broker."
	if e.cmd.Status == Dispatched {
		e.out.WaitingFor = WaitsForResult
		e.out.Summary = fmt.Sprintf("The server began to send it to the broker at %s, and has stored no result.", e.when(*e.cmd.DispatchedAt))
	}
	e.say("%s", e.out.Summary)
	e.deadline()
}
