package proposal

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
	"signalbox/store/precondition"
)

// Perform carries out a proposal. It must call an operation that honours the context's precondition, and give its command the
// idempotency key.
type Perform func(ctx context.Context, p *Proposal, key string) error

// maxAttempts bounds how often an approval starts over because somebody else is retrying its tasks.
const maxAttempts = 5

// Approve has perform carry out the proposal as who, whose permission the caller has checked.
//
// A repeat by the same user succeeds and does nothing. Conflict says why the proposal is closed; after any other error it is
// still pending.
func (s *Service) Approve(ctx context.Context, who access.Principal, p Proposal, perform Perform) error {
	var refusal error
	if p.State == Pending {
		if refusal = s.performRemaining(ctx, who, p, perform); !isFinal(refusal) {
			return refusal
		}
	}
	p, err := s.change(ctx, p.ID, func(tx *store.Tx, p *Proposal) error {
		if p.State != Pending {
			return s.noteLate(tx, p, who, "approval")
		}
		if err := s.check(tx, p); err != nil { // an operation may refuse before its precondition runs, in terms of its own request
			refusal = err
		}
		return s.close(tx, p, refusal)
	})
	if err != nil || p.decidedBy == who.ID && p.State != Declined {
		return err
	}
	return p.closed()
}

// performRemaining performs the proposal for the targets that still need it.
func (s *Service) performRemaining(ctx context.Context, who access.Principal, p Proposal, perform Perform) error {
	var refusal error = fault.New(fault.Conflict, "no task is left to retry")
	covered := p
	covered.IDs = nil
	for range maxAttempts {
		ids, err := s.remainingIDs(ctx, &p)
		if err != nil {
			return err
		}
		if len(ids) == 0 || slices.Equal(ids, covered.IDs) {
			return refusal
		}
		covered.IDs = ids
		key := "proposal:" + p.ID.String() + ":" + uuid.NewString() // nobody can have used it before
		refusal = perform(precondition.With(ctx, func(tx *store.Tx) error { return s.approve(tx, who, p.ID, ids, key) }), &covered, key)
		if !isFinal(refusal) {
			return refusal
		}
	}
	return fault.New(fault.Unavailable, "its tasks are being retried by somebody else: approve it again in a moment")
}

// isFinal tells a refusal that is about the proposal from one that is about the approver or the moment.
func isFinal(err error) bool {
	return fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) || fault.Is(err, fault.Invalid)
}

func (s *Service) approve(tx *store.Tx, who access.Principal, id uuid.UUID, covered []string, key string) error {
	p, err := selectProposal(tx, id)
	if err != nil {
		return err
	}
	if p.State != Pending {
		return p.closed()
	}
	if err := s.check(tx, &p); err != nil {
		return err
	}
	left, err := p.remaining(tx, MaxTasks)
	if err != nil {
		return err
	}
	if !slices.Equal(left.ids, covered) {
		return fault.New(fault.Conflict, "its tasks have changed")
	}
	if len(covered) < len(p.IDs) {
		p.LeftOut = "Skipped " + left.leftOut() + "."
	}
	p.IDs, p.Stamps = covered, nil
	switch p.Action {
	case Resolve:
		p.State, p.Outcome = Done, "The failure group is resolved."
	case Resume:
		p.State, p.Outcome = Done, "The copy was resumed."
	default:
		p.State = Running
		tx.AtEnd(func() error {
			cmd, err := command.ByKey(tx, p.Project.No, key)
			if err != nil {
				return err
			}
			p.CommandID = cmd.ID
			return updateProposal(tx, &p)
		})
	}
	return s.decide(tx, &p, who, "approved")
}

// Decline closes a pending proposal. Permission, repeats and errors are as for Approve.
func (s *Service) Decline(ctx context.Context, who access.Principal, id uuid.UUID) error {
	p, err := s.change(ctx, id, func(tx *store.Tx, p *Proposal) error {
		if p.State != Pending {
			return s.noteLate(tx, p, who, "decline")
		}
		p.State = Declined
		return s.decide(tx, p, who, "declined")
	})
	if err != nil || p.decidedBy == who.ID && p.State == Declined {
		return err
	}
	return p.closed()
}

func (s *Service) change(ctx context.Context, id uuid.UUID, apply func(*store.Tx, *Proposal) error) (p Proposal, err error) {
	err = s.Store.Update(ctx, "change proposal", func(tx *store.Tx) (err error) {
		if p, err = selectProposal(tx, id); err != nil {
			return err
		}
		return apply(tx, &p)
	})
	return p, err
}

func (s *Service) decide(tx *store.Tx, p *Proposal, who access.Principal, verb string) error {
	p.decidedBy, p.DeciderName = who.ID, who.Name
	if err := s.record(tx, p, who, "proposal."+verb); err != nil {
		return err
	}
	return s.save(tx, p, fmt.Sprintf("%s %s %s's proposal to %s. %s", who.Name, verb, p.AgentName, p.Title, cmp.Or(p.LeftOut, p.Outcome)))
}

// noteLate says on the card that a user's decision lost to an earlier one. A double click is no race.
func (s *Service) noteLate(tx *store.Tx, p *Proposal, who access.Principal, decision string) error {
	note := fmt.Sprintf("%s's %s came too late and changed nothing.", who.Name, decision)
	isRepeat := p.decidedBy == who.ID && (p.State == Declined) == (decision == "decline")
	if p.decidedBy == "" || isRepeat || slices.Contains(p.Late, note) {
		return nil
	}
	p.Late = append(p.Late, note)
	return s.revise(tx, p)
}

func (s *Service) revise(tx *store.Tx, p *Proposal) error {
	if err := updateProposal(tx, p); err != nil {
		return err
	}
	return s.Timeline.ReviseCard(tx, p.ID, s.card(p))
}

// save stores a new state. Users see the card change, and agents get the notice.
func (s *Service) save(tx *store.Tx, p *Proposal, notice string) error {
	if err := s.revise(tx, p); err != nil {
		return err
	}
	return s.Timeline.PostCardNotice(tx, p.ID, strings.TrimSpace(notice), p.State != Pending && p.State != Running)
}

func (s *Service) advance(tx *store.Tx, p *Proposal, now progress) error {
	p.State, p.Outcome = now.state, now.text
	notice := fmt.Sprintf("%s's proposal to %s: %s. %s", p.AgentName, p.Title, p.stateInWords(), p.Outcome)
	if now.tasks != "" {
		notice += "\n\n```\n" + now.tasks + "\n```"
	}
	return s.save(tx, p, notice)
}

// close ends a pending proposal for a final reason, and returns any other.
func (s *Service) close(tx *store.Tx, p *Proposal, reason error) error {
	switch {
	case !isFinal(reason):
		return reason
	case p.epoch == s.Epoch && !tx.Now().Before(p.ExpiresAt):
		return s.advance(tx, p, progress{state: Expired, text: "Nobody approved it in time."})
	}
	return s.advance(tx, p, progress{state: Outdated, text: "It can no longer be approved: " + s.Redactor.Text(fault.Message(reason)) + "."})
}

func (p *Proposal) closed() error {
	switch p.State {
	case Declined:
		return fault.New(fault.Conflict, "%s has already declined this proposal", p.DeciderName)
	case Expired, Outdated:
		return fault.New(fault.Conflict, "this proposal is %s. %s", p.State, strings.TrimSuffix(p.Outcome, "."))
	}
	return fault.New(fault.Conflict, "%s has already approved this proposal", p.DeciderName)
}

// checkStanding is the part of check that does not read the targets.
func (s *Service) checkStanding(tx store.Reader, p *Proposal) error {
	switch {
	case p.epoch != s.Epoch:
		return fault.New(fault.Conflict, "the database went back to an earlier state, so it may have run already")
	case !tx.Now().Before(p.ExpiresAt):
		return fault.New(fault.Conflict, "it has expired")
	case p.deleted:
		return fault.New(fault.Conflict, "its card was deleted")
	}
	err := p.checkGrant(tx)
	if fault.Is(err, fault.Forbidden) {
		return fault.New(fault.Conflict, "%s no longer has the grant in this room", p.AgentName)
	}
	return err
}

// check refuses a proposal that would no longer do what its card says.
func (s *Service) check(tx store.Reader, p *Proposal) error {
	if err := s.checkStanding(tx, p); err != nil {
		return err
	}
	if p.isDivisible() {
		return p.checkRemaining(tx)
	}
	now, err := s.plan(tx, p.Project, p.Action, p.Engine, p.IDs)
	switch {
	case err == nil && now.BeforeRestore > p.BeforeRestore:
		return fault.New(fault.Conflict, "its card does not warn that tasks from before a restore may have been retried")
	case err != nil || now.Version == p.Version:
		return err
	case p.Action == Resolve:
		return fault.New(fault.Conflict, "the group has failed again or was reopened")
	case p.Action == Resume:
		return fault.New(fault.Conflict, "the job has changed")
	}
	return fault.New(fault.Conflict, "a task has run again")
}
