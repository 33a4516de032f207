package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// One row for each role.
func TestARebuiltStepIsNotDone(t *testing.T) {
	needs.WholeSuite(t)
	const broken, doubt = "1 retry did not continue a workflow", "1 retry may have left a workflow unfinished"
	listedAs := map[string]string{broken: "workflow_not_continued", doubt: "workflow_may_be_unfinished"}
	for _, c := range []struct{ role, parent, steps, undone string }{ // steps: as its worker has reported them
		{"step", "", "2", broken},
		{"likely_step", "earlier", "", doubt},
		{"standalone", "earlier", "0", ""},
		{"unknown", "", "", ""},
	} {
		t.Run(c.role, func(t *testing.T) {
			r := newCatchAllRig(t, agentsMayPause)
			minted := r.Mint("web")
			ws := dial(t, r.With(minted, retrier))
			run := func(id, end, parent string) {
				received := fmt.Sprintf(`{"task_name":"reserve","args":[%q],"kwargs":{},"parent_task_id":%q}`, id, parent)
				sendEvent(t, ws, r.event("celery", "task.received", id, received))
				sendEvent(t, ws, r.event("celery", end, id, `{"task_name":"reserve","exception":"KeyError"}`))
			}
			type counts struct {
				ID, Caveat string
				Steps      int
			}
			want := func(when, role string, got counts, tasks ...string) {
				t.Helper()
				if (got.Steps == 1) != strings.HasSuffix(role, "step") || got.Caveat == "" {
					t.Errorf("%s: %+v for the role %s", when, got, role)
				}
				for _, id := range tasks {
					var related struct {
						Role   string `json:"workflow_role"`
						IsStep bool   `json:"is_step"`
					}
					r.Do("GET", "/projects/default/tasks/celery/"+id+"/related", nil, http.StatusOK, &related)
					if related.IsStep && role == "standalone" && id == "first" {
						t.Errorf("%s: rules take %s for a step", when, id)
					}
					if related.Role != role {
						t.Errorf("%s: %s has the role %s", when, id, related.Role)
					}
				}
			}
			run("first", "task.failed", c.parent)
			if c.steps != "" {
				r.editDatabase(`INSERT INTO failure_reports SELECT task_no, '', ` + c.steps + `, 0, 1, 'too_large', 0, NULL FROM tasks`)
			}
			r.pass(time.Minute)
			r.messages()
			r.pass(time.Minute)
			ws = dial(t, r.With(minted, retrier)) // an idle connection times out

			var preview, started, ended counts
			filter := map[string]any{"task_ids": []string{"first"}}
			must(t, r.Try("POST", bulkPath, map[string]any{"filter": filter, "dry_run": true, "rebuild": true}, &preview))
			want("before", c.role, preview, "first")
			must(t, r.Try("POST", bulkPath, map[string]any{"filter": filter, "rebuild": true}, &started))
			answer(t, ws, agentwire.TypeCommandResult, command(t, ws).ID, agentclient.ResultPayload(true, `{"new_task_id":"new"}`, ""))
			run("new", "task.succeeded", "")
			r.pass(6 * time.Minute)
			r.Do("GET", bulkPath+"/"+started.ID, nil, http.StatusOK, &ended)
			want("after", c.role, ended, "first")

			wantListed := func(as string) {
				t.Helper()
				var undone shape.Page[shape.Task]
				r.Do("GET", "/projects/default/tasks?undone=true", nil, http.StatusOK, &undone)
				got := ""
				for _, item := range undone.Items {
					got += item.Undone
				}
				if got != as {
					t.Errorf("the undone tasks are listed as %q, want %q", got, as)
				}
			}
			wantListed(listedAs[c.undone])

			messages := strings.Join(r.messages(), "\n")
			title := "reserve succeeds again after KeyError"
			if c.undone != "" {
				title += "; " + c.undone
			}
			hasAdvice, hasNote := strings.Contains(messages, "from your application"), strings.Contains(messages, "the retry is rebuilt")
			if !strings.Contains(messages, title) || hasAdvice != (c.undone != "") || hasNote == hasAdvice {
				t.Errorf("the messages are %s", messages)
			}
			if strings.Contains(messages, "`signalbox tasks settle TASK --project default`") != (c.undone != "") {
				t.Errorf("the way to end the mark, in %s", messages)
			}

			advisesCancel := func() bool {
				var explained struct{ Advice string }
				r.Do("GET", "/projects/default/tasks/celery/first/explain", nil, http.StatusOK, &explained)
				return strings.Contains(explained.Advice, "`signalbox tasks settle celery:first --project default`")
			}
			if advisesCancel() != (c.undone != "") {
				t.Errorf("the explanation advises a cancel: %t", advisesCancel())
			}
			r.Issue(minted, "cancel-task", cancelFields("first"))
			wantListed("")
			if advisesCancel() {
				t.Error("the explanation advises a second cancel")
			}
		})
	}
}

func TestARetriedLostStepIsNoAllClear(t *testing.T) {
	needs.WholeSuite(t)
	const (
		step     = `,"parent_task_id":"render","root_task_id":"render"`
		lost     = `lost_run = started_at, lost_at = started_at, lost_reason = 'worker_restarted'`
		vanished = `state = 'unknown', started_at = NULL, lost_at = updated_at, broker_loss = updated_at, lost_reason = 'in_gap'`
	)
	for name, c := range map[string]struct{ parent, fate, alert string }{
		"a step":                 {step, lost, "1 task was lost on worker w@vm"},
		"a step that never ran":  {step, vanished, "1 task may not have run"},
		"a task without a chain": {"", lost, "1 task was lost on worker w@vm"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newCatchAllRig(t, agentsMayPause)
			web := r.Mint("web")
			ws := dial(t, r.With(web, retrier))
			task := `{"task_name":"export","worker":"w@vm","args":[501],"kwargs":{}` + c.parent + `}`
			sendEvent(t, ws, r.event("celery", "task.received", "export", task))
			sendEvent(t, ws, r.event("celery", "task.started", "export", task))
			r.editDatabase(`UPDATE tasks SET ` + c.fate + ` WHERE task_id = 'export'`)
			r.passInSteps(2, time.Minute)
			r.wantMessages(c.alert)

			ws = dial(t, r.With(web, retrier))
			r.Issue(web, "retry-task", map[string]any{"engine": "celery", "task_id": "export"})
			for sent := command(t, ws); ; sent = command(t, ws) {
				if sent.Action == "retry_task" {
					answer(t, ws, agentwire.TypeCommandResult, sent.ID, agentclient.ResultPayload(true, `{"new_task_id":"new"}`, ""))
					break
				}
				// This answer releases the retry, which could overtake an acknowledgement.
				must(t, ws.SendJSON(agentwire.TypeCommandResult, sent.ID, agentclient.ResultPayload(true, `{"engine_state":"pending"}`, "")))
			}
			sendEvent(t, ws, r.event("celery", "task.succeeded", "new", `{"task_name":"export"}`))
			r.passInSteps(10, time.Minute)

			const open = "lost tasks were retried; 1 retry may have left a workflow unfinished"
			isStep := c.parent != ""
			closed := r.messages()[1]
			if strings.HasPrefix(closed, "Closed: "+open) != isStep || strings.Contains(closed, "--undone") != isStep {
				t.Errorf("the loss is closed with %q", closed)
			}
			if strings.Contains(closed, "`signalbox tasks settle TASK --project default`") != isStep {
				t.Errorf("the way to end the mark, in %q", closed)
			}
			if entries := r.entriesWith(open); (len(entries) == 1) != isStep {
				t.Errorf("the entries are %+v", entries)
			}

			r.Issue(web, "cancel-task", cancelFields("export"))
			if entries := r.entriesWith(open); len(entries) > 0 {
				t.Errorf("after a cancel, the entries are %+v", entries)
			}
		})
	}
}
