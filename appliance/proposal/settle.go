package proposal

import (
	"context"
	"errors"
	"strings"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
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

// Settle brings the open proposals up to date with their targets, and reports whether there were any.
func (s *Service) Settle(ctx context.Context) (anyOpen bool, err error) {
	open, err := store.Get(ctx, s.Store, selectOpen)
	for i := range open { // one that fails must not hold up the others
		err = errors.Join(err, s.settleIfDue(ctx, &open[i]))
	}
	return len(open) > 0, err
}

// settleIfDue reads first, so that waiting costs the writer nothing.
func (s *Service) settleIfDue(ctx context.Context, p *Proposal) error {
	var due bool
	err := s.Store.View(ctx, func(tx store.Reader) error {
		if p.State == Pending {
			due = s.checkVoid(tx, p) != nil
			return nil
		}
		now, err := p.progress(tx)
		due = now.differsFrom(p)
		return err
	})
	if err == nil && due {
		_, err = s.change(ctx, p.ID, s.settle)
	}
	return err
}

// checkVoid is check, except that an unchanged job keeps its proposal: what prevents resuming it may pass.
func (s *Service) checkVoid(tx store.Reader, p *Proposal) error {
	if p.Action == Resume {
		now, _ := s.planResume(tx, p.IDs[0]) // check returns the error
		if now.Version == p.Version {
			return s.checkStanding(tx, p)
		}
	}
	return s.check(tx, p)
}

func (s *Service) settle(tx *store.Tx, p *Proposal) error {
	if p.State == Pending {
		return s.close(tx, p, s.checkVoid(tx, p))
	}
	if p.State != Running {
		return nil
	}
	now, err := p.progress(tx)
	if err != nil || !now.differsFrom(p) {
		return err
	}
	err = p.checkGrant(tx)
	if err != nil && !fault.Is(err, fault.Forbidden) {
		return err
	}
	if err == nil && !p.deleted && now.state != Running { // the room may still read the project's tasks
		if err := s.describeEnd(tx, p, &now); err != nil {
			return err
		}
	}
	if err := s.advance(tx, p, now); err != nil || p.State == Running {
		return err
	}
	return s.notifyOutcome(tx, p)
}

// describeEnd adds to an outcome what only a room with a grant may learn.
func (s *Service) describeEnd(tx store.Reader, p *Proposal, end *progress) error {
	p.Subject += s.detail("error of the retry", end.taskError)
	left, err := p.unretried(tx)
	if err != nil {
		return err
	}
	end.text = strings.TrimSpace(end.text + " " + left)
	end.tasks, err = s.listTasks(tx, p, end.ends)
	return err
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
