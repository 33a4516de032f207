package fire_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

// endSlots lets one slot come due for each of the agent's results.
func (r *watchRig) endSlots(results ...string) {
	for _, result := range results {
		r.decideAfter(time.Minute)
		r.answerNewest(result)
	}
}

// wantLeft compares what the schedule's explanation says is left to make up; "" for nothing.
func (r *watchRig) wantLeft(want string) {
	r.t.Helper()
	story := r.scheduleStory()
	_, got, _ := strings.Cut(story, "Left to make up: ")
	got, _, _ = strings.Cut(got, ".")
	if got != want || strings.Count(story, "Left to make up") > 1 {
		r.t.Fatalf("left: %q, want %q: %s", got, want, story)
	}
}

func TestEachTriggerMakesUpForOneRun(t *testing.T) {
	t.Parallel()
	const ok, lost, unsure = taskSubmitted, redisRefused, brokerHangs
	type step struct{ trigger, left string }
	for name, c := range map[string]struct {
		slots []string
		steps []step
	}{
		"not submitted": {[]string{lost, lost, lost, ok}, []step{{ok, "2 runs"}, {ok, "1 run"}, {ok, ""}}},
		"unconfirmed":   {[]string{unsure, unsure, ok}, []step{{ok, "1 run (1 unconfirmed)"}, {ok, ""}}},
		"unconfirmed runs go last": {[]string{lost, unsure, lost, unsure}, []step{
			{ok, "3 runs (2 unconfirmed)"}, {ok, "2 runs (2 unconfirmed)"}, {ok, "1 run (1 unconfirmed)"}, {ok, ""}}},
		"a failed trigger adds none": {[]string{lost, lost}, []step{{lost, "2 runs"}, {lost, "2 runs"}, {ok, "1 run"}, {ok, ""}}},
		"an unconfirmed trigger takes a run's place": {[]string{lost, lost}, []step{
			{unsure, "2 runs (1 unconfirmed)"}, {ok, "1 run (1 unconfirmed)"}, {ok, ""}}},
		"a failed trigger is missing itself": {[]string{ok}, []step{{ok, ""}, {lost, "1 run"}, {lost, "1 run"}, {ok, ""}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newEveryMinuteRig(t, schedule.FireAll)
			r.endSlots(c.slots...)
			for _, s := range c.steps {
				r.clock.Advance(time.Second)
				r.runAgain(s.trigger)
				r.wantLeft(s.left)
			}
		})
	}
}

func TestAnEarlyTriggerDoesNotSilenceTheOtherMissingRuns(t *testing.T) {
	t.Parallel()
	for _, workersReport := range []bool{true, false} {
		r := newEveryMinuteRig(t, schedule.FireAll)
		r.succeedFor(2, workersReport)
		r.endSlots(redisRefused, redisRefused)
		r.runAgain(taskSubmitted)
		r.succeedFor(20, workersReport)
		r.expect(0, 1)
		r.wantLeft("1 run")
	}
}

func TestAnUnconfirmedTriggerWhoseTaskIsReportedMakesUpForARun(t *testing.T) {
	t.Parallel()
	r := newEveryMinuteRig(t, schedule.FireAll)
	r.endSlots(redisRefused, redisRefused)
	r.runAgain(brokerHangs)
	r.task("tasks.report", `[1]`)
	r.pass(time.Minute)
	r.wantLeft("1 run")
}

func TestATriggerIsSpentWhenItsRunAgesOut(t *testing.T) {
	t.Parallel()
	r := newEveryMinuteRig(t, schedule.FireAll)
	r.endSlots(redisRefused, taskSubmitted, brokerHangs)
	r.runAgain(taskSubmitted)
	r.clock.Advance(24*time.Hour - time.Minute)
	r.wantLeft("1 run (1 unconfirmed)")

	r.clock.Advance(2 * time.Minute)
	r.wantLeft("")
}

func TestTheMissingRunsOfAnOverdueScheduleCanBeDismissed(t *testing.T) {
	t.Parallel()
	r := newEveryMinuteRig(t, schedule.FireAll)
	r.endSlots(redisRefused, redisRefused, brokerHangs)
	r.pass(grace + time.Minute)
	r.expect(1, 1)
	r.wantLeft("3 runs (1 unconfirmed)")
	r.wantExplained("Left to make up", "schedules disable", "schedules enable")

	for _, enabled := range []bool{false, true} {
		testkit.Must(r.schedules.SetEnabled(t.Context(), access.Principal{}, r.project.No, r.id, enabled))
	}
	r.expect(0, 1)
	r.wantLeft("")
	r.succeedFor(20, false)
	r.expect(0, 1)
}

func TestEveryRunThatWasNeverSentIsMissing(t *testing.T) {
	t.Parallel()
	expireAfter := func(d time.Duration) func(r *watchRig) {
		return func(r *watchRig) {
			r.exec(`UPDATE agents SET state = 'offline', offline_since = 1`)
			r.decideAfter(time.Minute)
			r.decideAfter(time.Minute)
			r.clock.Advance(d)
			testkit.Must(r.fires.Expired(r.t.Context()))
			r.exec(`UPDATE agents SET state = 'online', offline_since = NULL`)
			r.exec(`UPDATE schedules SET decided_at = ?, next_run_at = ?`, r.clock.Now(), r.clock.Now().Add(time.Minute)) // no slots in between
		}
	}
	for name, c := range map[string]struct {
		cause func(r *watchRig)
		left  int
	}{
		"it expired":      {expireAfter(7 * 24 * time.Hour), 2},
		"it expired late": {expireAfter(20 * 24 * time.Hour), 2},
		"its arguments were changed": {func(r *watchRig) {
			r.decideAfter(time.Minute)
			r.decideAfter(time.Minute)
			r.edit(func(s *schedule.Spec) { s.Args = []byte(`[2]`) })
		}, 2},
		"it was beyond the limit of catch-up": {func(r *watchRig) {
			r.clock.Advance(time.Second)
			r.exec(`INSERT INTO schedule_misfires (schedule_no, at, first_slot, last_slot, slots, reason)
				SELECT schedule_no, ?1, ?1, ?1, 2, column1 FROM schedules, (VALUES ('catch_up_cap'), ('catch_up_skip'))`, r.clock.Now())
		}, 2},
		"a user cancelled it": {func(r *watchRig) {
			r.decideAfter(time.Minute)
			r.update(func(tx *store.Tx) error { return r.cmds.CancelIn(tx, r.newestRun().CommandNo, "by a user") })
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newEveryMinuteRig(t, schedule.FireAll)
			c.cause(r)
			r.succeedFor(20, false)
			for left := c.left; ; left-- {
				listed := 0
				for _, s := range r.listedWithGaps() {
					listed += s.Missing
				}
				if listed != left {
					t.Fatalf("%d runs are listed as missing, want %d: %s", listed, left, r.scheduleStory())
				}
				if left == 0 {
					return
				}
				r.wantLeft(human.Count(left, "run"))
				r.clock.Advance(time.Second)
				r.runAgain(taskSubmitted)
			}
		})
	}
}
