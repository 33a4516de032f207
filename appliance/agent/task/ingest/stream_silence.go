package ingest

import (
	"context"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task/watch"
	"signalbox/store"
)

// A worker is silent when it has died, but also when it is frozen, or runs a task in the thread that sends its heartbeats. Neither events
// nor questions tell these apart. The broker does not say whose a connection is, but it counts them: while none has closed, a silent
// worker still has its own.

const (
	// maxSilence is how long a silent worker counts as connected.
	maxSilence = time.Hour
	// readingLasts is how long a reading of the broker holds. One comes every ten seconds.
	readingLasts = 30 * time.Second
	// connectsWithin is how long a worker that has announced its start may take to open all its connections.
	connectsWithin = 5 * time.Second
)

// BrokerReading is what one reading of Celery's broker shows of its workers.
type BrokerReading struct {
	Connections *int64          // of workers, each of which may have several; nil: not known
	Reserved    map[string]bool // the ids of the tasks that are taken and not acknowledged; nil: the broker does not show them

	at time.Time
}

// Read takes a reading of the project's broker.
func (r *Router) Read(projectNo int64, reading BrokerReading) {
	reading.at = r.opts.Clock.Now()
	r.readings.Store(projectNo, reading)
}

// readingOf is zero if there is no recent one.
func (r *Router) readingOf(projectNo int64) BrokerReading {
	stored, _ := r.readings.Load(projectNo)
	if reading, _ := stored.(BrokerReading); r.opts.Clock.Now().Sub(reading.at).Abs() <= readingLasts {
		return reading
	}
	return BrokerReading{}
}

// Reserved implements watch.Listener.
func (r *Router) Reserved(projectNo int64) map[string]bool { return r.readingOf(projectNo).Reserved }

// connectionCount follows the number of workers' connections from one reading to the next.
type connectionCount struct {
	readAt   time.Time
	count    *int64
	closedAt time.Time // when a connection may last have closed without a shutdown

	joinedAt   time.Time // of a new process whose connections are still to be counted; zero: there is none
	beforeJoin int64
}

// expectOneMore keeps the connections of a new process from standing in for those of a dead one.
func (c *connectionCount) expectOneMore(at time.Time) {
	if c.joinedAt.IsZero() && c.count != nil {
		c.joinedAt, c.beforeJoin = at, *c.count
	}
}

func (c *connectionCount) follow(reading BrokerReading, connected int64, expectsFewer bool) {
	before := c.count
	c.readAt, c.count = reading.at, reading.Connections
	if c.count == nil || before == nil || *c.count < connected {
		c.closedAt, c.joinedAt = c.readAt, time.Time{}
		return
	}
	isShort := *c.count < *before
	if !c.joinedAt.IsZero() && c.readAt.Sub(c.joinedAt) >= connectsWithin {
		isShort, c.joinedAt = isShort || *c.count <= c.beforeJoin, time.Time{}
	}
	if isShort && !expectsFewer {
		c.closedAt = c.readAt
	}
}

// weighReading takes in the broker's latest reading, if there is a new one.
func (s *Stream) weighReading(ctx context.Context) error {
	reading := s.r.readingOf(s.peer.ProjectNo)
	if reading.at.Equal(s.connections.readAt) {
		return nil
	}
	var connected int64
	var isAnyStopping, isAnySilent bool
	for _, w := range s.workers {
		for _, p := range w.processes {
			silence := reading.at.Sub(p.heardAt)
			isAnyStopping = isAnyStopping || p.end == agent.EndShutdown && silence < readingLasts
			isAnySilent = isAnySilent || p.isConnected() && silence > p.interval
			if p.isConnected() && reading.at.Sub(p.startedAt) >= connectsWithin {
				connected++
			}
		}
	}
	s.connections.follow(reading, connected, isAnyStopping)
	s.soloTaskMayRun = reading.Reserved == nil
	if !isAnySilent || len(reading.Reserved) == 0 {
		return nil
	}
	return s.r.st.View(ctx, func(tx store.Reader) (err error) {
		s.soloTaskMayRun, err = watch.AnyUnannounced(tx, s.peer.ProjectNo, slices.Collect(maps.Keys(reading.Reserved)))
		return err
	})
}

// meaningOfSilence calls a process busy only if it may have a solo pool, which announces a task when that has ended.
func (s *Stream) meaningOfSilence(w *streamWorker, p *streamProcess, now time.Time) agent.EndReason {
	mayBeSolo := !p.isConcurrent && (w.answer.pool == "" || w.answer.pool == "solo")
	switch {
	case s.connections.count == nil, s.connections.closedAt.After(p.heardAt), w.hasReplaced(p), now.Sub(p.heardAt) >= maxSilence:
		return agent.EndNoHeartbeat
	case mayBeSolo && s.soloTaskMayRun:
		return agent.EndBusy
	}
	return agent.EndUnresponsive
}
