package rule

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/sliced"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

const (
	// runBatch is how many runs one transaction carries on.
	runBatch = 25
	// patience is how long a run waits for an agent or the broker, and how late it may act at all.
	patience = time.Hour
	// lookAgain is the pause of a run that waits for an agent or a command, in case that no hint comes.
	lookAgain = 15 * time.Second
	// pruneBatch is how many runs one transaction of retention removes.
	pruneBatch = 500
)

// Run carries runs on until ctx ends. It sleeps until the next is due, and for good while none is open.
func (s *Service) Run(ctx context.Context) error {
	due := s.o.Hub.Watch(runsDue{})
	defer due.Stop()
	loop.Loop{Clock: s.o.Clock, Hint: due.C(), Pause: time.Second, MaxPause: time.Minute,
		Turn:    func(ctx context.Context, _ bool) (time.Time, error) { return s.carryOn(ctx) },
		Trouble: func(err error) { s.o.Trouble("continue automation runs", err) },
	}.Run(ctx)
	return nil
}

// carryOn takes a step of every run that is due, and returns when the next one is.
func (s *Service) carryOn(ctx context.Context) (next time.Time, err error) {
	for {
		var setBack bool
		err := s.o.Store.View(ctx, func(tx store.Reader) (err error) {
			if next, err = nextDue(tx); err == nil && !next.IsZero() {
				setBack, _, err = clockSetBack(tx)
			}
			return err
		})
		if err != nil || next.IsZero() || next.After(s.o.Clock.Now()) && !setBack {
			return next, err
		}
		err = s.o.Store.Update(ctx, "continue automation runs", func(tx *store.Tx) error {
			if err := s.followClock(tx); err != nil {
				return err
			}
			for range runBatch { // one at a time, because a step may end other runs
				run, found, err := dueRun(tx)
				if !found {
					return err
				}
				r, err := ruleByNo(tx, run.RuleNo)
				if err != nil {
					return err
				}
				if err := (turn{s, tx, &r, &run}).take(); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return next, err
		}
	}
}

// CommandEnded implements command.Hook: the run that issued the command is due.
func (s *Service) CommandEnded(tx *store.Tx, cmd command.Command) error {
	if !slices.Contains([]string{"retry_task", "reconcile_task", "pool_grow", "restart_worker"}, cmd.Action) || len(*s.armed.Load()) == 0 {
		return nil
	}
	due, err := makeDue(tx, cmd.No)
	if due {
		tx.Hint(s.wakeRuns)
	}
	return err
}

// CommandAnswered implements command.Hook.
func (*Service) CommandAnswered(*store.Tx, command.Command, bool, *string) error { return nil }

// Prune removes one slice of the runs that ended before the time, and of what rules saw before it.
func Prune(ctx context.Context, st store.Lane, before time.Time) (n int, more bool, err error) {
	return prune(ctx, st, "prune automation runs", before, anythingBefore, deleteBefore)
}

// prune looks first, so that nothing is written while nothing is old.
func prune(ctx context.Context, st store.Lane, op string, before time.Time, look func(store.Reader, time.Time) (bool, error),
	remove func(*store.Tx, time.Time, int) (int, error)) (n int, more bool, err error) {
	isOld := func(tx store.Reader) (bool, error) { return look(tx, before) }
	n, err = sliced.IfDue(ctx, st, op, isOld, func(tx *store.Tx) (int, error) { return remove(tx, before, pruneBatch) })
	return n, n >= pruneBatch, err
}

// maker returns the principal of a rule with the rights that it has now, if these are enough.
func maker(tx store.Reader, r *Rule) (access.Principal, error) {
	who, err := access.PrincipalByID(tx, r.MadeBy)
	if err == nil {
		err = mayAct(who, r)
	}
	if !refused(err) {
		return who, err
	}
	name, unread := access.NameOf(tx, r.MadeBy)
	if unread != nil {
		return who, unread
	}
	return who, fault.New(fault.Forbidden, "its owner %s may no longer do this (%s)", name, fault.Message(err))
}

// turn is one step of one run. Each leaves the run ended, or due later than now.
type turn struct {
	*Service
	tx   *store.Tx
	rule *Rule
	run  *Run
}

func (t turn) take() error {
	if t.run.State == Acting {
		return t.follow()
	}
	if !t.rule.project.IsActive {
		return t.end(Skipped, "the project is archived")
	}
	if t.tx.Now().Sub(t.run.DueAt) > patience { // also in a restored database, whose runs may have acted since the backup
		return t.end(Skipped, "it is more than "+human.CompactDuration(patience)+" late: the server was not running")
	}
	switch t.run.Action {
	case Retry:
		return t.retry()
	case GrowPool:
		return t.grow()
	case RestartWorker:
		return t.restart()
	}
	return t.act(func(access.Principal) error {
		told, refusal, err := t.tell(t.run.Reason, "")
		switch {
		case err != nil:
			return err
		case len(told) == 0:
			return t.fail(refusal)
		}
		if err := t.acted("notified " + strings.Join(told, " and ")); err != nil {
			return err
		}
		return t.succeed(Done, t.run.Outcome+clause("; ", refusal))
	})
}

// act calls do once the maker's rights and the budget allow it.
func (t turn) act(do func(who access.Principal) error) error {
	who, err := maker(t.tx, t.rule)
	if refused(err) {
		if err := t.end(Failed, fault.Message(err)); err != nil {
			return err
		}
		return t.stop(fault.Message(err))
	}
	if err != nil {
		return err
	}
	freeAt, err := budgetFreeAt(t.tx, t.rule)
	if err != nil {
		return err
	}
	if now := t.tx.Now(); freeAt.After(now) { // every waiting run looks when there is room for one, so not more than once a minute
		return t.wait(clock.Later(freeAt, now.Add(time.Minute)), fmt.Sprintf("waiting for the budget of %d an hour", t.rule.BudgetPerHour))
	}
	return do(who)
}

// wait puts the run off.
func (t turn) wait(until time.Time, why string) error {
	t.run.DueAt, t.run.Outcome = until, why
	return updateRun(t.tx, t.run)
}

// acted notes that the run has done what it is for.
func (t turn) acted(what string) error {
	if t.run.ActedAt.IsZero() {
		t.run.ActedAt = t.tx.Now()
	}
	t.run.State = Acting
	if err := t.wait(t.tx.Now().Add(lookAgain), what); err != nil {
		return err
	}
	return t.record("rule.run.acted")
}

func (t turn) end(state, outcome string) error {
	told := t.run.Action == Tell && state == Done // its audit row has just been written
	t.run.State, t.run.Outcome, t.run.DueAt, t.run.EndedAt = state, truncate.Runes(outcome, 1000), time.Time{}, t.tx.Now()
	project, action := t.rule.project.ID, t.run.Action
	t.tx.AfterCommit(func() { t.o.Ended(project, action, state) })
	if err := updateRun(t.tx, t.run); err != nil || told {
		return err
	}
	return t.record("rule.run." + state)
}

func (t turn) record(action string) error {
	e := access.Principal{ID: t.rule.MadeBy}.Did(audit.Entry{Action: action})
	if t.run.State == Failed {
		e.Result, e.Outcome = audit.Failed, audit.Failure
	}
	meta := map[string]any{"name": t.rule.Name, "run_id": t.run.ID, "action": t.run.Action, "reason": t.run.Reason, "outcome": t.run.Outcome}
	if t.run.CommandID != uuid.Nil {
		meta["command_id"] = t.run.CommandID
	}
	return t.audit(t.tx, e, t.run.ProjectNo, t.rule.ID, meta)
}

// succeed ends a run that clears the rule's record.
func (t turn) succeed(state, outcome string) error {
	if err := t.end(state, outcome); err != nil || t.rule.Strikes == 0 || !t.rule.StoppedAt.IsZero() {
		return err
	}
	t.rule.Strikes = 0
	return updateRule(t.tx, t.rule)
}

func (t turn) fail(why string) error { return t.strike(Failed, why) }

// strike ends a run that counts against the rule.
func (t turn) strike(state, outcome string) error {
	r := t.rule
	if err := t.end(state, outcome); err != nil || !r.StoppedAt.IsZero() {
		return err
	}
	if r.Strikes++; r.Strikes < r.StopAfter {
		return updateRule(t.tx, r)
	}
	return t.stop(fmt.Sprintf("%s in a row failed or did not help; the last: %s", human.Plural(r.Strikes, "run", "runs"), t.run.Outcome))
}

// stop is the circuit breaker.
func (t turn) stop(why string) error {
	r := t.rule
	r.StoppedAt, r.StoppedWhy = t.tx.Now(), why
	if err := updateRule(t.tx, r); err != nil {
		return err
	}
	if err := t.endOpenRuns(t.tx, r, "the rule was stopped", false); err != nil {
		return err
	}
	e := audit.Entry{Action: "rule.stopped", Result: audit.Success, Outcome: audit.Allow}
	if err := t.audit(t.tx, e, r.project.No, r.ID, map[string]any{"name": r.Name, "reason": why}); err != nil {
		return err
	}
	title, detail := "automation rule "+r.Name+" was stopped", why+". It does nothing until somebody resets it."
	if _, _, err := t.tell(title, detail); err != nil {
		return err
	}
	return t.rearm(t.tx)
}

// endOpenRuns drops what a rule has seen and was about to do, commands that no agent has taken included. With acting, it also stops
// following what it has done.
func (s *Service) endOpenRuns(tx *store.Tx, r *Rule, why string, acting bool) error {
	runs, err := openRuns(tx, r.No)
	for i := 0; err == nil && i < len(runs); i++ {
		err = turn{s, tx, r, &runs[i]}.callOff(why, acting)
	}
	if err != nil {
		return err
	}
	return deleteWatches(tx, r.No)
}

func (t turn) callOff(why string, acting bool) error {
	if t.run.State == Waiting {
		return t.end(Skipped, why)
	}
	cmd, err := command.ByID(t.tx, t.run.ProjectNo, t.run.CommandID)
	switch {
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	case err == nil && cmd.Status == command.Pending:
		if err := t.o.Commands.CancelIn(t.tx, cmd.No, "never sent to an agent: "+why); err != nil {
			return err
		}
		return t.end(Skipped, why+" before an agent took its command")
	case acting:
		return t.end(Done, t.run.Outcome+"; then "+why)
	}
	return nil
}

// tell gives a message to the rule's channels. It returns those that took it, and why one did not.
func (t turn) tell(title, detail string) (told []string, refusal string, err error) {
	names, err := t.o.Teller.ChannelNames(t.tx, t.run.ProjectNo)
	if err != nil {
		return nil, "", err
	}
	m := Message{Project: t.rule.project, RuleID: t.rule.ID, RuleName: t.rule.Name, Title: title, Detail: detail, FailureID: t.run.failureID}
	for _, text := range t.rule.Channels {
		id, _ := uuid.Parse(text)
		switch err := t.o.Teller.Tell(t.tx, id, m); {
		case err == nil:
			told = append(told, names[text])
		case fault.Is(err, fault.NotFound):
			refusal = "a channel of the rule was deleted"
		case refused(err):
			refusal = fault.Message(err)
		default:
			return nil, "", err
		}
	}
	slices.Sort(told)
	return told, refusal, nil
}

// issue gives a command to the agent that withAgent chooses.
func (t turn) issue(action string, payload []byte, onlyWitness bool, since time.Time, what string) error {
	return t.withAgent(action, onlyWitness, since, func(who access.Principal, agentID uuid.UUID) error {
		return t.issueTo(who, agentID, action, payload, what)
	})
}

// withAgent calls do with the agent that reported the cause, or else, unless only that one will do, with any that can take the action.
// since is from when the run could have acted.
func (t turn) withAgent(action string, onlyWitness bool, since time.Time, do func(access.Principal, uuid.UUID) error) error {
	return t.act(func(who access.Principal) error {
		freeAt, err := budgetFreeAt(t.tx, t.rule)
		if err != nil {
			return err
		}
		since := clock.Later(since, freeAt)
		agents, err := t.o.Commands.AbleIn(t.tx, t.run.ProjectNo, action, t.run.Engine)
		if err != nil {
			return err
		}
		at := slices.IndexFunc(agents, func(a command.Standing) bool { return a.IsServer && t.run.Action != Retry || a.No == t.run.agentNo })
		if at < 0 && t.run.Action == Retry { // Celery's events told of it before any agent did
			witness, err := task.Witness(t.tx, t.run.ProjectNo, t.run.Engine, t.run.Target)
			if err != nil {
				return err
			}
			at = slices.IndexFunc(agents, func(a command.Standing) bool { return a.No == witness.AgentNo })
		}
		if at < 0 && onlyWitness && len(agents) > 1 { // any of the others may serve another application
			return t.fail("the agent that reported it was revoked")
		}
		if at < 0 || !agents[at].Able && !onlyWitness && agents[0].Able {
			at = 0
		}
		switch {
		case len(agents) == 0:
			return t.fail("the project has no agent")
		case !agents[at].Able && t.tx.Now().Sub(since) >= patience:
			return t.fail("no agent could take it: " + agents[at].Reason)
		case !agents[at].Able:
			return t.wait(t.tx.Now().Add(lookAgain), "waiting for an agent: "+agents[at].Reason)
		}
		outage, err := t.brokerOutage(agents[at].No)
		if err != nil {
			return err
		}
		if outage != "" {
			return t.awaitBroker(outage, since, "waiting for the broker: "+outage)
		}
		return do(who, agents[at].ID)
	})
}

func (t turn) issueTo(who access.Principal, agentID uuid.UUID, action string, payload []byte, what string) error {
	issued, err := t.o.Commands.IssueIn(t.tx, who, command.IssueRequest{ProjectNo: t.run.ProjectNo, AgentID: agentID, Action: action, Payload: payload,
		Checked: true})
	if refused(err) {
		return t.fail(fault.Message(err))
	}
	if err != nil {
		return err
	}
	if err := linkCommand(t.tx, t.run.No, issued.Command.No); err != nil {
		return err
	}
	t.run.CommandID = issued.Command.ID
	return t.acted(what)
}

// follow looks at the run's command, and once that has succeeded, at what came of it.
func (t turn) follow() error {
	cmd, err := command.ByID(t.tx, t.run.ProjectNo, t.run.CommandID)
	switch {
	case fault.Is(err, fault.NotFound):
		return t.end(Done, "its command is no longer kept")
	case err != nil:
		return err
	case !cmd.Status.Terminal(), t.o.Backlog.Pending(): // what came of it may be held back
		return t.wait(t.tx.Now().Add(lookAgain), t.run.Outcome)
	case cmd.Status == command.Cancelled:
		return t.endCancelled()
	case cmd.Status == command.TimedOut:
		return t.failCommand(cmd, "the agent did not respond to its command in time")
	case cmd.Status == command.Failed && t.run.Action == Retry:
		return t.retryRefused(cmd)
	case cmd.Status == command.Failed:
		return t.failCommand(cmd, "its command failed"+clause(": ", optional.Value(cmd.Error)))
	case t.run.Action == Retry:
		return t.judgeRetry(cmd)
	}
	return t.judgeWorker(cmd)
}
