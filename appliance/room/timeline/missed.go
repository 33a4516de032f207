package timeline

import (
	"context"
	"slices"
	"strings"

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
		meant := meantBy(p.cast, p.Item.Body, p.held)
		if len(meant) == 0 && len(p.Statuses) > 0 { // a follow-up arrives despite a typo
			return nil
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
	if p.Item.ThreadNo == 0 || strings.Contains(p.Item.Body, "@") {
		return nil, nil
	}
	m, err := likelyAddressee(tx, p)
	if err != nil || m == nil {
		return nil, err
	}
	return []string{"This reply addresses no agent. If it is for " + m.Agent.Name + ", send it again with `@" + m.Agent.Name + "`."}, nil
}

// likelyAddressee finds the client that wrote right before a reply, or else the one that the thread's fetched
// history asked last. History has neither runs nor the agent's answers, although the channel may show them. It returns nil for none.
func likelyAddressee(tx store.Reader, p Posted) (*room.Member, error) {
	no, err := selectPrecedingAgent(tx, p.Item)
	if err != nil {
		return nil, err
	}
	if m := memberOf(p.cast, no); m != nil && m.Agent.Mode == room.ModeClient {
		return m, nil
	}
	texts, err := selectFetchedHistory(tx, p.Item.ThreadNo)
	if err != nil {
		return nil, err
	}
	for _, text := range texts {
		if meant := meantBy(p.cast, text, p.held); len(meant) > 0 {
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
	meant := clientsMeantBy(cast, it.Body, t.presence.RoleHolders(it.RoomNo))
	replied, err := selectRepliers(tx, it)
	return slices.ContainsFunc(replied, func(no int64) bool { return slices.Contains(meant, no) }), err
}

// Dropped reports whether a message mentions an agent for which it no longer waits, as after a stop. An edit does not queue it again.
func (t *Timeline) Dropped(tx store.Reader, cast *room.Cast, it room.Item) (bool, error) {
	orders, err := selectOrdersOf(tx, it.No)
	if err != nil {
		return false, err
	}
	for _, no := range meantBy(cast, it.Body, t.presence.RoleHolders(it.RoomNo)) {
		mentions, err := t.clientMentions(tx, it, no)
		if err != nil {
			return false, err
		}
		if len(mentions) == 0 && !slices.ContainsFunc(orders, func(o order) bool { return o.AgentNo == no && o.Open() }) {
			return true, nil
		}
	}
	return false, nil
}
