package bulkretry_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/command"
	"signalbox/appliance/kit/fault"
)

// retryOne retries a task with a command of its own.
func (r *rig) retryOne(id string, recorded bool) {
	r.t.Helper()
	if _, err := r.cmds.Issue(r.t.Context(), operator, command.IssueRequest{ProjectNo: r.project.No, AgentID: r.worker.ID, Action: "retry_task",
		Payload: fmt.Appendf(nil, `{"engine":"celery","task_id":%q,"recorded_arguments":%t}`, id, recorded)}); err != nil {
		r.t.Fatal(err)
	}
}

func TestRecordedArgumentsOnlyWhenAllowedAndWhole(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ bulk, allowed bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		r := newRig(t)
		r.forgetful = true
		recorded := map[string]any{"whole": `{"to": "ada", "a": 1}`, "masked": `{"token":"[REDACTED]"}`, "cut": `{"to":"ad..."}`, "missing": nil,
			"huge": `{"to":"` + strings.Repeat("a", 70000) + `"}`}
		for id, kwargs := range recorded {
			r.fail(id)
			r.exec(`UPDATE tasks SET args = ?, kwargs = ? WHERE task_id = ?`, `["`+id+`"]`, kwargs, id) // no task is another's resend
			if !c.bulk {
				r.retryOne(id, c.allowed)
			}
		}
		if c.bulk {
			q := r.request("")
			q.RecordedArguments = c.allowed
			r.start(q)
		}
		r.restart()
		r.work()
		if c.allowed && (len(r.given) != 1 || !strings.Contains(r.given[0], `"override_args":["whole"],"override_kwargs":{"a":1,"to":"ada"}`)) ||
			!c.allowed && len(r.given) != 0 {
			t.Errorf("%+v: the agent was given %.300q", c, r.given)
		}
		if n := r.count(`SELECT count(*) FROM commands WHERE completed_at IS NULL`); n != 0 {
			t.Errorf("%+v: %d commands are open", c, n)
		}
	}
}

func TestFiltersNarrowTheCount(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.fail(taskIDs(4)...)
	r.exec(`UPDATE tasks SET worker_name = 'w', priority = 'high' WHERE task_id = 't-1'`)
	r.retryOne("t-2", false)
	r.work()
	r.clock.Advance(time.Minute)
	r.fail("t-4")
	for body, want := range map[string]int{ // -1: refused
		`{"state":"failure"}`:                       3,
		`{"state":"failure"},"skip_retried":null`:   3,
		`{"state":"failure"},"skip_retried":false`:  4,
		`{"state":"failure"},"skip_retried":true`:   3,
		`{"worker":"w"}`:                            1,
		`{"priority":"high"}`:                       1,
		`{"search":"T-3"}`:                          1,
		`{"updated_before":"2026-03-01T12:00:30Z"}`: 2,
		`{"failure":"` + uuid.NewString() + `"}`:    0,
		`{"failure":"` + uuid.Nil.String() + `"}`:   -1,
		`{"priority":"soon"}`:                       -1,
		`{"worker":"w","task_ids":["t-1","t-3"]}`:   -1,
	} {
		q, err := bulkretry.ParseRequest([]byte(`{"dry_run":true,"filter":` + body + `}`))
		var s bulkretry.Started
		if q.ProjectNo = r.project.No; err == nil {
			s, err = r.service.Start(t.Context(), operator, q)
		}
		if want < 0 && !fault.Is(err, fault.Invalid) || want >= 0 && (err != nil || s.Plan.Count != want) {
			t.Errorf("%s: %d tasks, %v", body, s.Plan.Count, err)
		}
	}
}
