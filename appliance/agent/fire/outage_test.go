package fire_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/broker/brokertest"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/testkit"
)

const redisRefused = `{"status":"failed","error":"Error 111 connecting to cache:6379. Connection refused."}`

func TestRunsWaitOutABrokerOutage(t *testing.T) {
	t.Parallel()
	for catchUp, want := range map[schedule.CatchUp][]fire.Status{
		schedule.FireAll: {fire.Delivered, fire.Delivered},
		schedule.FireOne: {fire.BufferExpired, fire.Delivered},
	} {
		t.Run(string(catchUp), func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.agent("web", agent.Online, "celery")
			s := r.schedule("often", "celery", catchUp)
			r.update(brokertest.Fail(r.project.No))
			runs := r.slots(s, 2)
			r.clock.Advance(75 * time.Second)
			testkit.NoError(t, r.fires.Turn(t.Context()))
			r.want(runs[0].FireID, fire.Buffered)
			ofRun := testkit.Must(r.fires.Explain(t.Context(), r.project.No, runs[0].FireID))
			ofSchedule := testkit.Must(r.fires.ExplainSchedule(t.Context(), r.project.No, s.ID))
			for _, text := range []string{ofRun.Summary, fmt.Sprint(ofSchedule.Sentences)} {
				if !strings.Contains(text, "waiting for the broker: the celery broker is unreachable") {
					t.Errorf("%q does not name the outage", text)
				}
			}

			r.update(brokertest.Recover)
			testkit.NoError(t, r.fires.Turn(t.Context()))
			for i, status := range want {
				r.want(runs[i].FireID, status)
			}
		})
	}
}

func TestARunThatWouldBeSkippedIsTriedDuringAnOutage(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.agent("web", agent.Online, "celery")
	r.update(brokertest.Fail(r.project.No))
	run := r.slot(r.schedule("nightly", "celery", schedule.Skip), r.clock.Now())
	r.want(run.FireID, fire.Delivered)
}

func TestWhichOutagesKeepARunWaiting(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		story func(r *rig, web agent.Agent)
		waits bool
	}{
		"only the server has failed, for a long time": {func(r *rig, _ agent.Agent) {
			r.update(brokertest.Fail(r.project.No))
			r.clock.Advance(5 * time.Minute)
		}, false},
		"the agent confirms a long outage": {func(r *rig, web agent.Agent) {
			r.update(brokertest.Fail(r.project.No))
			r.clock.Advance(time.Hour)
			r.update(brokertest.Report(web.No, "", ""))
		}, true},
		"the URL has never worked": {func(r *rig, _ agent.Agent) {
			r.update(brokertest.Fail(r.project.No))
			r.exec(`UPDATE brokers SET updated_at = failing_since`)
		}, false},
		"the broker of another engine is down": {func(r *rig, web agent.Agent) {
			r.update(brokertest.Fail(r.project.No))
			r.exec(`UPDATE brokers SET engine = 'rq'`)
			r.update(brokertest.Report(web.No, "rq", "does not accept connections"))
		}, false},
		"the worker may only be blocked": {func(r *rig, web agent.Agent) {
			r.update(brokertest.Report(web.No, "", ""))
		}, false},
		"the agent's check fails for an unknown reason": {func(r *rig, web agent.Agent) {
			r.update(brokertest.Report(web.No, "celery", "fails with an error; see the worker's log"))
		}, false},
		"the agent cannot connect": {func(r *rig, web agent.Agent) {
			r.update(brokertest.Report(web.No, "celery", "does not accept connections"))
		}, true},
		"the agent's report is old": {func(r *rig, web agent.Agent) {
			r.update(brokertest.Report(web.No, "celery", "does not accept connections"))
			r.clock.Advance(4 * time.Minute)
		}, false},
		"another agent can connect": {func(r *rig, web agent.Agent) {
			r.agent("spare", agent.Online, "celery")
			r.update(brokertest.Report(web.No, "celery", "does not accept connections"))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			c.story(r, r.agent("web", agent.Online, "celery"))
			run := r.slot(r.schedule("often", "celery", schedule.FireAll), r.clock.Now())
			if run.Buffered != c.waits {
				t.Errorf("buffered: %v, want %v", run.Buffered, c.waits)
			}
		})
	}
}

func TestARunExpiresInALongBrokerOutage(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	web := r.agent("web", agent.Online, "celery")
	r.update(brokertest.Fail(r.project.No))
	run := r.slot(r.schedule("often", "celery", schedule.FireAll), start)
	r.clock.Advance(retention)
	r.update(brokertest.Report(web.No, "", ""))
	testkit.NoError(t, r.fires.Turn(t.Context()))
	if why := *r.want(run.FireID, fire.BufferExpired).ErrorMessage; !strings.Contains(why, "broker is unreachable") {
		t.Errorf("it expired because %s", why)
	}
}

func TestABrokerOutageDoesNotDisableASchedule(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		result string
		known  bool
	}{
		"refused":            {result: redisRefused},
		"timed out":          {result: `{"status":"failed","error":"no response","result":{"indeterminate":true}}`},
		"Redis is full":      {result: `{"status":"failed","error":"Command # 1 (LLEN celery) of pipeline caused error: command not allowed when used memory > 'maxmemory'."}`},
		"Redis is a replica": {result: `{"status":"failed","error":"You can't write against a read only replica."}`},
		"an unfamiliar text": {result: `{"status":"failed","error":"oops"}`, known: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.agent("web", agent.Online, "celery")
			runs := r.slots(r.schedule("often", "celery", schedule.FireAll), 7)
			r.answer(*runs[0].CommandID, `{"status":"failed","error":"unknown task"}`)
			if c.known {
				r.update(brokertest.Fail(r.project.No))
			}
			for _, run := range runs[1:] {
				r.answer(*run.CommandID, c.result)
			}
			if r.count(`SELECT is_enabled AND consecutive_failures = 1 FROM schedules`) != 1 {
				t.Error("the outage has changed the count of failures")
			}

			r.update(brokertest.Recover)
			testkit.NoError(t, r.fires.Turn(t.Context()))
			if n := r.count(`SELECT count(*) FROM commands`); n != len(runs) {
				t.Errorf("%d commands for %d runs", n, len(runs))
			}
		})
	}
}
