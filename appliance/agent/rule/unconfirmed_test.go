package rule

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

const brokerTimedOut = "send_task: INDETERMINATE -- the broker call timed out"

func (r *rig) leaveUnconfirmed(c command.Command) {
	r.send(task.FrameCommandResult, c.ID.String(), object{"status": "failed", "error": brokerTimedOut, "result": object{"indeterminate": true}})
}

func TestBulkRetryCountsIndeterminateRetriesAsUnconfirmed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.fail("a", "b")
		id := testkit.Must(r.requestBulk(``)).BulkRetry.Parent.ID
		r.supply()
		children := r.claim(2)
		r.leaveUnconfirmed(children[0])
		r.refuse(children[1], "no such task")
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		running.Go(func() { _ = r.bulk.Run(t.Context()) })
		synctest.Wait()
		parent := testkit.Must(r.bulk.Get(t.Context(), r.project.No, id)).Parent
		if parent.Status != command.Failed {
			t.Fatalf("the bulk retry is %s", parent.Status)
		}
		r.expectSays(*parent.Error, "not retried", false)
		r.expectSays(*parent.Error, "1 unconfirmed, 1 failed", true)
		r.expectSays(string(parent.Result), `"failed":2`, true)
	})
}

func TestBulkCommandCallsIndeterminateRetriesUnconfirmed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("a", "b")
	r.issueOnce("bulk_retry", `{"filter":{"engine":"celery","task_ids":["a","b"]}}`)
	result := object{"succeeded": 0, "new_task_ids": object{}, "failures": object{"a": "no such task", "b": brokerTimedOut}}
	r.send(task.FrameCommandResult, r.claim(1)[0].ID.String(), object{"status": "success", "result": result})
	if r.count(`SELECT count(*) FROM commands WHERE status = 'failed' AND error LIKE '1 retry is unconfirmed and may have run%'`) != 1 {
		t.Error("the error does not call the retry unconfirmed")
	}
}

func TestRuleCallsAnIndeterminateRetryUnconfirmed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.rule()
	r.fail("t")
	r.pass(time.Minute)
	r.leaveUnconfirmed(r.claim(1)[0])
	r.pass(time.Second)
	r.expectSays(strings.Join(r.runs(), "\n"), "unconfirmed and may have run", true)
}

func TestARetryWhoseConnectionBrokeIsUnconfirmed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("broken", "refused")
	for id, reason := range map[string]string{
		"broken":  "send_task failed: Error while reading from cache:6379 : (104, 'Connection reset by peer')",
		"refused": "send_task failed: Error 111 connecting to cache:6379. Connection refused.",
	} {
		testkit.NoError(t, r.retryByHand(id))
		r.refuse(r.claim(1)[0], reason)
	}
	r.expectPlanned(``, "refused")
}
