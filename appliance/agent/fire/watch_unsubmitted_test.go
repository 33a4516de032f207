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
	"signalbox/appliance/held"
	"signalbox/store"
)

const (
	brokerIsDown  = `{"status":"failed","error":"Connection refused"}`
	taskSubmitted = `{"status":"success","result":{"task_id":"unreported"}}`
)

// newOneTimeRig has a schedule that runs once, in a minute.
func newOneTimeRig(t *testing.T) *watchRig {
	r := newWatchRig(t, schedule.Own)
	at := r.clock.Now().Add(time.Minute).Format(time.RFC3339)
	patch := schedule.Patch{Edit: func(s *schedule.Spec) { s.Kind, s.Expression, s.CatchUp = schedule.Clocked, at, schedule.Skip }}
	testkit.Must(r.schedules.Update(t.Context(), access.Principal{}, r.project.No, r.id, patch))
	return r
}

func (r *watchRig) scheduler() *schedule.Scheduler {
	return schedule.NewScheduler(r.db, r.fires, r.log, r.hub, schedule.SchedulerOptions{Clock: r.clock})
}

func (r *watchRig) decideAfter(d time.Duration) {
	r.clock.Advance(d)
	testkit.Must(r.scheduler().Step(r.t.Context()))
}

func (r *watchRig) newestRun() fire.Fire {
	var id uuid.UUID
	testkit.NoError(r.t, r.db.View(r.t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT fire_id FROM fires ORDER BY fire_no DESC LIMIT 1`).Scan(&id)
	}))
	return r.get(id)
}

func (r *watchRig) answerNewest(result string) { r.answer(*r.newestRun().CommandID, result) }

func (r *watchRig) failSlot() {
	r.agent("web", agent.Online, "celery")
	r.decideAfter(time.Minute)
	r.answerNewest(brokerIsDown)
}

func (r *watchRig) holdSlot(run bool) {
	work := fire.HeldWork{Fires: r.fires, Scheduler: r.scheduler()}
	r.clock.Advance(time.Hour)
	r.update(work.Hold)
	item := held.Item{No: r.newestRun().No}
	r.update(func(tx *store.Tx) error { return work.Decide(tx, item, held.Decision{Run: run}) })
}

func (r *watchRig) wantExplained(parts ...string) {
	r.t.Helper()
	summary := testkit.Must(r.fires.ExplainSchedule(r.t.Context(), r.project.No, r.id)).Summary
	for _, part := range parts {
		if !strings.Contains(summary, part) {
			r.t.Errorf("%q lacks %q", summary, part)
		}
	}
}

func TestAOneTimeScheduleWhoseTaskWasNotSubmitted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cause func(r *watchRig)
		says  string
	}{
		"the agent fails": {(*watchRig).failSlot, "was not submitted: Connection refused."},
		"its command times out": {func(r *watchRig) {
			r.agent("web", agent.Online, "celery")
			r.decideAfter(time.Minute)
			r.clock.Advance(2 * time.Minute)
			testkit.Must(r.cmds.SweepTimeouts(r.t.Context()))
		}, "was not submitted: its command timed out."},
		"its command times out after it was sent": {func(r *watchRig) {
			r.agent("web", agent.Online, "celery")
			r.decideAfter(time.Minute)
			r.exec(`UPDATE commands SET status = 'dispatched', dispatched_at = issued_at`)
			r.clock.Advance(2 * time.Minute)
			testkit.Must(r.cmds.SweepTimeouts(r.t.Context()))
		}, "is unconfirmed and may have run: its command timed out."},
		"its command is cancelled": {func(r *watchRig) {
			r.agent("web", agent.Online, "celery")
			r.decideAfter(time.Minute)
			testkit.Must(r.cmds.Cancel(r.t.Context(), access.Principal{}, r.project.No, *r.newestRun().CommandID))
		}, "cancelled"},
		"it expires in the buffer": {func(r *watchRig) {
			r.decideAfter(time.Minute)
			r.clock.Advance(retention)
			testkit.Must(r.fires.Expired(r.t.Context()))
		}, "before the run expired"},
		"catch_up drops it from the buffer": {func(r *watchRig) {
			r.decideAfter(time.Minute)
			r.clock.Advance(time.Hour)
			r.agent("web", agent.Online, "celery")
			r.exec(`UPDATE pending_fires SET held = 0`)
			testkit.NoError(r.t, r.fires.Turn(r.t.Context()))
		}, "skips this run"},
		"the server is down": {func(r *watchRig) { r.decideAfter(time.Hour) }, "the server missed its time"},
		"the machine is suspended": {func(r *watchRig) {
			r.clock.Step(time.Hour)
			r.decideAfter(0)
		}, "the server missed its time"},
		"it fails after a restore": {func(r *watchRig) {
			r.holdSlot(true)
			r.agent("web", agent.Online, "celery")
			testkit.NoError(r.t, r.fires.Turn(r.t.Context()))
			r.answerNewest(brokerIsDown)
		}, "Connection refused"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newOneTimeRig(t)
			c.cause(r)
			r.pass(grace + time.Minute)
			r.expect(1, 1)
			advice := "`signalbox schedules trigger " + r.id.String() + " --project plant`"
			if strings.Contains(c.says, "unconfirmed") {
				advice = "Check whether the task ran"
			}
			r.wantExplained(c.says, advice)

			r.clock.Advance(60 * 24 * time.Hour)
			testkit.Must(r.fires.Prune(t.Context(), r.clock.Now()))
			testkit.Must(r.schedules.PruneMisfires(t.Context(), r.clock.Now()))
			r.pass(time.Minute)
			r.expect(1, 1)
			r.wantExplained("Check whether the task ran")

			r.agent("repaired", agent.Online, "celery")
			testkit.Must(r.schedules.Trigger(t.Context(), access.Principal{}, r.project.No, r.id, uuid.Nil))
			r.answerNewest(taskSubmitted)
			r.pass(2 * grace)
			r.expect(0, 1)
		})
	}
}

func TestAOneTimeScheduleThatNeedsNoAttention(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]func(r *watchRig){
		"no worker reports its task": func(r *watchRig) {
			r.agent("web", agent.Online, "celery")
			r.decideAfter(time.Minute)
			r.answerNewest(taskSubmitted)
		},
		"it waits for an agent":           func(r *watchRig) { r.decideAfter(time.Minute) },
		"a user skips it after a restore": func(r *watchRig) { r.holdSlot(false) },
		"a user disables it": func(r *watchRig) {
			r.failSlot()
			testkit.Must(r.schedules.SetEnabled(r.t.Context(), access.Principal{}, r.project.No, r.id, false))
		},
		"it failed long before an upgrade": func(r *watchRig) {
			r.failSlot()
			r.clock.Advance(20 * 24 * time.Hour)
		},
		"its run was pruned before an upgrade": func(r *watchRig) {
			r.failSlot()
			r.clock.Advance(90 * 24 * time.Hour)
			testkit.Must(r.fires.Prune(r.t.Context(), r.clock.Now()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newOneTimeRig(t)
			story(r)
			r.restart()
			r.pass(2 * grace)
			r.expect(0, 0)
		})
	}
}

func TestARecurringScheduleWhoseFirstRunsFail(t *testing.T) {
	t.Parallel()
	r := newWatchRig(t, schedule.Own)
	r.agent("web", agent.Online, "celery")
	r.exec(`UPDATE schedules SET catch_up = 'skip'`)
	r.decideAfter(90 * time.Minute)
	r.pass(30*time.Minute - time.Minute)
	r.expect(0, 0) // catch_up may skip a slot that has a successor

	r.decideAfter(time.Minute)
	r.answerNewest(brokerIsDown)
	r.pass(time.Hour)
	r.expect(1, 1)

	r.decideAfter(0)
	r.pass(time.Minute)
	r.expect(1, 1) // the second run has no result yet
	r.answerNewest(`{"status":"failed","error":"No route to host"}`)
	r.pass(time.Hour - time.Minute)
	r.expect(1, 1)
	r.wantExplained("No route to host")

	r.decideAfter(0)
	r.answerNewest(taskSubmitted)
	r.pass(time.Minute)
	r.expect(0, 1)
}
