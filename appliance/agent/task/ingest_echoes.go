package task

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/agent"
)

const (
	// echoWindow is how far apart two agents may date the same thing.
	echoWindow = 10 * time.Second
	// echoTellings is how many tellings are remembered, in 3 MiB.
	echoTellings = 1 << 15
	// echoChains is the number of lists that the attempts are spread over by their keys.
	echoChains = echoTellings / 4
	// echoSearch is how far a list is followed. It keeps the search short for a task that is retried for ever.
	echoSearch = 64
)

// echoes recognises the end of an attempt that another process has told of already. The agent in each Celery worker listens to
// all workers and dates what it hears by its own clock, so copies often fall into different seconds and become different events.
// No process hears a thing twice: what one tells for the second time is a second attempt.
//
// With a pool of threads the agent also reports from inside the task, without naming the worker. All such reports stand for one
// more process.
type echoes struct {
	mu sync.Mutex
	// The attempts are numbered from 1 as they come. Those after forgotten, through last, are in the ring.
	ring            []attemptEnd
	forgotten, last uint64
	newest          []uint64 // the number at the head of each list
	tellings        int
}

// attemptEnd has hashes in the place of ids and names; 0 is none.
type attemptEnd struct {
	key     uint64 // of project, task and kind
	before  uint64 // the number of the next in its list
	at      int64  // microseconds
	counted uint64 // the event that stands for it; none while none of its tellings was a new event
	tallied uint64 // the same among the tellings that name the worker
	worker  uint64
	told    []telling
}

type telling struct{ process, event uint64 }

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
	t, worker := telling{event: maphash.Comparable(echoSeed, ev.ID)}, uint64(0)
	if ev.wrk != "" {
		t.process, worker = echoHash(p.AgentNo, [2]string{process}), echoHash(0, [2]string{ev.wrk})
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	key := echoHash(p.ProjectNo, [2]string{ev.TaskID, ev.Kind})
	end := e.match(key, worker, t, ev.OccurredAt)
	if isNew && end.counted == 0 {
		end.counted = t.event
	}
	if isNew && end.tallied == 0 && worker != 0 {
		end.tallied = t.event
	}
	return end.counted != t.event, end.tallied != t.event
}

func (e *echoes) attempt(no uint64) *attemptEnd { return &e.ring[(no-1)%echoTellings] }

// match finds the attempt that a telling is about: the first one of about its time that the process has not told of, or a new one.
func (e *echoes) match(key, worker uint64, t telling, when time.Time) *attemptEnd {
	if e.newest == nil {
		e.newest = make([]uint64, echoChains)
	}
	for e.tellings >= echoTellings { // every attempt has a telling, so this also makes room in the ring
		e.forgotten++
		oldest := e.attempt(e.forgotten)
		e.tellings -= len(oldest.told)
		oldest.told = nil
	}
	var untold *attemptEnd
	at, head := when.UnixMicro(), &e.newest[key%echoChains]
	for no, steps := *head, 0; no > e.forgotten && steps < echoSearch; steps++ {
		end := e.attempt(no)
		no = end.before
		if end.key != key || max(end.at-at, at-end.at) > echoWindow.Microseconds() || worker != 0 && end.worker != 0 && worker != end.worker {
			continue
		}
		switch n := slices.IndexFunc(end.told, func(o telling) bool { return o.process == t.process }); {
		case n < 0:
			untold = end // the list goes back in time, so the first one is met last
		case end.told[n] == t:
			return end
		}
	}
	if untold == nil {
		if e.last++; len(e.ring) < echoTellings {
			e.ring = append(e.ring, attemptEnd{})
		}
		untold = e.attempt(e.last)
		*untold, *head = attemptEnd{key: key, before: *head, at: at}, e.last
	}
	untold.told, untold.worker = append(untold.told, t), cmp.Or(worker, untold.worker)
	e.tellings++
	return untold
}
