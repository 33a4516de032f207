package command_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func TestForeignAndUnknownFramesChangeNothing(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	c := r.issue("restart_worker", restartPayload)
	r.claimOne(p)
	second := r.addAgent(r.project, "worker-2", agent.Online)
	sibling, otherProject := p, p
	sibling.AgentNo, sibling.AgentID = second.No, second.ID
	otherProject.ProjectNo++
	for _, result := range []string{"", `{"status":"success"}`} {
		for _, q := range []agent.Peer{sibling, otherProject} {
			r.apply(q, c.ID.String(), result)
		}
		for _, id := range []string{"", "hb_1", uuid.NewString(), c.ID.String() + "x"} {
			r.apply(p, id, result)
		}
	}
	if got := r.get(c); got.Status != command.Dispatched || got.AckedAt != nil {
		t.Errorf("changed: %+v", got)
	}
	if ev := r.events(c); len(ev) != 2 {
		t.Errorf("timeline %v", ev)
	}
}

func TestAckBeforeClaim(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	c := r.issue("restart_worker", restartPayload)
	r.apply(p, c.ID.String(), "")
	got := r.get(c)
	if got.Status != command.Dispatched || !got.DispatchedAt.Equal(rigStart) || !got.TimeoutAt.Equal(c.TimeoutAt) {
		t.Errorf("after the ack: %+v", got)
	}
	if res := r.claim(p, 10); len(res.Claimed) != 0 {
		t.Error("claimed after the ack")
	}
	r.apply(p, c.ID.String(), `{"status":"failed","error":"no","result":{"a":1}}`)
	if got := r.get(c); got.Status != command.Failed || *got.Error != "no" || string(got.Result) != `{"a":1}` {
		t.Errorf("after the result: %+v", got)
	}
}

func TestResultOfAPendingCommand(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	c := r.issue("restart_worker", restartPayload)
	r.apply(r.peer(agent.WebSocket), c.ID.String(), `{"status":"success"}`)
	if got := r.get(c); got.Status != command.Completed || got.Result != nil {
		t.Errorf("ended as %+v", got)
	}
}

func TestLateResultsChangeNothingAndCount(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	ctx := context.Background()
	end := map[command.Status]func(c command.Command){
		command.Completed: func(c command.Command) { r.apply(p, c.ID.String(), `{"status":"success"}`) },
		command.Failed:    func(c command.Command) { r.apply(p, c.ID.String(), `{"status":"failed"}`) },
		command.Cancelled: func(c command.Command) {
			if _, err := r.cmds.Cancel(ctx, r.by, r.project.No, c.ID); err != nil {
				t.Fatal(err)
			}
		},
		command.TimedOut: func(command.Command) {
			r.clock.Advance(2 * time.Minute)
			if _, err := r.cmds.SweepTimeouts(ctx); err != nil {
				t.Fatal(err)
			}
		},
	}
	for status, finish := range end {
		c := r.issue("restart_worker", restartPayload)
		r.claimOne(p)
		finish(c)
		before, audits, events := r.get(c), len(r.audits()), len(r.events(c))
		for _, result := range []string{`{"status":"success","result":{"late":1}}`, `{"status":"failed","error":"late"}`, ""} {
			r.apply(p, c.ID.String(), result)
		}
		after := r.get(c)
		if after.Status != status || string(after.Result) != string(before.Result) || !after.CompletedAt.Equal(*before.CompletedAt) {
			t.Errorf("%s: %+v became %+v", status, before, after)
		}
		if len(r.audits()) != audits || len(r.events(c)) != events {
			t.Errorf("%s: a late result was recorded", status)
		}
		if r.counts.late[status] != 2 {
			t.Errorf("%s: counted %d late results", status, r.counts.late[status])
		}
	}
}

func TestResultRules(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	c := r.issue("restart_worker", restartPayload)
	for payload, field := range map[string]string{
		`{}`:                "status",
		`{"status":"done"}`: "status",
		`{"status":7}`:      "status",
	} {
		err := r.applyFrame(p, c.ID.String(), payload)
		if !fault.Is(err, fault.Invalid) || fault.Details(err)["field"] != field {
			t.Errorf("%.60s: %v", payload, err)
		}
	}
	if got := r.get(c); got.Status != command.Pending {
		t.Errorf("a refused result changed the command: %s", got.Status)
	}
	for payload, want := range map[string]command.Status{
		`{"status":"success","result":[]}`: command.Completed,
		`{"status":"failed","error":7}`:    command.Failed,
	} {
		odd := r.issue("restart_worker", restartPayload)
		r.apply(p, odd.ID.String(), payload)
		if got := r.get(odd); got.Status != want || got.Result != nil || got.Error != nil {
			t.Errorf("%s ended as %+v", payload, got)
		}
	}
	r.apply(p, c.ID.String(), fmt.Sprintf(`{"status":"failed","error":%q}`, strings.Repeat("é", 8193)))
	if got := r.get(c); utf8.RuneCountInString(*got.Error) != 1024 {
		t.Errorf("%d characters kept", utf8.RuneCountInString(*got.Error))
	}
}

func TestReconcileCorrectsTheTask(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	for i, tc := range []struct {
		stored, result, want string
		corrected            bool
	}{
		{"started", `{"engine_state":"success","finished_at":"2026-03-01T11:00:00Z"}`, "success", true},
		{"started", `{"engine_state":"failure","exception":"Boom"}`, "failure", true},
		{"started", `{"engine_state":"pending"}`, "started", false},
		{"received", `{"engine_state":"pending"}`, "received", false},
		{"retry", `{"engine_state":"pending"}`, "retry", false},
		{"success", `{"engine_state":"pending"}`, "success", false},
		{"failure", `{"engine_state":"pending"}`, "failure", false},
		{"success", `{"engine_state":"started"}`, "success", false},
		{"failure", `{"engine_state":"started"}`, "failure", false},
		{"revoked", `{"engine_state":"started"}`, "revoked", false},
		{"revoked", `{"engine_state":"failure"}`, "revoked", false},
		{"success", `{"engine_state":"unknown"}`, "success", false},
		{"received", `{"engine_state":"started"}`, "started", true},
		{"retry", `{"engine_state":"started"}`, "started", true},
		{"failure", `{"engine_state":"success"}`, "success", true},
		{"revoked", `{"engine_state":"success"}`, "success", true},
		{"started", `{"engine_state":"started"}`, "started", false},
		{"started", `{"engine_state":"unknown"}`, "started", false},
		{"started", `{"engine_state":7}`, "started", false},
		{"started", `{}`, "started", false},
	} {
		taskID := fmt.Sprint("t", i)
		r.setup(func(tx *store.Tx) error {
			_, err := tx.Exec(`INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
				VALUES (?, ?, 'celery', ?, 'n', ?, 'normal', 0, 0)`, uuid.New(), r.project.No, taskID, tc.stored)
			return err
		})
		c := r.issue("reconcile_task", `{"engine":"celery","task_id":"`+taskID+`"}`)
		audits := len(r.audits())
		r.apply(p, c.ID.String(), `{"status":"success","result":`+tc.result+`}`)
		var state string
		var exception *string
		var finished time.Time
		err := r.db.View(context.Background(), func(tx store.Reader) error {
			return tx.QueryRow(`SELECT state, exception, finished_at FROM tasks WHERE task_id = ?`, taskID).Scan(&state, &exception, &finished)
		})
		if err != nil || state != tc.want {
			t.Errorf("%s and %s: state %s, %v", tc.stored, tc.result, state, err)
		}
		if strings.Contains(tc.result, "Boom") && (exception == nil || *exception != "Boom") {
			t.Errorf("%s: exception %v", tc.result, exception)
		}
		if strings.Contains(tc.result, "finished_at") && !finished.Equal(rigStart.Add(-time.Hour)) {
			t.Errorf("%s: finished at %v", tc.result, finished)
		}
		want := []string{"command.completed"}
		if tc.corrected {
			want = append(want, "task.reconciled")
		}
		if got := r.audits()[audits:]; !slices.Equal(got, want) {
			t.Errorf("%s: audited %v", tc.result, got)
		}
	}
}

// The end of a task that comes between the question and the answer stays: what ran when the agent looked has ended since.
func TestReconcileDoesNotUndoWhatCameAfterTheQuestion(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	put := func(text string, args ...any) {
		r.setup(func(tx *store.Tx) error { _, err := tx.Exec(text, args...); return err })
	}
	put(`INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at)
		VALUES (?, ?, 'celery', 't1', 'n', 'started', 'normal', 0, 0)`, uuid.New(), r.project.No)
	for _, tc := range []struct{ heard, answer string }{{"success", "started"}, {"retry", "started"}, {"success", "failure"}} {
		c := r.issue("reconcile_task", `{"engine":"celery","task_id":"t1"}`)
		r.claimOne(p)
		put(`UPDATE tasks SET state = ?, updated_at = ?`, tc.heard, rigStart.Add(time.Hour))
		r.apply(p, c.ID.String(), `{"status":"success","result":{"engine_state":"`+tc.answer+`"}}`)
		var state string
		if err := r.db.View(context.Background(), func(tx store.Reader) error {
			return tx.QueryRow(`SELECT state FROM tasks`).Scan(&state)
		}); err != nil || state != tc.heard {
			t.Errorf("%+v: state %s, %v", tc, state, err)
		}
	}
}

func TestReconcileOfAnUnknownTask(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	c := r.issue("reconcile_task", cancelPayload)
	r.apply(r.peer(agent.WebSocket), c.ID.String(), `{"status":"success","result":{"engine_state":"success"}}`)
	if got := r.get(c); got.Status != command.Completed || r.rows("tasks") != 0 {
		t.Errorf("%s, %d tasks", got.Status, r.rows("tasks"))
	}
}

// Huey keeps the error of an attempt in its result store while the next one runs, and counts no retries.
func TestReconcileIgnoresAnEarlierAttempt(t *testing.T) {
	t.Parallel()
	r := newCommandRig(t)
	p := r.peer(agent.WebSocket)
	const before, after = `"2026-03-01T10:59:59Z"`, `"2026-03-01T11:00:01Z"`
	for i, tc := range []struct {
		event                  string
		retries                int
		answer, finished, want string
	}{
		{"task.retried", 0, "failure", "null", "started"},
		{"task.retried", 0, "failure", before, "started"},
		{"task.retried", 0, "failure", after, "failure"},
		{"task.retried", 0, "success", before, "started"},
		{"task.retried", 0, "success", "null", "success"},
		{"task.started", 1, "failure", "null", "started"},
		{"task.started", 0, "failure", "null", "failure"},
		{"task.started", 0, "failure", before, "failure"},
	} {
		id := fmt.Sprint("t", i)
		c := r.issue("reconcile_task", `{"engine":"huey","task_id":"`+id+`"}`)
		r.setup(func(tx *store.Tx) error {
			if _, err := tx.Exec(`INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, retry_count, started_at,
				created_at, updated_at) VALUES (?, ?, 'huey', ?, 'n', 'started', 'normal', ?, ?, 0, 0)`,
				uuid.New(), r.project.No, id, tc.retries, rigStart.Add(-time.Hour)); err != nil {
				return err
			}
			_, err := tx.Exec(`INSERT INTO events (id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, payload)
				SELECT id, project_no, ?, task_no, engine, task_id, ?, 0, '{}' FROM tasks WHERE task_id = ?`, c.AgentNo, tc.event, id)
			return err
		})
		r.apply(p, c.ID.String(), `{"status":"success","result":{"engine_state":"`+tc.answer+`","finished_at":`+tc.finished+`}}`)
		var state string
		var putOff bool
		err := r.db.View(t.Context(), func(tx store.Reader) error {
			return tx.QueryRow(`SELECT state, reconcile_next_at IS NOT NULL FROM tasks WHERE task_id = ?`, id).Scan(&state, &putOff)
		})
		if err != nil || state != tc.want || putOff != (tc.want == "started") {
			t.Errorf("%+v: state %s, next question put off %v, %v", tc, state, putOff, err)
		}
	}
}
