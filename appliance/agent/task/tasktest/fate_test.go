package tasktest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// world is a streamRig with a broker that has the queue mail, and one worker.
type world struct {
	*streamRig
	w        *heardWorker
	isRabbit bool
	isAsked  bool // the server has control
	waiting  int
	reserved map[string]bool
	silent   int64 // workers that are connected and not heard
	pool     string
	queues   string
	running  []string // what w answers
	uptime   int
	watch    *watch.WaitingWatch
}

func newWorld(t *testing.T, isAsked bool) *world {
	d := &world{streamRig: newTrendRig(t, nil), isAsked: isAsked, reserved: map[string]bool{}, pool: "prefork", queues: `[{"name":"mail"}]`, uptime: 1e6}
	d.watch = watch.NewWaitingWatch(d.db, d.clock, d.backlog, d.router)
	d.exec(`INSERT INTO queues (id, project_no, engine, name, last_seen_at, created_at) VALUES (randomblob(16), 1, 'celery', 'mail', ?1, ?1)`, d.clock.Now())
	d.w = d.worker("w")
	d.w.knowsQuickRuns()
	d.pass(2 * time.Minute)
	return d
}

// pass is run with the readings of the broker, the roll calls and the search for waiting tasks.
func (d *world) pass(span time.Duration) {
	for ; span > 0; span -= 10 * time.Second {
		d.run(2 * time.Second)
		d.read()
		if d.isAsked {
			d.answer()
		}
		d.run(8 * time.Second)
		testkit.NoError(d.t, d.watch.Check(d.t.Context()))
	}
}

func (d *world) read() {
	reading := ingest.BrokerReading{Connections: new(int64(len(d.alive)) + d.silent), Reserved: d.reserved}
	reserved, consumers := new(int64(len(d.reserved))), (*int64)(nil)
	if d.isRabbit {
		reading.Reserved, reserved, consumers = nil, nil, reading.Connections
	}
	d.exec(`UPDATE queues SET pending_count = ?1, reserved_count = ?2, consumer_count = ?3, counted_at = ?4, last_seen_at = ?4,
		still_since = iif(?1 > 0, coalesce(still_since, ?4), NULL) WHERE name = 'mail'`, d.waiting, reserved, consumers, d.clock.Now())
	d.router.Read(1, reading)
}

func (d *world) answer() {
	call := ingest.RollCall{AskedAt: d.clock.Now(), Answers: map[string]map[string][]json.RawMessage{}}
	for _, p := range d.alive {
		var active []string
		for _, id := range d.running {
			active = append(active, fmt.Sprintf(`{"id":%q,"args":"('hunter2',)"}`, id))
		}
		call.Answers[p.name] = map[string][]json.RawMessage{}
		for method, body := range map[string]string{ingest.EnableEvents: `{"ok":"task events already enabled"}`, "active_queues": d.queues,
			"registered": `["job", "slow [rate_limit=1/h]"]`, "active": "[" + strings.Join(active, ",") + "]",
			"stats": fmt.Sprintf(`{"pid":%d,"uptime":%d,"pool":{"implementation":"celery.concurrency.%s:TaskPool","max-concurrency":4,"processes":[2,3]}}`,
				p.pid, d.uptime, d.pool),
		} {
			call.Answers[p.name][method] = []json.RawMessage{json.RawMessage(body)}
		}
	}
	d.router.Answered(1, &call)
}

// blocks makes the worker silent, and leaves it its connections.
func (d *world) blocks() {
	d.w.dies()
	d.silent++
}

func (d *world) prefetches(taskID string) {
	d.sends(taskID, "mail")
	d.w.reports("received", taskID)
	d.reserved[taskID] = true
}

func (d *world) restarts() {
	d.w.dies()
	d.clock.Advance(2 * time.Second)
	d.w = d.namesake("w", d.w.pid+1)
}

// stopServer is a gap that is not the broker's doing.
func (d *world) stopServer(meanwhile func()) {
	testkit.NoError(d.t, d.router.Interrupted(d.t.Context(), 1, d.clock.Now(), task.ServerStopped))
	d.stream = nil
	meanwhile()
	d.run(10 * time.Second)
	d.resume()
}

// findings are what needs attention: outages, stalls, and tasks that have a mark.
func (d *world) findings() string {
	found := d.alerts
	d.view(func(tx store.Reader) error {
		for _, q := range testkit.Must(watch.StalledQueues(tx, 1, nil)) {
			found = append(found, "stalled "+q.Name)
		}
		if testkit.Must(watch.AwaitingVerdict(tx, 1)).Tasks > 0 {
			found = append(found, "no outcome yet")
		}
		marks, err := store.Column[string](tx, `SELECT concat_ws(' ', task_id, state, lost_reason, iif(broker_loss, 'alerts', NULL)) FROM tasks
			WHERE state = 'unknown' OR state NOT IN ('started', 'success') AND lost_at > updated_at ORDER BY 1`)
		found = append(found, marks...)
		return err
	})
	return strings.Join(found, ", ")
}

type scene struct {
	play func(*world)
	want string
}

func playScenes(t *testing.T, scenes map[string]scene, asked ...bool) {
	t.Parallel()
	for name, s := range scenes {
		for _, isAsked := range asked {
			t.Run(fmt.Sprint(name, "/asked ", isAsked), func(t *testing.T) {
				d := newWorld(t, isAsked)
				s.play(d)
				d.want("findings", d.findings(), s.want)
			})
		}
	}
}

func TestWhatBecomesOfASilentWorker(t *testing.T) {
	const lost = "t was lost on worker w (outcome unknown)"
	startsSoloTask := func(d *world) {
		d.pool = "solo"
		d.restarts()
		d.pass(time.Minute)
		d.reserved["t"] = true
		d.blocks()
	}
	playScenes(t, map[string]scene{
		"it is killed": {func(d *world) {
			d.w.starts("t")
			d.w.dies()
			d.pass(2 * time.Minute)
		}, "w missed_heartbeats, " + lost},
		"it was killed a moment ago": {func(d *world) {
			d.w.starts("t")
			d.w.dies()
			d.pass(20 * time.Second)
		}, "no outcome yet"},
		"it was killed a moment ago, and is back under its name": {func(d *world) {
			d.w.starts("t")
			d.restarts()
			d.pass(20 * time.Second)
		}, "no outcome yet"},
		"it is killed, and another takes its place at once": {func(d *world) {
			d.w.starts("t")
			d.w.dies()
			d.clock.Advance(2 * time.Second)
			d.worker("next")
			d.pass(2 * time.Minute)
		}, lost},
		"it is frozen, or a task blocks gevent": {func(d *world) {
			d.w.starts("t")
			d.blocks()
			d.pass(10 * time.Minute)
			d.wantWorkers("meanwhile", "w unknown unresponsive")
			d.wantTasks("meanwhile", "t started | usual success")
		}, "w unresponsive"},
		"it is frozen with what it has prefetched": {func(d *world) {
			d.prefetches("t")
			d.blocks()
			d.pass(90 * time.Second)
		}, "w unresponsive"},
		"it is frozen, and then killed": {func(d *world) {
			d.w.starts("t")
			d.blocks()
			d.pass(2 * time.Minute)
			d.silent--
			d.pass(2 * time.Minute)
		}, "w unresponsive, w missed_heartbeats, " + lost},
		"its solo pool runs a long task": {func(d *world) {
			startsSoloTask(d)
			d.pass(40 * time.Minute)
			d.wantWorkers("meanwhile", "w unknown busy")
		}, ""},
		"its solo pool runs one while another worker is deployed": {func(d *world) {
			startsSoloTask(d)
			other := d.worker("other")
			d.pass(time.Minute)
			other.shutsDown()
			d.pass(3 * time.Minute)
		}, ""},
		"its solo pool holds up the queue": {func(d *world) {
			startsSoloTask(d)
			d.waiting = 3
			d.pass(7 * time.Minute)
			d.want("like any first run", d.findings(), "")
			d.pass(2 * time.Minute)
		}, "stalled mail"},
		"its solo pool is killed in a task": {func(d *world) {
			d.sends("t", "mail")
			startsSoloTask(d)
			d.pass(3 * time.Minute)
			d.silent--
			d.restarts()
			d.pass(time.Minute)
		}, "t pending overdue"},
		"it shuts down, and takes its time": {func(d *world) {
			d.w.starts("t")
			d.prefetches("held")
			d.w.shutsDown()
			d.worker("next")
			d.pass(4 * time.Minute)
			d.want("meanwhile", d.findings(), "no outcome yet")
			d.want("why", d.summary("held"), "Worker w has prefetched it, and is shutting down.")
			d.w.finishes("t")
		}, ""},
		"its shutdown does not end": {func(d *world) {
			d.w.starts("t")
			d.prefetches("held")
			d.w.shutsDown()
			d.worker("next")
			d.pass(6 * time.Minute)
		}, "stalled mail, no outcome yet"},
		"it is killed during its shutdown, and restarted": {func(d *world) {
			d.w.starts("t")
			d.prefetches("held")
			d.w.shutsDown()
			d.pass(10 * time.Second)
			d.restarts()
			d.pass(4 * time.Minute)
		}, lost + ", held received overdue"},
		"its cold shutdown aborts a task": {func(d *world) {
			d.w.starts("t")
			d.w.active--
			d.w.reports("cancelled", "t")
			d.w.shutsDown()
			d.pass(2 * time.Minute)
			d.want("why", d.summary("t"), "It is lost: its worker w aborted it.")
		}, "queue mail, " + lost}, // it was the only worker
		"it was killed before the server was restarted, and returns with an agent": {func(d *world) {
			d.w.starts("t")
			d.w.dies()
			d.pass(2 * time.Minute)
			d.stopServer(func() {})
			d.pass(time.Minute)
			d.boot("w", 99).beat(2)
			d.pass(2 * time.Minute)
			d.wantTasks("the gap came too late to hide its end", "t orphaned | usual success")
		}, "w missed_heartbeats, " + lost + ", t was lost on worker w"},
		"it was killed and restarted before the server was": {func(d *world) {
			d.w.starts("t")
			d.restarts()
			d.pass(2 * time.Minute)
			d.stopServer(func() {})
			d.pass(3 * time.Minute)
			d.wantTasks("the verdict stands", "t orphaned | usual success")
		}, lost},
	}, false, true)
}

func TestWhatBecomesOfAWaitingTask(t *testing.T) {
	playScenes(t, map[string]scene{
		"it vanishes":                          {func(d *world) { d.sends("t", "mail"); d.pass(2 * time.Minute) }, "t unknown in_gap alerts"},
		"it vanishes from RabbitMQ":            {func(d *world) { d.isRabbit = true; d.sends("t", "mail"); d.pass(2 * time.Minute) }, "t unknown in_gap alerts"},
		"it may wait in a backlog":             {func(d *world) { d.waiting = 9; d.sends("t", "mail"); d.pass(4 * time.Minute) }, ""},
		"its queue is not counted":             {func(d *world) { d.sends("t", "elsewhere"); d.pass(4 * time.Minute) }, ""},
		"a worker has it":                      {func(d *world) { d.prefetches("t"); d.pass(4 * time.Minute) }, ""},
		"a worker has what the broker has not": {func(d *world) { d.prefetches("t"); clear(d.reserved); d.pass(4 * time.Minute) }, ""},
		"it is not due": {func(d *world) {
			e := taskEvent("sent", "t", "producer")
			e.Queue, e.ETA = "mail", d.clock.Now().Add(time.Hour).Format(time.RFC3339)
			d.hear(e)
			d.pass(4 * time.Minute)
		}, ""},
		"its worker is killed and restarted": {func(d *world) {
			d.prefetches("t")
			d.restarts()
			d.waiting = 9
			d.pass(2 * time.Minute)
			d.want("why", d.summary("t"), "It is overdue: the worker that took it, w, has ended or lost its broker.")
		}, "t received overdue"},
		"it turns up again": {func(d *world) {
			d.prefetches("t")
			d.restarts()
			d.pass(2 * time.Minute)
			d.w.reports("received", "t")
			d.pass(2 * time.Minute)
		}, ""},
		"a deploy returns it to a backlog": {func(d *world) {
			d.prefetches("t")
			d.w.shutsDown()
			d.restarts()
			d.waiting, d.reserved = 1, map[string]bool{}
			d.pass(4 * time.Minute)
		}, ""},
		"the next attempt of Celery's retry vanishes": {func(d *world) {
			d.w.starts("t")
			d.w.active--
			d.w.reports("retried", "t")
			d.pass(2 * time.Minute)
			d.want("why", d.summary("t"), "Celery was going to retry it, and its next attempt was never seen starting.")
		}, "t unknown in_gap alerts"},
		"the broker loses it in an outage": {func(d *world) {
			d.prefetches("t")
			d.gap(10*time.Second, func() { clear(d.reserved) })
			d.pass(2 * time.Minute)
		}, "t unknown in_gap alerts"},
		"its worker drops it in an outage": {func(d *world) {
			d.prefetches("t")
			d.gap(10*time.Second, func() {})
			d.pass(2 * time.Minute)
		}, "t received overdue"},
		"it runs while the server is stopped": {func(d *world) {
			d.prefetches("t")
			d.stopServer(func() { clear(d.reserved) })
			d.pass(2 * time.Minute)
		}, "t unknown in_gap"},
		"its worker keeps it while the server is stopped": {func(d *world) {
			d.prefetches("t")
			d.stopServer(func() {})
			d.pass(4 * time.Minute)
		}, ""},
		"a user purges it": {func(d *world) {
			d.sends("t", "mail")
			d.exec(`INSERT INTO commands (id, project_no, agent_no, action, target_type, payload, status, issued_at, timeout_at, completed_at)
				SELECT randomblob(16), 1, min(agent_no), 'purge_queue', 'queue', '{"queue":"mail"}', 'completed', ?1, ?1, ?1 FROM agents`, d.clock.Now())
			d.pass(2 * time.Minute)
		}, "t unknown"},
		"a worker without events runs it": {func(d *world) {
			d.sends("t", "mail")
			d.isAsked = false
			d.worker("mute").processed++
			d.pass(2 * time.Minute)
		}, "t unknown"},
	}, false, true)
}

func TestWhatWorkersAnswer(t *testing.T) {
	playScenes(t, map[string]scene{
		"a queue has no consumer": {func(d *world) {
			d.queues, d.waiting = `[{"name":"other"}]`, 3
			d.pass(90 * time.Second)
		}, "queue mail"},
		"its last consumer was cancelled": {func(d *world) {
			d.queues, d.waiting = `[]`, 3
			d.pass(90 * time.Second)
		}, "queue mail"},
		"a new process has not answered": {func(d *world) {
			d.queues = `[{"name":"other"}]`
			d.pass(10 * time.Second)
			d.isAsked, d.waiting = false, 3
			d.restarts()
			d.pass(3 * time.Minute)
		}, ""},
		"a busy worker has ignored a task": {func(d *world) {
			d.w.starts("long")
			d.w.ignores("t")
			d.running = []string{"long"}
			d.pass(2 * time.Minute)
		}, "t unknown not_active"},
		"an answer cannot be read": {func(d *world) {
			d.w.starts("t")
			d.running = []string{""}
			d.pass(2 * time.Minute)
		}, ""},
		"it was restarted in a gap, under the same pid": {func(d *world) {
			d.w.starts("t")
			d.running = []string{"t"}
			d.pass(20 * time.Second)
			d.stopServer(func() { d.uptime, d.running = 5, nil })
			d.pass(2 * time.Minute)
		}, "t unknown cut_off_in_gap"},
		"a rate limit holds a task back": {func(d *world) {
			e := taskEvent("received", "t", "w")
			e.Name = "slow"
			d.hear(e)
			d.reserved["t"] = true
			d.gap(10*time.Second, func() {})
			d.pass(10 * time.Minute)
		}, ""},
	}, true)
}

func TestAnAnswerWithoutNewsWritesNothing(t *testing.T) {
	d := newWorld(t, true)
	d.want("stored", d.text(`SELECT concat_ws(' ', queues, concurrency, report ->> 'pool', report LIKE '%hunter2%') FROM workers`), `["mail"] 2 prefork 0`)
	d.exec(`UPDATE workers SET concurrency = 99`)
	d.running, d.uptime = []string{"other"}, d.uptime+30
	d.pass(time.Minute)
	d.want("afterwards", d.text(`SELECT CAST(concurrency AS TEXT) FROM workers`), "99")
}

func TestAWorkerThatNeverAnswersIsNamedAsSuch(t *testing.T) {
	d := newWorld(t, false)
	d.router.Answered(1, &ingest.RollCall{AskedAt: d.clock.Now()})
	d.run(2 * time.Second)
	if problem := d.text(`SELECT problem FROM event_streams`); !strings.HasPrefix(problem, "1 worker does not answer") {
		t.Errorf("the problem is %q", problem)
	}
	d.wantWorkers("its silence on that channel", "w online")
}

func TestWithOnlyAnAgentTheTasksOfADeadWorkerAreOverdue(t *testing.T) {
	t.Parallel()
	for end, want := range map[agent.EndReason]string{agent.EndConnectionLost: "held", agent.EndShutdown: ""} {
		t.Run(string(end), func(t *testing.T) {
			g := newFleetRig(t)
			w, p := watch.NewWaitingWatch(g.db, g.clock, g.backlog, g.router), g.celery("w", 1)
			for _, kind := range []string{"task.received", "task.started", "task.succeeded"} {
				p.says("celery", kind, "earlier", "w")
			}
			p.says("celery", "task.received", "held", "")
			p.end(end)
			g.pass(2*time.Minute, g.celery("w", 2))
			testkit.NoError(t, w.Check(t.Context()))
			g.want("overdue", g.text(`SELECT task_id FROM tasks WHERE lost_reason = 'overdue'`), want)
		})
	}
}
