package command

import (
	"slices"
	"strings"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// CancelHook ends the automation runs that have yet to issue a retry of a task, in the transaction that issues a user's cancel.
// It returns the names of their rules.
type CancelHook func(tx *store.Tx, t task.RetryTarget) (rules []string, err error)

// OnCancel sets the hook. It must be called before the first command is issued.
func (c *Commands) OnCancel(h CancelHook) { c.onCancel = h }

// CancelledByUser is why the retry of a cancelled task is not sent.
const CancelledByUser = "a user cancelled the task"

// taskOf is the task that the payload of a cancel or a single retry names.
func taskOf(cmd Command, payload rawjson.Value) task.RetryTarget {
	return task.RetryTarget{ProjectNo: cmd.ProjectNo, Engine: payloadEngine(payload), TaskID: stringOf(payload.Get("task_id"))}
}

// cancelRetries applies a user's new cancel to the retries of its task, and sets RetryNote and WithdrewRetry. It does not wait for
// the agent's result, because a retry could go out first.
func (c *Commands) cancelRetries(tx *store.Tx, cancel *Command, payload rawjson.Value) error {
	target := taskOf(*cancel, payload)
	if err := target.MarkCancelled(tx, cancel.No); err != nil {
		return err
	}
	if err := target.WatchForRun(tx); err != nil {
		return err
	}
	chain, err := target.Chain(tx)
	if err != nil {
		return err
	}
	slug, err := selectSlug(tx, cancel.ProjectNo)
	if err != nil {
		return err
	}
	w := withdrawal{commands: c, tx: tx, projectSlug: slug}
	for _, t := range chain {
		if t.TaskID != target.TaskID {
			w.noteQueued(t)
		}
		if err := w.withdrawRetriesOf(t.RetryTarget); err != nil {
			return err
		}
	}
	cancel.RetryNote = strings.Join(w.notes, "; ")
	cancel.WithdrewRetry = w.withdrew
	if !w.withdrew {
		return nil
	}
	return setWithdrewRetry(tx, cancel.No)
}

// withdrawal stops the retries of cancelled tasks, and collects what the user must know about them.
type withdrawal struct {
	commands    *Commands
	tx          *store.Tx
	projectSlug string
	notes       []string
	withdrew    bool
}

func (w *withdrawal) withdrawRetriesOf(t task.RetryTarget) error {
	if err := w.withdrawRuns(t); err != nil {
		return err
	}
	commandNos, err := t.UnsettledRetries(w.tx)
	if err != nil {
		return err
	}
	for _, no := range commandNos {
		if err := w.withdrawCommand(no); err != nil {
			return err
		}
	}
	status, err := t.Status(w.tx)
	if status.Waiting { // childObstacle refuses it when its turn comes
		w.noteWithdrawn(inBulkRetry)
	}
	return err
}

func (w *withdrawal) withdrawRuns(t task.RetryTarget) error {
	if w.commands.onCancel == nil {
		return nil
	}
	rules, err := w.commands.onCancel(w.tx, t)
	for _, name := range rules {
		w.noteWithdrawn(byRule(name))
	}
	return err
}

func (w *withdrawal) withdrawCommand(no int64) error {
	retry, err := ByNo(w.tx, no)
	if err != nil {
		return err
	}
	sent, err := wasSent(w.tx, no)
	if err != nil {
		return err
	}
	if sent {
		w.noteSent(retry)
	} else {
		w.noteWithdrawn(originOf(retry))
	}
	if retry.OnHold {
		w.note("that retry was held after a restore and may have run since the backup")
	}
	switch {
	case retry.Status != Pending:
		return nil
	case retry.Action != "bulk_retry":
		return w.commands.CancelIn(w.tx, no, CancelledByUser)
	case retry.OnHold: // the claim checks it, if a user chooses to run it
		return nil
	}
	return w.commands.skipRetried(w.tx, &retry, atClaim) // its other tasks remain
}

const inBulkRetry = " in a bulk retry"

func byRule(name string) string { return " by automation rule " + name }

// originOf follows the word "retry" in a note. It is "" for a single retry by hand.
func originOf(retry Command) string {
	switch {
	case retry.RuleName != nil:
		return byRule(*retry.RuleName)
	case retry.ParentNo != 0, retry.Action == "bulk_retry":
		return inBulkRetry
	}
	return ""
}

func (w *withdrawal) noteWithdrawn(origin string) {
	w.withdrew = true
	w.note("the pending retry" + origin + " was withdrawn")
}

func (w *withdrawal) noteSent(retry Command) {
	show := w.commandLine("commands show " + retry.ID.String())
	if retry.Status.Terminal() {
		w.note("a retry" + originOf(retry) + " is " + task.MayHaveRun + ", and this cancel does not stop a new task that it made: see " + show)
		return
	}
	w.note("a retry" + originOf(retry) + " was already sent and may still run: to stop it, cancel the task that " + show + " names")
}

// noteQueued is for a task that a retry has made, which the agent's cancel does not reach because it has another id.
func (w *withdrawal) noteQueued(t task.ChainTask) {
	ref := t.Engine + ":" + t.TaskID
	switch {
	case t.State == task.Success:
		w.note("its retry " + ref + " has already succeeded")
	case !task.Terminal(t.State):
		w.note("a retry was already queued, which this cancel does not stop: to stop it, run " + w.commandLine("tasks cancel "+ref))
	}
}

func (w *withdrawal) commandLine(args string) string {
	return "`signalbox " + args + " --project " + w.projectSlug + "`"
}

func (w *withdrawal) note(text string) {
	if !slices.Contains(w.notes, text) {
		w.notes = append(w.notes, text)
	}
}
