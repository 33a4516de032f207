package tasktest_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/agent/task/watch"
	"signalbox/store"
)

const alertGrace = time.Minute

// fleetRig is an ingestRig whose agent has several processes.
type fleetRig struct {
	*ingestRig
	dir     *agent.Directory
	watch   *watch.OutageWatch
	alerts  []string
	outages []string // as of the last check
	serial  int
}

func newFleetRig(t *testing.T) *fleetRig {
	t.Parallel()
	g := &fleetRig{ingestRig: newIngestRig(t)}
	g.dir = agent.NewDirectory(g.db, access.SecretSet{}, nil, g.hub, agent.DirectoryOptions{OfflineTimeout: 30 * time.Second})
	g.watch = watch.NewOutageWatch(g.db, g.clock, alertGrace, g.backlog)
	return g
}

// check runs the watch, and notes the outages that it has newly confirmed.
func (g *fleetRig) check() {
	t := g.t.(*testing.T)
	must[int](t)(g.watch.Check(t.Context()))
	var outages []string
	err := g.db.View(t.Context(), func(tx store.Reader) (err error) {
		outages, err = store.Column[string](tx, `SELECT name || ' ' || offline_reason FROM workers WHERE offline_notified
			UNION ALL SELECT 'queue ' || name FROM queues WHERE unserved_notified`)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, outage := range outages {
		if !slices.Contains(g.outages, outage) {
			g.alerts = append(g.alerts, outage)
		}
	}
	g.outages = outages
}

// process is one connection of the agent.
type process struct {
	g           *fleetRig
	peer        agent.Peer
	hello       agent.Hello
	connectedAt time.Time
	heartbeat   string // its latest
}

func (g *fleetRig) start(pid int) *process {
	g.serial++
	p := &process{g: g, peer: g.peer, heartbeat: `{}`}
	p.peer.Worker = fmt.Sprint("slot-", g.serial)
	p.hello = agent.Hello{WorkerID: p.peer.Worker, WorkerPID: &pid, WorkerStartedAt: new(g.clock.Now())}
	p.connect()
	return p
}

// celery starts a worker that consumes the queue mail.
func (g *fleetRig) celery(name string, pid int) *process {
	p := g.start(pid)
	p.reports(ownDetails(name, pid))
	return p
}

func ownDetails(name string, pid int) string {
	return fmt.Sprintf(`{%q:{"stats":{"pid":%d},"active":[],"active_queues":["mail"]}}`, name, pid)
}

func (p *process) connect() {
	p.connectedAt = must[time.Time](p.g.t.(*testing.T))(p.g.dir.MarkOnline(p.g.t.Context(), p.peer, p.hello))
}

func (p *process) end(why agent.EndReason) {
	if err := p.g.dir.WorkerOffline(p.g.t.Context(), p.peer, false, p.connectedAt, why); err != nil {
		p.g.t.Fatal(err)
	}
}

func (p *process) send(f agent.Frame) {
	p.g.t.Helper()
	if o := p.g.router.Dispatch(p.g.t.Context(), p.peer, []agent.Frame{f})[0]; o.Verdict != agent.Durable {
		p.g.t.Fatalf("%+v", o)
	}
}

func (p *process) reports(details string) {
	p.heartbeat = fmt.Sprintf(`{"last_flush_at":%q,"adapter_health":{"celery.broker_type":"redis","celery.worker_details":%q}}`,
		p.g.clock.Now().Format(time.RFC3339Nano), details)
	p.beat()
}

func (p *process) beat() { p.send(frame(p.g.t, task.FrameHeartbeat, "hb", p.heartbeat)) }

// says sends an event that is dated now.
func (p *process) says(engine, kind, taskID, worker string) {
	e := event(kind, taskID, p.g.clock.Now().Sub(ingestStart), `{"worker":"`+worker+`"}`)
	p.send(batch(p.g.t, strings.Replace(e, `"celery"`, `"`+engine+`"`, 1)))
}

// pass lets time go by with the server's background work, while the given processes send heartbeats.
func (g *fleetRig) pass(d time.Duration, alive ...*process) {
	t := g.t.(*testing.T)
	for ; d > 0; d -= 10 * time.Second {
		g.clock.Advance(10 * time.Second)
		for _, p := range alive {
			p.beat()
		}
		must[int](t)(g.dir.SweepSlots(t.Context()))
		must[int](t)(g.records.SweepWorkers(t.Context()))
		g.check()
	}
}

func (g *fleetRig) restartServer() {
	must[int](g.t.(*testing.T))(g.dir.ResetWorkers(g.t.Context()))
	g.watch = watch.NewOutageWatch(g.db, g.clock, alertGrace, g.backlog)
}

func (g *fleetRig) wantStates(when, want string) {
	g.t.Helper()
	g.want(when, g.text(`SELECT concat_ws(' ', name, state, offline_reason, iif(slot_no IS NULL, 'unbound', NULL)) FROM workers ORDER BY name`), want)
}

// wantAlerts checks those since the last call.
func (g *fleetRig) wantAlerts(when, want string) {
	g.t.Helper()
	g.want(when, strings.Join(g.alerts, ", "), want)
	g.alerts = nil
}

func TestWorkerFollowsItsConnection(t *testing.T) {
	g := newFleetRig(t)
	killed, stopped, paused, other := g.celery("killed", 1), g.celery("stopped", 1), g.celery("paused", 1), g.celery("other", 1)
	killed.end(agent.EndConnectionLost)
	stopped.end(agent.EndShutdown)
	g.wantStates("at once", "killed offline connection_lost | other online | paused online | stopped offline shutdown")
	g.pass(50*time.Second, other)
	g.wantStates("without heartbeats", "killed offline connection_lost | other online | paused offline missed_heartbeats | stopped offline shutdown")
	g.wantAlerts("within the grace", "")
	g.pass(2*time.Minute, other)
	g.wantAlerts("after the grace", "killed connection_lost, paused missed_heartbeats")
	paused.send(batch(t))
	g.wantStates("resumed", "killed offline connection_lost | other online | paused online | stopped offline shutdown")
	g.pass(2*time.Minute, other)
	g.wantAlerts("the second outage", "paused missed_heartbeats")
}

func TestOthersDoNotReviveAWorker(t *testing.T) {
	g := newFleetRig(t)
	dead, other, web := g.celery("dead", 1), g.celery("other", 1), g.start(1)
	dead.says("celery", "task.started", "t", "dead")
	dead.end(agent.EndConnectionLost)
	const want = "dead offline connection_lost | other online"
	for _, late := range []time.Duration{10 * time.Second, 6 * time.Minute} {
		g.pass(late, other, web)
		other.says("celery", "task.succeeded", "t", "dead")
		web.reports(`{"dead":{"stats":{"pid":1}}}`)
		g.wantStates(fmt.Sprint("a copy and a cached list after ", late), want)
		heir := g.start(1)
		heir.send(frame(t, task.FrameHeartbeat, "hb", dead.heartbeat))
		g.wantStates(fmt.Sprint("an inherited heartbeat after ", late), want)
	}
	g.pass(10*time.Second, other)
	other.says("celery", "task.started", "new", "dead")
	g.wantStates("it runs again without an agent", "dead online unbound | other online")
}

func TestWhichHeartbeatBinds(t *testing.T) {
	asWeb := func(version string) func(*process) {
		return func(p *process) {
			p.hello.WorkerRole, p.hello.AgentVersion = "web", version
			p.connect()
		}
	}
	for name, c := range map[string]struct {
		change        func(*process)
		details, want string
	}{
		"its own":         {nil, ownDetails("w", 7), "w online"},
		"another pid":     {nil, ownDetails("w", 8), "w online unbound"},
		"stats only":      {nil, `{"w":{"stats":{"pid":7}}}`, "w online unbound"},
		"one pid twice":   {nil, `{"v":{"stats":{"pid":7},"active":[]},"w":{"stats":{"pid":7},"active":[]}}`, "v online unbound | w online unbound"},
		"under Django":    {asWeb("1.13.0"), ownDetails("w", 7), "w online"},
		"web process":     {asWeb("1.13.0"), `{"w":{"stats":{"pid":7}}}`, "w online unbound"},
		"old web process": {asWeb("1.7.0"), ownDetails("w", 7), "w online unbound"},
		"long-poll":       {func(p *process) { p.peer.Transport, p.peer.Worker = agent.LongPoll, "" }, ownDetails("w", 7), "w online unbound"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newFleetRig(t)
			p := g.start(7)
			if c.change != nil {
				c.change(p)
			}
			p.reports(c.details)
			g.wantStates("states", c.want)
		})
	}
}

func TestRollingRestartUnderOneName(t *testing.T) {
	g := newFleetRig(t)
	old, next := g.celery("w", 1), g.celery("w", 2)
	old.beat()
	old.end(agent.EndShutdown)
	g.want("the newer process counts", g.text(`SELECT state || ' ' || pid FROM workers`), "online 2")
	next.end(agent.EndShutdown)
	next.peer.Transport, next.peer.Worker = agent.LongPoll, ""
	next.reports(ownDetails("w", 3))
	g.wantStates("back over long-poll", "w online unbound")
	g.pass(6 * time.Minute)
	g.wantStates("last seen long ago", "w unknown unbound")
}

func TestRQWorkerIsBoundByItsJobs(t *testing.T) {
	t.Run("rows", func(t *testing.T) { bindRQWorkers(t, func(*ingestRig) {}) })
	t.Run("packed", func(t *testing.T) { bindRQWorkers(t, (*ingestRig).packAll) })
}

func bindRQWorkers(t *testing.T, meanwhile func(*ingestRig)) {
	g := newFleetRig(t)
	first := g.start(1)
	first.says("rq", "task.started", "job", "first")
	g.pass(6*time.Minute, first)
	g.wantStates("idle", "first online")
	beside := g.start(2)
	g.pass(10*time.Second, first, beside)
	first.end(agent.EndConnectionLost)
	beside.says("rq", "task.started", "inherited", "first")
	g.pass(10*time.Second, beside)
	meanwhile(g.ingestRig)
	second := g.start(3)
	second.says("rq", "task.started", "job", "first") // requeued, with the name of its former worker
	g.wantStates("starts that prove nothing", "first offline connection_lost")
	g.pass(2*time.Minute, second)
	g.wantAlerts("no worker has taken its place", "first connection_lost")
	second.says("rq", "task.started", "fresh", "second")
	second.end(agent.EndShutdown)
	g.wantStates("bound in turn", "first offline connection_lost | second offline shutdown")
}

func TestRQWorkerIsReplacedOnlyByAWorkerOfItsQueues(t *testing.T) {
	for name, c := range map[string]struct {
		queues []string // of the new process's jobs
		alerts string
	}{
		"a process that runs no job": {nil, "old connection_lost"},
		"a worker of another queue":  {[]string{"reports"}, "old connection_lost"},
		"a worker of one of the two": {[]string{"mail"}, "old connection_lost"},
		"a worker of both":           {[]string{"high", "reports", "mail", "high"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := newFleetRig(t)
			run := func(pid int, worker string, queues ...string) *process {
				p := g.start(pid)
				var starts []string
				for i, queue := range queues {
					e := event("task.started", fmt.Sprint(worker, i), g.clock.Now().Sub(ingestStart), fmt.Sprintf(`{"worker":%q,"queue":%q}`, worker, queue))
					starts = append(starts, strings.Replace(e, `"celery"`, `"rq"`, 1))
				}
				p.send(batch(t, starts...))
				return p
			}
			old := run(1, "old", "mail", "high")
			g.pass(10*time.Second, old)
			old.end(agent.EndConnectionLost)
			g.pass(10 * time.Second)
			g.pass(2*time.Minute, run(2, "new", c.queues...))
			g.wantAlerts("after the grace", c.alerts)
		})
	}
}

func TestAlertsWaitOutRestarts(t *testing.T) {
	g := newFleetRig(t)
	g.pass(alertGrace)
	same, renamed, gone := g.celery("same", 1), g.celery("pod-1", 2), g.celery("pod-2", 3)
	g.pass(10*time.Second, same, renamed, gone)
	for _, p := range []*process{same, gone, renamed} {
		g.clock.Advance(time.Second)
		p.end(agent.EndConnectionLost)
	}
	g.pass(30 * time.Second)
	same, renamed = g.celery("same", 4), g.celery("pod-3", 5)
	g.pass(2*time.Minute, same, renamed)
	g.wantAlerts("three died and two came back", "pod-2 connection_lost")

	same.end(agent.EndServerRestart) // the other connection is not closed, as after a crash
	g.clock.Advance(time.Hour)
	g.restartServer()
	g.pass(40 * time.Second)
	g.want("waiting for them", g.text(`SELECT DISTINCT state FROM workers WHERE name IN ('same', 'pod-3')`), "unknown")
	same.connect()
	g.pass(2*time.Minute, same)
	g.wantAlerts("one did not reconnect", "pod-3 not_reconnected")

	same.end(agent.EndShutdown)
	g.exec(`UPDATE agents SET state = 'offline', offline_since = 1`)
	g.pass(2 * time.Minute)
	g.wantAlerts("the last worker was shut down", "queue mail")
	g.restartServer()
	g.pass(3 * time.Minute)
	g.wantAlerts("the same outage after a restart", "")
	same = g.celery("same", 6)
	g.pass(10*time.Second, same)
	same.end(agent.EndShutdown)
	g.pass(2 * time.Minute)
	g.wantAlerts("the next outage", "queue mail")
}

func TestAdvice(t *testing.T) {
	const safe = `"task_acks_late":true,"task_reject_on_worker_lost":true,"task_time_limit":60`
	for name, c := range map[string]struct{ conf, pool, want string }{
		"nothing reported": {``, ``, ""},
		"no module":        {``, ``, "no_module"},
		"defaults":         {`"task_acks_late":false,"task_time_limit":null,"accept_content":["json"]`, ``, "early_ack no_time_limit"},
		"safe":             {safe, `"max-concurrency":8`, ""},
		"--time-limit":     {`"task_time_limit":null`, `"timeouts":[0,30]`, ""},
		"pickle":           {`"accept_content":["json","pickle"]`, ``, "pickle"},
		"late ack":         {`"task_acks_late":true,"task_reject_on_worker_lost":null`, `"max-concurrency":2`, "no_requeue prefetch"},
		"soft limit":       {safe + `,"task_soft_time_limit":60`, ``, "soft_limit_too_late"},
		"solo":             {`"task_time_limit":null`, `"implementation":"celery.concurrency.solo:TaskPool"`, "rigid_pool"},
		"other types":      {`"task_acks_late":[1],"accept_content":[{}],"task_time_limit":"soon"`, `"timeouts":"none"`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := newFleetRig(t)
			g.cmds.report = func(tx *store.Tx, r *task.WorkerReport) error {
				_, err := tx.Exec(`UPDATE workers SET report = ?`, string(must[[]byte](t)(json.Marshal(r))))
				return err
			}
			g.start(1).reports(fmt.Sprintf(`{"w":{"active":[],"registered":[],"conf":{%s},"stats":{"uptime":1,"prefetch_count":8,`+
				`"signalbox_celery":%s,"pool":{%s}}}}`, c.conf, map[bool]string{false: `"1.0"`, true: "null"}[c.want == "no_module"], c.pool))
			listed := must[[]task.Worker](t)(g.records.ListWorkers(t.Context(), 1, records.FleetQuery{Limit: 1}))
			w := must[task.Worker](t)(g.records.GetWorker(t.Context(), 1, listed[0].ID))
			var codes []string
			for _, a := range w.Advice() {
				codes = append(codes, a.Code)
			}
			g.want("advice", strings.Join(codes, " "), c.want)
		})
	}
}

// BenchmarkUnservedQueues reports how much more 1,000 workers with 1,000 queues cost than 250 with 250: 4 is linear, 16 quadratic.
func BenchmarkUnservedQueues(b *testing.B) {
	fleetOf := func(n int) *ingestRig {
		g := newIngestRig(b)
		const numbers = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1) `
		g.exec(`UPDATE agents SET state = 'online'`)
		g.exec(numbers+`INSERT INTO workers (id, project_no, engine, name, queues, state, created_at, updated_at)
			SELECT randomblob(16), 1, 'celery', 'w' || i, json_array('q' || i), 'online', ?2, ?2 FROM n`, n, ingestStart)
		g.exec(numbers+`INSERT INTO queues (id, project_no, engine, name, last_seen_at, created_at)
			SELECT randomblob(16), 1, 'celery', 'q' || i, ?2, ?2 FROM n`, n, ingestStart)
		return g
	}
	var spent [2]time.Duration
	fleets := [2]*ingestRig{fleetOf(250), fleetOf(1000)}
	for b.Loop() {
		for i, g := range fleets {
			start := time.Now()
			if err := g.db.View(b.Context(), func(tx store.Reader) error { _, err := watch.UnservedQueues(tx, 1, nil); return err }); err != nil {
				b.Fatal(err)
			}
			spent[i] += time.Since(start)
		}
	}
	b.ReportMetric(spent[1].Seconds()*1000/float64(b.N), "ms/1000x1000")
	b.ReportMetric(float64(spent[1])/float64(spent[0]), "large/small")
}
