package fire_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/appliancetest/testkit"
)

const brokerHangs = `{"status":"failed","error":"celery.submit_task: INDETERMINATE -- the broker call timed out after 10s. ` +
	`The operation MAY have already completed on the broker.","result":{"indeterminate":true}}`

// waysToBeUnconfirmed end the newest run, which the agent has received.
var waysToBeUnconfirmed = map[string]func(r *watchRig){
	"the broker hangs": func(r *watchRig) { r.answerNewest(brokerHangs) },
	"only the result says so": func(r *watchRig) {
		r.answerNewest(`{"status":"failed","error":"timed out","result":{"indeterminate":true}}`)
	},
	"the connection breaks": func(r *watchRig) {
		r.answerNewest(`{"status":"failed","error":"Connection closed by server."}`)
	},
	"the command times out": (*watchRig).timeOut,
}

func (r *watchRig) timeOut() {
	r.clock.Advance(2 * time.Minute)
	testkit.Must(r.cmds.SweepTimeouts(r.t.Context()))
}

// sendSlot lets the next slot come due, and an agent receive its run.
func (r *watchRig) sendSlot(after time.Duration) agent.Agent {
	a := r.agent("web", agent.Online, "celery")
	r.decideAfter(after)
	r.take(a, 1)
	return a
}

func (r *watchRig) runAgain(result string) {
	testkit.Must(r.schedules.Trigger(r.t.Context(), access.Principal{}, r.project.No, r.id, uuid.Nil))
	r.answerNewest(result)
}

func submitted(taskID string) string {
	return `{"status":"success","result":{"task_id":"` + taskID + `"}}`
}

func (r *watchRig) runStory(id uuid.UUID) string {
	return strings.Join(testkit.Must(r.fires.Explain(r.t.Context(), r.project.No, id)).Sentences.Texts(), " ")
}

func (r *watchRig) scheduleStory() string {
	return strings.Join(testkit.Must(r.fires.ExplainSchedule(r.t.Context(), r.project.No, r.id)).Sentences.Texts(), " ")
}

func wantCheckFirst(t *testing.T, story string) {
	t.Helper()
	warns := strings.Contains(story, "unconfirmed and may have run") && strings.Contains(story, "Check whether the task ran")
	if !warns || strings.Contains(story, "now: `signalbox schedules trigger") {
		t.Errorf("it does not say to check first: %s", story)
	}
}

func TestAnUnconfirmedRunIsToBeCheckedFirst(t *testing.T) {
	t.Parallel()
	for name, end := range waysToBeUnconfirmed {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newOneTimeRig(t)
			a := r.sendSlot(time.Minute)
			end(r)
			wantCheckFirst(t, r.runStory(r.newestRun().FireID))
			wantCheckFirst(t, r.scheduleStory())
			cmd := testkit.Must(r.cmds.Explain(t.Context(), r.project.No, *r.newestRun().CommandID))
			if story := strings.Join(cmd.Sentences.Texts(), " "); strings.Contains(story, "back into the queue") {
				t.Errorf("its command: %s", story)
			}

			r.task("tasks.report", `[2]`)
			r.pass(grace + time.Minute)
			r.expect(1, 1)
			wantCheckFirst(t, r.scheduleStory())

			testkit.Must(r.cmds.Rescue(t.Context()))
			testkit.NoError(t, r.fires.Turn(t.Context()))
			r.decideAfter(time.Minute)
			if again := r.take(a, 10); len(again) > 0 {
				t.Error("the run was sent again")
			}

			r.runAgain(brokerIsDown)
			wantCheckFirst(t, r.scheduleStory())
		})
	}
}

func TestAnUnconfirmedRunWhoseTaskIsReported(t *testing.T) {
	t.Parallel()
	for name, end := range waysToBeUnconfirmed {
		for _, early := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := newOneTimeRig(t)
				r.task("tasks.report", `[1]`) // too early to be the run's
				r.sendSlot(time.Minute)
				var id string
				if early {
					id = r.task("tasks.report", `[1]`)
				}
				end(r)
				status := r.newestRun().Status
				r.pass(time.Minute)
				if !early {
					id = r.task("tasks.report", `[1]`)
				}
				r.pass(2 * grace)
				r.expect(0, 0)
				story := r.runStory(r.want(r.newestRun().FireID, status).FireID)
				if !strings.Contains(story, id) || !strings.Contains(story, "probably") || strings.Contains(story, "schedules trigger") {
					t.Error(story)
				}
			})
		}
	}
}

func TestALostRunIsReportedOnceThoughLaterRunsSucceed(t *testing.T) {
	t.Parallel()
	for _, workersReport := range []bool{true, false} {
		r := newWatchRig(t, "signalbox")
		r.exec(`UPDATE schedules SET expression = '1m', next_run_at = ?`, r.clock.Now().Add(time.Minute))
		succeed := func() {
			r.decideAfter(time.Minute)
			id := "unreported"
			if workersReport {
				id = r.task("tasks.report", `[1]`)
			}
			testkit.Must(r.watch.Check(t.Context())) // the task's event overtakes the agent's result
			r.answerNewest(submitted(id))
			testkit.Must(r.watch.Check(t.Context()))
		}
		r.sendSlot(time.Minute)
		succeed()
		r.clock.Advance(time.Second)
		testkit.Must(r.cmds.SweepTimeouts(t.Context()))
		for range 20 {
			succeed()
		}
		r.expect(0, 1)
		wantCheckFirst(t, r.scheduleStory())

		r.clock.Advance(24 * time.Hour)
		if story := r.scheduleStory(); strings.Contains(story, "may have run") {
			t.Errorf("after a day: %s", story)
		}
	}
}

func TestWhatSettlesALostRun(t *testing.T) {
	t.Parallel()
	for name, settle := range map[string]func(r *watchRig){
		"a late result": func(r *watchRig) { r.answerNewest(taskSubmitted) },
		"a manual run":  func(r *watchRig) { r.runAgain(taskSubmitted) },
		"an upgrade days later": func(r *watchRig) {
			r.decideAfter(58 * time.Minute)
			r.answerNewest(taskSubmitted)
			r.clock.Advance(48 * time.Hour)
			r.restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newWatchRig(t, "signalbox")
			r.sendSlot(time.Hour)
			r.timeOut()
			settle(r)
			r.pass(2 * grace)
			r.expect(0, 0)
			if story := r.scheduleStory(); strings.Contains(story, "may have run") {
				t.Error(story)
			}
		})
	}
}
