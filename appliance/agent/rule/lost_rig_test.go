package rule

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// celery plays worker processes, their agents and their result backend.
type celery struct {
	*rig
	workers []*workerProcess
	backend object // the response to reconcile_task; nil: none comes
	asked   int
	retries []command.Command
}

type workerProcess struct {
	name, slot string
	bootedAt   time.Time
	active     []object
	registered []string
	acksLate   bool
	gone       bool
}

func newCelery(r *rig, state string) *celery {
	return &celery{rig: r, backend: object{"engine_state": state}}
}

// boot starts a worker. Like all in containers, it has pid 1.
func (c *celery) boot(name string) *workerProcess {
	w := &workerProcess{name: name, slot: uuid.NewString(), bootedAt: c.clock.Now(), active: []object{}}
	c.workers = append(c.workers, w)
	c.connect(w)
	c.run(10 * time.Second)
	return w
}

func (c *celery) connect(w *workerProcess) {
	w.gone, c.away = false, false
	c.update(func(tx *store.Tx) error {
		return agent.SetSlotOnline(tx, c.worker.No, uuid.New(), agent.Hello{WorkerID: w.slot, WorkerPID: new(1), WorkerStartedAt: &w.bootedAt})
	})
}

func (c *celery) disconnect(w *workerProcess, why agent.EndReason) {
	w.gone, c.away = true, true
	for _, other := range c.workers {
		c.away = c.away && other.gone
	}
	c.exec(`UPDATE agent_workers SET state = 'offline', end_reason = ?, updated_at = ? WHERE worker_id = ?`, string(why), c.clock.Now(), w.slot)
	c.run(10 * time.Second)
}

// restartAfter ends the worker's process and starts another under its name.
func (c *celery) restartAfter(w *workerProcess, why agent.EndReason) *workerProcess {
	c.disconnect(w, why)
	return c.boot(w.name)
}

func (c *celery) begin(w *workerProcess, ids ...string) {
	c.process = w.slot
	for _, id := range ids {
		c.report(c.failure(id, "mail.send", "mail", "", "")[0], c.event("task.started", id, object{"worker": w.name}))
		w.active = append(w.active, object{"id": id})
	}
	c.clock.Advance(2 * time.Second)
}

// run lets time pass, with a heartbeat every ten seconds.
func (c *celery) run(d time.Duration) {
	for ; d > 0; d -= 10 * time.Second {
		for _, w := range c.workers {
			if !w.gone {
				c.heartbeat(w)
			}
		}
		for more := true; more; more = c.respond() {
			c.checkMissing()
			c.pass(0)
		}
		c.clock.Advance(10 * time.Second)
	}
}

func (c *celery) heartbeat(w *workerProcess) {
	c.process = w.slot
	details := object{"stats": object{"pid": 1, "uptime": int(c.clock.Now().Sub(w.bootedAt).Seconds())}, "active": w.active,
		"registered": w.registered, "conf": object{"task_acks_late": w.acksLate}}
	text := testkit.Must(json.Marshal(object{w.name: details}))
	c.send(task.FrameHeartbeat, "h", object{"last_flush_at": c.clock.Now(), "adapter_health": object{"celery.worker_details": string(text)}})
}

// respond reports whether there were commands. A retry of the task ID makes the task ID2.
func (c *celery) respond() bool {
	testkit.Must(c.o.Commands.SweepTimeouts(c.t.Context()))
	taken := testkit.Must(c.o.Commands.ClaimPending(c.t.Context(), c.peer(), command.ClaimRequest{Limit: 50, RetryEngines: []string{"celery"}}))
	for _, claim := range taken.Claimed {
		cmd := claim.Command
		if cmd.Action == "retry_task" {
			c.retries = append(c.retries, cmd)
			c.answer(cmd, (*cmd.TargetID)[len("celery:"):]+"2")
			continue
		}
		c.asked++
		if c.backend != nil {
			c.send(task.FrameCommandResult, cmd.ID.String(), object{"status": "success", "result": c.backend})
		}
	}
	return len(taken.Claimed) > 0
}

func (r *rig) records() *records.Service {
	return testkit.Must(records.New(r.db, records.Options{RetentionDays: 30, Clock: r.clock, Audit: r.o.Audit}))
}

// state is the narrowest filter that lists the task.
func (c *celery) state(id string) (found string) {
	for _, state := range task.FilterStates() {
		list := testkit.Must(c.records().ListBriefs(c.t.Context(), c.project.No, task.Filter{State: state}, agent.Page{Limit: 500}))
		for _, row := range list.Rows {
			if row.TaskID == id && state != task.NotLost { // that filter is a part of "started"
				found = state
			}
		}
	}
	return found
}
