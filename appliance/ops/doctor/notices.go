package doctor

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
)

// NoticeLasts is how long a notice outlives its last sighting: a little more than the longest pause of a refused agent.
const NoticeLasts = 15 * time.Minute

// Notice is a result that a running server has come upon by itself.
type Notice struct {
	Result
	Since, LastAt time.Time // either may be zero; without LastAt it lasts as long as the process
}

// Notices keeps one notice for each check, in memory. Callers note only what a proven peer or the machine has shown, so a stranger
// cannot make the server look ill. Safe for concurrent use.
type Notices struct {
	clock clock.Clock
	tell  func(Result)

	mu      sync.Mutex
	notices map[Check]Notice
	drops   map[uuid.UUID][]drop // oldest first
}

// NewNotices calls tell once for each notice, when it begins.
func NewNotices(c clock.Clock, tell func(Result)) *Notices {
	return &Notices{clock: c, tell: tell, notices: map[Check]Notice{}, drops: map[uuid.UUID][]drop{}}
}

// Note records a sighting of something that may be mended while the server runs.
func (n *Notices) Note(r Result) {
	n.put(Notice{Result: r, Since: n.clock.Now(), LastAt: n.clock.Now()})
}

// Keep records something that holds until the server is started again.
func (n *Notices) Keep(r Result) { n.put(Notice{Result: r, Since: n.clock.Now()}) }

// End removes the notice of a check.
func (n *Notices) End(c Check) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.notices, c)
}

// Get returns the notice of a check if it is worse than a note, and otherwise the zero value.
func (n *Notices) Get(c Check) Notice {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.expire()
	if n.notices[c].Level == Note {
		return Notice{}
	}
	return n.notices[c]
}

// Has reports whether Get has a notice of the check.
func (n *Notices) Has(c Check) bool { return n.Get(c).Check == c }

func (n *Notices) put(next Notice) {
	n.mu.Lock()
	n.expire()
	old, known := n.notices[next.Check]
	if known = known && old.Level == next.Level; known {
		next.Since = old.Since
	}
	n.notices[next.Check] = next
	n.mu.Unlock()
	if !known {
		n.tell(next.Result)
	}
}

// expire runs under n.mu.
func (n *Notices) expire() {
	now := n.clock.Now()
	maps.DeleteFunc(n.notices, func(_ Check, old Notice) bool { return !old.LastAt.IsZero() && now.Sub(old.LastAt) > NoticeLasts })
}

// Fresh reports whether the check had a sighting within the last minute, so that the cost of proving another can be spared.
func (n *Notices) Fresh(c Check) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	old, known := n.notices[c]
	return known && n.clock.Now().Sub(old.LastAt) < time.Minute
}

// drop is a connection that broke without a goodbye.
type drop struct {
	at  time.Time
	age time.Duration
}

const (
	dropsInARow  = 3
	sameAge      = 2 * time.Second
	youngestDrop = 10 * time.Second // no proxy's timeout is shorter
	dropsKept    = 32               // of one agent, whose workers all count
	maxDropped   = 1024             // agents
)

// Dropped takes the age of an agent's connection that broke. Connections that end at the same age, one after the other, betray a
// timeout on the way. Those that were open together do not: workers that were started together are often killed together.
func (n *Notices) Dropped(agent uuid.UUID, age time.Duration) {
	if age >= youngestDrop && n.repeats(agent, drop{n.clock.Now(), age}) {
		n.Note(Idle.Is(Warning, "%d connections of one agent broke, one after the other, at an age of %s. Unless its workers are killed "+
			"that often, a proxy cuts them.", dropsInARow, Seconds(age)).Do(RaiseTimeout))
	}
}

func (n *Notices) repeats(agent uuid.UUID, last drop) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	drops, known := n.drops[agent]
	if !known && len(n.drops) == maxDropped {
		clear(n.drops) // what goes on is soon found again
	}
	row, later := 1, last
	for _, d := range slices.Backward(drops) {
		pause := later.at.Add(-later.age).Sub(d.at)
		if (d.age-last.age).Abs() <= sameAge && pause >= -sameAge && pause <= NoticeLasts {
			row, later = row+1, d
		}
	}
	// Of workers that break together one is enough, or a large fleet would push the earlier rounds out.
	if len(drops) == 0 || last.at.Sub(drops[len(drops)-1].at) > sameAge || (drops[len(drops)-1].age-last.age).Abs() > sameAge {
		n.drops[agent] = append(drops[max(0, len(drops)-dropsKept+1):], last)
	}
	return row >= dropsInARow
}
