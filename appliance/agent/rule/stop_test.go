package rule

import (
	"testing"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/appliancetest/testkit"
)

// TestStoppedRuleRetriesNothing stops a rule that has one retry with the agent, one issued and not taken, and one in its back-off.
func TestStoppedRuleRetriesNothing(t *testing.T) {
	t.Parallel()
	update := func(c Change) func(*rig, Shown) error {
		return func(r *rig, made Shown) error {
			_, err := r.Update(r.t.Context(), admin, r.project.No, made.ID, c)
			return err
		}
	}
	for why, stop := range map[string]func(*rig, Shown) error{
		"the rule was disabled": update(Change{"is_enabled": false}),
		"the rule was changed":  update(Change{"queue": "other"}),
		"the rule was deleted":  func(r *rig, made Shown) error { return r.Delete(r.t.Context(), admin, r.project.No, made.ID) },
	} {
		t.Run(why, func(t *testing.T) {
			r := newRig(t)
			made := r.rule("backoff", "10s")
			r.fail("taken")
			r.pass(time.Second)
			r.fail("issued")
			r.pass(5 * time.Second)
			r.fail("waiting")
			r.pass(5 * time.Second)
			taken := testkit.Must(r.o.Commands.ClaimPending(t.Context(), r.peer(), command.ClaimRequest{Limit: 1, RetryEngines: []string{"celery"}})).Claimed[0].Command
			if err := stop(r, made); err != nil {
				t.Fatal(err)
			}
			r.restart()
			r.pass(20 * time.Second)
			r.claim(0)
			if runs := r.runs(); runs[1] != "skipped: "+why+" before an agent took its command" || runs[2] != "skipped: "+why {
				t.Errorf("runs: %q", runs)
			}
			r.answer(taken, "new")
			if n := r.count(`SELECT count(*) FROM commands WHERE status = 'completed'`); n != 1 {
				t.Errorf("%d commands completed, want the one that the agent had", n)
			}
			if err := r.retryByHand("issued"); err != nil {
				t.Errorf("a retry that was withdrawn counts as done: %v", err)
			}
		})
	}
}

func TestChangedRuleDoesNotFollowUpARefusedRetry(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	made := r.rule("backoff", "10s", "recorded_arguments", true)
	r.fail("t")
	r.pass(10 * time.Second)
	taken := r.claim(1)[0]
	testkit.Must(r.Update(t.Context(), admin, r.project.No, made.ID, Change{"queue": "other"}))
	r.refuse(taken, "the Celery result backend did not store the original arguments")
	r.pass(time.Second)
	r.claim(0)
}
