package task

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
)

const (
	// echoWindow is how far apart two agents may date the same thing.
	echoWindow = 10 * time.Second
	// echoGeneration is how many tellings are remembered at least; twice as many at most.
	echoGeneration = 1 << 15
)

// echoes recognises the end of an attempt that another process has told of already. The agent in each Celery worker listens to
// all workers and dates what it hears by its own clock, so copies often fall into different seconds and become different events.
// No process hears a thing twice: what one tells for the second time is a second attempt.
//
// With a pool of threads the agent also reports from inside the task, without naming the worker. All such reports stand for one
// more process.
type echoes struct {
	mu         sync.Mutex
	young, old map[uint64][]attemptEnd // by the hash of project, task and kind
	tellings   int                     // in young
}

type attemptEnd struct {
	at      time.Time
	counted uuid.UUID // the event that stands for it; uuid.Nil while none of its tellings was a new event
	tallied uuid.UUID // the same among the tellings that name the worker
	worker  uint64    // its hash; 0 while none of them has
	told    []telling
}

type telling struct {
	process uint64
	event   uuid.UUID
}

var echoSeed = maphash.MakeSeed()

func echoHash(no int64, texts [2]string) uint64 {
	return maphash.Comparable(echoSeed, texts) + uint64(no)
}

// repeats notes an event, new or not, and reports whether another one has been counted in its place: at all, and for its
// worker. Asking again gives the same answer, so a transaction may be run again.
func (e *echoes) repeats(p agent.Peer, ev *ingestEvent, isNew bool) (echo, tallied bool) {
	if ev.Engine != "celery" || ev.TaskID == "" || ev.Kind != kindRetried && ev.Kind != kindSucceeded && ev.Kind != kindFailed {
		return false, false
	}
	process := p.Worker
	if p.Transport == agent.LongPoll {
		process = p.Session
	}
	t, worker := telling{event: ev.ID}, uint64(0)
	if ev.wrk != "" {
		t.process, worker = echoHash(p.AgentNo, [2]string{process}), echoHash(0, [2]string{ev.wrk})
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	key := echoHash(p.ProjectNo, [2]string{ev.TaskID, ev.Kind})
	end := e.match(key, worker, t, ev.OccurredAt)
	if isNew && end.counted == uuid.Nil {
		end.counted = ev.ID
	}
	if isNew && end.tallied == uuid.Nil && worker != 0 {
		end.tallied = ev.ID
	}
	return end.counted != ev.ID, end.tallied != ev.ID
}

// match finds the attempt that a telling is about: the first one of about its time that the process has not told of, or a new one.
func (e *echoes) match(key, worker uint64, t telling, at time.Time) *attemptEnd {
	if e.young == nil || e.tellings >= echoGeneration {
		e.young, e.old, e.tellings = map[uint64][]attemptEnd{}, e.young, 0
	}
	var untold *attemptEnd
	for _, ends := range [...][]attemptEnd{e.old[key], e.young[key]} {
		for i := range ends {
			end := &ends[i]
			if end.at.Sub(at).Abs() > echoWindow || worker != 0 && end.worker != 0 && worker != end.worker {
				continue
			}
			switch n := slices.IndexFunc(end.told, func(o telling) bool { return o.process == t.process }); {
			case n >= 0 && end.told[n] == t:
				return end
			case n < 0 && untold == nil:
				untold = end
			}
		}
	}
	if untold == nil {
		const maxOfTask = 32 // keeps the search short for a task that is retried for ever
		ends := e.young[key]
		ends = append(ends[max(0, len(ends)+1-maxOfTask):], attemptEnd{at: at})
		e.young[key], untold = ends, &ends[len(ends)-1]
	}
	untold.told, untold.worker = append(untold.told, t), cmp.Or(worker, untold.worker)
	e.tellings++
	return untold
}
