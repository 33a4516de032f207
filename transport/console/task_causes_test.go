package console_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// reportCelery sends what z4j-celery 1.13 reported of a prefork worker of Celery 5.7, as if it had begun a minute ago.
func (r *taskRig) reportCelery() {
	var events []agentclient.Event
	var shift time.Duration
	for line := range strings.Lines(string(testkit.Must(os.ReadFile("../../appliance/agent/task/testdata/celery_events.jsonl")))) {
		var e struct {
			Kind   string
			TaskID string    `json:"task_id"`
			At     time.Time `json:"occurred_at"`
			Data   json.RawMessage
		}
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			r.t.Fatal(err)
		}
		if events == nil {
			shift = r.s.Now().Sub(e.At).Truncate(time.Second) - time.Minute
		}
		events = append(events, agentclient.Event{ID: uuid.New(), Kind: e.Kind, Engine: "celery", TaskID: e.TaskID, OccurredAt: e.At.Add(shift), Data: string(e.Data)})
	}
	if err := r.ws.SendJSON(agentwire.TypeEventBatch, uuid.NewString(), string(agentclient.AppendEventBatch(nil, events))); err != nil {
		r.t.Fatal(err)
	}
	r.s.Eventually("the events are stored", func() bool { return r.s.Count(`SELECT count(*) FROM tasks WHERE state = 'revoked'`) == 2 })
}

func TestCeleryTasksSayWhatTheyAre(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.reportCelery()
	const at, short, long = tasksAt + "/celery/", "The retry is rebuilt", "A rebuilt retry runs it alone"
	r.get(tasksAt).shows("WorkerLostError: Worker exited prematurely", "shop.missing").lacks("ExceptionWithTraceback")
	r.get("/p/default/failures").shows("shop.killed · WorkerLostError", "shop.slow · TimeLimitExceeded", "shop.missing · NotRegistered",
		"shop.fanout · KeyError", "shop.fanout · TimeoutError", "shop.fanout · ExceptionGroup").lacks("ExceptionWithTraceback")
	r.get(at+"killed").shows("WorkerLostError: Worker exited prematurely", "ran out of memory")
	if p := r.get(r.failureOf("shop.charge")).shows("chain2 [2] failure", "errors.Declined: order 2"); !strings.Contains(p.html, `id="traceback" open`) {
		t.Error("the traceback of a failure group is folded")
	}
	r.get(at + "missing").shows("does not know a task of this name")
	r.get(at + "expired").shows("Expired before a worker could start it.")
	r.get(tasksAt+"?state=revoked").shows("expired [1] expired", "revoked [1] revoked")
	r.get(at + "revoked").shows("Cancelled.")
	r.get(at + "tagged").shows("Tags billing eu")
	r.report("started", "celery:late", map[string]any{})
	r.report("received", "celery:late", map[string]any{"tags": []string{hostile}})
	r.get(at + "late").shows("Tags " + hostile)

	r.get(at+"chain2").shows("shop.step success", "392 ms", "shop.charge this task failure 698 ms 40 ms").lacks(long)
	r.get(at + "mail/retry").shows(short)
	r.get("/p/default/bulk-retries/new?name=shop.mail").shows(short)
	r.get("/p/default/bulk-retries/new?state=failure").shows("1 task may be a step", long)
	r.get(at + "chain1/retry").shows(short)
	r.confirm(r.get(at + "chain2/retry").shows(long))
	r.answer("chain2", "again", "")
	r.report("succeeded", "celery:again", map[string]any{"task_name": "shop.charge"})
	r.get(at+"chain2").shows("succeeded", long)
	r.get(at + "again").shows(long)

	r.post("/p/default/automation/new", "name", "smtp", "trigger", "task_failed", "exception", "Refused", "backoff", "1s", "skip_steps", "true").
		shows("unless it is a known step")
	r.fail("celery:ruled", "mail.send", "to")
	r.answer("ruled", "by-rule", "")
	r.report("received", "celery:by-rule", map[string]any{"task_name": "mail.send"})
	r.get(at+"ruled").shows("Retried by rule smtp", short)
	r.get(at + "by-rule").shows("by rule smtp")
	r.get("/p/default/commands").shows("rule smtp")
}
