package timeline

import (
	"context"
	"slices"
	"strings"

	"signalbox/appliance/room"
	"signalbox/store"
)

// Offline lists the agents of a room that are neither connected nor working in it, by name.
func (t *Timeline) Offline(ctx context.Context, roomNo int64) (agents []*room.Agent, err error) {
	var cast *room.Cast
	var runs []order
	err = t.store.View(ctx, func(tx store.Reader) (err error) {
		if cast, err = t.Cast(tx, roomNo); err != nil {
			return err
		}
		runs, err = selectRunningIn(tx, roomNo)
		return err
	})
	if err != nil {
		return nil, err
	}
	for i := range cast.Members {
		a := &cast.Members[i].Agent
		// A runner works without a session, whatever model its agent declares.
		connected := t.presence.Status(a.No, a.Profile.ConnectionModel, roomNo) == room.StatusLive ||
			t.presence.Status(a.No, room.AlwaysOn, roomNo) == room.StatusLive
		working := slices.ContainsFunc(runs, func(o order) bool { return o.AgentNo == a.No })
		if !connected && !working {
			agents = append(agents, a)
		}
	}
	slices.SortFunc(agents, func(a, b *room.Agent) int { return strings.Compare(a.Name, b.Name) })
	return agents, nil
}

// WaitingMention is a message from a bridge's channel that a Switch client has not got yet.
type WaitingMention struct{ ItemNo, AgentNo int64 }

// WaitingMentions lists those of a room. Each agent's mentions in a thread come oldest first.
func (t *Timeline) WaitingMentions(tx store.Reader, roomNo int64) (waiting []WaitingMention, err error) {
	mentions, err := selectBridgedMentionsIn(tx, roomNo)
	for _, m := range mentions {
		if !m.delivered && !m.answered && !t.presence.Delivered(m.agentNo, m.sequence) {
			waiting = append(waiting, WaitingMention{m.orderNo, m.agentNo})
		}
	}
	return waiting, err
}
