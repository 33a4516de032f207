package console_test

import (
	"testing"

	"signalbox/transport/sim/agentclient"
)

var indeterminate = agentclient.ResultPayload(false, `{"indeterminate":true}`, "INDETERMINATE -- the broker call timed out")

func TestPagesAndCardsCallAnIndeterminateRetryUnconfirmed(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	r.olga.post(r.proposeRetry("a") + "/approve").shows()
	r.answerWith("retry_task", indeterminate)
	r.roomSays("The retry is unconfirmed and may have run.")
	r.olga.get("/p/default/tasks/celery/a").shows("Retry unconfirmed").lacks("Could not be retried")

	r.fail("celery:b", "mail.send", "to")
	r.fail("celery:c", "mail.send", "cc")
	r.olga.post(r.propose("bulk_retry", "", "task_ids", []string{"b", "c"}) + "/approve").shows()
	r.answerWith("retry_task", indeterminate)
	r.answerWith("retry_task", indeterminate)
	r.roomSays("Of 2 tasks: 2 unconfirmed and may have run.")
	page := r.olga.get("/p/default/bulk-retries/" + r.s.Text(`SELECT lower(hex(substr(id, 1, 4))) FROM commands WHERE action = 'bulk_retry'`))
	page.shows("2 unconfirmed and may have run", "Unconfirmed 2").lacks("could not be retried", "Not retried", "not retried")
}
