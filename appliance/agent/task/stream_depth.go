package task

import (
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// RabbitMQ shows no message without delivering it. There the depth of a queue is the evidence: if the tasks that were sent after a
// gap make up all of it, those from before are gone. That later tasks overtake them proves nothing, since events have no priority.

// countMargin is how far apart an event and a count may be, and still have happened in either order.
const countMargin = 2 * time.Second

// laterTasks are those of a queue that were sent after a gap, at the time of a count.
type laterTasks struct {
	waiting int64 // certainly in the count
	passing int64 // sent or received at about that time
}

// add takes a zero receivedAt for a task that is still in the queue.
func (l *laterTasks) add(sentAt, receivedAt, countedAt time.Time) {
	from, until := countedAt.Add(-countMargin), countedAt.Add(countMargin)
	switch {
	case sentAt.After(until), !receivedAt.IsZero() && receivedAt.Before(from):
	case sentAt.Before(from) && (receivedAt.IsZero() || receivedAt.After(until)):
		l.waiting++
	default:
		l.passing++
	}
}

// leavesNoRoom reports whether the queue's depth rules out the sought tasks, of which some may have started unheard. While tasks
// pass, the room is not known exactly. It must then be so small that some of the sought ones are lost in any case.
func (l laterTasks) leavesNoRoom(depth, sought, unheardStarts int64) bool {
	room := depth - l.waiting
	return room <= 0 || room <= l.passing && sought-unheardStarts > room
}

// queuesWithoutRoom finds the queues that cannot have the tasks that were sent before the gap and not received.
func (s *Stream) queuesWithoutRoom(tx store.Reader, counted map[string]*Queue) (map[string]bool, error) {
	project, gapEnd := s.peer.ProjectNo, s.peer.SessionStartedAt
	if !s.allWorkersReport() { // The later tasks that such a worker takes seem to wait.
		return nil, nil
	}
	sought, later, isServed := map[string]int64{}, map[string]*laterTasks{}, map[string]bool{}
	for name := range counted {
		later[name] = &laterTasks{}
	}
	err := eachSentTask(tx, project, gapEnd, func(t sentTask) {
		q := counted[t.queue]
		switch {
		case q == nil:
		case t.sentAt.Before(gapEnd):
			sought[t.queue]++
		case t.isPending:
			later[t.queue].add(t.sentAt, time.Time{}, q.CountedAt)
		default:
			isServed[t.queue] = true
			later[t.queue].add(t.sentAt, t.receivedAt(q.CountedAt.Add(-countMargin)), q.CountedAt)
		}
	})
	if err != nil {
		return nil, err
	}
	unheardStarts, err := selectUnheardStarts(tx, project, gapEnd)
	if err != nil {
		return nil, err
	}
	full := map[string]bool{}
	for name := range isServed {
		full[name] = later[name].leavesNoRoom(optional.Value(counted[name].PendingCount), sought[name], unheardStarts)
	}
	return full, nil
}

// sentTask is a task as far as the depth of its queue is concerned.
type sentTask struct {
	queue             string
	isPending         bool
	sentAt, updatedAt time.Time
	history           []byte
}

// receivedAt is when the task left its queue, by the server's clock. It is exact only after the given time.
func (t sentTask) receivedAt(exactAfter time.Time) time.Time {
	if t.updatedAt.Before(exactAfter) {
		return t.updatedAt
	}
	h := historyOf(streamEngine, &Head{History: t.history})
	if len(h.steps) == 0 {
		return t.sentAt
	}
	return time.UnixMicro(h.steps[0].heard)
}
