package task

import (
	"maps"
	"slices"
	"time"
)

// A worker announces its shutdown at the beginning, and then finishes its tasks in silence, or is killed as by `docker stop`. But it
// keeps the connection to Redis through which it sends its events until it exits. The moment of its last event identifies that one.

const (
	// publisherUse is how long a connection must have been in use to count as one for events. A worker that starts also makes one
	// for a single greeting.
	publisherUse = 10 * time.Second
	// maxShutdowns bounds the processes whose end a subscription waits for. The tasks of further ones have stoppingGrace.
	maxShutdowns = 1000
)

// shutdown is a process that had tasks when it announced its shutdown.
type shutdown struct {
	worker  string
	tasks   map[string]time.Time // as in census
	spokeAt time.Time            // its last event
}

// beginShutdown leaves out a process whose connection could not be recognized: it is too young, or a task that this subscription has
// not seen starting may end and use it.
func (s *Stream) beginShutdown(w *streamWorker) {
	running := len(w.census.open)
	isKnown := w.heardAt.Sub(w.heardSince) >= sameMoment && w.active <= int64(running)
	if running > 0 && isKnown && len(s.shutdowns) < maxShutdowns {
		s.shutdowns = append(s.shutdowns, &shutdown{worker: w.name, tasks: maps.Clone(w.census.open), spokeAt: w.heardAt})
	}
}

// noteInShutdown goes by the task, since in containers the successor has the same name and pid.
func (s *Stream) noteInShutdown(e *Heard) {
	for _, p := range s.shutdowns {
		if _, isOwn := p.tasks[e.TaskID]; isOwn && p.worker == e.Hostname {
			p.spokeAt = e.Arrived
		}
	}
}

// finishShutdowns marks the tasks of the processes that the latest reading of the broker shows to have exited.
func (s *Stream) finishShutdowns(now time.Time) (steps []streamStep) {
	s.shutdowns = slices.DeleteFunc(s.shutdowns, func(p *shutdown) bool {
		if !s.publishers.showExitOf(p.spokeAt, now) {
			return now.Sub(p.spokeAt).Abs() > stoppingGrace
		}
		steps = append(steps, s.remark(p.worker, p.exitMark))
		return true
	})
	return steps
}

func (p *shutdown) exitMark(t *watchedTask, now time.Time) lossMark {
	if _, isOwn := p.tasks[t.TaskID]; isOwn && t.mark.reason == workerStopping && t.mark.lostAt.IsZero() {
		return t.mark.missing(workerExited, now)
	}
	return t.mark
}

// publisherWatch follows the connections that send events from one reading of Redis to the next. Its times are those of their last use.
type publisherWatch struct {
	open     map[string]time.Time // by id
	closed   []time.Time
	timedOut []time.Time // closed too, but perhaps by Redis's timeout or a proxy's
	// longestIdle is the longest that any connection has been allowed to be idle, so no timeout is shorter.
	longestIdle time.Duration
}

func (w *publisherWatch) follow(reading Consumption, now time.Time) {
	if reading.Connections == nil {
		*w = publisherWatch{}
		return
	}
	gone := w.open
	w.open = map[string]time.Time{}
	for _, conn := range reading.Connections {
		delete(gone, conn.ID)
		if conn.Role == Publisher && conn.Age-conn.Idle >= publisherUse {
			w.open[conn.ID] = now.Add(-conn.Idle)
		}
		if conn.Role != Subscriber { // Redis's timeout spares those
			w.longestIdle = max(w.longestIdle, conn.Idle)
		}
	}
	for _, usedAt := range gone {
		if now.Sub(usedAt) < w.longestIdle {
			w.closed = append(w.closed, usedAt)
		} else {
			w.timedOut = append(w.timedOut, usedAt)
		}
	}
	isOld := func(usedAt time.Time) bool { return now.Sub(usedAt).Abs() > stoppingGrace+sameMoment }
	w.closed = slices.DeleteFunc(w.closed, isOld)
	w.timedOut = slices.DeleteFunc(w.timedOut, isOld)
}

// showExitOf reports whether every connection that may belong to the process that last spoke at the time has been closed by its client.
func (w *publisherWatch) showExitOf(spokeAt, now time.Time) bool {
	matches := func(usedAt time.Time) bool { return usedAt.Sub(spokeAt).Abs() <= sameMoment }
	for _, usedAt := range w.open {
		if matches(usedAt) {
			return false
		}
	}
	return now.Sub(spokeAt) > sameMoment && slices.ContainsFunc(w.closed, matches) && !slices.ContainsFunc(w.timedOut, matches)
}
