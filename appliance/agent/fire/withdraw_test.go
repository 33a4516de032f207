package fire_test

import (
	"testing"
	"testing/synctest"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
)

func (r *rig) schedules() *schedule.Schedules {
	return schedule.NewSchedules(r.db, r.fires, r.cmds, r.log, r.hub, schedule.Options{Clock: r.clock})
}

func (r *rig) withdraw(s schedule.Schedule) {
	r.t.Helper()
	if _, err := r.schedules().Withdraw(r.t.Context(), access.LocalPrincipal(), r.project.No, s.ID); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) take(a agent.Agent, limit int) []command.Claimed {
	r.t.Helper()
	got, err := r.cmds.ClaimPending(r.t.Context(), agent.Peer{ProjectNo: r.project.No, ProjectID: r.project.ID, AgentNo: a.No, AgentID: a.ID,
		Transport: agent.WebSocket, Session: "s"}, command.ClaimRequest{Limit: limit})
	if err != nil {
		r.t.Fatal(err)
	}
	return got.Claimed
}

func TestDisablingLeavesBufferedFiresAndCountsThem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		a := r.agent("web", agent.Offline, "celery")
		s := r.schedule("s", "celery", schedule.FireAll)
		fires := r.slots(s, 2)
		got, err := r.schedules().SetEnabled(t.Context(), access.LocalPrincipal(), r.project.No, s.ID, false)
		if err != nil || got.OpenRuns != (schedule.OpenRuns{Waiting: 2}) {
			t.Errorf("open runs: %+v, %v", got.OpenRuns, err)
		}
		r.online(a)
		r.run()
		r.await(fires[1].FireID, fire.Delivered)
	})
}

func TestWithdrawingDropsBufferedFires(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, tripped := range []bool{false, true} {
			r := newRig(t)
			a := r.agent("web", agent.Offline, "celery")
			stopped, other := r.schedule("stopped", "celery", schedule.FireAll), r.schedule("other", "celery", schedule.FireAll)
			dropped, kept := r.slots(stopped, 2), r.slot(other, start.Add(time.Hour))
			if tripped {
				r.exec(`UPDATE schedules SET is_enabled = 0, next_run_at = NULL, disabled_reason = 'circuit breaker' WHERE schedule_no = ?`, stopped.No)
			}
			r.withdraw(stopped)
			r.online(a)
			r.run()
			r.await(kept.FireID, fire.Delivered)
			for _, f := range dropped {
				if got := r.want(f.FireID, fire.BufferExpired); *got.ErrorCode != "schedule_disabled" || got.FinishedAt == nil {
					t.Errorf("%+v", got)
				}
			}
			if n := r.count(`SELECT count(*) FROM pending_fires`); n != 0 {
				t.Errorf("%d fires are buffered", n)
			}
		}
	})
}

// TestStoppedScheduleSendsNoCommand has one command that was sent without an acknowledgement, which a restart would send again, and
// one that no agent has taken.
func TestStoppedScheduleSendsNoCommand(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*rig, schedule.Schedule){
		"disabled": func(r *rig, s schedule.Schedule) { r.withdraw(s) },
		"deleted": func(r *rig, s schedule.Schedule) {
			if _, err := r.schedules().Delete(r.t.Context(), access.LocalPrincipal(), r.project.No, s.ID, false); err != nil {
				r.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			a := r.agent("web", agent.Online, "celery")
			stopped, other := r.schedule("stopped", "celery", schedule.FireAll), r.schedule("other", "celery", schedule.FireAll)
			fired, kept := r.slots(stopped, 2), r.slot(other, start)
			r.take(a, 1)
			stop(r, stopped)
			if _, err := r.cmds.Rescue(t.Context()); err != nil {
				t.Fatal(err)
			}
			if n := r.count(`SELECT count(*) FROM commands WHERE error = ?`, command.SentBeforeCancel); n != 1 {
				t.Errorf("%d commands say that they were sent, want 1", n)
			}
			if got := r.take(a, 10); len(got) != 1 || got[0].Command.ID != *kept.CommandID {
				t.Fatalf("the agent got %d commands, want only that of the other schedule", len(got))
			}
			if name == "disabled" { // the first had arrived after all
				r.answer(*fired[0].CommandID, `{"status":"success"}`)
				r.want(fired[0].FireID, fire.AckedSuccess)
				r.want(fired[1].FireID, fire.Failed)
			}
		})
	}
}
