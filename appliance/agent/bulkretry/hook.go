package bulkretry

import (
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// CommandEnded follows the end of a child to its task, and the end of a parent to what has not been handed over.
func (s *Service) CommandEnded(tx *store.Tx, cmd command.Command) error {
	switch {
	case cmd.ParentNo != 0:
		return s.childEnded(tx, cmd)
	case cmd.Action == "bulk_retry" && cmd.AgentNo == 0:
		return s.parentEnded(tx, cmd)
	}
	return nil
}

// CommandAnswered notes an answer that comes after a child had timed out: what its task ended as stays.
func (s *Service) CommandAnswered(tx *store.Tx, cmd command.Command, success bool, errText *string) error {
	if cmd.ParentNo == 0 || cmd.Status != command.TimedOut {
		return nil
	}
	row, err := bulkRetryTaskOf(tx, cmd.No)
	if err != nil || row.Status != TimedOut {
		return store.NoRowIsZero(err)
	}
	text := command.TimeoutError + "; it later reported that it had retried the task"
	if !success {
		text = command.TimeoutError + "; it later reported that it could not retry the task"
		if errText != nil {
			text += ": " + *errText
		}
	}
	text = truncate.Runes(text, maxError)
	row.Error, row.Late = &text, row.Late || success
	return updateBulkRetryTask(tx, row)
}

// maxError is the longest error text of a task.
const maxError = 1024

// childEnded settles the task of a child. A child whose time was over before anybody took it leaves its task waiting.
func (s *Service) childEnded(tx *store.Tx, cmd command.Command) error {
	row, err := bulkRetryTaskOf(tx, cmd.No)
	if err != nil || row.Status != Issued {
		return store.NoRowIsZero(err)
	}
	row.Error = cmd.Error
	switch cmd.Status {
	case command.Completed:
		row.Status = Completed
	case command.Failed:
		row.Status = Failed
	case command.Cancelled:
		targets, err := retry.Targets(tx, cmd.No)
		if err != nil {
			return err
		}
		row.Status = Cancelled
		if len(targets) == 0 { // the check before sending took its task away
			row.Status = Refused
		}
	default:
		row.Status = TimedOut
	}
	b, err := bulkRetryByNo(tx, row.BulkRetryNo)
	if err != nil {
		return err
	}
	if row.Status == Failed && b.IsOpen && b.RecordedArguments && !row.LacksArguments && command.LacksArguments(optional.Value(cmd.Error)) {
		payload, err := command.WithRecordedArguments(tx, b.ProjectNo, cmd.Payload)
		if err != nil {
			return err
		}
		if payload != nil {
			row.Status, row.LacksArguments, row.Error = Waiting, true, nil
		}
	}
	if row.Status == TimedOut && cmd.DispatchedAt == nil {
		if row.Status = Cancelled; b.IsOpen {
			row.Status = Waiting
		}
	}
	if err := updateBulkRetryTask(tx, row); err != nil {
		return err
	}
	if err := countBulkRetryTask(tx, row.BulkRetryNo, row.Status); err != nil {
		return err
	}
	if row.Status == Failed && row.Unconfirmed {
		if err := countUnconfirmed(tx, row.BulkRetryNo); err != nil {
			return err
		}
	}
	tx.Hint(s.changed)
	if !b.IsOpen || row.Status == Waiting {
		return nil
	}
	return touchBulkRetry(tx, b.CommandNo, tx.Now().Add(s.opts.ParentTimeout))
}

// parentEnded closes a bulk retry, however its parent ended: tasks without a child and children that nobody took are
// given up, and the parent's result counts.
func (s *Service) parentEnded(tx *store.Tx, cmd command.Command) error {
	b, err := bulkRetryOf(tx, cmd.No)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	reason := "never sent to an agent: the bulk retry " + endedAs(cmd.Status)
	if cmd.OnHold {
		reason = "skipped after a restore: whether it was retried since the backup is unknown"
	}
	if b.IsOpen {
		if err := closeBulkRetry(tx, b.No, reason); err != nil {
			return err
		}
		rows, err := untaken(tx, b.No)
		if err != nil {
			return err
		}
		for _, row := range rows {
			if err := s.commands.CancelIn(tx, row.CommandNo, reason); err != nil {
				return err
			}
		}
	}
	if b, err = bulkRetryByNo(tx, b.No); err != nil {
		return err
	}
	tx.Hint(s.changed)
	return s.commands.SetResult(tx, cmd, b.result())
}

// untaken returns the tasks whose child no agent has taken yet.
func untaken(tx *store.Tx, no int64) (rows []TaskRow, err error) {
	issued, err := bulkRetryTasks(tx, no, Issued, 0, MaxTasks)
	for _, row := range issued {
		child, err := command.ByNo(tx, row.CommandNo)
		if err != nil {
			return nil, err
		}
		if child.Status == command.Pending {
			rows = append(rows, row)
		}
	}
	return rows, err
}

func endedAs(status command.Status) string {
	if status == command.TimedOut {
		return "timed out"
	}
	return "was cancelled"
}
