package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/condition"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// beatsRig has several processes that report the same schedules, and a worker that receives their tasks.
type beatsRig struct {
	*deployRig
	rows      []string
	worker    *appliancetest.Minted
	processes []*beatProcess
}

func everyMinute(name string) string { return beatRow(name, `,"kind":"cron","expression":"* * * * *"`) }

func startBeats(c *conditionRig, rows ...string) *beatsRig {
	r := &beatsRig{deployRig: startDeploys(c), rows: rows}
	r.worker, r.step = r.Mint("worker"), time.Second
	r.advance = func(d time.Duration) {
		for _, p := range r.processes {
			must(r.t, p.ws.SendJSON(agentwire.TypeHeartbeat, batchID(), agentclient.Heartbeat))
			settle(r.t, p.ws) // a frame that is read after the clock has jumped is refused for its age
		}
		r.Clock.Advance(d)
	}
	r.connect()
	return r
}

func newBeatsRig(t *testing.T, rows ...string) *beatsRig {
	return startBeats(&conditionRig{t: t, row: condition.ScheduleDoubled}, rows...)
}

func (r *beatsRig) connect() {
	for _, name := range []string{"old", "new"} {
		p := startBeat(r.t, r.Server, r.agent, name)
		p.report(r.rows...)
		r.processes = append(r.processes, p)
	}
}

func (r *beatsRig) stopOld() {
	r.Disconnect(r.processes[0].ws)
	r.processes = r.processes[1:]
}

// minute has the worker receive each task that many times at the next full minute, and returns once those runs are listed.
func (r *beatsRig) minute(times int, names ...string) {
	r.t.Helper()
	r.advance(r.Now().Truncate(time.Minute).Add(time.Minute).Sub(r.Now()))
	const runs = `SELECT count(*) FROM fires`
	want := r.Count(runs) + times*len(names)
	worker := dial(r.t, r.With(r.worker, nil))
	for _, name := range slices.Repeat(names, times) {
		sendEvent(r.t, worker, agentclient.Event{Kind: "task.received", Engine: "celery", TaskID: uuid.NewString(), OccurredAt: r.Now(),
			Data: `{"task_name":"app.` + name + `","args":[],"kwargs":{}}`})
	}
	r.Disconnect(worker)
	r.advance(10 * time.Second)
	r.Eventually("the runs", func() bool { return r.Count(runs) == want })
	r.pass(0)
}

func doubledSchedule(c *conditionRig) func() {
	r := startBeats(c, everyMinute("one"))
	r.restart = func() {
		r.Restart()
		r.processes = nil
		r.connect()
	}
	r.minute(2, "one")
	r.second = func() func() {
		r.agent, r.rows = r.Mint("other"), []string{everyMinute("two")}
		r.connect()
		r.minute(2, "one", "two")
		r.minute(2, "one", "two")
		return func() { r.minute(1, "two") }
	}
	return func() { r.minute(1, "one") }
}

func TestTwoBeatsAreOneMessageThatEndsWhenASlotHasRunOnce(t *testing.T) {
	t.Parallel()
	r := newBeatsRig(t, everyMinute("carts"), everyMinute("payouts"))
	r.minute(1, "carts", "payouts")
	r.minute(2, "carts", "payouts")
	const opened = `opened 2 schedules run more than once: (carts, payouts|payouts, carts).*`
	text := r.wantTitles(opened)[0].text
	if !strings.Contains(text, "oldest first: pid 1 on ") {
		t.Errorf("the message names no processes: %s", text)
	}
	_, explained := r.typed("signalbox schedules explain payouts", "")
	if !strings.Contains(explained, "It runs more than once.") {
		t.Errorf("explained as: %s", explained)
	}

	r.stopOld()
	r.awaitListed(false)
	r.wantTitles(opened)
	r.minute(1, "carts", "payouts")
	r.wantTitles(opened, "recovered .*")
}

func TestAScheduleIsNotDoubledOnHalfOfTheEvidence(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		prepare func(*beatsRig)
		runs    int
	}{
		"a standby":           {func(*beatsRig) {}, 1},
		"one process is left": {(*beatsRig).stopOld, 2},
		"the other process lacks the entry": {func(r *beatsRig) {
			r.processes[0].report()
			r.processes[1].report(r.rows...)
		}, 2},
		"the other process is a worker": {func(r *beatsRig) {
			health := fmt.Sprintf(`{"adapter_health":{"celery.worker_details":%q}}`, `{"w@vm":{"active":[],"stats":{"pid":1}}}`)
			must(r.t, r.processes[0].ws.SendJSON(agentwire.TypeHeartbeat, batchID(), health))
			r.Eventually("the worker", func() bool { return r.Count(`SELECT count(*) FROM workers WHERE slot_no IS NOT NULL`) == 1 })
		}, 2},
		"two entries send the task": {func(r *beatsRig) {
			r.create("/schedules", map[string]any{"name": "own", "engine": "celery", "kind": "cron", "expression": "0 3 1 12 *", "task_name": "app.payouts"})
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newBeatsRig(t, everyMinute("payouts"))
			tc.prepare(r)
			for range 3 {
				r.minute(tc.runs, "payouts")
				if c := r.entry(); c != nil {
					t.Fatalf("listed: %+v", c)
				}
			}
			if n := r.Count(`SELECT count(*) FROM agent_workers WHERE state = 'online'`); n != len(r.processes) {
				t.Errorf("%d processes are online", n)
			}
		})
	}
}
