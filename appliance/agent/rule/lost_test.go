package rule

import (
	"slices"
	"testing"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

// lose starts tasks, and lets their worker come back as a new process.
func (r *rig) lose(ids ...string) {
	r.t.Helper()
	for _, id := range ids {
		r.report(r.failure(id, "mail.send", "mail", "", "")[:2]...)
	}
	r.clock.Advance(2 * time.Minute)
	r.send(task.FrameHeartbeat, "h", object{"last_flush_at": r.clock.Now(),
		"adapter_health": object{"celery.worker_details": `{"celery@a":{"stats":{"pid":1,"uptime":3},"active":[]}}`}})
}

func TestOnlyARuleThatOptsInRetriesLostTasks(t *testing.T) {
	r := newRig(t)
	r.rule("name", "failures")
	r.rule("name", "other tasks", "trigger", TaskLost, "task", "shop.*")
	r.lose("before")
	r.expect()
	if made := r.rule("trigger", TaskLost, "times", 1); !slices.Equal(made.Warnings, []string{task.LostRetryWarning}) {
		t.Errorf("warnings: %q", made.Warnings)
	}
	r.lose("a", "healed")
	r.report(r.event("task.succeeded", "healed", object{}))
	r.pass(30 * time.Second)
	r.answer(r.claim(1)[0], "a2")
	r.lose("a2")
	r.pass(5 * time.Minute)
	r.claim(0)
	got := r.runs()
	slices.Sort(got)
	if want := []string{"no_help: retry 1 of 1, task a2, was lost", "skipped: rules have retried it 1 time already",
		"skipped: the task is no longer lost: its state is success"}; !slices.Equal(got, want) {
		t.Errorf("runs: %q", got)
	}
	if dry := testkit.Must(r.DryRun(t.Context(), admin, r.project, change("trigger", TaskLost))); dry.Fired != 3 {
		t.Errorf("the dry run fires %d times, want 3", dry.Fired)
	}
}

func TestTasksThatAreLostTogetherMakeOneNotification(t *testing.T) {
	r := newRig(t)
	r.rule("trigger", TaskLost, "action", Notify, "channels", []string{"ops"})
	r.lose("a", "b", "c")
	r.lose()
	r.pass(time.Second)
	r.expectTold("task mail.send (a) was lost on worker celery@a, and 2 more")
}

func TestRetriesWaitForEventsThatAreHeldBack(t *testing.T) {
	r := newRig(t)
	holding := true
	r.o.Backlog = task.NewBacklog(r.clock, func() bool { return holding })
	r.rule("trigger", TaskLost, "times", 1)
	r.lose("a")
	r.pass(time.Minute)
	r.expect("waiting: waiting for events that were held back for lack of disk space")
	holding = false
	r.pass(time.Minute)
	r.answer(r.claim(1)[0], "a2")

	holding = true
	r.clock.Advance(2 * followFor)
	r.pass(time.Minute)
	holding = false
	r.report(r.event("task.succeeded", "a2", object{}))
	r.pass(time.Minute)
	r.expect("helped: retry 1 of 1, task a2, succeeded")
}
