package timeline

import (
	"maps"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/store"
)

// A turn is a message in which an agent addresses another. A room counts them over all its threads until a person posts, since
// agents that answer each other can open a new thread each time.

func (s *Spot) overTurnLimit(n NewItem) bool {
	return n.Kind == room.ItemMessage && n.Sender.Kind == room.KindAgent && s.turnLimit > 0 && s.turns >= s.turnLimit
}

// resetTurnsFor starts the count again if the item is something that a person says.
func (s *Spot) resetTurnsFor(tx *store.Tx, n NewItem) error {
	if s.turns == 0 || n.Sender.Kind != room.KindPerson || n.Sender.IsBridgeGuest() || n.Kind == room.ItemJoin {
		return nil
	}
	s.turns = 0
	return resetTurns(tx, s.RoomNo)
}

// withinTurnLimit splits the agents that a message means into those that it addresses and those that it may not.
func withinTurnLimit(isOver bool, a room.Addressing) (addressed, refused map[int64]bool) {
	refused = set(a.Refused)
	if isOver {
		maps.Copy(refused, a.Addressed)
		return nil, refused
	}
	return a.Addressed, refused
}

// countTurn counts the message if it is a turn. It returns a notice for the first one that the limit stops.
func (s *Spot) countTurn(tx *store.Tx, it room.Item, a room.Addressing) ([]reply, error) {
	if it.SenderKind != room.KindAgent || len(a.Addressed) == 0 {
		return nil, nil
	}
	if !it.OverTurnLimit {
		s.turns++
		return nil, storeTurns(tx, s.RoomNo, s.turns)
	}
	if first, err := pauseTurns(tx, s.RoomNo); err != nil || !first {
		return nil, err
	}
	return []reply{{body: "This room has reached its limit of " + human.Plural(s.turnLimit, "turn", "turns") +
		" between agents. Their messages address no agent until a person posts here."}}, nil
}
