package timeline

import (
	"context"
	"slices"

	"signalbox/appliance/room"
	"signalbox/store"
)

// Missed returns warnings about whom a user's new message seems to mean but does not address. They do not quote it. The names in
// outside mean something where it was written.
func (t *Timeline) Missed(ctx context.Context, p Posted, outside []string) (warnings []string, err error) {
	if p.Item.Kind != room.ItemMessage || len(p.Answers) > 0 || len(p.cast.Members) == 0 {
		return nil, nil
	}
	err = t.store.View(ctx, func(tx store.Reader) error {
		meant, _, err := meantBy(tx, p.cast, p.Item.Body, p.held)
		if err != nil || len(meant) == 0 && len(p.Statuses) > 0 { // a follow-up arrives despite a typo
			return err
		}
		users, err := selectPeople(tx, p.Item.RoomNo)
		if err != nil {
			return err
		}
		names := room.Mentionable{Users: append(users, outside...), VacantRoles: p.cast.Roles}
		for _, m := range p.cast.Members {
			names.Agents = append(names.Agents, m.Agent.Name, m.Alias, p.held[m.Agent.No])
		}
		warnings = names.UnreachedUnquoted(p.Item.Body)
		if len(warnings)+len(meant) == 0 {
			warnings, err = missedReply(tx, p)
		}
		return err
	})
	return warnings, err
}

// missedReply warns of a reply without a mention that seems to be for an agent.
func missedReply(tx store.Reader, p Posted) ([]string, error) {
	if p.Item.ThreadNo == 0 {
		return nil, nil
	}
	m, err := likelyAddressee(tx, p)
	if err != nil || m == nil {
		return nil, err
	}
	s := scene{cast: p.cast, actor: room.Actor{Guest: true}} // the warning must not reveal who exists outside the room
	intent, err := s.intentOf(tx, p.Item.Body, m)
	if err != nil || intent == forOther {
		return nil, err
	}
	return []string{"This reply addresses no agent. If it is for " + m.Agent.Name + ", send it again with `@" + m.Agent.Name + "`."}, nil
}

// likelyAddressee finds the agent without a runner that wrote right before a reply, or else the one that the thread's fetched
// history asked last. History has neither runs nor the agent's answers, although the channel may show them. It returns nil for none.
func likelyAddressee(tx store.Reader, p Posted) (*room.Member, error) {
	no, err := selectPrecedingAgent(tx, p.Item)
	if err != nil {
		return nil, err
	}
	if m := memberOf(p.cast, no); m != nil {
		runner, err := hasRunner(tx, no)
		if err != nil || !runner {
			return m, err
		}
	}
	texts, err := selectFetchedHistory(tx, p.Item.ThreadNo)
	if err != nil {
		return nil, err
	}
	for _, text := range texts {
		meant, _, err := meantBy(tx, p.cast, text, p.held)
		if err != nil {
			return nil, err
		}
		if len(meant) > 0 {
			return memberOf(p.cast, meant[0]), nil
		}
	}
	return nil, nil
}

// Answered reports whether a run has answered a message, or an agent without a runner that it mentions has replied since.
func (t *Timeline) Answered(tx store.Reader, cast *room.Cast, it room.Item) (bool, error) {
	answered, err := hasAnsweredRun(tx, it.No)
	if err != nil || answered {
		return answered, err
	}
	meant, _, err := meantBy(tx, cast, it.Body, t.presence.RoleHolders(it.RoomNo))
	if err != nil || len(meant) == 0 {
		return false, err
	}
	replied, err := selectRepliersWithoutRunner(tx, it)
	return slices.ContainsFunc(replied, func(no int64) bool { return slices.Contains(meant, no) }), err
}

// Dropped reports whether a message mentions an agent for which it no longer waits, as after a stop. An edit does not queue it again.
func (t *Timeline) Dropped(tx store.Reader, cast *room.Cast, it room.Item) (bool, error) {
	meant, _, err := meantBy(tx, cast, it.Body, t.presence.RoleHolders(it.RoomNo))
	if err != nil || len(meant) == 0 {
		return false, err
	}
	runs, err := selectOpenRuns(tx, it.No)
	if err != nil {
		return false, err
	}
	for _, no := range meant {
		mentions, err := t.clientMentions(tx, it, no)
		if err != nil {
			return false, err
		}
		if len(mentions) == 0 && !slices.ContainsFunc(runs, func(r Run) bool { return r.agentNo == no }) {
			return true, nil
		}
	}
	return false, nil
}
