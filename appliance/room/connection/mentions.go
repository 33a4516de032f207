package connection

import (
	"maps"
	"slices"

	"signalbox/appliance/room/feed"
)

// An MCP host has no cursor of its own that outlives it, so the server tracks each mention (rooms G.3). A mention is unhandled,
// then offered to one MCP connection, then handled. An offer that ends without a sign that the host survived it is made once
// more. Other clients resume by their own cursor, so a mention is handled as soon as it is written to one of them.

// maxOffers keeps a mention that is never answered, or that kills its host, from coming for ever.
const maxOffers = 2

// Wrote marks a mention as handled. Call it before the cursor passes the mention. It is saved at the connection's next beat or
// its end, so that a busy room does not pay a second commit for each post.
func (s *Stream) Wrote(sequence int64) {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	a.handle(sequence)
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
		a.handle(sequence)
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
		if c.sending == sequence || slices.Contains(c.offered, sequence) {
			return true
		}
	}
	return a.handled[sequence] || a.offers[sequence] > 0
}

func (a *agent) handle(sequence int64) {
	if a.handled == nil {
		a.handled = map[int64]bool{}
	}
	a.handled[sequence] = true
	delete(a.offers, sequence)
}

func (a *agent) countOffer(sequences []int64) {
	for _, sequence := range sequences {
		if a.offers == nil {
			a.offers = map[int64]int{}
		}
		a.offers[sequence]++
	}
}

// savedHandled forgets what the database knows by now.
func (a *agent) savedHandled(sequences []int64) {
	a.mu.Lock()
	defer a.unlock()
	for _, sequence := range sequences {
		delete(a.handled, sequence)
	}
}

// Offer reserves for the connection the mentions that choose returns. choose reads the unhandled ones from the database and may
// take those that are free. Only one choose of an agent runs at a time. The offer is saved by Keep: call that once the answer
// is written, so that a crash in between repeats a mention rather than loses it. again are those that were offered before.
func (s *Stream) Offer(choose func(free func(feed.Mention) bool) ([]int64, error)) (again []int64, err error) {
	a := s.conn.agent
	a.offering.Lock()
	defer a.offering.Unlock()
	chosen, err := choose(s.free())
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.unlock()
	s.conn.offered = append(s.conn.offered, chosen...)
	a.countOffer(chosen)
	return slices.DeleteFunc(slices.Clone(chosen), func(sequence int64) bool { return a.offers[sequence] == 1 }), nil
}

// SetSending keeps an event from other MCP connections while this one returns it in parts; 0 ends that. It is not an offer yet, so
// no wait confirms it and a restart forgets it. Call it within Offer's choose.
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
		for _, sequence := range c.offered {
			taken[sequence] = true
		}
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
	for sequence, n := range a.offers {
		if n >= maxOffers && !taken[sequence] { // its last offer has ended
			taken[sequence] = true
			a.handle(sequence)
			a.reg.keeper.touch(a.no)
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

// Offered lists the mentions that the connection was offered and has not confirmed.
func (s *Stream) Offered() []int64 {
	a := s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	return slices.Clone(s.conn.offered)
}

// OfferOutcome is what a host's call shows about a mention that it was offered.
type OfferOutcome int

// The outcomes of an offer.
const (
	Reserved    OfferOutcome = iota // nothing: the offer stands
	Confirmed                       // it is handled
	Unconfirmed                     // the host may have died: the offer ends
	NotReceived                     // the host asks for it again: the offer ends and does not count
)

// Settle applies to each mention that the connection was offered its outcome.
func (s *Stream) Settle(outcome func(sequence int64) OfferOutcome) {
	c, a := s.conn, s.conn.agent
	a.mu.Lock()
	defer a.unlock()
	c.offered = slices.DeleteFunc(c.offered, func(sequence int64) bool {
		switch outcome(sequence) {
		case Reserved:
			return false
		case Confirmed:
			a.handle(sequence)
		case Unconfirmed:
			if a.offers[sequence] >= maxOffers { // here and not only in free, so that it is saved with the end of the offer
				a.handle(sequence)
			}
		case NotReceived:
			if a.offers[sequence] > 0 {
				a.offers[sequence]--
			}
		}
		c.touch()
		return true
	})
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
