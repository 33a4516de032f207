package task

import (
	"slices"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// A killed Celery worker cannot return the tasks that it has prefetched. They stay received until the broker delivers them again.
// The evidence that a process was killed is a task that was lost or orphaned with it.

// defaultVisibilityTimeout is how long Redis waits before that. No worker reports its setting.
const defaultVisibilityTimeout = time.Hour

// Stranded sums up the tasks that dead processes of one worker had prefetched.
type Stranded struct {
	Worker      string
	Tasks       int64
	Since       time.Time // when the latest such process was found dead
	LastReceipt time.Time

	firstSeen, lastSeen time.Time
	queue               string // "": not known, or several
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
	if now.Sub(s.LastReceipt) > defaultVisibilityTimeout+5*time.Minute {
		return text + "With its default visibility timeout, Redis would have delivered those again by " + RedeliveredBy(s.LastReceipt) +
			". Check that timeout, and that the queue has a worker."
	}
	return text + "The broker delivers those again, so do not retry them. Redis waits for its visibility timeout first: " +
		"with the default of an hour, until about " + RedeliveredBy(s.LastReceipt) + "."
}

// deadProcess is a process of a worker that has lost a task.
type deadProcess struct {
	worker    string
	hash      uint32    // of its connection; 0 without one
	heldUntil time.Time // what Celery's events show its worker receiving before this was its own
	lostAt    time.Time
}

// StrandedSince returns the stranded tasks of the processes that have lost a task since the time, by worker.
func StrandedSince(tx store.Reader, projectNo int64, since time.Time) (all []Stranded, err error) {
	processes := processFinder{tx: tx}
	dead, err := deadProcesses(tx, projectNo, since, &processes)
	if err != nil || len(dead) == 0 {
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
		if holder >= 0 {
			all = addStranded(all, dead[holder], t)
		}
	}
	return all, nil
}

func (d deadProcess) holds(taker process, steps *history) bool {
	if taker.hash != 0 {
		return taker.hash == d.hash
	}
	if !steps.streamHeardLastReceipt() {
		return false
	}
	receipt := &steps.steps[len(steps.steps)-1]
	return receipt.worker == d.worker && time.UnixMicro(receipt.reportOf(streamReporter).at).Before(d.heldUntil)
}

func addStranded(all []Stranded, holder deadProcess, t prefetchedTask) []Stranded {
	i := slices.IndexFunc(all, func(s Stranded) bool { return s.Worker == holder.worker })
	if i < 0 {
		i, all = len(all), append(all, Stranded{Worker: holder.worker, Since: holder.lostAt, firstSeen: t.seenAt, queue: t.queue})
	}
	s := &all[i]
	s.Tasks++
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

// deadProcesses leaves out those that shut down in order, which return their tasks.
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
		if p.connected || p.end == agent.EndShutdown || t.mark.followsShutdown() {
			continue
		}
		if _, isKnown := heldUntil[t.Worker]; !isKnown {
			if heldUntil[t.Worker], err = deadUntil(tx, projectNo, t.Worker); err != nil {
				return nil, err
			}
		}
		isSame := func(d deadProcess) bool { return d.worker == t.Worker && d.hash == p.hash }
		if !slices.ContainsFunc(dead, isSame) {
			dead = append(dead, deadProcess{t.Worker, p.hash, heldUntil[t.Worker], t.mark.lostAt})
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
