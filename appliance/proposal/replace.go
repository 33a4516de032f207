package proposal

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// While tasks go on failing, an agent proposes again and again. A card never gains a task, because its approver may be looking at
// it. A new card takes its place instead.

// Lineage relates a proposed retry to the agent's others in its room.
type Lineage struct {
	Group       uuid.UUID `json:"group,omitzero"`  // the failure group of its first task
	First       uuid.UUID `json:"first,omitzero"`  // the earliest proposal that it replaces, directly or not
	Series      uuid.UUID `json:"series,omitzero"` // the first of the proposals that have waited together for one cause
	Replacement CardRef   `json:"replacement,omitzero"`
}

// CardRef says where a card is in its room.
type CardRef struct {
	ID       uuid.UUID `json:"id"`
	ThreadID uuid.UUID `json:"thread_id"`
	Position int64     `json:"position"`
}

// RequestID is the same for a proposal and those that replace it.
func (p *Proposal) RequestID() uuid.UUID { return cmp.Or(p.First, p.ID) }

func (p *Proposal) seriesID() uuid.UUID { return cmp.Or(p.Series, p.ID) }

// relate sets the lineage of a new proposal, and returns the open ones that it replaces.
func (s *Service) relate(tx store.Reader, p *Proposal, open []Proposal) (replaced []Proposal, err error) {
	if !p.retries() {
		return nil, nil
	}
	if p.Group, err = p.failureGroup(tx); err != nil {
		return nil, err
	}
	slices.SortFunc(open, func(a, b Proposal) int { return cmp.Compare(a.itemNo, b.itemNo) })
	for _, old := range open {
		isAlike := old.State == Pending && old.retries() && old.Project.No == p.Project.No && old.Engine == p.Engine
		if !isAlike || s.checkStanding(tx, &old) != nil {
			continue
		}
		covers, err := p.covers(tx, &old)
		if err != nil {
			return nil, err
		}
		if covers {
			replaced = append(replaced, old)
			p.First = cmp.Or(p.First, old.RequestID())
		}
		if covers || p.Group != uuid.Nil && old.Group == p.Group {
			p.Series = cmp.Or(p.Series, old.seriesID())
		}
	}
	return replaced, nil
}

// covers reports whether p has all the tasks that old can still retry, and is more than another way to ask for the same.
func (p *Proposal) covers(tx store.Reader, old *Proposal) (bool, error) {
	isOutside := func(id string) bool { return !slices.Contains(p.IDs, id) }
	if !slices.ContainsFunc(old.IDs, isOutside) {
		return len(old.IDs) < len(p.IDs), nil
	}
	if !slices.ContainsFunc(old.IDs, func(id string) bool { return !isOutside(id) }) {
		return false, nil
	}
	left, err := old.remaining(tx, MaxTasks)
	return len(left.ids) > 0 && !slices.ContainsFunc(left.ids, isOutside), err
}

// replace closes the older proposals. They get no notice, since the new card is one.
func (s *Service) replace(tx *store.Tx, older []Proposal, by *Proposal) error {
	for _, old := range older {
		old.State, old.Outcome = Outdated, "A newer proposal replaces it."
		old.Replacement = CardRef{by.ID, by.threadID, by.position}
		if err := s.revise(tx, &old); err != nil {
			return err
		}
	}
	return nil
}

// failureGroup is that of the first task; uuid.Nil if it has none.
func (p *Proposal) failureGroup(tx store.Reader) (uuid.UUID, error) {
	t, err := task.Select(tx, p.Project.No, p.Engine, p.IDs[0])
	if err != nil {
		return uuid.Nil, store.NoRowIsZero(err)
	}
	return task.FailureGroupOf(tx, t.No)
}
