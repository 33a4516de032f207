package watch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/history"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/clock"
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
	Worker   task.Worker
	Eligible bool
	Reason   string
}

// Explanation says where a task stands. It says no more than agents have reported and the broker has counted.
type Explanation struct {
	Task       task.Task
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
	workers   []task.Worker
	worker    task.Worker // that started the task
	broker    brokerView
	moving    queueSet
	expired   *bool
	missing   LostTask
	holder    holder
	isOverdue bool
	repeats   history.Repeats
	log       *history.History
	retries   retry.Status
	work      retry.Work
	cancel    retry.Cancel
	project   string    // its slug
	hasAgent  bool      // that can take a cancel
	changed   []string  // see ChangedArguments
	gap       *task.Gap // in Celery's events, since the task's last one

	isUnstarted bool
	isCutOff    bool
	purgedAt    time.Time // of the purge that explains why it has left its queue
}

func (e *explanation) load(tx store.Reader, projectNo int64) (err error) {
	t := &e.Task
	target := retry.Target{ProjectNo: projectNo, Engine: t.Engine, TaskID: t.TaskID}
	if e.retries, err = target.Status(tx); err != nil {
		return err
	}
	if e.work, err = target.Work(tx, e.retries); err != nil {
		return err
	}
	if e.cancel, err = retry.CancelOf(tx, projectNo, t.Engine, t.TaskID); err != nil {
		return err
	}
	if e.changed, err = retry.ChangedArguments(tx, projectNo, t); err != nil {
		return err
	}
	if _, e.repeats, err = history.StateAndRepeats(tx, projectNo, t.Engine, t.TaskID); err != nil {
		return err
	}
	head, err := task.Find(tx, projectNo, t.Engine, t.TaskID)
	if err != nil {
		return err
	}
	e.log = history.Of(t.Engine, &head)
	if e.project, e.hasAgent, err = retry.SelectCancelRoute(tx, projectNo, t.Engine); err != nil {
		return err
	}
	if task.Terminal(t.State) {
		e.expired, err = task.SelectExpired(tx, t.No)
		return err
	}
	e.now, e.queue = tx.Now(), optional.Value(t.Queue)
	if e.news, err = selectNews(tx, t.No); err != nil {
		return err
	}
	if e.missing, err = SelectMissing(tx, projectNo, t.Engine, t.TaskID); store.NoRowIsZero(err) != nil {
		return err
	}
	if e.gap, err = history.GapOfTask(tx, projectNo, t, e.log); err != nil {
		return err
	}
	if e.holder, err = holderOf(tx, projectNo, t, head.History); err != nil {
		return err
	}
	if e.isOverdue, e.isUnstarted, e.isCutOff, err = selectMarks(tx, t.No); err != nil {
		return err
	}
	if e.purgedAt, err = selectPurgeOf(tx, projectNo, t); err != nil {
		return err
	}
	if e.workers, err = task.RecentWorkers(tx, projectNo); err != nil {
		return err
	}
	if e.worker, err = selectWorkerNamed(tx, projectNo, t.Engine, optional.Value(t.WorkerName)); err != nil {
		return err
	}
	if e.broker, err = selectBrokerView(tx, projectNo, t.Engine, e.queue); err != nil {
		return err
	}
	e.moving, err = queuesWithNamelessWorkers(tx, projectNo)
	return err
}

// Explain tells why a task has not ended, or how it did.
func Explain(tx store.Reader, projectNo int64, t task.Task, b *task.Backlog) (Explanation, error) {
	e := explanation{Explanation: Explanation{Task: t}}
	if err := e.load(tx, projectNo); err != nil {
		return Explanation{}, err
	}
	e.history()
	e.Sentences = append(e.Sentences, e.changed...)
	if note := e.cancel.Note(&e.Task); note != "" {
		e.say("%s", note)
	}
	if e.retries.Settled {
		e.say("A user has settled it, so rules and bulk retries skip it.")
	}
	if e.retries.Cancelled && e.Task.State == task.Failure {
		e.say("A user cancelled it, or the task that it is a retry of, so rules and bulk retries skip it.")
	}
	if e.retries.State().LostByRestore() {
		e.say("%s", retry.RestoreWarning)
	}
	if e.gap != nil && !e.wasPurged() {
		e.say("%s", e.gap.Sentence())
	}
	if !task.Terminal(e.Task.State) && e.Task.LostAt.IsZero() && b.Pending() {
		e.conclude(WaitsForUnknown, "Its state may be out of date: events were held back for lack of disk space, and have not all arrived.")
		e.Advice = "Do not retry it yet. Check the server: `signalbox status`."
		return e.Explanation, nil
	}
	if e.repeated() {
		return e.Explanation, nil
	}
	switch e.Task.State {
	case task.Success:
		e.conclude(WaitsForNothing, "It succeeded%s.", task.AtTime(e.Task.FinishedAt))
	case task.Failure:
		e.conclude(WaitsForNothing, "It failed%s.", task.AtTime(e.Task.FinishedAt))
		e.Advice = task.Diagnosis(optional.Value(e.Task.Exception), optional.Value(e.Task.Traceback))
	case task.Revoked:
		e.revoked()
	case task.Started:
		e.started()
	case task.Unknown:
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
	switch at := task.AtTime(e.Task.FinishedAt); {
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
		e.say("It was received%s.", task.AtTime(t.ReceivedAt))
	}
	switch {
	case t.StartedAt != nil && t.WorkerName != nil:
		e.say("Worker %s started it%s.", *t.WorkerName, task.AtTime(t.StartedAt))
	case t.StartedAt != nil:
		e.say("It started%s.", task.AtTime(t.StartedAt))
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
	case e.missing.reason == WorkerStopping:
		e.conclude(WaitsForResult, "Its worker %s is shutting down, and reports results only when its last task has ended.", w.Name)
		e.say("It may also have been killed since. Without a result, the task is reported as lost %s after the shutdown began.",
			human.Span(StoppingGrace))
		if e.now.Sub(e.missing.StartedAt) >= StallAfter {
			e.Advice = endShutdownAdvice
		}
	case e.missing.reason == Aborted:
		e.conclude(WaitsForWorker, "Its worker %s has aborted it. With acks_late, the broker delivers it again.", w.Name)
	case w.OfflineReason == agent.EndUnresponsive:
		e.conclude(WaitsForResult, "Its worker %s has not responded since%s.", w.Name, strings.TrimPrefix(task.AtTime(w.LastHeartbeat), " at"))
		e.say("The task may still be running, because %s.", w.WhyOffline())
		e.Advice = lookFirst
	case w.State == "offline":
		e.conclude(WaitsForWorker, "Its worker %s went offline%s without reporting a result.", w.Name, task.AtTime(w.LastHeartbeat))
		e.Advice = lookFirst
	case !e.news.goneAt.IsZero():
		e.agentGone()
	case w.State == "unknown":
		e.conclude(WaitsForWorker, "Its worker %s was last seen%s. The task may still run, or be lost.", w.Name, task.AtTime(w.LastHeartbeat))
		e.Advice = lookFirst
	default:
		e.conclude(WaitsForResult, "It has started, and no result has been reported yet.")
		e.Advice = e.hangAdvice()
	}
}

func (e *explanation) agentGone() {
	e.conclude(WaitsForAgent, "Agent %s, which reported it, went offline%s. The task's outcome is unknown.", e.news.agent, task.AtTime(&e.news.goneAt))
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
	switch due := clock.Later(parseETA(e.news.eta), optional.Value(e.Task.ETA)); {
	case due.After(e.now) && e.isMissingFromBroker():
		e.DueAt = &due
		e.conclude(WaitsForETA, "It is set to run%s, but its broker does not have it, and may have lost it.", task.AtTime(&due))
		e.Advice = "Check `celery inspect scheduled`. If no worker has the task, send it again."
	case due.After(e.now):
		e.DueAt = &due
		e.conclude(WaitsForETA, "It is not due yet: it is set to run%s.", task.AtTime(&due))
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
	case e.Task.State == task.Retry:
		e.conclude(WaitsForRetry, "An attempt failed, and %s has scheduled another. The agent did not report when.", e.Task.Engine)
	case len(c.taking) > 0 && len(c.maybe) == 0 && !slices.ContainsFunc(c.taking, func(w task.Worker) bool { return !isFull(&w) }):
		e.conclude(WaitsForBacklog, "Every worker of %s was busy when it last reported.", queue)
		e.Advice = "Wait, or add a worker for " + queue + "."
	case e.broker.depth > 1:
		e.conclude(WaitsForBacklog, "There may be a backlog: %s held %d tasks when it was last counted.", queue, e.broker.depth)
		e.Advice = "Wait, or add a worker for " + queue + "."
		if len(c.taking) == 0 && e.Task.Engine == engine.Celery {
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
	if e.Task.State != task.Pending {
		return !e.log.StreamHeardLastReceipt()
	}
	workers := slices.Concat(c.taking, c.maybe)
	return len(workers) == 0 || slices.ContainsFunc(workers, func(w task.Worker) bool { return mayHideEnds(w) })
}

func (e *explanation) candidates(c consumers) {
	if n := len(c.taking) + len(c.maybe) + len(c.others) + len(c.gone); n > maxCandidates {
		e.say("Of its engine's %d workers, the %d most relevant are listed.", n, maxCandidates)
	}
	add := func(w task.Worker, eligible bool, reason string) {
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
	slices.SortStableFunc(c.gone, func(a, b task.Worker) int {
		return optional.Value(b.LastHeartbeat).Compare(optional.Value(a.LastHeartbeat))
	})
	for _, w := range c.gone {
		add(w, false, cmp.Or(w.WhyOffline(), "it is not reporting")+"; last seen"+task.AtTime(w.LastHeartbeat))
	}
}

func isFull(w *task.Worker) bool { return w.Concurrency != nil && w.ActiveTasks >= *w.Concurrency }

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

// adviseOnWorkflow tells how to end the mark that a successful retry leaves on a step.
func (e *explanation) adviseOnWorkflow() {
	if !e.work.RetriedStep() || e.work.Outcome != retry.OutcomeSucceeded || e.retries.Cancelled || e.retries.Settled {
		return
	}
	settle := retry.SettleWorkflow("celery:"+e.pastableID(), e.project)
	e.Advice = strings.TrimSpace(e.Advice + " It " + e.work.Role.Warning() + ". " + settle)
}
