package feed

import (
	"time"

	"signalbox/appliance/room"
)

// State is the numbering of one agent.
type State struct {
	Head     int64     // last number issued, unless the newest event is higher
	Floor    int64     // first number issued since the database was restored or the agent re-created; 0: neither happened
	Holes    int64     // numbers missing between the oldest event and the last number issued
	Oldest   int64     // 0: no event is stored
	OldestAt time.Time // when the oldest was queued
	Newest   int64     // 0: no event is stored
	Dropped  int64     // highest number that retention dropped in any room the agent is in
}

// Top is the last number issued.
func (s State) Top() int64 { return max(s.Head, s.Newest) }

// Stored counts the events that are stored.
func (s State) Stored() int64 {
	if s.Oldest == 0 {
		return 0
	}
	return s.Top() - s.Oldest + 1 - s.Holes
}

// Stored is an event as the database has it.
type Stored struct {
	Sequence int64
	ItemNo   int64
	RoomNo   int64
	Kind     room.EventKind
	Flag     bool
	Command  *room.Command // of commands
}

// Placed is an event that an agent got.
type Placed struct {
	AgentNo, Sequence int64
	Flag              bool
}

// Where is where an event happened.
type Where struct {
	Room    room.Ref
	Channel room.ChannelType
	Bridge  room.Pairing
}

// OldestOf is the oldest event of an agent.
type OldestOf struct {
	AgentNo int64
	At      time.Time
}
