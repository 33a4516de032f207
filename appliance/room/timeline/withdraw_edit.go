package timeline

import (
	"fmt"
	"slices"

	"signalbox/appliance/room"
	"signalbox/store"
)

// withdrawEdit takes an edited message back from the agents that only its old text meant.
func (t *Timeline) withdrawEdit(tx *store.Tx, it room.Item, oldBody string) error {
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil {
		return err
	}
	held := t.presence.RoleHolders(it.RoomNo)
	old := it
	old.Body = oldBody
	before, err := stillMeant(tx, cast, old, held)
	if err != nil || len(before) == 0 {
		return err
	}
	after, err := stillMeant(tx, cast, it, held)
	if err != nil {
		return err
	}
	if it.Body != oldBody && it.SenderKind == room.KindPerson {
		kept := slices.DeleteFunc(slices.Clone(before), func(no int64) bool { return !slices.Contains(after, no) })
		if err := t.warnOfEdit(tx, cast, it, kept); err != nil {
			return err
		}
	}
	removed := slices.DeleteFunc(before, func(no int64) bool { return slices.Contains(after, no) })
	return t.withdrawMessage(tx, cast, it, removed)
}

// Retract replaces a text that is no longer valid with a placeholder, and withdraws the message from every agent.
func (t *Timeline) Retract(tx *store.Tx, it room.Item, placeholder string) error {
	it, err := t.replaceText(tx, it, placeholder)
	if err != nil {
		return err
	}
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil {
		return err
	}
	var agents []int64
	for _, m := range cast.Members {
		agents = append(agents, m.Agent.No)
	}
	return t.withdrawMessage(tx, cast, it, agents)
}

// stillMeant lists the agents that a message would have meant if it had been posted with the text that it has here.
func stillMeant(tx store.Reader, cast *room.Cast, it room.Item, held map[int64]string) ([]int64, error) {
	meant, _, err := meantBy(tx, cast, it.Body, held)
	if err != nil || len(meant) > 0 || it.ThreadNo == 0 || it.SenderKind != room.KindPerson {
		return meant, err
	}
	no, err := selectThreadAgentBefore(tx, it)
	m := memberOf(cast, no)
	if err != nil || m == nil {
		return nil, err
	}
	s := scene{cast: cast, actor: room.Actor{Guest: it.SenderNo <= 0}}
	intent, err := s.intentOf(tx, it.Body, m)
	if err != nil || intent != forAgent {
		return nil, err
	}
	return []int64{no}, nil
}

// withdrawMessage takes a message back from agents, and says in its thread what became of it.
func (t *Timeline) withdrawMessage(tx *store.Tx, cast *room.Cast, it room.Item, agents []int64) (err error) {
	var replies []reply
	for _, no := range agents {
		a := &memberOf(cast, no).Agent
		withdrawn, received, err := t.withdrawFrom(tx, it, no)
		if err != nil {
			return err
		}
		switch {
		case received:
			replies = append(replies, receivedReply(a))
		case withdrawn:
			body := fmt.Sprintf("The edited message was withdrawn before %s got it. Mention it again to continue.", a.Name)
			replies = append(replies, reply{body: body, short: "had the message withdrawn"})
			// So that a later edit can address it again.
			if err := deleteRecipient(tx, it.No, no); err != nil {
				return err
			}
		}
	}
	if len(replies) == 0 || cast.Room.ArchivedAt != nil {
		return nil
	}
	s := &scene{cast: cast}
	if s.spot, err = spotOf(tx, it.RoomNo); err != nil {
		return err
	}
	_, err = t.answer(tx, s, it, replies)
	return err
}

// withdrawFrom reports whether the message was still waiting for the agent, and whether the agent may be working on it.
func (t *Timeline) withdrawFrom(tx *store.Tx, it room.Item, agentNo int64) (withdrawn, received bool, err error) {
	runner, err := hasRunner(tx, agentNo)
	if err != nil {
		return false, false, err
	}
	if runner {
		withdrawn, received, err = dropQueuedRun(tx, it.No, agentNo)
		if err != nil || !withdrawn {
			return false, received, err
		}
	}
	mentions, err := selectMentionsOf(tx, it, agentNo)
	for i := 0; i < len(mentions) && err == nil; i++ {
		m := mentions[i]
		// A runner gets the message by its run, whatever has become of the event.
		if !runner && (m.delivered || t.presence.Delivered(agentNo, m.sequence)) {
			received = received || !m.answered
			err = closeDelivered(tx, m)
			continue
		}
		withdrawn = true
		err = t.withdrawMention(tx, m)
	}
	return withdrawn, received, err
}

// dropQueuedRun removes an agent's run for a message unless it may have begun.
func dropQueuedRun(tx *store.Tx, itemNo, agentNo int64) (dropped, begun bool, err error) {
	runs, err := selectOpenRuns(tx, itemNo)
	at := slices.IndexFunc(runs, func(r Run) bool { return r.agentNo == agentNo })
	if err != nil || at < 0 {
		return false, false, err
	}
	r := runs[at]
	switch {
	case r.running:
		return false, true, nil
	case r.restored: // it may have run after the backup was taken
		return false, true, finishRun(tx, r, "ended")
	}
	return true, false, deleteRun(tx, r)
}
