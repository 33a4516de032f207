package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
	"signalbox/store/precondition"
)

// IssueRequest asks for a command.
type IssueRequest struct {
	ProjectNo  int64
	AgentID    uuid.UUID // zero: see receiver
	Action     string
	TargetType string  // "" is the action's own
	TargetID   *string // nil: taken from the payload
	Payload    []byte  // JSON object
	// Sealed has the real arguments of a Payload that is masked already, as that of a scheduled run is.
	Sealed []byte
	// IdempotencyKey makes a repeat of the request return the stored command (agents E.8).
	IdempotencyKey *string
	// ParentNo is the bulk_retry command that this one is a child of; 0: none. Children are claimed before anything else.
	ParentNo int64
	// Timeout sets the command's deadline, in whole seconds up to MaxTimeout; 0 leaves it to the setting.
	Timeout time.Duration
	// Checked says that the caller has just made sure that its task needs the retry, and for a missing task has asked the result backend.
	Checked bool

	passedOn bool // see passOn
}

// MaxTimeout is the longest deadline that a request may ask for.
const MaxTimeout = 24 * time.Hour

// Issued is a command as it was stored, or found under its idempotency key.
type Issued struct {
	Command  Command
	Replayed bool        // found, not stored
	Risk     retry.State // of a new retry of one task, which is sent all the same
	Doubts   []string    // likewise: see retry.Warnings
}

// Warning is the risk that the command carries; "" is none.
func (i Issued) Warning() string {
	risk := cmp.Or(i.Command.Warning(), i.Risk.Warning())
	return strings.TrimSpace(risk + " " + strings.Join(i.Doubts, " "))
}

// Issue stores a command for an agent and wakes the agent's sessions (agents E.5, E.8). Checks come in the
// order of agents E.5 and leave no row; the audit row command.issue.<action> is written with the command. So is the claim
// of a session that is parked; the command is returned as it was before that.
//
// Errors: Invalid for a request that breaks a rule of the actions table or that the agent's reported inventory cannot
// serve, Forbidden for a role below the action's, NotFound for an unknown or revoked agent, Conflict for a retry without
// arguments on an engine that needs them, for one that may repeat work and for an idempotency key in use, AgentOffline when the
// command was stored but nobody is there to take it. Only AgentOffline returns the command beside the error.
func (c *Commands) Issue(ctx context.Context, p access.Principal, r IssueRequest) (Issued, error) {
	if err := c.resolveTargets(ctx, &r); err != nil {
		return Issued{}, err
	}
	d, err := newDraft(r)
	if err != nil {
		return Issued{}, err
	}
	defer d.doc.Release()
	if p.Role.Rank() < d.spec.Role.Rank() {
		return Issued{}, fault.New(fault.Forbidden, "%s needs the role %s", d.spec.Name, d.spec.Role)
	}
	if d.spec.Name != "retry_task" { // see unmaskRetry
		if err := argument.In(r.Payload).CheckUnmasked(); err != nil {
			return Issued{}, err
		}
	}
	var out Issued
	var target Agent
	direct := c.beginHandOver()
	err = c.st.Update(ctx, "issue command", func(tx *store.Tx) error {
		out = Issued{}
		if err := precondition.Check(ctx, tx); err != nil {
			return err
		}
		if target, err = c.admitted(tx, d); err != nil {
			return err
		}
		if out, err = c.issue(tx, p, d, target); err != nil || out.Replayed || out.Command.Status != Pending || target.State != agent.Online {
			return err
		}
		return direct.claim(tx, out.Command)
	})
	direct.end()
	if err != nil {
		return Issued{}, fmt.Errorf("issue %s: %w", d.spec.Name, err)
	}
	if !out.Replayed && out.Command.Status == Pending && !target.IsServer && target.State != agent.Online && !c.connected(target.ID) {
		return out, fault.New(fault.AgentOffline, "agent %s is offline: the command stays pending until %s", target.Name,
			rawjson.FormatTime(out.Command.TimeoutAt)).
			With("agent_id", target.ID.String()).With("command_id", out.Command.ID.String())
	}
	return out, nil
}

// IssueIn is Issue inside the caller's transaction, for commands that are due to something else than a request: the rules
// and errors are those of Issue without Forbidden and AgentOffline, and the sessions are woken after the commit.
func (c *Commands) IssueIn(tx *store.Tx, p access.Principal, r IssueRequest) (Issued, error) {
	d, err := newDraft(r)
	if err != nil {
		return Issued{}, err
	}
	defer d.doc.Release()
	target, err := c.admitted(tx, d)
	if err != nil {
		return Issued{}, err
	}
	return c.issue(tx, p, d, target)
}

// connected reports whether the agent holds a socket. A parked poll does not count: a long-poll agent is there when its
// uploads say so (agents E.5).
func (c *Commands) connected(agentID uuid.UUID) bool {
	return slices.ContainsFunc(c.presence.Sessions(agentID), func(s SessionInfo) bool { return s.Transport == agent.WebSocket })
}

// admitted finds project and agent and applies the 404, 422 and 409 checks.
func (c *Commands) admitted(tx *store.Tx, d *draft) (Agent, error) {
	project, err := SelectProject(tx, d.req.ProjectNo)
	if err == nil && !project.Active {
		err = fault.New(fault.NotFound, "project not found")
	}
	if err != nil {
		return Agent{}, fault.Named(err, "project")
	}
	target, err := c.receiver(tx, project.No, d)
	if err != nil {
		return Agent{}, err
	}
	if err := admit(&target, d.spec, d.doc.Root()); err != nil {
		return target, err
	}
	if err := c.refuseMisplaced(tx, &target, d); err != nil {
		return target, err
	}
	return target, d.inferEngine(tx, &target)
}

// issue answers a repeat or stores a new command.
func (c *Commands) issue(tx *store.Tx, p access.Principal, d *draft, target Agent) (Issued, error) {
	payload, err := c.normalise(tx, d, &target)
	if err != nil {
		return Issued{}, err
	}
	if d.spec.Name == "retry_task" {
		if payload, err = c.unmaskRetry(tx, target, d, payload); err != nil {
			return Issued{}, err
		}
	}
	if d.req.IdempotencyKey != nil {
		stored, err := ByKey(tx, target.ProjectNo, *d.req.IdempotencyKey)
		if err == nil {
			return c.replay(tx, d, stored, payload, target)
		}
		if !fault.Is(err, fault.NotFound) {
			return Issued{}, err
		}
	}
	if err := cmp.Or(d.refuseSecondRetry(tx, target.ProjectNo), d.refusal); err != nil {
		return Issued{}, err
	}
	if err := cmp.Or(d.refuseEmptyPool(tx, target.ProjectNo), d.refuseOtherApplication(tx, target)); err != nil {
		return Issued{}, err
	}
	sealed := d.req.Sealed
	if sealed == nil {
		if payload, sealed, err = c.opts.Arguments.SealPayload(target.ProjectID, payload); err != nil {
			return Issued{}, err
		}
	}
	now := tx.Now()
	cmd := Command{ID: uuid.New(), ProjectNo: target.ProjectNo, ProjectID: target.ProjectID, AgentNo: target.No,
		AgentID: target.ID, ByServer: target.IsServer, IssuedBy: optional.Of(truncate.Runes(p.ID, 64)), IssuedByName: issuerName(p),
		Action: d.spec.Name, TargetType: d.spec.TargetType,
		TargetID: d.targetID, Payload: payload, Sealed: sealed, RetryEngine: d.retryEngine(), IdempotencyKey: d.req.IdempotencyKey,
		ParentNo: d.req.ParentNo, Status: Pending, IssuedAt: now, Timeout: d.req.Timeout,
		TimeoutAt: now.Add(cmp.Or(d.req.Timeout, c.opts.Timeout)), SourceIP: optional.Of(p.SourceIP)}
	if cmd.No, err = insertCommand(tx, cmd); err != nil {
		return Issued{}, err
	}
	if cmd.RetryEngine != "" {
		if cmd.OfLostTask, err = retriesLostTask(tx, cmd.No); err != nil {
			return Issued{}, err
		}
	}
	if err := c.auditIssue(tx, p, cmd, d.rejectedKeys); err != nil {
		return Issued{}, err
	}
	if cmd.Action == "cancel_task" && p.Kind != byServer.Kind { // the server only repeats a user's cancel
		if err := c.cancelRetries(tx, &cmd, d); err != nil {
			return Issued{}, err
		}
	}
	if err := c.record(tx, cmd, EventIssued, optional.Of(cmd.RetryNote)); err != nil {
		return Issued{}, err
	}
	if err := beginRetries(tx, cmd, d.doc.Root()); err != nil {
		return Issued{}, err
	}
	if cmd.ParentNo == 0 { // a child has passed refuseSecondRetry
		if err := c.skipRetried(tx, &cmd, atIssue); err != nil {
			return Issued{}, err
		}
	}
	if err := refuseRebuiltInBulk(tx, cmd); err != nil {
		return Issued{}, err
	}
	if cmd.Status == Pending && cmd.OfLostTask && !d.req.Checked {
		if err := c.probeBefore(tx, cmd, stringOf(d.doc.Root().Get("task_id"))); err != nil {
			return Issued{}, err
		}
	}
	risk, err := riskOfRetry(tx, cmd, d.doc.Root())
	if err != nil {
		return Issued{}, err
	}
	doubts, err := doubtsOfRetry(tx, cmd, d.doc.Root())
	if err != nil {
		return Issued{}, err
	}
	if cmd.rerunsTasks() { // only a user's choice gets this far with a cancelled task
		if err := cmp.Or(retry.LiftCancels(tx, cmd.No), retry.Unsettle(tx, cmd.No)); err != nil {
			return Issued{}, err
		}
	}
	tx.AfterCommit(func() { c.opts.Observer.CommandIssued(cmd.ProjectID, cmd.Action) })
	return Issued{Command: cmd, Risk: risk, Doubts: doubts}, nil
}

func (c *Commands) auditIssue(tx *store.Tx, p access.Principal, cmd Command, rejectedKeys []string) error {
	err := c.auditBy(tx, p, cmd, "command.issue."+cmd.Action, map[string]any{"agent_id": optional.Of(cmd.AgentID),
		"idempotency_key": cmd.IdempotencyKey, "target_id": cmd.TargetID, "target_type": cmd.TargetType})
	if err != nil || len(rejectedKeys) == 0 {
		return err
	}
	return c.auditBy(tx, p, cmd, "command.bulk_retry.filter_keys_rejected", map[string]any{"keys": rejectedKeys})
}

// auditBy records what a principal did to a command.
func (c *Commands) auditBy(tx *store.Tx, p access.Principal, cmd Command, action string, meta map[string]any) error {
	return c.log.Append(tx, p.Did(audit.Entry{ProjectNo: cmd.ProjectNo, Action: action, TargetType: "command",
		TargetID: new(cmd.ID.String()), Metadata: JSON(meta)}))
}

// replay answers a repeat of an idempotency key (agents E.8, cases 1 to 6).
func (c *Commands) replay(tx *store.Tx, d *draft, stored Command, payload []byte, target Agent) (Issued, error) {
	whole := stored
	if opened, err := c.opts.Arguments.OpenPayload(stored.ProjectID, stored.Payload, stored.Sealed); err == nil {
		whole.Payload = opened // otherwise it stays masked, and matches no request
	}
	if !d.matches(whole, payload, target) {
		return Issued{}, fault.New(fault.Conflict, "idempotency_key already in use").With("command_id", stored.ID.String())
	}
	switch {
	case stored.OnHold:
	case stored.Status == Pending:
		tx.Hint(func() { c.hub.Wake(agent.AgentKey(stored.AgentNo)) })
	case stored.isRequeuedByRepeat(tx.Now(), c.opts.RedispatchWindow):
		next, err := stored.Revert(tx.Now(), c.opts.Timeout)
		if err != nil {
			return Issued{}, err
		}
		next.AgentNo, next.AgentID = target.No, target.ID
		return Issued{Command: next, Replayed: true}, c.requeue(tx, stored, next, DeliverySuperseded, "the request was repeated under its idempotency key")
	}
	return Issued{Command: stored, Replayed: true}, nil
}

// issuerName is the IssuedByName that reading the command back would give.
func issuerName(p access.Principal) *string {
	if p.Kind != access.KindPerson && p.Kind != access.KindAPIKey {
		return nil
	}
	return &p.Name
}
