package rule

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/audit"
	"signalbox/appliance/held"
)

// requestBulk asks for a bulk retry of all failed tasks, with further members of the request.
func (r *rig) requestBulk(members string) (bulkretry.Started, error) {
	q := testkit.Must(bulkretry.ParseRequest([]byte(`{"filter":{"state":"failure"}` + members + `}`)))
	q.ProjectNo, q.ProjectID = r.project.No, r.project.ID
	return r.bulk.Start(r.t.Context(), admin, q)
}

func (r *rig) expectPlanned(members, want string) {
	r.t.Helper()
	var ids []string
	for _, t := range testkit.Must(r.requestBulk(`,"dry_run":true` + members)).Plan.Tasks {
		ids = append(ids, t.TaskID)
	}
	if got := strings.Join(ids, " "); got != want {
		r.t.Errorf("a bulk retry%s takes %q, want %q", members, got, want)
	}
}

// issueOnce uses the payload as the idempotency key.
func (r *rig) issueOnce(action, payload string) command.Issued {
	r.exec(`UPDATE agents SET capabilities = json_insert(capabilities, '$.celery[#]', ?1, '$.rq[#]', ?1)`, action)
	return testkit.Must(r.o.Commands.Issue(r.t.Context(), admin, command.IssueRequest{ProjectNo: r.project.No, AgentID: r.worker.ID,
		Action: action, Payload: []byte(payload), IdempotencyKey: &payload}))
}

func (r *rig) retryAs(id, newID string) {
	r.issueRetry("celery:" + id)
	r.answer(r.claim(1)[0], newID)
}

func (r *rig) retryUnconfirmed(id string) command.Command {
	r.issueRetry("celery:" + id)
	taken := r.claim(1)[0]
	r.send(task.FrameCommandResult, taken.ID.String(), object{"status": "failed", "result": object{"indeterminate": true}})
	return taken
}

func (r *rig) restore() *held.Service {
	r.update(held.NoteRestore)
	work := held.New(r.db, r.o.Audit)
	for i, source := range []held.Source{r.o.Commands.HeldWork(), r.bulk.HeldWork(), r.HeldWork()} {
		testkit.NoError(r.t, work.Add(r.t.Context(), fmt.Sprint(i), source))
	}
	return work
}

func TestBulkRetrySkipsByDefault(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("done", "doubtful", "open", "fresh")
	r.retryAs("done", "new")
	r.retryUnconfirmed("doubtful")
	r.issueRetry("celery:open")
	r.expectPlanned(``, "fresh")
	r.expectPlanned(`,"skip_retried":false`, "done open fresh")
	r.expectPlanned(`,"skip_unconfirmed":false`, "doubtful fresh")
	testkit.Must(r.requestBulk(`,"skip_retried":false,"skip_unconfirmed":false`))
	r.claim(1)
	r.supply()
	r.claim(2) // the retried and the doubtful one, at the limit of tasks in flight
}

func TestBulkRetryChecksAgainWhenSending(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(r *rig){
		"unconfirmed while it waits": func(r *rig) {
			testkit.Must(r.requestBulk(`,"skip_unconfirmed":false`))
			r.retryUnconfirmed("t")
		},
		"confirmed late while it waits": func(r *rig) {
			taken := r.retryUnconfirmed("t")
			testkit.Must(r.requestBulk(`,"skip_unconfirmed":false`))
			r.answer(taken, "new")
		},
		"retried after its command was issued": func(r *rig) {
			testkit.Must(r.requestBulk(``))
			r.supply()
			r.retryAs("t", "new")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.fail("t")
			play(r)
			r.supply()
			r.claim(0)
			if n := r.count(`SELECT refused FROM bulk_retries`); n != 1 {
				t.Errorf("%d refused", n)
			}
		})
	}
}

func TestBulkRetryReplaysKeysOfTheFormerDefault(t *testing.T) {
	t.Parallel()
	const key = `,"idempotency_key":"k"`
	for members, stored := range map[string]string{``: "", `,"skip_retried":false`: "", `,"skip_retried":true`: " skip_retried"} {
		r := newRig(t)
		r.fail("t")
		testkit.Must(r.requestBulk(key))
		digest := sha256.Sum256([]byte(`{"state":"failure"} max 1000 agent ` + uuid.Nil.String() + stored))
		r.exec(`UPDATE bulk_retries SET request = ?`, digest[:])
		if again, err := r.requestBulk(key + members); !again.Replayed {
			t.Errorf("%s: not replayed: %v", members, err)
		}
	}
}

func TestBulkRetrySkipsAFailedRetryThatALaterOneReplaced(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("original")
	r.retryAs("original", "first")
	r.fail("first")
	r.retryAs("first", "second")
	r.fail("second")
	r.expectPlanned(``, "second")
	r.retryAs("original", "third")
	r.expectPlanned(``, "")
	r.fail("third")
	r.expectPlanned(``, "third")
}

func TestBulkRetrySkipsATaskThatOutlivesItsCommand(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("t")
	r.retryAs("t", "new")
	r.clock.Advance(time.Hour)
	testkit.Must(r.o.Commands.PruneCommands(t.Context(), r.clock.Now()))
	r.expectPlanned(``, "")
	r.exec(`DELETE FROM tasks`)
	if n := r.count(`SELECT count(*) FROM task_retries`); n != 0 {
		t.Errorf("%d rows are left", n)
	}
}

func TestBulkCommandSkipsWhenIssuedAndWhenSent(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("done", "later", "fresh")
	r.retryAs("done", "new")
	const payload = `{"filter":{"engine":"celery","task_ids":["done","later","fresh","unreported"]}}`
	r.issueOnce("bulk_retry", payload)
	r.issueRetry("celery:later")
	if sent := string(r.claim(2)[0].Payload); !strings.Contains(sent, `"task_ids":["fresh","unreported"]`) {
		t.Errorf("the agent got %s", sent)
	}
	if !r.issueOnce("bulk_retry", payload).Replayed {
		t.Error("the key does not replay")
	}
	r.fail("another")
	r.issueOnce("bulk_retry", `{"filter":{"engine":"celery","task_ids":["unreported"]}}`)
	r.issueOnce("bulk_retry", `{"filter":{"engine":"celery"}}`)
	r.claim(0)
	r.expectPlanned(``, "another")
	r.issueOnce("bulk_retry", `{"filter":{"engine":"celery","task_ids":["done"]},"skip_retried":false}`)
	r.claim(1)
}

func TestBulkCommandCountsAsARetry(t *testing.T) {
	t.Parallel()
	reasons := object{"b": "no such task", "c": "retry: INDETERMINATE -- the broker call timed out"}
	for _, tt := range []struct {
		engine            string
		result            object
		left, withDoubted string
	}{
		{"celery", object{"succeeded": 1, "new_task_ids": object{"a": "new"}, "failures": reasons}, "b d", "b c d"},
		{"rq", object{"retried": 1, "new_task_ids": []string{"a"}, "errors": reasons}, "b d", "b c d"},
		{"celery", object{}, "", "a b c d"},
	} {
		r := newRig(t)
		r.fail(tt.engine+":a", tt.engine+":b", tt.engine+":c", tt.engine+":d")
		r.issueOnce("bulk_retry", `{"filter":{"engine":"`+tt.engine+`","task_ids":["a","b","c","d"]},"max":3}`)
		r.send(task.FrameCommandResult, r.claim(1)[0].ID.String(), object{"status": "success", "result": tt.result})
		r.expectPlanned(``, tt.left)
		r.expectPlanned(`,"skip_unconfirmed":false`, tt.withDoubted)
	}
}

func TestBulkRetrySkipsARequeuedDeadLetter(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("rq:j")
	r.issueOnce("requeue_dead_letter", `{"engine":"rq","task_id":"j"}`)
	r.answer(r.claim(1)[0], "j")
	r.expectPlanned(``, "")
}

func TestRuleLeavesAnIndeterminateRetryAlone(t *testing.T) {
	t.Parallel()
	r := failedFor(t, "rule", "t")
	r.retryUnconfirmed("t")
	r.pass(time.Minute)
	r.claim(0)
}

func TestRestoreLeavesRulesRetriesToAUser(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(r *rig) *held.Service{
		"its backoff is not over": func(r *rig) *held.Service {
			r.fail("t")
			r.pass(time.Second)
			return r.restore()
		},
		"the result backend reports it without a date": func(r *rig) *held.Service {
			r.report(r.failure("t", "mail.send", "mail", "", "")[:2]...)
			r.clock.Advance(time.Minute)
			work := r.restore()
			r.clock.Advance(time.Minute)
			r.carryOut("reconcile_task", "celery", object{"engine_state": "failure", "exception": declined})
			return work
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			r.rule("backoff", "30s")
			work := play(r)
			r.pass(time.Minute)
			r.claim(0)
			r.fail("fresh")
			r.pass(time.Minute)
			r.answer(r.claim(1)[0], "new")
			items, _, err := work.List(t.Context())
			testkit.NoError(t, err)
			testkit.Must(work.Decide(t.Context(), items, held.Decision{Run: true, By: audit.Entry{Result: audit.Success, Outcome: audit.Allow}}))
			r.pass(time.Second)
			r.claim(1)
		})
	}
}

func TestRestoreLeavesOnlyEarlierFailuresUnknown(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail("rq:stored", "rq:again")
	late := r.failure("rq:late", "mail.send", "mail", "SMTPError", "421")
	r.clock.Advance(time.Minute)
	r.exec(`UPDATE tasks SET finished_at = ? WHERE task_id = 'stored'`, r.clock.Now().Add(time.Hour)) // the clocks disagree
	r.restore()
	r.clock.Advance(time.Minute)
	r.report(late...)
	r.fail("rq:again", "rq:fresh")
	r.expectPlanned(``, "again fresh")
	r.expectPlanned(`,"skip_unconfirmed":false`, "stored again late fresh")
}
