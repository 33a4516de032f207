package rule

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func (r *rig) expectRole(when, id string, want task.Role) {
	r.t.Helper()
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) error {
		got, err := task.RetryTarget{ProjectNo: r.project.No, Engine: "celery", TaskID: id}.Role(tx)
		if got != want {
			r.t.Errorf("%s the retry, %s has the role %s, want %s", when, id, got, want)
		}
		return err
	}))
}

func TestWhichRetriedTasksAreStepsOfAWorkflow(t *testing.T) {
	t.Parallel()
	const marked = "Traceback (most recent call last):\n  (later steps did not run)\n  File \"shop.py\", line 1, in reserve\nKeyError"
	const broken, doubt = task.AsOpenWorkflow, task.AsMaybeWorkflow
	last := strings.Replace(marked, "later steps did not run", "no steps follow", 1)
	longCause := "OSError: " + strings.Repeat("x ", 200) // a cause that was never raised has no frames above it
	for _, c := range []struct {
		name, traceback      string
		parent               string
		runs                 int
		runsSend, retrySends bool
		runsAreSent          bool // the earlier runs are later steps of other chains
		runsAlone            int  // follow those
		failureSends         bool // as it does with link_error
		before, after        task.Role
		undone               task.UndoneAs
	}{
		{name: "marked", traceback: marked, runs: 5, retrySends: true, before: task.Step, after: task.Step, undone: broken},
		{name: "chain", runs: 1, runsSend: true, before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "own body", runs: 1, runsSend: true, retrySends: true, before: task.LikelyStep, after: task.Standalone},
		{name: "sent by another", parent: "order", before: task.Step, after: task.Step, undone: broken},
		{name: "last step", parent: "order", traceback: last, before: task.Standalone, after: task.Standalone},
		{name: "error callback", failureSends: true, traceback: last, before: task.Standalone, after: task.Standalone},
		{name: "error callback, unmarked", failureSends: true, before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "error callback of a chain", failureSends: true, traceback: marked, before: task.Step, after: task.Step, undone: broken},
		{name: "elsewhere in the middle", runs: 3, runsSend: true, runsAreSent: true, before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "elsewhere the last", runs: 3, runsAreSent: true, before: task.RoleUnknown, after: task.RoleUnknown},
		{name: "seldom in a chain", runs: 1, runsSend: true, runsAlone: 21, before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "masked", traceback: "[REDACTED]", before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "masked, own body", traceback: "[REDACTED]", retrySends: true, before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "masked line", traceback: "[REDACTED]\n  (no steps follow)\nKeyError", before: task.Standalone, after: task.Standalone},
		{name: "long cause", traceback: longCause + "\n  (later steps did not run)\nKeyError", before: task.Step, after: task.Step, undone: broken},
		{name: "cut", traceback: longCause + "\n[... traceback truncated ...]", before: task.LikelyStep, after: task.LikelyStep, undone: doubt},
		{name: "usually alone", runs: 5, before: task.RoleUnknown, after: task.RoleUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			run := func(id, end, traceback string, sends bool) {
				received, root := object{"task_name": "reserve", "args": []string{id}, "kwargs": object{}}, id
				switch {
				case id == "first" && c.parent != "":
					root = c.parent
				case strings.HasPrefix(id, "earlier") && c.runsAreSent:
					root = id + "-order"
				}
				if root != id {
					received["parent_task_id"], received["root_task_id"] = root, root
				}
				r.report(r.event("task.received", id, received),
					r.event(end, id, object{"task_name": "reserve", "exception": "KeyError", "traceback": traceback}))
				if sends {
					child := object{"task_name": "ship", "parent_task_id": id, "root_task_id": root}
					r.report(r.event("task.received", id+"-ship", child), r.event("task.succeeded", id+"-ship", child))
				}
			}
			for i := range c.runs {
				run(fmt.Sprint("earlier", i), "task.succeeded", "", c.runsSend)
			}
			for i := range c.runsAlone {
				run(fmt.Sprint("alone", i), "task.succeeded", "", false)
			}
			run("first", "task.failed", c.traceback, c.failureSends)
			r.clock.Advance(2 * time.Minute)
			r.expectRole("before", "first", c.before)

			r.retryAs("first", "new")
			run("new", "task.succeeded", "", c.retrySends)
			r.clock.Advance(6 * time.Minute)
			r.expectRole("after", "first", c.after)
			r.expectRole("after", "new", c.after)
			records := testkit.Must(task.NewRecords(r.db, task.RecordsOptions{RetentionDays: 30}))
			var undone task.UndoneAs
			for _, row := range testkit.Must(records.ListTasks(t.Context(), r.project.No, task.Filter{Undone: true}, agent.Page{Limit: 10})).Rows {
				undone += row.Undone
			}
			if undone != c.undone {
				t.Errorf("listed as %q, want %q", undone, c.undone)
			}
		})
	}
}
