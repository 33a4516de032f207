package bulkretry

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// Run carries open bulk retries on until ctx ends: it issues the next children when a child ends or an agent that can
// take them comes online, and ends parents. While a bulk retry is open it looks at all of them at the scan interval
// besides, for a hint that got lost; while none is, it does nothing.
func (s *Service) Run(ctx context.Context) error {
	changed, online := s.hub.Watch(Changed{}), s.hub.Watch(agent.AgentsOnline{})
	defer changed.Stop()
	defer online.Stop()
	loop.Loop{Clock: s.opts.Clock, Hint: changed.C(), OtherHint: online.C(), Pause: s.opts.Scan,
		Turn:    func(ctx context.Context, _ bool) (time.Time, error) { return s.turn(ctx) },
		Trouble: func(err error) { s.opts.Trouble("carry on bulk retries", err) },
	}.Run(ctx)
	return nil
}

// turn advances every open bulk retry, and returns when to look again.
func (s *Service) turn(ctx context.Context) (next time.Time, err error) {
	changes := s.changes.Load()
	if s.isIdle() {
		return next, nil
	}
	next, isActive := s.opts.Clock.Now().Add(s.opts.Scan), false
	err = s.eachOpen(ctx, func(o Open) error {
		b, err := s.advance(ctx, o.No)
		if err != nil {
			return fmt.Errorf("bulk retry %d: %w", o.No, err)
		}
		if b.IsOpen && b.PausedAt == nil && !b.Parent.OnHold { // a resume is a change
			isActive = true
			if over := b.Parent.TimeoutAt.Add(time.Microsecond); over.Before(next) {
				next = over
			}
		}
		return nil
	})
	if err != nil || isActive {
		return next, err
	}
	s.idleAt.Store(changes)
	return time.Time{}, nil
}

// eachOpen visits the open bulk retries, oldest first and outside any transaction.
func (s *Service) eachOpen(ctx context.Context, visit func(Open) error) error {
	for above := int64(0); ; {
		list, err := store.Get(ctx, s.st, func(tx store.Reader) ([]Open, error) {
			return bulkRetriesOpen(tx, above, s.opts.ScanBatch)
		})
		if err != nil {
			return err
		}
		for _, o := range list {
			if err := visit(o); err != nil {
				return err
			}
			above = o.No
		}
		if len(list) < s.opts.ScanBatch {
			return nil
		}
	}
}

// advance issues what is due of one bulk retry, or ends it, and returns it as it then stands.
func (s *Service) advance(ctx context.Context, no int64) (b BulkRetry, err error) {
	s.advancing.Lock()
	defer s.advancing.Unlock()
	if b, err = s.read(ctx, no); err != nil || !b.IsOpen {
		if fault.Is(err, fault.NotFound) {
			return BulkRetry{}, nil
		}
		return b, err
	}
	now := s.opts.Clock.Now()
	switch {
	case b.Waiting() == 0 && b.InFlight == 0:
		return s.settle(ctx, no, s.finish)
	case b.PausedAt != nil, b.Parent.OnHold:
		return b, nil
	case b.Parent.TimeoutAt.Before(now):
		return s.settle(ctx, no, s.expire)
	case b.Parent.TimeoutAt.After(now.Add(s.opts.ParentTimeout)): // a clock that was set back since
		return s.settle(ctx, no, func(tx *store.Tx, b BulkRetry) error {
			return touchBulkRetry(tx, b.CommandNo, tx.Now().Add(s.opts.ParentTimeout))
		})
	case b.Waiting() == 0 || b.InFlight >= s.opts.MaxInFlight:
		return b, nil
	}
	targets, reason, err := s.targets(ctx, &b)
	if err != nil {
		return b, err
	}
	if len(targets) == 0 {
		if reason == b.WaitReason {
			return b, nil
		}
		return s.settle(ctx, no, func(tx *store.Tx, b BulkRetry) error { return setBulkRetryWait(tx, no, reason) })
	}
	return s.settle(ctx, no, func(tx *store.Tx, b BulkRetry) error { return s.issue(tx, b, targets) })
}

// settle changes an open bulk retry in one transaction and returns it as it then stands.
func (s *Service) settle(ctx context.Context, no int64, change func(*store.Tx, BulkRetry) error) (b BulkRetry, err error) {
	err = s.st.Update(ctx, "carry on bulk retry", func(tx *store.Tx) error {
		if b, err = withParent(tx, no); err != nil || !b.IsOpen {
			return err
		}
		if err := change(tx, b); err != nil {
			return err
		}
		b, err = withParent(tx, no)
		return err
	})
	return b, err
}

func (s *Service) read(ctx context.Context, no int64) (b BulkRetry, err error) {
	return store.Get(ctx, s.st, func(tx store.Reader) (BulkRetry, error) { return withParent(tx, no) })
}

func withParent(tx store.Reader, no int64) (BulkRetry, error) {
	b, err := bulkRetryByNo(tx, no)
	if err != nil || b.CommandNo == 0 {
		return b, err
	}
	b.Parent, err = command.ByNo(tx, b.CommandNo)
	return b, err
}

// targets are those that the next children may go to. reason says why there is none. An exact retry needs no agent, and goes to
// the server whoever is named.
func (s *Service) targets(ctx context.Context, b *BulkRetry) (targets []command.Standing, reason string, err error) {
	active := false
	var server command.Agent
	err = s.st.View(ctx, func(tx store.Reader) error {
		project, err := command.SelectProject(tx, b.ProjectNo)
		if active = project.Active; err == nil && b.Engine == engine.Celery {
			server, err = command.SelectServer(tx, b.ProjectNo)
		}
		return store.NoRowIsZero(err)
	})
	if err != nil {
		return nil, "", err
	}
	if !active {
		return nil, "the project is archived", nil
	}
	if targets, reason, err = s.ableAgents(ctx, b); len(targets) == 0 && server.IsServer {
		return []command.Standing{{No: server.No, ID: server.ID}}, "", err
	}
	return targets, reason, err
}

// ableAgents are the one named, or the best of those that can (agents E.5, F.8).
func (s *Service) ableAgents(ctx context.Context, b *BulkRetry) (targets []command.Standing, reason string, err error) {
	list, err := s.commands.Able(ctx, b.ProjectNo, "retry_task", b.Engine)
	if err != nil {
		return nil, "", err
	}
	if b.AgentNo == 0 {
		if targets = command.Best(list); len(targets) > 0 {
			return targets, "", nil
		}
		reason = "the project has no agent"
		if len(list) > 0 {
			reason = "no agent can retry tasks of " + b.Engine + " now: " + list[0].Reason
		}
		return nil, truncate.Runes(reason, 500), nil
	}
	for _, a := range list {
		if a.No == b.AgentNo {
			if a.Able {
				return []command.Standing{a}, "", nil
			}
			return nil, truncate.Runes("the chosen agent is not available: "+a.Reason, 500), nil
		}
	}
	return nil, "the chosen agent is revoked", nil
}

// issue stores the next children of a bulk retry, and with each what says that it is there.
func (s *Service) issue(tx *store.Tx, b BulkRetry, targets []command.Standing) error {
	rows, err := bulkRetryTasks(tx, b.No, Waiting, 0, s.opts.MaxInFlight-b.InFlight)
	if err != nil {
		return err
	}
	// Children are due to whoever started the bulk retry.
	by := access.Principal{Kind: "bulk_retry", Role: access.Operator, ID: optional.Value(b.Parent.IssuedBy), SourceIP: optional.Value(b.Parent.SourceIP)}
	issued, rebuilds := 0, b.Parent.AsksToRebuild()
	for _, row := range rows {
		payload := map[string]any{"engine": b.Engine, "task_id": row.TaskID}
		if rebuilds {
			payload[action.FieldRebuild] = true
		}
		req := command.IssueRequest{ProjectNo: b.ProjectNo, AgentID: targets[row.Position%len(targets)].ID, Action: "retry_task",
			Payload: command.JSON(payload), ParentNo: b.CommandNo}
		if row.LacksArguments {
			if err := asRecorded(tx, &b, row.TaskID, &req); err != nil {
				return err
			}
		}
		child, err := s.commands.IssueIn(tx, by, req)
		switch {
		case err == nil:
			row.Status, row.CommandNo, row.Error = Issued, child.Command.No, nil
			issued++
		case fault.Is(err, fault.NotFound): // the agent was revoked since, or the project archived: the next look tells
			return nil
		case fault.Is(err, fault.Invalid) || fault.Is(err, fault.Conflict):
			text := truncate.Runes(fault.Message(err), maxError)
			row.Status, row.Error = Refused, &text
			if err := countBulkRetryTask(tx, b.No, Refused); err != nil {
				return err
			}
			tx.Hint(s.changed)
		default:
			return err
		}
		if err := updateBulkRetryTask(tx, row); err != nil {
			return err
		}
	}
	if err := setBulkRetryWait(tx, b.No, ""); err != nil {
		return err
	}
	if issued == 0 || b.Parent.Status != command.Pending {
		return nil
	}
	next, now := b.Parent, tx.Now()
	next.Status, next.DispatchedAt, next.AckedAt, next.TimeoutAt = command.Dispatched, &now, &now, now.Add(s.opts.ParentTimeout)
	detail := "its first children are issued"
	return s.commands.PutParent(tx, b.Parent, next, command.EventClaimed, &detail)
}

// asRecorded gives a child the recorded arguments of its task. With these any agent would queue it, also one on the broker of
// another application, so unless an agent was named it goes to the one that reported the task.
func asRecorded(tx store.Reader, b *BulkRetry, taskID string, req *command.IssueRequest) error {
	payload, err := command.WithRecordedArguments(tx, b.ProjectNo, req.Payload)
	if payload == nil {
		return err // the task was deleted meanwhile: the agent refuses once more, and that is final
	}
	if req.Payload = payload; b.AgentNo != 0 {
		return nil
	}
	witness, err := WitnessOf(tx, b.ProjectNo, b.Engine, taskID)
	if witness != uuid.Nil {
		req.AgentID = witness
	}
	return err
}

// finish ends a parent whose tasks have all ended: completed when every one was retried, failed otherwise.
func (s *Service) finish(tx *store.Tx, b BulkRetry) error {
	if b.Waiting() > 0 || b.InFlight > 0 {
		return nil
	}
	before, now := b.Parent, tx.Now()
	if b.Completed == b.Total {
		next, err := before.Complete(b.result(), now)
		if err != nil {
			return nil // it has ended
		}
		return s.commands.PutParent(tx, before, next, command.EventCompleted, nil)
	}
	text := b.shortfall()
	next, err := before.Fail(&text, b.result(), now)
	if err != nil {
		return nil
	}
	return s.commands.PutParent(tx, before, next, command.EventFailed, &text)
}

// shortfall sums up the tasks without a confirmed retry.
func (b *BulkRetry) shortfall() string {
	outcome := "were not retried"
	counts := fmt.Sprintf("%d failed, %d timed out, %d refused, %d cancelled", b.Failed-b.Unconfirmed, b.TimedOut, b.Refused, b.Cancelled)
	switch {
	case b.Unconfirmed > 0:
		outcome = "have no confirmed retry, but those that are unconfirmed or timed out may have run"
		counts = fmt.Sprintf("%d unconfirmed, %s", b.Unconfirmed, counts)
	case b.TimedOut > 0: // the agent may have acted without responding
		outcome = "have no confirmed retry, but those that timed out may have run"
	}
	return fmt.Sprintf("%d of %s %s: %s", b.Total-b.Completed, human.Count(b.Total, "task"), outcome, counts)
}

// expire ends a parent none of whose children ended for the whole of its time.
func (s *Service) expire(tx *store.Tx, b BulkRetry) error {
	next, err := b.Parent.Expire(tx.Now())
	if err != nil {
		return nil // it has ended, or its time has been moved
	}
	text := "no retry finished within " + s.opts.ParentTimeout.String()
	if b.WaitReason != "" {
		text += ": " + b.WaitReason
	}
	text = truncate.Runes(text, maxError)
	next.Error = &text
	return s.commands.PutParent(tx, b.Parent, next, command.EventTimedOut, &text)
}
