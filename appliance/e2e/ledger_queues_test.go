package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// A celeryApp has the queue "celery" on a connected Redis. Its workers report through Celery's events, or through an agent.
type celeryApp struct {
	*ledger
	broker  *appliancetest.CeleryBroker
	agent   *appliancetest.Minted // nil: by events
	workers []*celeryProcess      // those that send heartbeats
	lastPID int64
	w       *celeryProcess // the first worker, w1@vm
}

type celeryProcess struct {
	app       *celeryApp
	name      string
	pid       int64
	startedAt time.Time
	ws        *agentclient.WS
	active    map[string]bool
	processed int
	isSolo    bool
}

func byEvents(stage func(*celeryApp)) func(*testing.T) *ledger { return onCelery(false, stage) }
func byAgent(stage func(*celeryApp)) func(*testing.T) *ledger  { return onCelery(true, stage) }

func onCelery(hasAgent bool, stage func(*celeryApp)) func(*testing.T) *ledger {
	return func(t *testing.T) *ledger {
		a := &celeryApp{ledger: newLedger(t)}
		a.broker = a.ListenToCelery()
		a.broker.HasQueue.Store(true)
		a.advance = a.advanceAndCatchUp
		a.awaitStreamInSteps("listening")
		if hasAgent {
			a.agent = a.Mint("web")
			a.Do("POST", "/projects/default/brokers", `{"events":false}`, http.StatusOK, nil)
			a.awaitStreamInSteps("off")
		}
		a.repeat = func() {
			for _, w := range a.workers {
				w.beat()
			}
		}
		a.w = a.startWorker("w1@vm")
		a.work(3 * time.Minute) // a worker that dies sooner counts towards a crash loop
		stage(a)
		return a.ledger
	}
}

func (a *celeryApp) awaitStreamInSteps(state string) {
	a.Pump(ledgerStep, "the stream is "+state, func(wait <-chan time.Time) bool {
		<-wait
		return a.Count(`SELECT count(*) FROM event_streams WHERE state = ?`, state) == 1
	})
}

// advanceAndCatchUp returns when the server has read the events that were published before. A subscription that began during
// the step confirms that only in the next one, so the wait may end without it.
func (a *celeryApp) advanceAndCatchUp(d time.Duration) {
	a.Clock.Advance(d)
	hasCaughtUp := func() bool {
		return a.Count(`SELECT count(*) FROM event_streams WHERE state = 'listening' AND since < ?1 AND coalesce(heard_until, 0) < ?1`,
			a.Now().UnixMicro()) == 0
	}
	testkit.Within(15*time.Second, func() bool {
		if !hasCaughtUp() {
			a.Do("PATCH", "/projects/default", `{"name":"Default"}`, http.StatusOK, nil) // the progress is stored with the next write
		}
		return hasCaughtUp()
	})
}

func (a *celeryApp) startWorker(name string) *celeryProcess {
	a.lastPID++
	w := &celeryProcess{app: a, name: name, pid: a.lastPID, startedAt: a.Now(), active: map[string]bool{}}
	if a.agent == nil {
		w.publish("worker-online", fields{"freq": ledgerStep.Seconds()})
	}
	w.connect()
	a.workers = append(a.workers, w)
	w.beat()
	return w
}

// work lets the newest worker finish a task in every step.
func (a *celeryApp) work(d time.Duration) {
	for ; d > 0; d -= ledgerStep {
		a.workers[len(a.workers)-1].succeed("mail.send", 1)
		a.wait(ledgerStep)
	}
}

func (w *celeryProcess) connect() {
	if a := w.app; a.agent != nil {
		w.ws = dial(a.t, a.With(a.agent, func(c *agentclient.Config) { c.WorkerID, c.WorkerPID = fmt.Sprint("celery-", w.pid), &w.pid }))
	}
}

func (w *celeryProcess) publish(kind string, event fields) {
	event["pid"] = w.pid
	if !w.app.broker.IsDown.Load() {
		w.app.broker.Publish(w.name, kind, event)
	}
}

func (w *celeryProcess) beat() {
	a := w.app
	if a.agent == nil {
		w.publish("worker-heartbeat", fields{"freq": ledgerStep.Seconds(), "active": len(w.active), "processed": w.processed})
		return
	}
	health := fields{"celery.broker_type": "redis"}
	if !a.broker.IsDown.Load() && (!w.isSolo || len(w.active) == 0) { // the agent asks its worker through the broker
		active := []fields{}
		for id := range w.active {
			active = append(active, fields{"id": id})
		}
		health["celery.worker_details"] = ledgerJSON(fields{w.name: fields{"active": active, "active_queues": []string{"celery"},
			"stats": fields{"pid": w.pid, "uptime": int(a.Now().Sub(w.startedAt).Seconds())}}})
	}
	w.ws.Deadline(time.Now().Add(appliancetest.Wait))
	must(a.t, w.ws.SendJSON(agentwire.TypeHeartbeat, batchID(), ledgerJSON(fields{"adapter_health": health})))
	w.send(nil)
}

// send waits for the acknowledgement of a batch. Meanwhile it tells the server that the tasks it asks about are running.
func (w *celeryProcess) send(events []agentclient.Event) {
	t := w.app.t
	w.ws.Deadline(time.Now().Add(appliancetest.Wait))
	must(t, w.ws.Send(agentwire.TypeEventBatch, batchID(), agentclient.AppendEventBatch(nil, events)))
	for {
		f, err := w.ws.Receive()
		must(t, err)
		if f.Type == agentwire.TypeEventBatchAck {
			f.Release()
			return
		}
		c, err := agentclient.ReadCommand(&f)
		must(t, err)
		must(t, w.ws.SendJSON(agentwire.TypeCommandResult, c.ID, agentclient.ResultPayload(true, `{"engine_state":"started"}`, "")))
	}
}

func ledgerJSON(v any) string { return string(testkit.Must(json.Marshal(v))) }

// report sends events of one task, such as "received" and "started".
func (w *celeryProcess) report(id, name string, more fields, kinds ...string) {
	a := w.app
	var batch []agentclient.Event
	for _, kind := range kinds {
		event := fields{"queue": "celery"}
		switch kind {
		case "received":
			maps.Copy(event, more)
		case "started":
			w.active[id] = true
			w.processed++
		case "succeeded":
			event["runtime"], event["runtime_ms"] = 0.3, 300
			maps.Copy(event, more)
			delete(w.active, id)
		default:
			event["exception"] = "ConnectionError('refused')"
			delete(w.active, id)
		}
		if a.agent == nil {
			event["uuid"], event["name"] = id, name
			w.publish("task-"+kind, event)
			continue
		}
		event["task_name"], event["worker"] = name, w.name
		event["parent_task_id"], event["root_task_id"], event["reason"] = event["parent_id"], event["root_id"], event["exception"]
		batch = append(batch, a.event("celery", "task."+kind, id, ledgerJSON(event)))
	}
	if a.agent != nil {
		w.send(batch)
	}
}

func (w *celeryProcess) succeed(name string, n int) { w.run(name, n, "succeeded") }
func (w *celeryProcess) fail(name string, n int)    { w.run(name, n, "failed") }

func (w *celeryProcess) run(name string, n int, end string) {
	for range n {
		w.report(uuid.NewString(), name, nil, "received", "started", end)
	}
}

// freeze ends its heartbeats, and leaves its connection open.
func (w *celeryProcess) freeze() {
	w.app.workers = slices.DeleteFunc(w.app.workers, func(other *celeryProcess) bool { return other == w })
}

func (w *celeryProcess) kill() {
	w.freeze()
	if w.ws != nil {
		w.app.Abort(w.ws)
	}
}

func (w *celeryProcess) shutDown() {
	w.freeze()
	if w.ws != nil {
		w.app.Disconnect(w.ws)
		return
	}
	w.publish("worker-offline", fields{})
}

func (a *celeryApp) failuresPileUp() {
	a.note("a step of a chain fails")
	a.w.report("reserve", "shop.reserve", nil, "received", "started", "succeeded")
	a.w.report("charge", "shop.charge", fields{"parent_id": "reserve", "root_id": "reserve"}, "received", "started", "failed")
	a.work(3 * time.Minute)
	a.note("five unrelated tasks fail")
	for _, name := range strings.Fields("a b c d e") {
		a.w.fail("app."+name, 1)
		a.work(ledgerStep)
	}
	a.work(3 * time.Minute)
	a.note("one task fails 400 times in 40 seconds")
	a.failsOften("shop.sync", 400)
	a.work(5 * time.Minute)
	a.note("that task succeeds again")
	a.w.succeed("shop.sync", 5)
	a.work(7 * time.Minute)
}

func (a *celeryApp) failsOften(name string, n int) {
	for ; n > 0; n -= 100 {
		a.w.fail(name, 100)
		a.work(ledgerStep)
	}
}

func (a *celeryApp) flakyTaskFailsWholly() {
	a.note("three of 100 runs fail")
	a.w.fail("shop.sync", 3)
	a.w.succeed("shop.sync", 97)
	a.work(3 * time.Minute)
	a.note("500 fail in 50 seconds")
	a.failsOften("shop.sync", 500)
	a.work(5 * time.Minute)
	a.note("it succeeds again")
	a.w.succeed("shop.sync", 200)
	a.work(7 * time.Minute)
}

func (a *celeryApp) workerHangs() {
	a.note("the only worker hangs in a task, and 30 wait")
	a.w.report("hung", "mail.send", nil, "received", "started")
	a.broker.Depth.Store(30)
	a.wait(12 * time.Minute)
	a.note("the task ends, and the queue drains")
	a.w.report("hung", "mail.send", nil, "succeeded")
	a.broker.Depth.Store(0)
	a.work(3 * time.Minute)
}

func (a *celeryApp) taskKillsItsChild() {
	a.note("a task is delivered again every 10 seconds")
	for range 18 {
		a.w.report("poison", "image.resize", nil, "received", "started")
		a.work(ledgerStep)
	}
	a.note("it succeeds")
	a.w.report("poison", "image.resize", nil, "succeeded")
	a.work(3 * time.Minute)
}

func (a *celeryApp) countdownRunsThrice() {
	eta := fields{"eta": a.Now().Add(3 * time.Minute).Format(time.RFC3339)}
	for range 3 { // the visibility timeout is a minute
		a.w.report("later", "mail.remind", eta, "received")
		a.work(time.Minute)
	}
	a.note("a task that was delivered three times comes due")
	for range 3 {
		a.w.report("later", "mail.remind", nil, "started", "succeeded")
		a.work(ledgerStep)
	}
	a.work(5 * time.Minute)
}

func (a *celeryApp) beatDies() {
	if a.agent == nil {
		a.note("beat dies, so no more tasks come")
		a.wait(15 * time.Minute)
		return
	}
	start := func() *beatProcess {
		beat := startBeat(a.t, a.Server, a.agent, uuid.NewString())
		beat.report(beatRow("report", fmt.Sprintf(`,"expression":"3600","next_run_at":%q`, a.Now().Add(time.Minute).Format(time.RFC3339))))
		return beat
	}
	a.Abort(start().ws)
	a.note("beat dies a minute before a run")
	a.wait(15 * time.Minute)
}

func (a *celeryApp) queueHasNoConsumer() {
	a.w.shutDown()
	a.note("the last worker is shut down, and 30 tasks wait")
	a.broker.Depth.Store(30)
	a.wait(10 * time.Minute)
	a.note("a worker starts")
	a.startWorker("w2@vm")
	a.broker.Depth.Store(0)
	a.work(3 * time.Minute)
}

func (a *celeryApp) deployLeavesNoWorker() {
	a.w.shutDown()
	a.note("the last worker is shut down, and the queue is empty")
	a.wait(10 * time.Minute)
	a.note("a worker starts")
	a.startWorker("w2@vm")
	a.work(3 * time.Minute)
}

func (a *celeryApp) brokerAwayFor(d time.Duration) {
	a.note("Redis goes down")
	a.broker.IsDown.Store(true)
	a.wait(d)
	a.note("it is back")
	a.broker.IsDown.Store(false)
	a.wait(3 * ledgerStep)
	a.work(3 * time.Minute)
}

func (a *celeryApp) brokerIsDown()   { a.brokerAwayFor(5 * time.Minute) }
func (a *celeryApp) brokerRestarts() { a.brokerAwayFor(20 * time.Second) }

func (a *celeryApp) workerIsKilled() {
	a.startWorker("w2@vm")
	a.w.report("cut", "shop.export", nil, "received", "started")
	a.work(11 * time.Minute) // a younger worker would count as its replacement
	a.note("one of two workers is killed in a task")
	a.w.kill()
	a.work(5 * time.Minute)
	a.note("it starts again")
	a.startWorker(a.w.name)
	a.work(5 * time.Minute)
}

func (a *celeryApp) workerFreezes() {
	a.note("the only worker freezes")
	a.w.freeze()
	a.wait(5 * time.Minute)
	a.note("it continues")
	a.w.connect()
	a.workers = append(a.workers, a.w)
	a.work(3 * time.Minute)
}

func (a *celeryApp) deploysCleanly() {
	a.note("a new worker starts 20 seconds after the old one's shutdown")
	a.w.shutDown()
	a.wait(20 * time.Second)
	a.startWorker("w2@vm")
	a.work(5 * time.Minute)
}

func (a *celeryApp) shutsDownSlowly() {
	a.note("a replaced worker takes ten minutes to finish its task")
	a.w.report("long", "shop.export", nil, "received", "started")
	a.startWorker("w2@vm")
	if a.agent == nil { // Celery says goodbye first, and an agent last
		a.w.shutDown()
	}
	a.work(10 * time.Minute)
	a.w.report("long", "shop.export", nil, "succeeded")
	if a.agent != nil {
		a.w.shutDown()
	}
	a.work(3 * time.Minute)
}

func (a *celeryApp) runsALongTask() {
	a.note("a task runs for 20 minutes beside others")
	a.w.report("long", "shop.export", nil, "received", "started")
	a.work(20 * time.Minute)
	a.w.report("long", "shop.export", nil, "succeeded")
	a.work(time.Minute)
}

// runsALongTaskInASoloPool needs an agent: by events, the broker would have to show the message that the worker holds.
func (a *celeryApp) runsALongTaskInASoloPool() {
	a.note("a task occupies a solo pool for ten minutes")
	a.w.isSolo = true
	a.w.report("long", "shop.export", nil, "received", "started")
	a.wait(10 * time.Minute)
	a.note("it succeeds")
	a.w.report("long", "shop.export", nil, "succeeded")
	a.work(3 * time.Minute)
}

func (a *celeryApp) backlogDrains() {
	a.note("600 tasks arrive at once, and take 20 minutes")
	for depth := int64(600); depth >= 0; depth -= 5 {
		a.broker.Depth.Store(depth)
		a.w.succeed("mail.send", 5)
		a.wait(ledgerStep)
	}
}

func (a *celeryApp) autoretriesSucceed() {
	a.note("for 12 minutes, each task succeeds at its second attempt")
	for range 72 {
		id := uuid.NewString()
		a.w.report(id, "shop.charge", nil, "received", "started", "retried")
		a.wait(ledgerStep)
		a.w.report(id, "shop.charge", fields{"retries": 1}, "received", "started", "succeeded")
	}
	a.work(time.Minute)
}

func (a *celeryApp) serverRestarts() {
	a.note("Signalbox is stopped for 20 seconds")
	a.whileDown(func() { a.Clock.Advance(20 * time.Second) })
	if a.agent == nil {
		a.Eventually("the subscription", func() bool {
			return a.Count(`SELECT count(*) FROM event_streams WHERE state = 'listening' AND since >= ?`, a.Now().UnixMicro()) == 1
		})
	}
	a.w.connect()
	a.work(5 * time.Minute)
}
