package notify

import (
	"encoding/json"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// enqueue puts a group's message into the outbox of each channel that is to get it.
func (s *Service) enqueue(tx *store.Tx, g *Group) error {
	newest, err := g.newest()
	if err != nil {
		return err
	}
	if no := newest.Audience.ProjectNo; no != 0 && no != g.ProjectNo {
		p, err := selectProject(tx, no)
		if err != nil || !p.IsActive {
			return err
		}
		g.ProjectID, g.ProjectSlug = p.ID, p.Slug
	}
	needed, err := g.refresh(tx, &newest)
	if err != nil || !needed {
		return err
	}
	channels, err := ruleChannels(tx, g.RuleNo)
	if err != nil {
		return err
	}
	for i := range channels {
		// The overflow group holds occurrences for any of the channels.
		if g.Key != "" && slices.Contains(newest.Skip, channels[i].No) {
			continue
		}
		// A room would take the summary for an alarm, and so would its agent. Other channels may count failures.
		if g.Key != "" && newest.isRepaired && channels[i].Kind == RoomKind().Name {
			continue
		}
		if err := s.enqueueFor(tx, g, newest, &channels[i]); err != nil {
			return err
		}
	}
	return nil
}

// enqueueFor checks permissions again, because the rule or the channel may have changed hands while the group waited.
func (s *Service) enqueueFor(tx *store.Tx, g *Group, newest sample, c *Channel) error {
	r := IndexRow{ProjectNo: g.ProjectNo, Trigger: g.Trigger, MadeBy: g.MadeBy}
	allowed, err := r.maySend(tx, c, newest.Audience)
	if err != nil || !allowed {
		return err
	}
	named, err := r.mayName(tx, c, &newest)
	if err != nil {
		return err
	}
	id, err := newID()
	if err != nil {
		return err
	}
	var limits restriction
	if !r.isOpen(newest.Audience) {
		limits.Audience = &newest.Audience
	}
	b := s.bodyOf(g, newest, id, tx.Now())
	if named {
		limits.Unnamed = b
		b = s.bodyOf(g, newest.named(), id, tx.Now())
	}
	n := Notification{ID: id, ProjectNo: g.ProjectNo, Trigger: newest.Trigger, Collected: g.Collected}
	n.Subject, n.Body, err = encodeBody(b.Subject, b)
	if err != nil {
		return err
	}
	if limits.Audience != nil || limits.Unnamed != nil {
		n.restriction, err = json.Marshal(limits)
		if err != nil {
			return fault.Wrap(fault.Internal, err, "encode who may read a notification")
		}
	}
	return addToOutbox(tx, n, g.RuleNo, c.No)
}
