package watch

import (
	"cmp"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/store"
)

// Why a task is missing. The values are stored.
const (
	WorkerRestarted = "worker_restarted" // the worker's present process is younger than the task's start
	workerShutDown  = "worker_shutdown"  // its process closed its connection in order
	WorkerGone      = "worker_gone"      // its process is offline for any other reason
	NotActive       = "not_active"       // it left a living worker
	missedOnce      = "missed_once"      // not missing yet: one list of a living worker's active tasks lacked it
	WorkerStopping  = "worker_stopping"  // Celery's events say that its worker shuts down, which they do while tasks still run
	Aborted         = "aborted"          // Celery has cancelled it by itself
	inGap           = "in_gap"           // it may have ended in a gap of those events, or has left its queue without one
	cutOffInGap     = "cut_off_in_gap"   // its process has gone without a known shutdown, and it may have ended in a gap before that
)

// LostTask is a task that is lost or orphaned.
type LostTask struct {
	Engine, TaskID, Name, Queue, Worker string
	StartedAt, LostAt                   time.Time
	AgentNo                             int64 // that shares its result backend and broker; 0: unknown
	Evidence
}

// LostHook is called in the transaction that marks the tasks. It returns none but the store's errors.
type LostHook func(tx *store.Tx, projectNo int64, lost []LostTask) error

// ackMode says when a task's message is acknowledged. It is stored.
type ackMode int

const (
	ackUnknown ackMode = iota
	ackEarly
	ackLate
)

// Mark is the evidence about one start of a task.
type Mark struct {
	missedBy  string // id of the first snapshot that lacked it
	Reason    string
	Ack       ackMode
	missingAt time.Time // zero: LossWatch is not following it
	probedAt  time.Time // when LossWatch last asked the result backend
	backend   string    // the backend's last response; "": none
	LostAt    time.Time // when LossWatch reached its verdict
}

// isOver reports whether further snapshots that lack the task add nothing.
func (m Mark) isOver() bool {
	return m.Reason == WorkerRestarted || m.Reason == workerShutDown || m.Reason == NotActive || m.Reason == Aborted
}

// Missing starts over with a new reason, because the task may have finished since the backend was last asked.
func (m Mark) Missing(reason string, now time.Time) Mark {
	return Mark{Reason: reason, Ack: m.Ack, missingAt: now}
}

// departed is missing for a task whose process p has gone away.
func (m Mark) departed(reason string, p process, now time.Time) Mark {
	switch {
	case m.Reason == missedOnce:
		reason = NotActive
	case p.end == agent.EndShutdown:
		reason = workerShutDown
	case m.Reason == WorkerGone && !m.LostAt.IsZero(): // it was lost already, so a later gap in Celery's events cannot hide its end
		now = cmp.Or(m.missingAt, m.LostAt)
	}
	return m.Missing(reason, now)
}

// MarkedTask is a task with its mark.
type MarkedTask struct {
	LostTask
	No, projectNo int64
	state         string
	UpdatedAt     time.Time
	history       []byte
	Mark          Mark // zero if it was made for an earlier start
	followed      bool // its row has missing_at, for whichever start
	workerIsBack  bool // its worker is online through a connection that it had before the task went missing
	// workerHasExited tells an orderly exit where a worker's name stands for one process, as in all engines but Celery.
	workerHasExited bool
}

func (t *MarkedTask) Steps() *history.History {
	return history.Of(t.Engine, &task.Head{History: t.history})
}

// endedWithoutResult reports whether the task left a living worker. Celery's warm shutdown waits for its tasks, and a cold one changes
// the backend's state of those that it cancels.
func (t *MarkedTask) endedWithoutResult() bool {
	if t.Mark.Reason == workerShutDown {
		return t.Mark.backend == task.Started || engine.Of(t.Engine).FinishesAtExit
	}
	return t.Mark.Reason == NotActive
}

// lost explains a task that is lost or orphaned.
func (e *explanation) lost() {
	t := &e.missing
	switch {
	case t.IsLost():
		e.conclude(task.Lost, "It is lost: its worker %s was restarted before it reported a result.", t.Worker)
	case t.reason == Aborted:
		e.conclude(WaitsForWorker, "It is lost: its worker %s aborted it.", t.Worker)
	default:
		e.conclude(WaitsForWorker, "It is lost: %s went away without reporting its result.", task.WorkerPhrase(t.Worker))
	}
	e.say("%s", t.Assessment())
	e.say("If a result still arrives, the task gets that state.")
	e.Advice = task.LostRetryWarning
}

// neverStarted explains an unknown task that was last seen waiting to start.
func (e *explanation) neverStarted() {
	if e.Task.StartedAt == nil {
		e.conclude(WaitsForNothing, "%s", task.NeverStartedWarning)
	} else {
		e.conclude(WaitsForNothing, "Celery was going to retry it, and its next attempt was never seen starting.")
	}
	e.Advice = "Check your application's log or result backend. If it did not run, send it again."
	switch {
	case e.gap != nil:
		e.say("It has left its queue. Signalbox cannot know whether it ran while no events were read, or whether the broker lost it.")
	case e.Task.Engine == engine.Celery:
		e.say("It has left its queue. It ran on a worker without `-E`, a worker dropped it as it stopped, the queue was purged, or the broker lost it.")
	default:
		e.say("The agent reported that it is gone, but not how it ended.")
	}
}

func (e *explanation) wasPurged() bool { return !e.purgedAt.IsZero() && !e.isUnstarted }

func (e *explanation) withoutResult() {
	if e.wasPurged() {
		e.conclude(WaitsForNothing, "It was probably removed when queue %s was purged%s.", e.queue, task.AtTime(&e.purgedAt))
		e.say("It was sent to that queue before then, and was never seen starting.")
		return
	}
	if e.Task.StartedAt == nil || e.isUnstarted {
		e.neverStarted()
		return
	}
	if e.gap != nil {
		e.conclude(WaitsForNothing, "Its outcome is unknown: it may have ended while Signalbox was not listening to Celery's events.")
		if e.isCutOff {
			e.say("Its worker has gone or was restarted, so it may also have been killed before it finished.")
		}
		e.Advice = "Check your application's log or result backend before you run it again."
		return
	}
	if e.Task.Engine != engine.Celery {
		e.conclude(WaitsForNothing, "Its outcome is unknown: it has left its worker, and the agent did not report how it ended.")
		e.say("An agent drops the ends of the tasks that finish during its shutdown.")
		if e.Task.Engine == engine.RQ {
			e.say("RQ's agent also cannot tell how a job ended whose record is gone, as with `result_ttl=0`.")
		}
		return
	}
	e.conclude(WaitsForNothing, "It ended without a result: it left its worker while that was still running.")
	e.say("Celery reports no end for a task that raises `Ignore` or replaces itself. Nor does it report one if it cannot store " +
		"the result, as when Redis is full, so the task may have failed. No rule retries it.")
	e.Advice = "Check the worker's log for how it ended."
}
