package connection

import (
	"maps"

	"signalbox/appliance/room/feed"
)

// An MCP host has no cursor of its own that outlives it, so it gets the mentions that no client has handled (rooms G.3). Other
// clients resume by their own cursor, so a mention is handled as soon as it is written to one of them.

// Wrote marks a mention as handled. Call it before the cursor passes the mention. It is saved at the connection's next beat or
// its end, so that a busy room does not pay a second commit for each post.
func (s *Stream) Wrote(sequence int64) {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	a.handled[sequence] = true
}

// Handled marks mentions as handled and has that saved soon; Commit waits for it.
func (r *Registry) Handled(agentNo int64, sequences ...int64) {
	a, err := r.enter(agentNo)
	if err != nil { // deleted
		return
	}
	a.mu.Lock()
	defer a.unlock()
	for _, sequence := range sequences {
		a.handled[sequence] = true
		r.keeper.touch(agentNo)
	}
}

// Delivered reports whether a client has got a mention, or is getting it, although the database may not know that yet.
func (r *Registry) Delivered(agentNo, sequence int64) bool {
	a := r.agentOf(agentNo)
	if a == nil {
		return false
	}
	a.mu.Lock()
	defer a.unlock()
	for _, c := range a.conns {
		if c.sending == sequence {
			return true
		}
	}
	return a.handled[sequence]
}

// savedHandled forgets what the database knows by now.
func (a *agent) savedHandled(sequences []int64) {
	a.mu.Lock()
	defer a.unlock()
	for _, sequence := range sequences {
		delete(a.handled, sequence)
	}
}

// Offer lets choose hand unhandled mentions to the connection's host. It reads them from the database, may take those that are free,
// and marks them as handled. Only one choose of an agent runs at a time.
func (s *Stream) Offer(choose func(free func(feed.Mention) bool) error) error {
	a := s.conn.agent
	a.offering.Lock()
	defer a.offering.Unlock()
	return choose(s.free())
}

// SetSending keeps an event from other MCP connections while this one returns it in parts; 0 ends that. A restart
// forgets it. Call it within Offer's choose.
func (s *Stream) SetSending(sequence int64) {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	s.conn.sending = sequence
}

// free returns a test for mentions that no connection has or is about to get. It is made before the database is read: a
// handled mention leaves memory only after it has entered the database, so one of the two has it.
func (s *Stream) free() func(feed.Mention) bool {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	v, taken, getsAbove := a.look(), map[int64]bool{}, map[*Stream]int64{}
	maps.Copy(taken, a.handled)
	for _, c := range a.conns {
		if c != s.conn {
			taken[c.sending] = true
		}
		switch {
		case c == s.conn || c.idle():
		case c.stream.transport == MCP:
			getsAbove[c.stream] = 0
		default:
			getsAbove[c.stream] = c.stream.Cursor()
		}
	}
	sending := s.conn.sending
	return func(m feed.Mention) bool {
		for other, cursor := range getsAbove {
			if m.Sequence != sending && m.Sequence > cursor && v.covers(other.conn, other.scope, m.Room.No) {
				return false
			}
		}
		return !taken[m.Sequence]
	}
}

// SetListening says whether the host of an MCP connection is asking for events.
func (s *Stream) SetListening(listening bool) {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	if s.listening && !listening {
		a.wakeMCP()
	}
	s.listening = listening
}

// idle reports whether this is an MCP connection whose host is not asking for events. It keeps its room and role.
func (c *conn) idle() bool { return c.stream.transport == MCP && !c.stream.listening }

// wakeMCP has the MCP connections look for mentions that were left to another connection until now.
func (a *agent) wakeMCP() {
	for _, c := range a.conns {
		if c.stream.transport == MCP && c.attached && c.stream.wake != nil {
			a.after = append(a.after, c.stream.wake)
		}
	}
}
