package task

import (
	"cmp"
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// A killed Celery worker cannot return the tasks that it has prefetched. They stay received until the broker delivers them again.
// The evidence that a process was killed is a task that was lost or orphaned with it. A process whose Shutdown is stuck keeps them too.

// defaultVisibilityTimeout is how long Redis waits before that. No worker reports its setting.
const defaultVisibilityTimeout = time.Hour

// Stranded sums up the tasks that dead processes of one worker had prefetched.
type Stranded struct {
	Worker      string
	Tasks       int64
	Overdue     int64     // of Tasks: those that OverdueSince counts too
	Since       time.Time // when the latest such process was found dead
	LastReceipt time.Time

	firstSeen, lastSeen time.Time
	queue               string // "": not known, or several
	isStopping          bool   // the process may still be there
}

// ListCommand narrows the received tasks as far as it can. They cannot be selected by worker, which a task has only once it starts.
func (s *Stranded) ListCommand() string {
	command := "signalbox tasks list --state received"
	if s.queue != "" {
		command += " --queue " + human.ShellWord(s.queue)
	}
	return command + " --since " + rawjson.FormatTime(s.firstSeen) + " --until " + rawjson.FormatTime(s.lastSeen.Add(time.Microsecond))
}

// RedeliveredBy is about when Redis, by default, delivers a task again that was received at that time.
func RedeliveredBy(receipt time.Time) string {
	return receipt.Add(defaultVisibilityTimeout + time.Minute).UTC().Format("2006-01-02 15:04 UTC")
}

// Outlook says what becomes of the tasks.
func (s *Stranded) Outlook(now time.Time) string {
	text := "Worker " + s.Worker + " had prefetched " + human.Count(s.Tasks, "task") + " that it never started. "
	if s.isStopping {
		text += "It returns them when its shutdown ends, unless it is killed. "
	}
	return text + RedeliveryOutlook(s.LastReceipt, now)
}

// RedeliveryOutlook says when tasks come back, the last of which was received at that time.
func RedeliveryOutlook(receipt, now time.Time) string {
	if now.Sub(receipt) > defaultVisibilityTimeout+5*time.Minute {
		return "With its default visibility timeout, Redis would have delivered those again by " + RedeliveredBy(receipt) +
			". Check that timeout, and that the queue has a worker. A retry would make them run twice."
	}
	return "The broker delivers those again, so do not retry them. Redis waits for its visibility timeout first: " +
		"with the default of an hour, until about " + RedeliveredBy(receipt) + "."
}

// deadProcess is a process of a worker that starts no more tasks.
type deadProcess struct {
	worker    string
	hash      uint32    // of its connection; 0 without one
	heldUntil time.Time // what Celery's events show its worker receiving before this was its own
	lostAt    time.Time

	stoppedAt  time.Time // when it was known to be shutting down; zero if it never was
	isStopping bool      // it has not been seen to exit
}

// StrandedSince returns the stranded tasks of the processes that have lost a task since the time or are stuck in a shutdown, by worker.
func StrandedSince(tx store.Reader, projectNo int64, since time.Time) (all []Stranded, err error) {
	processes := processFinder{tx: tx}
	dead, err := deadProcesses(tx, projectNo, since, &processes)
	if err != nil {
		return nil, err
	}
	stopping, err := weighShutdowns(tx, projectNo)
	if err != nil {
		return nil, err
	}
	for _, s := range stopping {
		if s.isStuck(tx.Now()) {
			dead = append(dead, s.process)
		}
	}
	if len(dead) == 0 {
		return nil, nil
	}
	queues, err := queuesSeenSince(tx, projectNo, tx.Now().Add(-outageShown))
	if err != nil {
		return nil, err
	}
	received, err := selectPrefetched(tx, projectNo, since)
	if err != nil {
		return nil, err
	}
	for _, t := range received {
		p, err := processes.of(&watchedTask{LostTask: LostTask{Engine: streamEngine}, history: t.history})
		if err != nil {
			return nil, err
		}
		steps := historyOf(streamEngine, &Head{History: t.history})
		holder := slices.IndexFunc(dead, func(d deadProcess) bool { return d.holds(p, steps) })
		if holder >= 0 && !dead[holder].hasReturned(&t, queues, tx.Now()) {
			all = addStranded(all, dead[holder], t)
		}
	}
	return all, nil
}

func (d deadProcess) holds(taker process, steps *history) bool {
	if taker.hash != 0 {
		return taker.hash == d.hash
	}
	return d.hasReceived(steps)
}

// hasReceived goes by Celery's events, which name only the worker.
func (d deadProcess) hasReceived(steps *history) bool {
	if !steps.streamHeardLastReceipt() {
		return false
	}
	receipt := &steps.steps[len(steps.steps)-1]
	if !d.stoppedAt.IsZero() && time.UnixMicro(receipt.heard).After(d.stoppedAt) {
		return false
	}
	return receipt.worker == d.worker && time.UnixMicro(receipt.reportOf(streamReporter).at).Before(d.heldUntil)
}

// hasReturned reports whether the broker shows that a shutdown has put the task back. A cold one does, and also loses its running tasks.
func (d deadProcess) hasReturned(t *prefetchedTask, queues []Queue, now time.Time) bool {
	isHeld, isCounted := countsShowHeld(queues, t.queue, !t.dueAt.After(now))
	return !d.stoppedAt.IsZero() && isCounted && !isHeld
}

func addStranded(all []Stranded, holder deadProcess, t prefetchedTask) []Stranded {
	i := slices.IndexFunc(all, func(s Stranded) bool { return s.Worker == holder.worker })
	if i < 0 {
		i, all = len(all), append(all, Stranded{Worker: holder.worker, Since: holder.lostAt, firstSeen: t.seenAt, queue: t.queue})
	}
	s := &all[i]
	s.Tasks++
	if t.isOverdue {
		s.Overdue++
	}
	s.isStopping = s.isStopping || holder.isStopping
	s.LastReceipt = later(s.LastReceipt, t.receivedAt)
	s.lastSeen = later(s.lastSeen, t.seenAt)
	if t.seenAt.Before(s.firstSeen) {
		s.firstSeen = t.seenAt
	}
	if t.queue != s.queue {
		s.queue = ""
	}
	return all
}

// deadProcesses leaves out those whose agent has seen them exit in order, since they return their tasks.
func deadProcesses(tx store.Reader, projectNo int64, since time.Time, processes *processFinder) (dead []deadProcess, err error) {
	lost, err := selectLostCeleryTasks(tx, projectNo, since)
	if err != nil {
		return nil, err
	}
	heldUntil := map[string]time.Time{}
	for i := range lost {
		t := &lost[i]
		p, err := processes.of(t)
		if err != nil {
			return nil, err
		}
		if p.connected || p.end == agent.EndShutdown || t.mark.reason == workerShutDown {
			continue
		}
		if _, isKnown := heldUntil[t.Worker]; !isKnown {
			if heldUntil[t.Worker], err = deadUntil(tx, projectNo, t.Worker); err != nil {
				return nil, err
			}
		}
		d := deadProcess{worker: t.Worker, hash: p.hash, heldUntil: heldUntil[t.Worker], lostAt: t.mark.lostAt}
		if t.mark.followsShutdown() {
			d.stoppedAt = cmp.Or(t.mark.missingAt, t.mark.lostAt)
			d.isStopping = t.mark.reason == workerStopping
		}
		isSame := func(o deadProcess) bool {
			return o.worker == d.worker && o.hash == d.hash && o.stoppedAt.Equal(d.stoppedAt)
		}
		if !slices.ContainsFunc(dead, isSame) {
			dead = append(dead, d)
		}
	}
	return dead, nil
}

// deadUntil is when the living process of a worker began: now if it has none, and zero if that is not known.
func deadUntil(tx store.Reader, projectNo int64, worker string) (time.Time, error) {
	w, err := selectWorkerNamed(tx, projectNo, streamEngine, worker)
	if err != nil || w.State != "online" {
		return tx.Now(), err
	}
	_, startedAt, err := selectProcessOf(tx, &w)
	return startedAt, err
}
