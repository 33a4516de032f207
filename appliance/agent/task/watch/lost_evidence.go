package watch

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// process is the connection of the worker process that ran a task. It is zero if that has no WebSocket.
type process struct {
	hash      uint32
	pid       int64
	startedAt time.Time // by its own clock
	connected bool
	end       agent.EndReason
	endedAt   time.Time
	worker    string // the Celery worker that is bound to it; "": none is
}

// hasEndedSince does not count a connection that the server itself has ended.
func (p process) hasEndedSince(since time.Time) bool {
	return !p.connected && p.end != agent.EndServerRestart && p.endedAt.After(since)
}

// processFinder reads the connections once, and only if they are needed.
type processFinder struct {
	tx    store.Reader
	known map[uint32]process
}

// of goes by the task's receipt, which only the process that took it reports. The worker's name may have passed to a successor.
func (f *processFinder) of(t *MarkedTask) (p process, err error) {
	report := t.Steps().Taker()
	if report == nil {
		return p, nil
	}
	if f.known == nil {
		if f.known, err = selectProcesses(f.tx); err != nil {
			return p, err
		}
	}
	p = f.known[report.Process]
	if time.UnixMicro(report.At).Before(p.startedAt) { // from the buffer of an earlier process
		return process{}, nil
	}
	return p, nil
}

// Evidence is what is known of the fate of a lost or orphaned task.
type Evidence struct {
	Backend string // the state in the result backend; "": it could not be asked

	reason       string
	process      process
	acksLate     bool
	endsSilently bool // other tasks of its name have ended without a result
}

// IsLost tells a lost task from an orphaned one.
func (e *Evidence) IsLost() bool { return e.reason == WorkerRestarted }

// Objection says why the task must not be retried unattended; "" if it may be. acceptUnknown accepts an unknown outcome, but neither
// mere silence nor evidence that the task has run or will run.
func (e *Evidence) Objection(acceptUnknown bool) string {
	dropped := e.process.end == agent.EndConnectionLost
	switch {
	case e.reason == Aborted:
		return "Celery aborted it, in a cold shutdown or after losing its broker, which delivers it again only with acks_late"
	case e.process.connected:
		return "the process that started it is still running"
	case e.reason == NotActive:
		return "it left a running worker, so it has ended"
	case e.reason == WorkerStopping:
		return "its worker began to shut down, and was either killed or is still running it"
	case e.reason == workerShutDown, e.process.end == agent.EndShutdown:
		return "its worker was shut down in order, so it has probably finished"
	case e.acksLate:
		return "it was not acknowledged, as with acks_late or a solo pool, so the broker delivers it again, unless the broker has lost its data"
	case !e.IsLost() && !dropped:
		return "nothing proves that the process which started it has ended, so it may still be running"
	case acceptUnknown:
		return ""
	case !e.IsLost() || !dropped:
		return "nothing proves that its process has ended"
	case e.Backend == task.Pending:
		return "the result backend has no state for it, as with ignore_result or without task_track_started"
	case e.Backend != task.Started:
		return "no result backend could be asked"
	case e.endsSilently:
		return "tasks of this name also end without a result, as with Ignore or replace"
	}
	return ""
}

// Assessment sums up the evidence in a sentence.
func (e *Evidence) Assessment() string {
	why := e.Objection(false)
	if why == "" {
		return "Its process has ended, and the result backend says that it did not finish."
	}
	return "Its outcome is unknown: " + why + "."
}

// Fate completes a sentence that begins with the task.
func (t *LostTask) Fate() string {
	if t.IsLost() {
		return "was lost on " + task.WorkerPhrase(t.Worker)
	}
	return "was lost on " + task.WorkerPhrase(t.Worker) + " (" + task.LossReason(task.Orphaned) + ")"
}

// withEvidence describes missing tasks of one project.
func withEvidence(tx store.Reader, tasks []MarkedTask) ([]LostTask, error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	silent, err := namesWithoutResult(tx, tasks[0].projectNo)
	if err != nil {
		return nil, err
	}
	processes := processFinder{tx: tx}
	lost := make([]LostTask, len(tasks))
	for i := range tasks {
		t := &tasks[i]
		p, err := processes.of(t)
		if err != nil {
			return nil, err
		}
		if t.AgentNo, err = agentOf(tx, t); err != nil {
			return nil, err
		}
		t.LostAt = t.Mark.LostAt
		t.Evidence = Evidence{Backend: t.Mark.backend, reason: t.Mark.Reason, process: p, acksLate: t.Mark.Ack == ackLate,
			endsSilently: silent[t.Name]}
		lost[i] = t.LostTask
	}
	return lost, nil
}
