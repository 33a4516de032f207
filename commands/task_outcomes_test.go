package commands

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestLostAndExpiredTasksSaySo(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	m := s.Mint("web")
	s.Do(http.MethodPost, "/projects/default/schedules", map[string]any{"name": "nightly", "engine": "celery", "task_name": "job",
		"kind": "cron", "expression": "0 3 1 1 *"}, http.StatusCreated, nil)
	s.Stop()
	now, run := s.Now().UnixMicro(), uuid.New()
	s.Write(`INSERT INTO tasks (id, project_no, engine, task_id, name, priority, state, started_at, lost_run, lost_at, lost_reason, created_at, updated_at)
		SELECT randomblob(16), 1, 'celery', key, key, 'normal', value, ?1, ?1, iif(key LIKE 'gone%', ?1, NULL), 'worker_restarted', ?1, ?1
		FROM json_each('{"gone":"started","gone2":"started","runs":"started","late":"revoked","cancelled":"revoked"}')`, now)
	s.Write(`INSERT INTO events (id, project_no, agent_no, task_no, engine, task_id, kind, occurred_at, time_replaced, payload)
		SELECT randomblob(16), 1, 1, task_no, engine, task_id, 'task.revoked', ?1, 0, iif(task_id = 'late', '{"expired":true}', '{"expired":false}')
		FROM tasks WHERE state = 'revoked'`, now)
	s.Write(`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, status, scheduled_for, fired_at, acked_at, finished_at, task_id)
		SELECT randomblob(16), ?2, schedule_no, project_no, 'trigger', 'acked_success', ?1, ?1, ?1, ?1, 'gone' FROM schedules`, now, run[:])
	s.Restart()
	s.CeleryWorker(m, "w@vm")

	for _, c := range []struct{ line, once string }{
		{"tasks list --state revoked", "revoked (expired)"},
		{"tasks show celery:late", "(expired)"},
		{"fires list", "lost (worker died)"},
		{"fires show " + run.String(), "lost (worker died)"},
		{"schedules list", "lost (worker died)"},
		{"schedules show nightly", "lost (worker died)"},
		{"schedules explain nightly", "1 lost"},
		{"tasks retry celery:gone celery:runs --agent web --json", "acks_late"},
		{"commands list --json", "acks_late"},
	} {
		var out, talk bytes.Buffer
		stdio := cli.Stdio{Out: &out, Err: &talk, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
		if code := Execute(t.Context(), strings.Fields(c.line), stdio, cli.Assets{}); code != 0 || strings.Count(out.String(), c.once) != 1 {
			t.Errorf("%s: exit code %d, want %q in\n%s%s", c.line, code, c.once, &out, &talk)
		}
	}
	var why shape.FireExplanation
	if s.Do(http.MethodGet, "/projects/default/fires/"+run.String()+"/explain", nil, http.StatusOK, &why); !strings.Contains(why.Summary, "Task gone is lost") {
		t.Errorf("the run is explained as %q", why.Summary)
	}
	var issued map[string]any
	s.Do(http.MethodPost, "/projects/default/commands/retry-task", map[string]any{"agent_id": m.ID, "engine": "celery", "task_id": "gone2"},
		http.StatusAccepted, &issued)
	if warning, _ := issued["warning"].(string); !strings.Contains(warning, "acks_late") {
		t.Errorf("the retry of a lost task: %v", issued)
	}
}
