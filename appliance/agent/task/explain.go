package task

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// What a task can wait for.
const (
	WaitsForNothing  = ""         // it has ended
	WaitsForResult   = "result"   // it has started
	WaitsForAgent    = "agent"    // the agent that told of it is gone, so no news can come
	WaitsForWorker   = "worker"   // the worker that started it is gone
	WaitsForETA      = "eta"      // it is not due yet
	WaitsForConsumer = "consumer" // no worker is known to take from its queue
	WaitsForRetry    = "retry"    // its engine will run it again
	WaitsForBacklog  = "backlog"  // its workers are busy, or its queue holds other tasks
	WaitsForBroker   = "broker"   // the server or an agent cannot reach its broker
	WaitsForUnknown  = "unknown"  // nothing that was reported says why
)

// maxCandidates bounds the workers of an explanation.
const maxCandidates = 50

// Candidate is a worker of the task's engine, and whether it may take the task.
type Candidate struct {
	Worker   Worker
	Eligible bool
	Reason   string
}

// Explanation says where a task stands. It says no more than agents have reported and the broker has counted.
type Explanation struct {
	Task       Task
	Summary    string
	Sentences  []string
	WaitingFor string
	Advice     string     // what a person can do; "" is nothing
	DueAt      *time.Time // of WaitsForETA
	Candidates []Candidate
}

// explanation has what is known of a task, and collects the sentences.
type explanation struct {
	Explanation
	now       time.Time
	queue     string // "" is not known
	news      news
	workers   []Worker
	worker    Worker // that started the task
	broker    brokerView
	moving    queueSet
	expired   *bool
	missing   LostTask
	holder    holder
	isOverdue bool
	repeats   Repeats
	log       *history
	retries   RetryStatus
	work      Work
	cancel    Cancel
	project   string   // its slug
	hasAgent  bool     // that can take a cancel
	changed   []string // see changedArguments
	gap       *Gap     // in Celery's events, since the task's last one

	isUnstarted bool
	isCutOff    bool
	purgedAt    time.Time // of the purge that explains why it has left its queue
}

// ExplainTask tells why a task has not ended, or how it did; NotFound when there is none.
func (r *Records) ExplainTask(ctx context.Context, projectNo int64, engine, taskID string) (Explanation, error) {
	var e explanation
	err := r.st.View(ctx, func(tx store.Reader) (err error) {
		if e.Task, err = storedTask(tx, projectNo, engine, taskID); err != nil {
			return err
		}
		e.retries, err = RetryTarget{projectNo, e.Task.Engine, e.Task.TaskID}.Status(tx)
		if err != nil {
			return err
		}
		if e.work, err = (RetryTarget{projectNo, e.Task.Engine, e.Task.TaskID}).Work(tx, e.retries); err != nil {
			return err
		}
		e.cancel, err = CancelOf(tx, projectNo, e.Task.Engine, e.Task.TaskID)
		if err != nil {
			return err
		}
		if e.changed, err = changedArguments(tx, projectNo, &e.Task); err != nil {
			return err
		}
		if e.repeats, err = repeatsOf(tx, e.Task.No); err != nil {
			return err
		}
		head, err := findTask(tx, projectNo, e.Task.Engine, e.Task.TaskID)
		if err != nil {
			return err
		}
		e.log = historyOf(e.Task.Engine, &head)
		if e.project, e.hasAgent, err = selectCancelRoute(tx, projectNo, e.Task.Engine); err != nil {
			return err
		}
		if Terminal(e.Task.State) {
			e.expired, err = selectExpired(tx, e.Task.No)
			return err
		}
		e.now, e.queue = tx.Now(), optional.Value(e.Task.Queue)
		if e.news, err = selectNews(tx, e.Task.No); err != nil {
			return err
		}
		if e.missing, err = SelectMissing(tx, projectNo, engine, taskID); store.NoRowIsZero(err) != nil {
			return err
		}
		if e.gap, err = gapOfTask(tx, projectNo, &e.Task); err != nil {
			return err
		}
		if e.holder, err = holderOf(tx, projectNo, &e.Task, head.History); err != nil {
			return err
		}
		if e.isOverdue, e.isUnstarted, e.isCutOff, err = selectMarks(tx, e.Task.No); err != nil {
			return err
		}
		if e.purgedAt, err = selectPurgeOf(tx, projectNo, &e.Task); err != nil {
			return err
		}
		if e.workers, err = recentWorkers(tx, projectNo); err != nil {
			return err
		}
		if e.worker, err = selectWorkerNamed(tx, projectNo, e.Task.Engine, optional.Value(e.Task.WorkerName)); err != nil {
			return err
		}
		if e.broker, err = selectBrokerView(tx, projectNo, e.Task.Engine, e.queue); err != nil {
			return err
		}
		e.moving, err = queuesWithNamelessWorkers(tx, projectNo)
		return err
	})
	if err != nil {
		return Explanation{}, err
	}
	e.history()
	e.Sentences = append(e.Sentences, e.changed...)
	if note := e.cancel.note(&e.Task); note != "" {
		e.say("%s", note)
	}
	if e.retries.Settled {
		e.say("A user has settled it, so rules and bulk retries skip it.")
	}
	if e.retries.Cancelled && e.Task.State == Failure {
		e.say("A user cancelled it, or the task that it is a retry of, so rules and bulk retries skip it.")
	}
	if e.retries.State().LostByRestore() {
		e.say("%s", RestoreWarning)
	}
	if e.gap != nil && !e.wasPurged() {
		e.say("%s", e.gap.Sentence())
	}
	if !Terminal(e.Task.State) && e.Task.LostAt.IsZero() && r.backlog.Pending() {
		e.conclude(WaitsForUnknown, "Its state may be out of date: events were held back for lack of disk space, and have not all arrived.")
		e.Advice = "Do not retry it yet. Check the server: `signalbox status`."
		return e.Explanation, nil
	}
	if e.repeated() {
		return e.Explanation, nil
	}
	switch e.Task.State {
	case Success:
		e.conclude(WaitsForNothing, "It succeeded%s.", atTime(e.Task.FinishedAt))
	case Failure:
		e.conclude(WaitsForNothing, "It failed%s.", atTime(e.Task.FinishedAt))
		e.Advice = Diagnosis(optional.Value(e.Task.Exception), optional.Value(e.Task.Traceback))
	case Revoked:
		e.revoked()
	case Started:
		e.started()
	case Unknown:
		e.withoutResult()
	default:
		e.unstarted()
	}
	if note := e.work.Note(e.Task.TaskID); note != "" {
		e.say("%s", note)
	}
	e.adviseOnWorkflow()
	return e.Explanation, nil
}

func (e *explanation) say(format string, args ...any) {
	e.Sentences = append(e.Sentences, fmt.Sprintf(format, args...))
}

func (e *explanation) conclude(waits, format string, args ...any) {
	e.WaitingFor, e.Summary = waits, fmt.Sprintf(format, args...)
	e.say("%s", e.Summary)
}

func (e *explanation) revoked() {
	switch at := atTime(e.Task.FinishedAt); {
	case e.expired == nil:
		e.conclude(WaitsForNothing, "It was cancelled or expired%s.", at)
	case *e.expired:
		e.conclude(WaitsForNothing, "It expired: its `expires` time had passed before a worker could start it, and it was discarded%s.", at)
	default:
		e.conclude(WaitsForNothing, "It was cancelled%s.", at)
	}
}

func (e *explanation) history() {
	t := &e.Task
	if t.ReceivedAt != nil {
		e.say("It was received%s.", atTime(t.ReceivedAt))
	}
	switch {
	case t.StartedAt != nil && t.WorkerName != nil:
		e.say("Worker %s started it%s.", *t.WorkerName, atTime(t.StartedAt))
	case t.StartedAt != nil:
		e.say("It started%s.", atTime(t.StartedAt))
	}
	if t.RetryCount > 0 {
		e.say("Retries by its engine so far: %d.", t.RetryCount)
	}
}

func (e *explanation) started() {
	if !e.missing.LostAt.IsZero() {
		e.lost()
		return
	}
	w := e.worker
	const lookFirst = "Check the worker. Before you retry the task, make sure that it is not running and did not finish."
	switch {
	case e.missing.reason == workerStopping:
		e.conclude(WaitsForResult, "Its worker %s is shutting down, and reports results only when its last task has ended.", w.Name)
		e.say("It may also have been killed since. Without a result, the task is reported as lost %s after the shutdown began.",
			human.Span(stoppingGrace))
		if e.now.Sub(e.missing.StartedAt) >= StallAfter {
			e.Advice = endShutdownAdvice
		}
	case e.missing.reason == aborted:
		e.conclude(WaitsForWorker, "Its worker %s has aborted it. With acks_late, the broker delivers it again.", w.Name)
	case w.OfflineReason == agent.EndUnresponsive:
		e.conclude(WaitsForResult, "Its worker %s has not responded since%s.", w.Name, strings.TrimPrefix(atTime(w.LastHeartbeat), " at"))
		e.say("The task may still be running, because %s.", w.WhyOffline())
		e.Advice = lookFirst
	case w.State == "offline":
		e.conclude(WaitsForWorker, "Its worker %s went offline%s without reporting a result.", w.Name, atTime(w.LastHeartbeat))
		e.Advice = lookFirst
	case !e.news.goneAt.IsZero():
		e.agentGone()
	case w.State == "unknown":
		e.conclude(WaitsForWorker, "Its worker %s was last seen%s. The task may still run, or be lost.", w.Name, atTime(w.LastHeartbeat))
		e.Advice = lookFirst
	default:
		e.conclude(WaitsForResult, "It has started, and no result has been reported yet.")
		e.Advice = e.hangAdvice()
	}
}

func (e *explanation) agentGone() {
	e.conclude(WaitsForAgent, "Agent %s, which reported it, went offline%s. The task's outcome is unknown.", e.news.agent, atTime(&e.news.goneAt))
	e.Advice = "Start the worker or application that runs agent " + e.news.agent + ". It then sends its buffered events."
}

func (e *explanation) unstarted() {
	c := consumersOf(e.workers, e.Task.Engine, e.queue)
	e.candidates(c)
	queue := "its queue"
	if e.queue != "" {
		queue = "queue " + e.queue
	}
	unserved := c.none() && !e.moving.has(e.Task.Engine, e.queue)
	if n := e.broker.consumers; n != nil { // the broker also sees workers without an agent
		unserved = *n == 0
	}
	e.sayCounts(queue)
	switch due := later(parseETA(e.news.eta), optional.Value(e.Task.ETA)); {
	case due.After(e.now) && e.isMissingFromBroker():
		e.DueAt = &due
		e.conclude(WaitsForETA, "It is set to run%s, but its broker does not have it, and may have lost it.", atTime(&due))
		e.Advice = "Check `celery inspect scheduled`. If no worker has the task, send it again."
	case due.After(e.now):
		e.DueAt = &due
		e.conclude(WaitsForETA, "It is not due yet: it is set to run%s.", atTime(&due))
		if unserved {
			e.say("There is no worker for %s yet.", queue)
		}
	case e.broker.problem != "":
		e.conclude(WaitsForBroker, "Its broker %s.", e.broker.problem)
		e.Advice = "Check the broker: `signalbox brokers show`."
	case e.isOverdue && e.cancel.CommandNo == 0:
		e.overdue()
	case !e.news.goneAt.IsZero():
		e.agentGone()
	case e.holder.isStopping:
		e.heldInShutdown()
	case e.holder.isGone && !unserved:
		e.conclude(WaitsForWorker, "The worker that had taken it%s has gone away.", e.holder.inCommas())
		e.say("If that was killed, Redis delivers the task again only after Celery's `visibility_timeout`, which is an hour by default.")
	case unserved:
		e.conclude(WaitsForConsumer, "There is no worker for %s.", queue)
		if e.broker.consumers == nil {
			e.say("Signalbox sees only the workers that an agent or Celery's events report.")
		}
		e.Advice = "Start a worker for " + queue + "."
	case e.Task.State == Retry:
		e.conclude(WaitsForRetry, "An attempt failed, and %s has scheduled another. The agent did not report when.", e.Task.Engine)
	case len(c.taking) > 0 && len(c.maybe) == 0 && !slices.ContainsFunc(c.taking, func(w Worker) bool { return !w.full() }):
		e.conclude(WaitsForBacklog, "Every worker of %s was busy when it last reported.", queue)
		e.Advice = "Wait, or add a worker for " + queue + "."
	case e.broker.depth > 1:
		e.conclude(WaitsForBacklog, "There may be a backlog: %s held %d tasks when it was last counted.", queue, e.broker.depth)
		e.Advice = "Wait, or add a worker for " + queue + "."
		if len(c.taking) == 0 && e.Task.Engine == streamEngine {
			e.say("No worker is known to consume it. Workers report their queues with `signalbox brokers set --control`, or an agent.")
		}
	case e.retries.BeforeRestore:
		e.conclude(WaitsForUnknown, "It may have run already: it was unfinished in the restored backup, and no event has arrived since.")
		e.Advice = "Check your application's records before you retry it."
	case e.cancel.CommandNo != 0:
		e.conclude(WaitsForUnknown, "It is cancelled, and no worker has reported discarding it yet.")
	default:
		e.conclude(WaitsForUnknown, "No start has been reported, and the cause is unknown.")
		if e.hasLeftUnreceived() {
			e.say("It no longer waits in %s, and no worker has reported receiving it. If none does, it becomes `unknown` within minutes, "+
				"unless the broker shows that a worker holds it.", queue)
		} else {
			e.say("A countdown or a rate limit may hold it back: most agents report neither.")
		}
		if e.Task.Engine == "celery" && e.mayLackEvents(c) {
			e.Advice = "If no task ever shows as started, set `worker_send_task_events = True` in the Celery app."
		}
	}
}

// mayLackEvents reports whether the task's worker may run it without task events.
func (e *explanation) mayLackEvents(c consumers) bool {
	if e.Task.State != Pending {
		return !e.log.streamHeardLastReceipt()
	}
	workers := slices.Concat(c.taking, c.maybe)
	return len(workers) == 0 || slices.ContainsFunc(workers, func(w Worker) bool { return w.mayHideEnds() })
}

func (e *explanation) candidates(c consumers) {
	if n := len(c.taking) + len(c.maybe) + len(c.others) + len(c.gone); n > maxCandidates {
		e.say("Of its engine's %d workers, the %d most relevant are listed.", n, maxCandidates)
	}
	add := func(w Worker, eligible bool, reason string) {
		if len(e.Candidates) < maxCandidates {
			e.Candidates = append(e.Candidates, Candidate{w, eligible, reason})
		}
	}
	for _, w := range c.taking {
		reason := "it consumes the queue"
		if w.Concurrency != nil {
			reason += fmt.Sprintf(", with %d of %d slots in use", w.ActiveTasks, *w.Concurrency)
		}
		add(w, true, reason)
	}
	for _, w := range c.maybe {
		add(w, true, cmp.Or(w.OfflineReason.Text(), "it is online; whether it consumes the queue is not reported"))
	}
	for _, w := range c.others {
		add(w, false, "it consumes only "+truncate.Runes(strings.Join(w.Queues, ", "), 200))
	}
	slices.SortStableFunc(c.gone, func(a, b Worker) int { return optional.Value(b.LastHeartbeat).Compare(optional.Value(a.LastHeartbeat)) })
	for _, w := range c.gone {
		add(w, false, cmp.Or(w.WhyOffline(), "it is not reporting")+"; last seen"+atTime(w.LastHeartbeat))
	}
}

func (w *Worker) full() bool { return w.Concurrency != nil && w.ActiveTasks >= *w.Concurrency }

// parseETA reads a time or POSIX seconds; anything else is the zero time.
func parseETA(text string) time.Time {
	const year9999 = 253402300799
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds > 0 && seconds <= year9999 {
		return time.Unix(int64(seconds), 0).UTC()
	}
	if t, err := rawjson.ParseTimeOrUTC(text); err == nil {
		return t
	}
	return time.Time{}
}

func atTime(t *time.Time) string {
	if t == nil {
		return ""
	}
	return " at " + rawjson.FormatTime(*t)
}
