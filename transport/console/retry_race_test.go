package console_test

import "testing"

func TestARetryDialogDoesNotRepeatWhatAColleagueHasRetriedMeanwhile(t *testing.T) {
	r := newProposalRig(t)
	r.report("received", "celery:refund", map[string]any{"task_name": "pay", "args": []int{7}, "kwargs": map[string]any{}})
	r.raise("celery:refund", "pay")
	const dialog = tasksAt + "/celery/refund/retry"
	sent := func() int {
		return r.s.Count(`SELECT count(*) FROM commands WHERE action = 'retry_task' AND status <> 'cancelled'`)
	}

	mine := r.get(dialog).shows("The task is queued again")
	r.confirm(r.get(dialog))
	r.answer("retry_task", "again", "")
	r.confirm(mine)
	if n := sent(); n != 1 {
		t.Fatalf("%d retries were sent", n)
	}
	r.confirm(r.get(dialog).shows("already retried"))
	if n := sent(); n != 2 {
		t.Errorf("after the warning, %d retries were sent", n)
	}
}
