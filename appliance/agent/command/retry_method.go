package command

import (
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// RetryRefused is the detail "error" of a retry that retry.Terms.Method refuses.
const RetryRefused = "retry_refused"

// chooseMethod decides how a request retries its task. It sets exact, or a refusal that a repeat of the request does not get.
func (d *draft) chooseMethod(tx store.Reader, projectNo int64) (terms retry.Terms, err error) {
	root := d.doc.Root()
	target := retry.Target{ProjectNo: projectNo, Engine: action.Engine(root), TaskID: stringOf(root.Get("task_id"))}
	if terms, err = target.Terms(tx); err != nil {
		return terms, err
	}
	wish := retry.Wish{Rebuild: isTrue(root.Get(action.FieldRebuild)),
		Edited: !root.Get("override_args").IsAbsent() || !root.Get("priority").IsAbsent()}
	method := terms.Method(tx.Now(), wish)
	if d.exact, d.refusal = method.Exact, nil; method.Refusal == "" {
		return terms, nil
	}
	advice := ""
	switch {
	case method.Refusal.CanBeRebuilt() && terms.HasAgent:
		advice = ". To run it alone as a new task all the same, add --rebuild (API: rebuild)"
	case method.Refusal.CanBeRebuilt():
		advice = ". To run it alone all the same, send it from your application, or add an agent and use --rebuild"
	}
	d.refusal = fault.New(fault.Conflict, "%s:%s was not retried: %s%s", target.Engine, target.TaskID, terms.Refusal(method.Refusal), advice).
		With("error", RetryRefused).With("retry_state", string(method.Refusal))
	return terms, nil
}

// refuseOtherApplication keeps a retry from an agent that may use another broker. Given the arguments, any agent would queue it.
func (d *draft) refuseOtherApplication(tx store.Reader, target Agent) error {
	root := d.doc.Root()
	if d.spec.Name != "retry_task" || root.Get("override_args").IsAbsent() || isTrue(root.Get(action.FieldRebuild)) {
		return nil
	}
	engineName, taskID := action.Engine(root), stringOf(root.Get("task_id"))
	if lacks, err := workersLackTask(tx, target, engineName, taskID); err != nil || !lacks {
		return err
	}
	return fault.New(fault.Conflict, "%s:%s was not retried: no worker of agent %s has registered that task, so it may use another broker. "+
		"Name another agent with --agent, or add --rebuild (API: rebuild) to send it all the same", engineName, taskID, target.Name).
		With("error", RetryRefused)
}

// refuseRebuiltInBulk keeps the one command with which an agent rebuilds many Celery tasks from those that must not be rebuilt.
func refuseRebuiltInBulk(tx store.Reader, cmd Command) error {
	if cmd.Action != "bulk_retry" || cmd.RetryEngine != engine.Celery {
		return nil
	}
	targets, err := retry.Targets(tx, cmd.No)
	if err != nil {
		return err
	}
	for _, t := range targets {
		terms, err := t.Terms(tx)
		if err != nil {
			return err
		}
		if terms.Method(tx.Now(), retry.Wish{}) != (retry.Method{}) {
			return fault.New(fault.Conflict, "the agent would rebuild celery:%s, which would differ from its original: "+
				"use `signalbox bulk-retries start --engine celery` (API: bulk-retry-requests) instead", t.TaskID).With("error", RetryRefused)
		}
	}
	return nil
}

// AsksToRebuild reports whether a retry, or the parent of a bulk retry, has FieldRebuild.
func (c Command) AsksToRebuild() bool { return isTrue(Parsed(c.Payload).Get(action.FieldRebuild)) }
