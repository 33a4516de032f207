package rule

import (
	"testing"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/appliancetest/testkit"
)

const withdrawnNote = "the pending retry by automation rule r was withdrawn"

// cancelTask returns the command as the API answers it.
func (r *rig) cancelTask(id string) command.Command {
	r.t.Helper()
	r.clock.Advance(time.Second)
	return testkit.Must(r.o.Commands.Issue(r.t.Context(), admin, command.IssueRequest{ProjectNo: r.project.No, AgentID: r.worker.ID,
		Action: "cancel_task", Payload: []byte(`{"engine":"celery","task_id":"` + id + `"}`)})).Command
}

// newRigWithPendingRetry has a failed task t, which a rule retries after a minute.
func newRigWithPendingRetry(t *testing.T) *rig {
	r := newRig(t)
	r.exec(`UPDATE agents SET capabilities = '{"celery":["retry_task","retry_by_reference_v1","cancel_task"]}'`)
	r.rule("backoff_seconds", 60)
	r.fail("t")
	r.pass(time.Second)
	return r
}

func TestCancelWithdrawsARulesPendingRetry(t *testing.T) {
	t.Parallel()
	for name, wait := range map[string]time.Duration{"during the backoff": 0, "before an agent takes the command": time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRigWithPendingRetry(t)
			r.pass(wait)
			r.expectSays(r.cancelTask("t").Caveat(), withdrawnNote, true)

			cancel := r.confirmCancel()
			if cancel.Status != command.Completed {
				t.Errorf("the cancel is %s", cancel.Status)
			}
			r.expectSays(cancel.Caveat(), withdrawnNote, true)
			r.restart()
			r.pass(5 * time.Minute)
			r.claim(0)
			r.expectSays(r.runs()[0], "skipped: a user cancelled the task", true)
		})
	}
}

func TestCancelLeavesTheRetriesOfOtherTasks(t *testing.T) {
	t.Parallel()
	r := newRigWithPendingRetry(t)
	r.expectSays(r.cancelTask("other").Caveat(), "rule", false)
	r.confirmCancel()
	r.pass(time.Minute)
	r.claim(1)
}

func TestCancelFollowsARetryThatWasSent(t *testing.T) {
	t.Parallel()
	r := newRigWithPendingRetry(t)
	r.pass(time.Minute)
	retry := r.claim(1)[0]
	r.expectSays(r.cancelTask("t").Caveat(), "was already sent", true)
	if cancel := r.confirmCancel(); cancel.Status != command.Failed {
		t.Errorf("the cancel is %s", cancel.Status)
	}

	r.answer(retry, "new")
	r.expectCancels("celery:new")
}
