package attention

import (
	"context"
	"slices"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/store"
)

// ofRooms finds agents that keep addressing each other, and those that were addressed in a room and do not listen to it.
func (s *Service) ofRooms(ctx context.Context, q Query, l *List) error {
	if q.InRooms == nil {
		return nil
	}
	return s.src.Store.View(ctx, func(tx store.Reader) error {
		if err := ofAgentLoops(tx, *q.InRooms, l); err != nil {
			return err
		}
		agents, err := selectAgentsWithEvents(tx)
		for i := 0; err == nil && i < len(agents) && len(l.Concerns) <= maxConcerns; i++ {
			err = s.ofRoomAgent(tx, *q.InRooms, agents[i], l)
		}
		return err
	})
}

func (s *Service) ofRoomAgent(tx store.Reader, by room.Actor, a roomAgent, l *List) error {
	conns := s.src.Connections.List(a.no)
	if slices.ContainsFunc(conns, func(c connection.Info) bool { return c.Attached && c.Scope == connection.ScopeAll }) {
		return nil
	}
	unheard, err := s.unheard(tx, a.no, conns)
	if err != nil {
		return err
	}
	for _, kept := range unheard {
		oldest, why := kept[len(kept)-1], "it has no live connection"
		if len(conns) > 0 {
			if tx.Now().Sub(oldest.at) < patience {
				continue
			}
			why = "none of its connections listens to the room"
		}
		m, visible, err := selectMessage(tx, by, oldest.itemNo)
		if err != nil {
			return err
		}
		if n := int64(len(kept)); visible {
			l.add(Concern{Key: "deaf-" + a.id.String() + "-" + m.roomID.String(), Kind: RoomAgentDeaf, Level: Expiring, Of: "message",
				ID: m.id, RoomID: m.roomID, Name: a.name, Title: a.name + " is not listening in " + m.room,
				Detail: why + "; " + human.Plural(n, "message is", "messages are") + " queued for it",
				Next:   "signalbox rooms explain " + m.id.String() + " --agent " + a.id.String(), Count: n, Since: oldest.at})
		}
	}
	return nil
}

// unheard returns, for each room that the agent does not listen to, what was addressed to it after the last message that it got,
// newest first. Deliveries are recorded in memory, so nothing is known of messages from before the start.
func (s *Service) unheard(tx store.Reader, agentNo int64, conns []connection.Info) (map[int64][]keptEvent, error) {
	events, err := selectAddressed(tx, agentNo, s.start)
	byRoom, heard := map[int64][]keptEvent{}, map[int64]bool{}
	for _, e := range events {
		if _, seen := heard[e.roomNo]; !seen {
			covering, _ := s.src.Connections.Covers(agentNo, e.roomNo)
			heard[e.roomNo] = slices.ContainsFunc(conns, func(c connection.Info) bool {
				return c.Attached && slices.Contains(covering, c.ConnectionID)
			})
		}
		heard[e.roomNo] = heard[e.roomNo] ||
			slices.ContainsFunc(s.src.Connections.Deliveries(agentNo, e.sequence), func(d connection.Delivery) bool { return d.Skip == "" })
		if !heard[e.roomNo] {
			byRoom[e.roomNo] = append(byRoom[e.roomNo], e)
		}
	}
	return byRoom, err
}
