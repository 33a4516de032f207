package fire_test

import (
	"testing"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/testkit"
)

func TestARunThatCameDueUnderAWrongClockWaitsForItsTime(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	r := newRig(t)
	a, at := r.agent("worker", agent.Offline, "celery"), r.clock.Now().Add(2*day)
	s := testkit.Must(r.schedules().Create(t.Context(), access.Principal{}, r.project, schedule.Definition{
		Spec: schedule.Spec{Name: "once", Engine: "celery", Kind: schedule.Clocked, Expression: at.Format(time.RFC3339), TaskName: "close"}}))
	scheduler := schedule.NewScheduler(r.db, r.fires, r.log, r.hub, schedule.SchedulerOptions{Clock: r.clock})
	pass := func(d time.Duration, wantWaiting, wantSent int) {
		t.Helper()
		r.clock.Advance(d)
		testkit.Must(scheduler.Step(t.Context()))
		testkit.NoError(t, r.fires.Turn(t.Context()))
		if waiting, sent := r.count(`SELECT count(*) FROM pending_fires`), len(r.issuedOf(s.Schedule)); waiting != wantWaiting || sent != wantSent {
			t.Fatalf("at %v, %d runs wait and %d were sent", r.clock.Now(), waiting, sent)
		}
	}
	pass(3*day, 1, 0)
	pass(-3*day, 0, 0)
	r.online(a)
	pass(day, 0, 0)
	pass(day, 0, 1)
	pass(-day, 0, 1)
	pass(2*day, 0, 1)
}
