package rule

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
)

const declined = "Traceback (most recent call last):\n  File \"/app/shop.py\", line 3, in charge\n    raise Declined(1)\nshop.Declined: 1\n"

// carryOut issues a command for the task t, and lets the agent respond.
func (r *rig) carryOut(action, engine string, result object) {
	r.t.Helper()
	r.exec(`UPDATE agents SET capabilities = json_insert(capabilities, '$.celery[#]', ?)`, action)
	testkit.Must(r.o.Commands.Issue(r.t.Context(), admin, command.IssueRequest{ProjectNo: r.project.No, AgentID: r.worker.ID, Action: action,
		Payload: testkit.Must(json.Marshal(object{"engine": engine, "task_id": "t"}))}))
	r.send(task.FrameCommandResult, r.claim(1)[0].ID.String(), object{"status": "success", "result": result})
}

func TestAReconciledFailureCountsOnce(t *testing.T) {
	t.Parallel()
	for engine, event := range map[string]object{
		"celery": {"exception": "Declined", "exception_message": "Declined(1)", "traceback": declined, "worker": "celery@a"},
		"rq":     {"exception": declined},
	} {
		for _, then := range []string{"nothing", "its event", "its event, much later", "another failure"} {
			t.Run(engine+" "+then, func(t *testing.T) {
				r, id, want := newRig(t), engine+":t", 1
				r.rule("exception", "Declined")
				r.report(r.failure(id, "mail.send", "mail", "", "")[:2]...)
				r.clock.Advance(time.Second)
				r.carryOut("reconcile_task", engine, object{"engine_state": "failure", "exception": declined, "finished_at": r.clock.Now()})
				switch then {
				case "its event, much later":
					r.clock.Advance(10 * time.Minute)
					r.restart()
				case "another failure":
					r.clock.Advance(time.Second)
					r.report(r.failure(id, "mail.send", "mail", "", "")[:2]...)
					want = 2
				}
				if then != "nothing" {
					r.report(r.event("task.failed", id, event))
				}
				got := fmt.Sprint(r.count(`SELECT count(*) FROM failure_groups`), r.count(`SELECT count(*) FROM failures`),
					r.count(`SELECT failed FROM workers`), len(r.runs()))
				if got != fmt.Sprint(1, want, want, want) {
					t.Errorf("groups, failures, the worker's count, runs: %s", got)
				}
				r.pass(time.Minute)
				r.claim(1)
			})
		}
	}
}

func TestALateEventCompletesAReconciledSuccess(t *testing.T) {
	r := newRig(t)
	r.report(r.failure("t", "mail.send", "mail", "", "")[:2]...)
	r.carryOut("reconcile_task", "celery", object{"engine_state": "success"})
	for _, r.process = range []string{"one", "another", "a third"} {
		if n := r.count(`SELECT succeeded FROM workers`); n != 1 {
			t.Errorf("%d successes before the event of %s", n, r.process)
		}
		r.report(r.event("task.succeeded", "t", object{"result": 7, "runtime_ms": 40, "worker": "celery@a"}))
	}
	if r.count(`SELECT count(*) FROM tasks WHERE result = '7' AND runtime_ms = 40`) != 1 {
		t.Error("the task lacks the result or the run time")
	}
}

func TestAReconciledFailureIsMasked(t *testing.T) {
	r := newRig(t)
	r.report(r.failure("t", "mail.send", "mail", "", "")[:2]...)
	traceback := strings.Replace(declined, "Declined: 1", "Declined: postgres://shop:hunter2secret@db/shop", 1)
	r.carryOut("reconcile_task", "celery", object{"engine_state": "failure", "exception": traceback})
	const places = `SELECT count(*) FROM (SELECT traceback AS text FROM tasks UNION ALL SELECT payload FROM events UNION ALL
		SELECT sample_exception || sample_traceback FROM failure_groups UNION ALL SELECT result FROM commands) WHERE instr(text, ?)`
	if stored, leaked := r.count(places, "postgres:"), r.count(places, "hunter2secret"); stored != 4 || leaked != 0 {
		t.Errorf("stored in %d places, with its password in %d", stored, leaked)
	}
}

// Agents reconcile a revoked task as a failure without an exception.
func TestAReconciledCancellationIsNotRetried(t *testing.T) {
	for known, state := range map[string]string{"by its command": "revoked", "by a late event": "revoked", "not at all": "failure"} {
		r := newRig(t)
		r.rule()
		r.report(r.failure("t", "mail.send", "mail", "", "")[:2]...)
		if known == "by its command" {
			r.carryOut("cancel_task", "celery", object{})
		}
		r.carryOut("reconcile_task", "celery", object{"engine_state": "failure"})
		if known == "by a late event" {
			r.report(r.event("task.revoked", "t", object{"worker": "celery@a"}))
		}
		r.pass(time.Minute)
		r.claim(0)
		if r.count(`SELECT count(*) FROM tasks WHERE state = ?`, state) != 1 {
			t.Errorf("known %s: the task's state is not %s", known, state)
		}
		r.expectPlanned(``, "")
		if state == "failure" {
			r.expectPlanned(`,"skip_unconfirmed":false`, "t")
		}
	}
}

func TestAnOldFailureRestartsNoWorker(t *testing.T) {
	r := newRig(t)
	r.rule("action", RestartWorker)
	buffered := r.failure("t", "mail.send", "mail", "MemoryError", "")
	r.clock.Advance(time.Hour)
	r.report(buffered...)
	r.expect()
}

func TestAnotherAgentDoesNotStandInForARevokedOne(t *testing.T) {
	r := newRig(t)
	r.rule("action", RestartWorker)
	r.fail("t")
	r.exec(`INSERT INTO agents (id, project_no, name, token_hash, protocol_version, framework_adapter, engine_adapters, scheduler_adapters,
		capabilities, state, host, created_at, updated_at) SELECT randomblob(16), project_no, j.value, lower(hex(randomblob(32))), '0', 'unknown',
		engine_adapters, '[]', capabilities, 'unknown', '{}', 0, 0 FROM agents, json_each('["shop", "blog"]') j`)
	r.exec(`UPDATE agents SET revoked_at = ? WHERE agent_no = ?`, r.clock.Now(), r.worker.No)
	r.pass(time.Second)
	r.expect("failed: the agent that reported it was revoked")
}
