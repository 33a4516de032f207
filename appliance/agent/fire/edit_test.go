package fire_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/optional"
)

func (r *watchRig) edit(change func(*schedule.Spec)) schedule.Shown {
	return testkit.Must(r.schedules.Update(r.t.Context(), access.Principal{}, r.project.No, r.id, schedule.Patch{Edit: change}))
}

func (r *watchRig) postpone() schedule.Shown {
	return r.edit(func(s *schedule.Spec) { s.Expression = r.clock.Now().Add(time.Hour).Format(time.RFC3339) })
}

func TestMovingAOneTimeScheduleWithdrawsItsWaitingRun(t *testing.T) {
	t.Parallel()
	for _, state := range []agent.State{agent.Offline, agent.Online} {
		r := newOneTimeRig(t)
		r.edit(func(s *schedule.Spec) { s.CatchUp = schedule.FireOne })
		a := r.agent("web", state, "celery")
		r.decideAfter(time.Minute)
		r.postpone()
		r.online(a)
		testkit.NoError(t, r.fires.Turn(t.Context()))
		if len(r.take(a, 10)) > 0 {
			t.Fatalf("%s: the run went out at its old time", state)
		}
		if story := r.runStory(r.newestRun().FireID); !strings.Contains(story, "moved") || strings.Contains(story, "schedules trigger") {
			t.Errorf("%s: %s", state, story)
		}
		r.pass(time.Hour)
		r.expect(0, 0)
		r.decideAfter(0)
		if len(r.take(a, 10)) != 1 || r.count(`SELECT consecutive_failures FROM schedules`) != 0 {
			t.Errorf("%s: want one run at the new time, and no failure", state)
		}
	}
}

func TestAWaitingRunNeverHasReplacedArguments(t *testing.T) {
	t.Parallel()
	replace := func(s *schedule.Spec) { s.TaskName, s.Args = "tasks.other", []byte(`[2]`) }
	t.Run("buffered", func(t *testing.T) {
		r := newRig(t)
		s := r.schedule("s", "celery", schedule.FireAll)
		r.slots(s, 1)
		testkit.Must(r.schedules().Update(t.Context(), access.Principal{}, r.project.No, s.ID, schedule.Patch{Edit: replace}))
		a := r.agent("web", agent.Online, "celery")
		testkit.NoError(t, r.fires.Turn(t.Context()))
		payload := string(r.take(a, 1)[0].Command.Payload)
		if !strings.Contains(payload, `"args":[2]`) || !strings.Contains(payload, "tasks.other") {
			t.Error(payload)
		}
	})
	t.Run("issued", func(t *testing.T) {
		r := newRig(t)
		a := r.agent("web", agent.Online, "celery")
		s := r.schedule("s", "celery", schedule.FireAll)
		runs := r.slots(s, 7)
		r.take(a, 1)
		testkit.Must(r.schedules().Update(t.Context(), access.Principal{}, r.project.No, s.ID, schedule.Patch{Edit: replace}))
		if len(r.take(a, 10)) > 0 {
			t.Fatal("a run went out with the old arguments")
		}
		r.want(runs[0].FireID, fire.Delivered)
		if why := optional.Value(r.want(runs[1].FireID, fire.Failed).ErrorMessage); !strings.Contains(why, "arguments") {
			t.Error(why)
		}
		if r.count(`SELECT is_enabled FROM schedules`) != 1 {
			t.Error("withdrawn runs tripped the circuit breaker")
		}
	})
}

func TestAnUpdateCountsTheRunsThatItLeaves(t *testing.T) {
	t.Parallel()
	t.Run("recurring", func(t *testing.T) {
		r := newWatchRig(t, schedule.Own)
		r.decideAfter(time.Hour)
		if got := r.edit(func(s *schedule.Spec) { s.Expression = "2h" }).OpenRuns; got.Waiting != 1 {
			t.Errorf("%+v", got)
		}
	})
	t.Run("manual", func(t *testing.T) {
		r := newOneTimeRig(t)
		testkit.Must(r.schedules.Trigger(t.Context(), access.Principal{}, r.project.No, r.id, uuid.Nil))
		if got := r.postpone().OpenRuns; got.Waiting != 1 {
			t.Errorf("%+v", got)
		}
	})
	t.Run("sent", func(t *testing.T) {
		r := newOneTimeRig(t)
		r.sendSlot(time.Minute)
		if got := r.postpone().OpenRuns; got.Sent != 1 {
			t.Errorf("%+v", got)
		}
		r.want(r.newestRun().FireID, fire.Delivered)
	})
}
