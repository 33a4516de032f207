package rule

import (
	"fmt"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
)

// newRigWithReusedID has the task sub, whose failure in January a rule has retried, and which has failed again in February.
func newRigWithReusedID(t *testing.T) *rig {
	r := newRig(t)
	r.rule("backoff", "1m", "channels", []string{"ops"})
	month := func(name string) object { return object{"args": []string{name}, "kwargs": object{}} }
	r.failWith("sub", month("January"))
	r.pass(0)
	r.pass(time.Minute)
	r.answer(r.claim(1)[0], "january")
	r.failWith("january", month("January"))
	r.exec(`UPDATE automation_runs SET state = 'skipped', due_at = NULL, ended_at = 1 WHERE target = 'january'`)
	r.pass(time.Hour)
	r.told = nil
	r.failWith("sub", month("February"))
	return r
}

func TestRuleReportsAFailureUnderAReusedID(t *testing.T) {
	t.Parallel()
	r := newRigWithReusedID(t)
	r.pass(0)
	r.pass(time.Hour)
	r.claim(0)
	r.expectSays(fmt.Sprint(r.runs()), "may be new work or a second delivery", true)
	r.expectTold("automation rule r has stopped trying for pay")
	r.expectSays(r.explain("sub"), "different arguments", false)
}

func TestAFailureUnderAReusedIDIsNotCalledRetried(t *testing.T) {
	t.Parallel()
	r := newRigWithReusedID(t)
	r.pass(0)
	skipped := testkit.Must(r.requestBulk(`,"dry_run":true`)).Plan.Skipped
	r.expectSays(skipped.String(), "1 task that ran again", true)
	r.expectSays(skipped.String(), "already retried", false)
	r.expectPlanned(`,"skip_unconfirmed":false`, "sub january")

	r.retryAs("sub", "february")
	r.expectPlanned(`,"skip_unconfirmed":false`, "january")
}
