package rule

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

const killed = agent.EndConnectionLost

func TestARetryOfALostTaskNeedsEvidence(t *testing.T) {
	needs.TimeUnlessRace(t)
	t.Parallel()
	type scene func(*celery, *workerProcess)
	followedBy := func(name string, why agent.EndReason) scene {
		return func(c *celery, w *workerProcess) {
			c.disconnect(w, why)
			c.boot(name)
		}
	}
	kill, deploy := followedBy("w@a", killed), followedBy("w@a", agent.EndShutdown)
	const never, optIn, always = "never", "with the opt-in", "always"
	for name, tc := range map[string]struct {
		then                         scene
		backend, state, retried, why string
	}{
		"killed":                 {kill, "started", "lost", always, ""},
		"killed after its end":   {kill, "success", "success", never, ""},
		"killed, ignore_result":  {kill, "pending", "lost", optIn, "ignore_result"},
		"killed, no backend":     {kill, "unknown", "lost", optIn, "no result backend"},
		"SIGTERM":                {deploy, "success", "success", never, ""},
		"SIGTERM, Ignore":        {deploy, "started", "unknown", never, ""},
		"SIGTERM, ignore_result": {deploy, "pending", "orphaned", never, "shut down"},
		"SIGTERM, new name":      {followedBy("w@b", agent.EndShutdown), "success", "success", never, ""},
		"killed, new name":       {followedBy("w@b", killed), "started", "orphaned", optIn, "nothing proves"},
		"silent":                 {followedBy("w@b", agent.EndNoHeartbeat), "started", "orphaned", never, "may still be running"},
		"silent, same name":      {followedBy("w@a", agent.EndNoHeartbeat), "started", "lost", optIn, "nothing proves"},
		"the server was away":    {followedBy("w@a", agent.EndNotReconnected), "started", "lost", optIn, "nothing proves"},
		"Ignore":                 {func(_ *celery, w *workerProcess) { w.active = []object{} }, "started", "unknown", never, ""},
		"nobody is left to ask": {func(c *celery, w *workerProcess) { c.disconnect(w, agent.EndShutdown) },
			"success", "orphaned", never, "shut down"},
		"an offline event": {func(c *celery, w *workerProcess) { c.report(c.event("worker.offline", "", object{"worker": w.name})) },
			"started", "started", never, ""},
		"the successor starts first": {func(c *celery, w *workerProcess) {
			w.active = nil // a draining worker answers no inspection
			c.boot(w.name)
		}, "started", "started", never, ""},
		"it reconnects": {func(c *celery, w *workerProcess) {
			c.restartAfter(w, killed)
			w.active = nil
			c.connect(w)
		}, "started", "started", never, ""},
		"Ignore, and killed after one list": {func(c *celery, w *workerProcess) {
			c.run(80 * time.Second)
			w.active = []object{}
			c.run(10 * time.Second)
			kill(c, w)
		}, "started", "unknown", never, ""},
		"killed, and others of its name raise Ignore": {func(c *celery, w *workerProcess) {
			c.begin(w, "ignored")
			w.active = w.active[:1]
			c.run(2 * time.Minute)
			kill(c, w)
		}, "started", "lost", optIn, "also end without a result"},
		"acks_late in the old worker": {func(c *celery, w *workerProcess) {
			w.acksLate = true
			c.run(10 * time.Second)
			kill(c, w)
		}, "started", "lost", never, "acks_late"},
		"acks_late in the task": {func(c *celery, w *workerProcess) {
			w.active[0]["acknowledged"] = false
			c.run(10 * time.Second)
			kill(c, w)
		}, "started", "lost", never, "acks_late"},
		"it succeeds during the backoff": {func(c *celery, w *workerProcess) {
			kill(c, w)
			c.backend["engine_state"] = "success"
		}, "started", "success", never, ""},
		"its state expires during the backoff": {func(c *celery, w *workerProcess) {
			kill(c, w)
			c.backend["engine_state"] = "pending"
		}, "started", "lost", optIn, "no state"},
		"the backend stops responding": {func(c *celery, w *workerProcess) {
			kill(c, w)
			c.backend = nil
			c.run(5 * time.Minute)
		}, "started", "lost", never, "did not respond"},
		"killed, and back much later": {func(c *celery, w *workerProcess) {
			c.disconnect(w, killed)
			c.run(2 * time.Minute)
			c.restart()
			c.told = nil
			c.boot(w.name)
		}, "started", "lost", always, ""},
	} {
		for _, opted := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", opted), func(t *testing.T) {
				c := newCelery(newRig(t), tc.backend)
				c.rule("trigger", TaskLost, "unknown_outcome", opted, "channels", []string{"ops"})
				w := c.boot("w@a")
				c.begin(w, "t")
				tc.then(c, w)
				c.run(150 * time.Second)
				retries, notices := 0, 0
				if tc.retried == always || tc.retried == optIn && opted {
					retries = 1
				} else if tc.why != "" {
					notices = 1
				}
				runs := strings.Join(c.runs(), "\n")
				if c.state("t") != tc.state || len(c.retries) != retries || len(c.told) != notices || notices > 0 && !strings.Contains(runs, tc.why) {
					t.Errorf("%s, %d retries, notified %q, runs %q; want %s, %d, %q", c.state("t"), len(c.retries), c.told, runs, tc.state, retries, tc.why)
				}
			})
		}
	}
}

func TestTheBackendIsAskedAtOnceAndThenLessOften(t *testing.T) {
	c := newCelery(newRig(t), "started")
	w := c.boot("w@a")
	c.boot("w@b")
	c.begin(w, "t")
	c.disconnect(w, killed)
	if c.asked != 1 {
		t.Fatalf("asked %d times when the worker went away", c.asked)
	}
	for range 60 {
		c.run(10 * time.Second)
		c.clock.Advance(30 * time.Minute)
	}
	if c.asked != 4 || c.count(`SELECT count(missing_at) FROM tasks`) != 0 || c.state("t") != "orphaned" {
		t.Errorf("asked %d times in 30 hours; the task is %s", c.asked, c.state("t"))
	}
}

func TestAUsersRetryOfALostTaskAsksTheBackendFirst(t *testing.T) {
	for _, tc := range []struct {
		backend object
		retries int
	}{{object{"engine_state": "success"}, 0}, {object{"engine_state": "pending"}, 1}, {nil, 1}} {
		c := newCelery(newRig(t), "started")
		w := c.boot("w@a")
		c.begin(w, "t")
		c.restartAfter(w, killed)
		c.backend, c.asked = tc.backend, 0
		if err := c.retryByHand("t"); err != nil {
			t.Fatal(err)
		}
		c.run(50 * time.Second)
		refusals := c.count(`SELECT count(*) FROM commands WHERE status = 'cancelled' AND error LIKE '%has succeeded'`)
		if c.asked != 1 || len(c.retries) != tc.retries || refusals != 1-tc.retries {
			t.Errorf("%v: asked %d times, %d retries, %d refusals", tc.backend, c.asked, len(c.retries), refusals)
		}
	}
}

func TestOnlyARuleThatOptsInRetriesLostTasks(t *testing.T) {
	c := newCelery(newRig(t), "started")
	w := c.boot("w@a")
	lose := func(ids ...string) {
		c.begin(w, ids...)
		w = c.restartAfter(w, killed)
	}
	c.rule("name", "failures")
	c.rule("name", "other tasks", "trigger", TaskLost, "task", "shop.*")
	lose("before")
	c.expect()
	if made := c.rule("trigger", TaskLost, "times", 1); !slices.Equal(made.Warnings, []string{task.LostRetryWarning, unknownRevoke, noChannel}) {
		t.Errorf("warnings: %q", made.Warnings)
	}
	lose("a", "healed")
	c.report(c.event("task.succeeded", "healed", object{}))
	c.run(time.Minute)
	lose("a2")
	c.run(2 * time.Minute)
	got := c.runs()
	slices.Sort(got)
	if want := []string{"no_help: retry 1 of 1, task a2, was lost", "skipped: rules have retried it 1 time already",
		"skipped: the task is no longer lost: its state is success"}; !slices.Equal(got, want) || len(c.retries) != 1 {
		t.Errorf("%d retries; runs: %q", len(c.retries), got)
	}
	if dry := testkit.Must(c.DryRun(t.Context(), admin, c.project, change("trigger", TaskLost))); dry.Fired != 3 {
		t.Errorf("the dry run fires %d times, want 3", dry.Fired)
	}
}

func TestTasksThatAreLostTogetherMakeOneNotification(t *testing.T) {
	c := newCelery(newRig(t), "pending")
	c.rule("trigger", TaskLost, "action", Notify, "channels", []string{"ops"})
	w := c.boot("w@a")
	for i := range 70 { // more than the agent answers at a time
		c.begin(w, fmt.Sprint(i))
	}
	c.restartAfter(c.restartAfter(w, killed), killed)
	c.expectTold("task mail.send (0) was lost on worker w@a, and 69 more")
}

func TestRetriesWaitForEventsThatAreHeldBack(t *testing.T) {
	c := newCelery(newRig(t), "started")
	holding := true
	c.o.Backlog = task.NewBacklog(c.clock, func() bool { return holding })
	c.rule("trigger", TaskLost, "times", 1)
	w := c.boot("w@a")
	c.begin(w, "a")
	c.restartAfter(w, killed)
	c.run(time.Minute)
	c.expect("waiting: waiting for events that were held back for lack of disk space")
	holding = false
	c.run(2 * time.Minute)

	holding = true
	c.clock.Advance(2 * followFor)
	c.pass(time.Minute)
	holding = false
	c.report(c.event("task.succeeded", "a2", object{}))
	c.pass(time.Minute)
	c.expect("helped: retry 1 of 1, task a2, succeeded")
}
