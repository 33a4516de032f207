package fire_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func newEveryMinuteRig(t *testing.T, catchUp schedule.CatchUp) *watchRig {
	r := newWatchRig(t, schedule.Own)
	r.exec(`UPDATE schedules SET expression = '1m', catch_up = ?, next_run_at = ?`, string(catchUp), r.clock.Now().Add(time.Minute))
	r.agent("web", agent.Online, "celery")
	return r
}

func (r *watchRig) succeedFor(minutes int, workersReport bool) {
	for range minutes {
		r.decideAfter(time.Minute)
		id := "unreported"
		if workersReport {
			id = r.task("tasks.report", `[1]`)
		}
		r.answerNewest(submitted(id))
		testkit.Must(r.watch.Check(r.t.Context()))
	}
}

func (r *watchRig) listedWithGaps() (list []fire.ScheduleWithGaps) {
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) (err error) {
		list, err = fire.ListWithGaps(tx, r.project.No)
		return err
	}))
	return list
}

func TestRunsLostInAShortOutageAreReportedOnce(t *testing.T) {
	t.Parallel()
	for _, catchUp := range []schedule.CatchUp{schedule.Skip, schedule.FireOne, schedule.FireAll} {
		for _, workersReport := range []bool{true, false} {
			t.Run(fmt.Sprint(catchUp, workersReport), func(t *testing.T) {
				t.Parallel()
				r := newEveryMinuteRig(t, catchUp)
				r.succeedFor(2, workersReport)
				for range 2 {
					r.decideAfter(time.Minute)
					r.answerNewest(redisRefused)
				}
				r.succeedFor(20, workersReport)
				r.expect(0, 1)
				story := r.scheduleStory()
				if !strings.Contains(story, "was not submitted: Error 111") || !strings.Contains(story, "one of 2 such runs") {
					t.Errorf("it does not name the lost runs: %s", story)
				}
				if listed := len(r.listedWithGaps()) == 1; listed != (catchUp == schedule.FireAll) {
					t.Errorf("needs attention: %v", listed)
				}

				r.runAgain(taskSubmitted)
				if catchUp == schedule.FireAll {
					if list := r.listedWithGaps(); len(list) != 1 || list[0].Missing != 1 {
						t.Errorf("after one of two manual runs: %+v", list)
					}
					r.runAgain(taskSubmitted)
				}
				if story := r.scheduleStory(); len(r.listedWithGaps()) > 0 || strings.Contains(story, "not submitted") {
					t.Errorf("after the manual runs: %s", story)
				}
			})
		}
	}
}

func TestWhichOvertakenRunsAreReported(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end    func(r *watchRig, run fire.Fire)
		alerts int
	}{
		"its failure comes late": {func(r *watchRig, run fire.Fire) { r.answer(*run.CommandID, redisRefused) }, 1},
		"no agent receives it": {func(r *watchRig, _ fire.Fire) {
			r.clock.Advance(time.Second)
			testkit.Must(r.cmds.SweepTimeouts(r.t.Context()))
		}, 1},
		"a user cancels it": {func(r *watchRig, run fire.Fire) {
			testkit.Must(r.cmds.Cancel(r.t.Context(), access.Principal{}, r.project.No, *run.CommandID))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newEveryMinuteRig(t, schedule.FireAll)
			r.decideAfter(time.Minute)
			run := r.newestRun()
			r.succeedFor(1, true)
			c.end(r, run)
			r.succeedFor(20, true)
			r.expect(0, c.alerts)
		})
	}
}
