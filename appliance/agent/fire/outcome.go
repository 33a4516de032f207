package fire

import (
	"encoding/json"
	"strconv"
	"strings"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// became follows every stored change of a fire: it counts, and a finish moves the circuit breaker.
func (f *Fires) became(tx *store.Tx, from Status, fire Fire) error {
	status, code := fire.Status, optional.Value(fire.ErrorCode)
	tx.AfterCommit(func() { f.opts.Observer.FireBecame(status) })
	switch {
	case !status.Finished(), code == CodeSkipped, code == CodeMoved, code == CodeChanged:
		return nil
	case !status.Bad():
		return schedule.CountFailure(tx, fire.ScheduleNo, 0)
	case from.Bad(): // a result that came after the command had failed: one fire, counted already
		return nil
	}
	if excused, err := failedInOutage(tx, fire); err != nil || excused {
		return err
	}
	if err := schedule.CountFailure(tx, fire.ScheduleNo, 1); err != nil {
		return err
	}
	return f.trip(tx, fire.ScheduleNo)
}

// move stores a transition of a fire, when the table allows it and nobody else was faster.
func (f *Fires) move(tx *store.Tx, fire Fire, to Status, why *Trouble) error {
	next, ok := fire.To(to, tx.Now(), why)
	if !ok {
		return nil
	}
	return f.save(tx, fire.Status, next)
}

func (f *Fires) save(tx *store.Tx, from Status, next Fire) error {
	ok, err := updateFire(tx, from, next)
	if err != nil {
		return err
	}
	if !ok {
		return fault.New(fault.Stale, "fire was changed by somebody else")
	}
	// A restore or a clock step may have reset the expectation since the run was made.
	if code := optional.Value(next.ErrorCode); next.Status != AckedSuccess && code != CodeSkipped && code != CodeMoved {
		if err := schedule.ExpectRun(tx, next.ScheduleNo, next.FiredAt); err != nil {
			return err
		}
	}
	return f.became(tx, from, next)
}

// trip disables a schedule whose last fires all failed (agents G.5). Enabling it again starts the count afresh.
func (f *Fires) trip(tx *store.Tx, scheduleNo int64) error {
	if f.opts.BreakerThreshold <= 0 {
		return nil
	}
	s, err := schedule.ByNo(tx, scheduleNo)
	if fault.Is(err, fault.NotFound) { // deleted meanwhile
		return nil
	}
	if err != nil || !s.IsEnabled || s.ConsecutiveFailures < f.opts.BreakerThreshold {
		return err
	}
	reason := "circuit breaker: the last " + strconv.Itoa(s.ConsecutiveFailures) + " runs failed"
	if s.ConsecutiveFailures == 1 {
		reason = "circuit breaker: the last run failed"
	}
	was, err := schedule.SetDisabled(tx, s.No, reason)
	if err != nil || !was {
		return err
	}
	meta := command.JSON(map[string]any{"consecutive_failures": s.ConsecutiveFailures, "name": s.Name, "threshold": f.opts.BreakerThreshold})
	return f.log.Append(tx, audit.Entry{ProjectNo: s.ProjectNo, Action: "schedule.circuit_breaker.tripped", TargetType: "schedule",
		TargetID: new(s.ID.String()), Result: audit.Success, Outcome: audit.Allow, Metadata: meta})
}

// fireOf finds the fire that a command belongs to; ok is false for other commands, and for schedule.fire commands that
// people issued themselves.
func fireOf(tx *store.Tx, cmd command.Command) (fire Fire, ok bool, err error) {
	if cmd.Action != actionFire {
		return Fire{}, false, nil
	}
	fire, err = fireOfCommand(tx, cmd.No)
	return fire, err == nil, store.NoRowIsZero(err)
}

// CommandAnswered moves the fire with its agent's result, whatever has become of the command (agents E.4, G.5).
func (f *Fires) CommandAnswered(tx *store.Tx, cmd command.Command, success bool, errText *string) error {
	fire, ok, err := fireOf(tx, cmd)
	if err != nil || !ok {
		return err
	}
	var result struct {
		TaskID        string `json:"task_id"`
		Indeterminate bool   `json:"indeterminate"`
	}
	_ = json.Unmarshal(cmd.Result, &result) // agents may answer with anything
	if success {
		fire.TaskID = optional.Of(truncate.Runes(result.TaskID, maxTaskID))
		if fire.Status.May(AckedSuccess) {
			if err := claimTask(tx, fire.ProjectNo, result.TaskID); err != nil {
				return err
			}
		}
		return f.move(tx, fire, AckedSuccess, nil)
	}
	why := Trouble{Code: CodeAgent, Message: "the agent gave no reason"}
	if errText != nil && *errText != "" {
		why.Message = *errText
	}
	result.Indeterminate = result.Indeterminate || command.BrokeOff(why.Message)
	// A run outlives its command's result, so its own message must carry the mark.
	marked := strings.Contains(truncate.Runes(why.Message, maxErrorMessage), indeterminate)
	if result.Indeterminate && !marked {
		why.Message = indeterminate + ": " + why.Message
	}
	if !result.Indeterminate && !marked {
		fire.TaskID = nil // a task that was taken for this run's is not
	}
	if err := f.move(tx, fire, AckedFailed, &why); err != nil || fire.Unconfirmed || fire.Status.Finished() {
		return err
	}
	return awaitAgain(tx, fire.No)
}

// CommandEnded ends the fire of a command that ended without a result. A command that timed out leaves it to a later
// result (agents G.5).
func (f *Fires) CommandEnded(tx *store.Tx, cmd command.Command) error {
	if cmd.Action != actionFire {
		return nil
	}
	tx.Hint(f.buffer.ended)
	var why Trouble
	switch cmd.Status {
	case command.Failed:
		why = Trouble{Code: CodeCommand, Message: "the command failed"}
		if cmd.Error != nil && *cmd.Error != "" {
			why.Message = *cmd.Error
		}
	case command.Cancelled:
		why = Trouble{Code: CodeCancelled, Message: "the command was cancelled"}
		if cmd.OnHold {
			why = skipped
		} else if cmd.Error != nil {
			why.Message = "its command was " + *cmd.Error
		}
	case command.TimedOut:
	default:
		return nil
	}
	fire, ok, err := fireOf(tx, cmd)
	if err != nil || !ok {
		return err
	}
	if cmd.Status == command.TimedOut {
		return awaitAgain(tx, fire.No)
	}
	// If a result came first, the fire is settled and move leaves it as it is.
	if err := f.move(tx, fire, Failed, &why); err != nil || cmd.Status == command.Cancelled {
		return err
	}
	return awaitAgain(tx, fire.No)
}
