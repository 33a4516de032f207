package fire_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

const grace = 5 * time.Minute

// watchRig has one schedule, which runs every hour.
type watchRig struct {
	*rig
	watch     *fire.Watch
	schedules *schedule.Schedules
	id        uuid.UUID
	alerts    int
	holding   bool
}

func newWatchRig(t *testing.T, scheduler string) *watchRig {
	r := &watchRig{rig: newRig(t)}
	r.schedules = schedule.NewSchedules(r.db, r.fires, r.cmds, r.log, r.hub, schedule.Options{Clock: r.clock})
	r.id = r.create("hourly", scheduler, `[1]`)
	r.restart()
	return r
}

func (r *watchRig) create(name, scheduler, args string) uuid.UUID {
	s, err := r.schedules.Create(r.t.Context(), access.Principal{}, r.project, schedule.Definition{Scheduler: scheduler,
		Spec: schedule.Spec{Name: name, Engine: "celery", Kind: schedule.Interval, Expression: "1h", TaskName: "tasks.report", Args: []byte(args)}})
	if err != nil {
		r.t.Fatal(err)
	}
	return s.ID
}

func (r *watchRig) restart() {
	r.watch = r.fires.NewWatch(fire.WatchOptions{Grace: grace, Backlog: task.NewBacklog(r.clock, func() bool { return r.holding }),
		Refresh: func(uuid.UUID) {}, Overdue: func(*store.Tx, schedule.Schedule) error { r.alerts++; return nil }})
}

// pass lets time go by, with a check after each minute.
func (r *watchRig) pass(d time.Duration) {
	r.t.Helper()
	for ; d > 0; d -= time.Minute {
		r.clock.Advance(time.Minute)
		if _, err := r.watch.Check(r.t.Context()); err != nil {
			r.t.Fatal(err)
		}
	}
}

// task stores a task as ingest does, and returns its id.
func (r *watchRig) task(name, args string) string {
	id := uuid.New()
	r.exec(`INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, args, kwargs, created_at, updated_at)
		VALUES (?1, ?2, 'celery', ?3, ?4, 'success', 'normal', ?5, '{}', ?6, ?6)`, id, r.project.No, id.String(), name, args, r.clock.Now())
	return id.String()
}

func (r *watchRig) expect(overdue, alerts int) {
	r.t.Helper()
	if got := r.count(`SELECT count(overdue_at) FROM schedules`); got != overdue || r.alerts != alerts {
		r.t.Fatalf("%d overdue after %d alerts, want %d after %d", got, r.alerts, overdue, alerts)
	}
}

func TestAPeriodicTaskThatStopsComing(t *testing.T) {
	t.Parallel()
	r := newWatchRig(t, "celery-beat")
	r.pass(2 * time.Hour)
	r.expect(0, 0) // nothing shows yet that its workers report
	r.task("tasks.report", `[1]`)
	r.pass(time.Hour + grace)
	r.expect(0, 0)
	r.pass(time.Minute)
	r.expect(1, 1)
	r.restart()
	_, before := r.st.both()
	r.pass(2 * grace)
	r.expect(1, 1)
	if _, after := r.st.both(); after-before > 2 { // the last task is read twice after a start
		t.Errorf("%d writes while nothing changed", after-before)
	}
	r.task("tasks.report", `[1]`)
	r.pass(time.Minute)
	r.expect(0, 1)
	r.pass(time.Hour + grace)
	r.expect(1, 2)
	r.exec(`UPDATE projects SET is_active = 0`)
	r.pass(time.Minute)
	r.expect(0, 2)
	if n := r.count(`SELECT count(*) FROM fires`); n != 2 || r.count(`SELECT total_runs FROM schedules`) != 2 {
		t.Errorf("%d runs are listed, want 2", n)
	}
}

// Each case begins 50 minutes after a run, and would end in an alert if nothing happened.
func TestNoFalseAlert(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(r *watchRig){
		"the server was down, and the agent delivers late": func(r *watchRig) {
			r.clock.Advance(24 * time.Hour)
			r.restart()
			r.pass(grace - time.Minute)
			r.task("tasks.report", `[1]`)
		},
		"events were held back": func(r *watchRig) {
			r.holding = true
			r.pass(time.Hour)
			r.holding = false
			r.pass(grace - time.Minute)
			r.task("tasks.report", `[1]`)
		},
		"the clock is set forward": func(r *watchRig) { r.clock.Step(3 * time.Hour) },
		"the clock is set back":    func(r *watchRig) { r.clock.Step(-3 * time.Hour) },
		"the clock is set back by years": func(r *watchRig) {
			r.clock.Step(-10000 * time.Hour)
		},
		"a backup is restored": func(r *watchRig) {
			r.clock.Advance(24 * time.Hour)
			r.update(fire.HeldWork{Fires: r.fires, Scheduler: schedule.NewScheduler(r.db, r.fires, r.log, r.hub, schedule.SchedulerOptions{})}.Hold)
			r.restart()
		},
		"its name comes late": func(r *watchRig) {
			r.pass(10 * time.Minute)
			id := r.task("unknown", `[1]`)
			r.pass(2 * time.Minute)
			r.exec(`UPDATE tasks SET name = 'tasks.report' WHERE task_id = ?`, id)
		},
		"its arguments are masked": func(r *watchRig) { r.task("tasks.report", `["[REDACTED]"]`) },
		"its timing changes": func(r *watchRig) {
			patch := schedule.Patch{Edit: func(s *schedule.Spec) { s.Expression = "1d" }}
			if _, err := r.schedules.Update(r.t.Context(), access.Principal{}, r.project.No, r.id, patch); err != nil {
				r.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newWatchRig(t, "celery-beat")
			r.task("tasks.report", `[1]`)
			r.pass(50 * time.Minute)
			meanwhile(r)
			r.pass(30 * time.Minute)
			r.expect(0, 0)
			r.pass(time.Minute)
			r.clock.Advance(24 * time.Hour)
			r.pass(grace + time.Minute)
			r.expect(1, 1) // it is still watched
		})
	}
}

func TestABeatEntryIsWatchedBeforeItsFirstRun(t *testing.T) {
	t.Parallel()
	r := newWatchRig(t, "celery-beat")
	r.agent("beat", agent.Online, "celery")
	r.exec(`UPDATE schedules SET reported_by = (SELECT min(agent_no) FROM agents)`)
	r.pass(2 * time.Hour)
	r.expect(0, 0) // nothing shows yet that any worker reports
	r.task("tasks.other", `[]`)
	r.pass(time.Hour + grace)
	r.expect(0, 0)
	r.pass(2 * time.Minute)
	r.expect(1, 0)
	r.task("tasks.report", `[1]`)
	r.pass(time.Minute)
	r.expect(0, 0)
}

func TestSchedulesOfOneTaskAreToldApartByArguments(t *testing.T) {
	t.Parallel()
	r := newWatchRig(t, "celery-beat")
	r.create("other", "celery-beat", `[2]`)
	r.task("tasks.report", `[1]`)
	for range 3 {
		r.task("tasks.report", `[2]`)
		r.task("tasks.report", `[2]`) // in the same second
		r.pass(30 * time.Minute)
	}
	r.expect(1, 1)
	if n := r.count(`SELECT count(*) FROM schedules WHERE (name, total_runs, overdue_at IS NULL) IN (VALUES ('hourly', 1, 0), ('other', 6, 1))`); n != 2 {
		t.Error("the runs went to the wrong schedule")
	}
}

func TestATaskWithOtherArgumentsDoesNotHideAMissingRun(t *testing.T) {
	t.Parallel()
	for args, alerts := range map[string]int{`[9]`: 1, `["[REDACTED]"]`: 0} {
		r := newWatchRig(t, "celery-beat")
		r.task("tasks.report", `[1]`)
		for range 3 {
			r.pass(30 * time.Minute)
			r.task("tasks.report", args)
		}
		r.expect(alerts, alerts)
	}
}

func TestOurOwnRunsMustReachAWorker(t *testing.T) {
	t.Parallel()
	r := newWatchRig(t, schedule.Own)
	r.agent("web", agent.Online, "celery")
	run := func(taskID string) {
		made, err := r.schedules.Trigger(t.Context(), access.Principal{}, r.project.No, r.id, uuid.Nil)
		if err != nil {
			t.Fatal(err)
		}
		r.answer(*made.Fire.CommandID, fmt.Sprintf(`{"status":"success","result":{"task_id":%q}}`, taskID))
		r.pass(grace + time.Minute)
	}
	run("unreported")
	r.expect(0, 0) // its workers may have no agent
	run(r.task("tasks.report", `[1]`))
	r.expect(0, 0)
	run("in a queue without a worker")
	r.expect(1, 1)
	run("there too")
	r.expect(1, 1)
	run(r.task("tasks.report", `[1]`))
	r.expect(0, 1)
	run("lost again")
	r.expect(1, 2)
	if _, err := r.schedules.SetEnabled(t.Context(), access.Principal{}, r.project.No, r.id, false); err != nil {
		t.Fatal(err)
	}
	r.pass(2 * grace)
	r.expect(0, 2)
}
