package proposal

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// Changed is woken when Settle may have work.
type Changed struct{}

func (s *Service) hint(tx *store.Tx) { tx.Hint(func() { s.Hub.Wake(Changed{}) }) }

// CommandEnded implements command.Hook. It only hints, so that trouble in a room cannot roll back a worker's result.
func (s *Service) CommandEnded(tx *store.Tx, cmd command.Command) error {
	if cmd.ParentNo == 0 && (cmd.Action == "retry_task" || cmd.Action == "cancel_task" || cmd.Action == "bulk_retry") {
		s.hint(tx)
	}
	return nil
}

// CommandAnswered implements command.Hook.
func (*Service) CommandAnswered(*store.Tx, command.Command, bool, *string) error { return nil }

// Settle ends the proposals whose command has ended or that have lost their standing. It returns the next expiry; zero for none.
func (s *Service) Settle(ctx context.Context) (next time.Time, err error) {
	var due []Proposal
	err = s.Store.View(ctx, func(tx store.Reader) error {
		open, err := selectOpen(tx)
		for _, p := range open {
			if s.isDue(tx, &p) {
				due = append(due, p)
			}
			if p.State == Pending && (next.IsZero() || p.ExpiresAt.Before(next)) {
				next = p.ExpiresAt
			}
		}
		return err
	})
	for i := 0; i < len(due) && err == nil; i++ {
		_, err = s.change(ctx, due[i].ID, s.settle)
	}
	return next, err
}

// isDue leaves errors for settle to report.
func (s *Service) isDue(tx store.Reader, p *Proposal) bool {
	if p.State == Pending {
		return s.checkStanding(tx, p) != nil
	}
	cmd, err := p.command(tx)
	return err != nil || cmd.Status.Terminal()
}

func (s *Service) settle(tx *store.Tx, p *Proposal) error {
	if p.State == Pending {
		return s.close(tx, p, s.checkStanding(tx, p))
	}
	if p.State != Running {
		return nil
	}
	cmd, err := p.command(tx)
	if fault.Is(err, fault.NotFound) {
		return s.end(tx, p, Failed, "Its command is no longer stored, so the result is unknown.")
	}
	if err != nil || !cmd.Status.Terminal() {
		return err
	}
	p.CommandID = cmd.ID
	state, text := p.outcome(cmd)
	return s.end(tx, p, state, text)
}

// command is the approved command, or the one with recorded arguments that has replaced it.
func (p *Proposal) command(tx store.Reader) (command.Command, error) {
	cmd, err := command.ByID(tx, p.Project.No, p.CommandID)
	if err != nil || !command.LacksArguments(optional.Value(cmd.Error)) {
		return cmd, err
	}
	no, err := selectFallback(tx, cmd.No)
	if err != nil {
		return cmd, store.NoRowIsZero(err)
	}
	return command.ByNo(tx, no)
}

// outcome leaves a worker's error text to the command's page, which checks who reads it.
func (p *Proposal) outcome(cmd command.Command) (State, string) {
	var counts struct{ Completed int }
	switch {
	case p.Action == BulkRetry && json.Unmarshal(cmd.Result, &counts) == nil:
		text := fmt.Sprintf("%d of %s queued again.", counts.Completed, human.Count(len(p.IDs), "task"))
		if counts.Completed < len(p.IDs) {
			return Failed, text
		}
		return Done, text
	case cmd.Status == command.Completed && p.Action == Cancel:
		return Done, "The workers were asked to cancel the task."
	case cmd.Status == command.Completed:
		return Done, "The task was queued again."
	case command.LacksArguments(optional.Value(cmd.Error)):
		return Failed, "The task's arguments are not stored in full. Retry it on its own page, where you can enter them."
	case cmd.Status == command.Failed:
		return Failed, "The command failed. Its page has the error."
	case cmd.DispatchedAt == nil && !cmd.OnHold:
		return Failed, "The command ended before a worker took it."
	}
	return Failed, "No worker confirmed the command. It may have run."
}
