package rule

import (
	"testing"
	"time"
)

func TestClockSetBack(t *testing.T) {
	t.Parallel()
	const step = -10 * time.Hour
	t.Run("a back-off is not stretched", func(t *testing.T) {
		r := newRig(t)
		r.rule()
		r.fail("a")
		r.pass(0)
		r.clock.Step(step)
		r.pass(29 * time.Second)
		r.claim(0)
		r.pass(time.Second)
		r.claim(1)
	})
	t.Run("the budget holds for an hour and no longer", func(t *testing.T) {
		r := newRig(t)
		r.rule("action", Tell, "channels", []string{"ops"}, "budget_per_hour", 1, "within", "1m")
		r.fail("a")
		r.pass(0)
		r.clock.Step(step)
		r.fail("b")
		r.pass(61 * time.Minute)
		r.fail("c")
		r.pass(0)
		r.expectTold("task mail.send (a) failed with smtplib.SMTPError", "automation rule r has spent its budget",
			"task mail.send (c) failed with smtplib.SMTPError")
	})
	t.Run("an old retry is still followed", func(t *testing.T) {
		r := newRig(t)
		r.rule()
		r.fail("a")
		r.pass(30 * time.Second)
		r.answer(r.claim(1)[0], "b")
		r.pass(11 * time.Hour)
		r.clock.Step(step)
		r.report(r.event("task.succeeded", "b", object{}))
		r.pass(longestPoll)
		r.expect("helped: retry 1 of 3, task b, succeeded")
	})
	t.Run("a retry that fails before its result is counted", func(t *testing.T) {
		r := newRig(t)
		r.rule("times", 1)
		r.fail("a")
		r.pass(30 * time.Second)
		c := r.claim(1)[0]
		r.clock.Step(step)
		r.fail("b")
		r.pass(40 * time.Second)
		r.answer(c, "b")
		r.pass(time.Minute)
		r.claim(0)
	})
	t.Run("an offline agent is reported in time", func(t *testing.T) {
		r := newRig(t)
		r.rule("trigger", AgentAway, "action", Tell, "channels", []string{"ops"})
		r.clock.Advance(time.Hour)
		r.exec(`UPDATE agents SET state = 'offline', offline_since = ?`, r.clock.Now())
		r.pass(time.Minute)
		r.clock.Step(step)
		r.pass(3 * time.Minute)
		r.expect()
		r.pass(time.Minute)
		r.pass(11 * time.Hour)
		r.expect("done: notified ops")
	})
}
