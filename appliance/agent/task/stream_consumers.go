package task

import (
	"slices"
	"time"

	"signalbox/appliance/agent"
)

// No broker says which worker a connection belongs to. But on Redis, the connection with which a worker takes tasks falls idle when the
// worker falls silent, and that moment identifies it.

const (
	// sameMoment is how far apart a worker's last event and the last use of its connection may seem, given readings every ten seconds.
	sameMoment = 15 * time.Second
	// ageRounding allows for Redis counting the age of a connection in whole seconds, and for the way of a reading.
	ageRounding = 3 * time.Second
	// closingsKept is how long a closed connection can still be matched with a worker.
	closingsKept = time.Minute
)

// BrokerConnection is a client of Redis.
type BrokerConnection struct {
	ID        string
	Age, Idle time.Duration
	Role      ConnectionRole
}

// ConnectionRole is what a client of Redis has last done.
type ConnectionRole int

// The roles.
const (
	OtherClient ConnectionRole = iota
	Taker                      // it has waited for a task
	Subscriber                 // it listens to broadcasts
	Publisher                  // it has sent a broadcast, such as an event
)

// consumerWatch follows the consumers of a broker from one reading to the next.
type consumerWatch struct {
	takers      map[string]openTaker // by id
	subscribers map[string]bool
	closed      []closedTaker

	counts map[string]int64     // by queue
	fellAt map[string]time.Time // when a count was last lower than the one before
}

type openTaker struct{ openedAt, usedAt time.Time }

type closedTaker struct{ usedAt, missedAt time.Time }

func (c *consumerWatch) follow(reading Consumption, now time.Time) {
	c.followCounts(reading.Consumers, now)
	c.closed = slices.DeleteFunc(c.closed, func(t closedTaker) bool { return now.Sub(t.missedAt).Abs() > closingsKept })
	takers, subscribers := map[string]openTaker{}, map[string]bool{}
	for _, conn := range reading.Connections {
		switch conn.Role {
		case Taker:
			takers[conn.ID] = openTaker{openedAt: now.Add(-conn.Age), usedAt: now.Add(-conn.Idle)}
		case Subscriber:
			subscribers[conn.ID] = true
		case Publisher, OtherClient:
			continue
		}
		delete(c.takers, conn.ID)
		delete(c.subscribers, conn.ID)
	}
	// Redis's own timeout also closes idle connections, but never a subscriber's.
	if reading.Connections != nil && len(c.subscribers) > 0 {
		for _, t := range c.takers {
			c.closed = append(c.closed, closedTaker{t.usedAt, now})
		}
	}
	c.takers, c.subscribers = takers, subscribers
	if reading.Connections == nil { // Without a list, nothing shows that another worker's connection is the one that is still open.
		c.closed = nil
	}
}

func (c *consumerWatch) followCounts(counts map[string]int64, now time.Time) {
	fellAt := map[string]time.Time{}
	for queue, n := range counts {
		fellAt[queue] = c.fellAt[queue]
		if n < c.counts[queue] {
			fellAt[queue] = now
		}
	}
	c.counts, c.fellAt = counts, fellAt
}

// showEndOf reports whether the process that was last heard at the time has closed its connections to Redis.
func (c *consumerWatch) showEndOf(heardAt, now time.Time) bool {
	matches := func(usedAt time.Time) bool { return usedAt.Sub(heardAt).Abs() <= sameMoment }
	for _, t := range c.takers {
		if matches(t.usedAt) {
			return false
		}
	}
	return now.Sub(heardAt) > sameMoment && slices.ContainsFunc(c.closed, func(t closedTaker) bool { return matches(t.usedAt) })
}

// showLifeOf reports whether the process that was last heard at the time seems to be still connected to Redis. The connection of a
// successor is younger than that.
func (c *consumerWatch) showLifeOf(heardAt time.Time) bool {
	for _, t := range c.takers {
		if t.usedAt.Sub(heardAt).Abs() <= sameMoment && t.openedAt.Before(heardAt.Add(ageRounding)) {
			return true
		}
	}
	return false
}

// queuesServedSince returns RabbitMQ's queues that have consumers, and have lost none since the time.
func (c *consumerWatch) queuesServedSince(since time.Time) (queues []string) {
	for queue, n := range c.counts {
		if n > 0 && c.fellAt[queue].Before(since) {
			queues = append(queues, queue)
		}
	}
	return queues
}

// audience sums up a subscription's workers for those outside it.
type audience struct {
	heardAt       time.Time // any of them
	mayFallSilent bool

	hasUnexplainedReservation bool
}

func (s *Stream) audience() (a audience) {
	a.mayFallSilent = len(s.shutdowns) > 0
	a.hasUnexplainedReservation = s.overdue.isInDoubt
	for _, w := range s.workers {
		a.heardAt = later(a.heardAt, w.heardAt)
		a.mayFallSilent = a.mayFallSilent || w.gone != agent.EndShutdown && (!w.isConcurrent || len(w.census.open) > 0)
	}
	return a
}

func (r *Router) audienceOf(projectNo int64) audience {
	stored, _ := r.audiences.Load(projectNo)
	a, _ := stored.(audience)
	return a
}

// HearsWorkers reports whether an event of a worker has just come through the project's broker.
func (r *Router) HearsWorkers(projectNo int64) bool {
	return r.clock.Now().Sub(r.audienceOf(projectNo).heardAt).Abs() < minSilence
}

// NeedsConnections reports whether a worker may run a task in silence, in a solo pool or in a shutdown.
func (r *Router) NeedsConnections(projectNo int64) bool { return r.audienceOf(projectNo).mayFallSilent }
