package rule

import (
	"io/fs"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store/migrations"
)

func TestWorkThatWasStoppedOnPurposeIsNoFailure(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule()
	for id, exception := range map[string]string{"rq:stopped": "Job stopped by user, work-horse terminated.", "dramatiq:aborted": "Abort: ",
		"rq:quoted": "ValueError: Job stopped by user, work-horse terminated.", "dramatiq:own": "Abort: out of stock"} {
		r.report(r.failure(id, "mail.send", "mail", exception, "")...)
	}
	r.pass(time.Minute)
	if got := *r.claim(1)[0].TargetID; got != "rq:quoted" {
		t.Errorf("the rule retried %s", got)
	}
	revoked := r.count(`SELECT count(*) FROM tasks WHERE state = 'revoked' AND task_id IN ('stopped', 'aborted')`)
	if failures := r.count(`SELECT count(*) FROM failures`); revoked != 2 || failures != 2 {
		t.Errorf("%d tasks are revoked and %d have failed, want 2 and 2", revoked, failures)
	}
}

func TestAnArqJobThatACancelAbortsIsNoFailure(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.exec(`UPDATE agents SET engine_adapters = '["arq"]', capabilities = '{"arq":["cancel_task"]}'`)
	report := func(kind, id string) {
		r.clock.Advance(time.Second)
		r.report(r.event(kind, "arq:"+id, object{"task_name": "resize"}))
	}
	report("task.started", "aborted")
	report("task.started", "broken")
	r.issueOnce("cancel_task", `{"engine":"arq","task_id":"aborted"}`)
	report("task.failed", "aborted")
	report("task.failed", "broken")
	revoked := r.count(`SELECT count(*) FROM tasks WHERE state = 'revoked' AND task_id = 'aborted'`)
	if failures := r.count(`SELECT count(*) FROM failures`); revoked != 1 || failures != 1 {
		t.Errorf("%d tasks are revoked and %d have failed, want 1 and 1", revoked, failures)
	}

	report("task.started", "aborted") // the application uses the id again
	report("task.failed", "aborted")
	if failures := r.count(`SELECT count(*) FROM failures`); failures != 2 {
		t.Errorf("%d failures after a later run has failed, want 2", failures)
	}
}

func TestJobsThatWereStoppedBeforeTheUpgradeAreNotRetried(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule()
	r.fail("rq:stopped", "rq:failed")
	r.exec(`UPDATE tasks SET exception = 'Job stopped by user, work-horse terminated.' WHERE task_id = 'stopped'`)
	script := testkit.Must(fs.Glob(migrations.FS, "*_stopped_jobs.sql"))[0]
	r.exec(string(testkit.Must(migrations.FS.ReadFile(script))))
	r.pass(time.Minute)
	if got := *r.claim(1)[0].TargetID; got != "rq:failed" {
		t.Errorf("the rule retried %s", got)
	}
}
