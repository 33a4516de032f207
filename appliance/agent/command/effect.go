package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// effect is what an agent's "success" is worth. To the published agents it means that no exception was raised, so they also
// report it when they did nothing. Each rule here goes by the form of one adapter's result; any other form is believed.
type effect struct {
	missing    string  // why the command had no effect; "" when nothing speaks against it
	restarting []int64 // processes that a later report must show to be replaced
}

// firstReportWithin is how long after its agent's hello a worker may obey commands without having been reported.
const firstReportWithin = 15 * time.Second

func noEffect(format string, args ...any) effect {
	return effect{missing: fmt.Sprintf(format, args...)}
}

// judgeEffect holds a successful result against itself and against what is known of the task or the worker.
func judgeEffect(tx *store.Tx, cmd Command, result rawjson.Value) (effect, error) {
	switch {
	case isTrue(result.Get("noop")) && cmd.TargetType == "task":
		reason, _ := result.Get("reason").Str()
		if reason == "already_canceled" || reason == "already_stopped" {
			return effect{}, nil // what was asked for holds, perhaps by an earlier delivery of this command
		}
		return noEffect("the agent did nothing: %s", cmp.Or(strings.ReplaceAll(reason, "_", " "), "it gives no reason")), nil
	case isTrue(result.Get("noop")) && cmd.TargetType == "schedule": // APScheduler and rq-scheduler, for an unknown id
		return noEffect("the scheduler does not know the schedule: correct its external id, or delete its record with --forget"), nil
	case cmd.Action == "bulk_retry":
		return judgeBulkRetry(result), nil
	case cmd.Action == "cancel_task":
		return judgeCancel(tx, cmd, result)
	case isBroadcast(cmd, result):
		seen, err := judgeBroadcast(tx, cmd, result)
		if err != nil || seen.missing == "" {
			return seen, err
		}
		if starting, err := workerMayBeStarting(tx, cmd.ProjectNo, tx.Now().Add(-firstReportWithin)); err != nil || starting {
			return effect{}, err
		}
		return seen, nil
	}
	return effect{}, nil
}

// isBroadcast recognises the answer of Celery's agent to a command for workers.
func isBroadcast(cmd Command, result rawjson.Value) bool {
	return (cmd.TargetType == "worker" || cmd.Action == "rate_limit") && result.Get("worker").Exists()
}

func judgeBulkRetry(result rawjson.Value) effect {
	done, reasons := result.Get("succeeded"), result.Get("failures") // Celery
	if !done.Exists() {
		done, reasons = result.Get("retried"), result.Get("errors") // RQ
	}
	if n, ok := done.Int64(); !ok || n > 0 {
		return effect{}
	}
	if result.Get("source").StrEqual("no_explicit_ids") {
		return noEffect("no task was retried: %s", bulkNeedsIDs)
	}
	if n := countUnconfirmed(result); n > 0 {
		return noEffect("%s: the agent's call to the broker timed out", retry.UnconfirmedRetries(n))
	}
	for id, v := range reasons.EachMember() {
		if reason, ok := v.Str(); ok {
			return noEffect("no task was retried; task %s: %s", id, reason)
		}
	}
	return noEffect("no task was retried: the agent found none of them")
}

func judgeCancel(tx *store.Tx, cmd Command, result rawjson.Value) (effect, error) {
	terminates, soft := isTrue(result.Get("terminated")), result.Get("soft")
	// RQ's agent answers soft: false when it has only marked the job, which does not stop one that runs.
	waitingOnly := isTrue(result.Get("pending_only")) || soft.Exists() && !isTrue(soft)
	if !terminates && !waitingOnly || cmd.TargetID == nil {
		return effect{}, nil
	}
	engine, taskID, _ := strings.Cut(*cmd.TargetID, ":")
	t, err := task.Select(tx, cmd.ProjectNo, engine, taskID)
	if err != nil {
		return effect{}, store.NoRowIsZero(err) // most engines tell of a task only once a worker has fetched it
	}
	if cmd.WithdrewRetry && latestRunState(&t) == task.Failure {
		return effect{}, nil // the agent had nothing to stop, but the cancel has kept the task from running again
	}
	unmatched, err := records.HasNonStringID(tx, cmd.ProjectNo, &t)
	switch state := latestRunState(&t); {
	case err != nil:
		return effect{}, err
	case unmatched:
		return noEffect("nothing was cancelled: only tasks whose task_id is a string can be cancelled"), nil
	// Outside Celery a failed task may wait for another attempt under its id.
	case state == task.Success, terminates && state == task.Failure && t.UpdatedAt.Before(cmd.IssuedAt):
		return alreadyEnded(&t), nil
	case state != task.Started:
		return effect{}, nil
	case waitingOnly:
		return noEffect("the task is still running: the agent of %s only keeps waiting tasks from starting", engine), nil
	case t.WorkerName == nil:
		return effect{}, nil
	}
	worker, _, err := selectWorker(tx, cmd.ProjectNo, *t.WorkerName)
	if err != nil || worker.Report == nil {
		return effect{}, err
	}
	if worker.Report.Rigid() {
		return noEffect("the task is still running: a %s pool cannot stop a task; that needs --pool prefork", worker.Report.Pool), nil
	}
	return effect{}, noteChurn(tx, cmd.ProjectNo, *t.WorkerName, worker.Report)
}

// alreadyEnded is the effect of a cancel that came after the end of its task.
func alreadyEnded(t *task.Task) effect {
	text := "nothing was cancelled: the task had already ended with " + t.State
	if caveat := retry.RevokedIDCaveat(t.Engine); caveat != "" {
		text += "; " + caveat
	}
	return effect{missing: text}
}

// latestRunState sees through an id that is used again, whose record keeps the end of the earlier run as its state. Times within a
// second of that end prove nothing: they may be another agent's view of the same run.
func latestRunState(t *task.Task) string {
	afterEnd := func(at *time.Time) bool {
		return at != nil && t.FinishedAt != nil && at.Sub(*t.FinishedAt) >= time.Second
	}
	switch {
	case !task.Terminal(t.State):
	case afterEnd(t.StartedAt):
		return task.Started
	case afterEnd(t.ReceivedAt):
		return task.Received
	}
	return t.State
}

// noteChurn records that a command has ended a process of the worker, so that this is not taken for proof of a restart.
func noteChurn(tx *store.Tx, projectNo int64, worker string, report *task.WorkerReport) error {
	report.Churns = true
	return setWorkerReport(tx, projectNo, worker, report)
}

// judgeBroadcast comes after the broadcast and not before it, so that an outdated report never keeps a command from a worker.
func judgeBroadcast(tx *store.Tx, cmd Command, result rawjson.Value) (effect, error) {
	// An agent that has just come back may answer before its first heartbeat tells of the worker as it is now.
	if a, err := agentByNo(tx, cmd.AgentNo); err != nil || a.LastConnectAt != nil && a.LastConnectAt.After(cmd.IssuedAt) {
		return effect{}, err
	}
	name, named := result.Get("worker").Str()
	t, _ := result.Get("task_name").Str()
	if !named {
		lacking, err := workersLack(tx, cmd.ProjectNo, t)
		if lacking && cmd.Action == "rate_limit" {
			return noEffect("it was broadcast, but no worker that is known here has a task %s", t), err
		}
		return effect{}, err
	}
	worker, found, err := selectWorker(tx, cmd.ProjectNo, name)
	if err != nil {
		return effect{}, err
	}
	if !found || worker.Report != nil && !worker.Online {
		others, err := reportingWorkers(tx, cmd.ProjectNo, 10)
		if len(others) == 0 {
			return effect{}, err // while no worker reports, the silence of this one says nothing
		}
		return noEffect("it was broadcast, but no worker %s is known to be online; known are %s", name, strings.Join(others, ", ")), err
	}
	report, resize := worker.Report, cmd.Action == "pool_grow" || cmd.Action == "pool_shrink"
	switch {
	case report == nil:
	case resize && report.Autoscales:
		return noEffect("the worker %s runs with --autoscale, and Celery does not resize such a pool", name), nil
	case resize && report.Rigid(), cmd.Action == "restart_worker" && report.Pool != "" && report.Pool != "prefork":
		return noEffect("the worker %s has a %s pool, which ignores %s; start it with --pool prefork", name, report.Pool, cmd.Action), nil
	case cmd.Action == "restart_worker":
		return effect{restarting: report.Processes}, nil
	case cmd.Action == "pool_shrink":
		return effect{}, noteChurn(tx, cmd.ProjectNo, name, report)
	case cmd.Action == "rate_limit" && report.Tasks != nil && !slices.Contains(report.Tasks, t):
		return noEffect("the worker %s has no task %s", name, t), nil
	}
	return effect{}, nil
}
