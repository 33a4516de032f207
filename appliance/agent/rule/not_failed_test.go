package rule

import "testing"

func TestBulkCommandSkipsTasksThatHaveNotFailed(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("waits", "runs", "backs-off", "done")
	r.reach("runs", "started")
	r.reach("backs-off", "started", "retried")
	r.reach("done", "started", "succeeded")
	r.fail("failed")
	r.expectPlanned(`,"filter":{"state":"success"}`, "done")

	const named = `{"filter":{"engine":"celery","task_ids":["waits","runs","backs-off","done","failed"]}`
	skipped := r.issueOnce("bulk_retry", named+`}`).Command.Skipped.String()
	r.expectSays(skipped, "3 tasks still waiting or running", true)
	r.expectSays(skipped, "1 task that succeeded", true)
	r.expectSays(string(r.claim(1)[0].Payload), `"task_ids":["failed"]`, true)
	r.issueOnce("bulk_retry", named+`,"skip_retried":false}`)
	r.expectSays(string(r.claim(1)[0].Payload), `["waits","runs","backs-off","done","failed"]`, true)
}

func TestSingleRetryOfATaskThatHasNotFailedRunsWithAWarning(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("waits", "done")
	r.reach("done", "started", "succeeded")
	for id, warning := range map[string]string{"waits": "has not ended", "done": "succeeded"} {
		issued := r.issueOnce("retry_task", `{"engine":"celery","task_id":"`+id+`","again":true}`)
		r.expectSays(issued.Warning(), warning, true)
	}
	r.claim(2)
}

func TestBulkCommandCountsTasksWithoutAKnownEnd(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.receive("began", "unseen")
	r.reach("began", "started")
	r.fail("failed")
	r.exec(`UPDATE tasks SET state = 'unknown' WHERE task_id <> 'failed'`)
	issued := r.issueOnce("bulk_retry", `{"filter":{"engine":"celery","task_ids":["began","unseen","failed"]}}`)
	r.expectSays(issued.Warning(), "2 tasks have no known end and may have run: 1 was seen to start, and 1 was never seen starting.", true)
}
