package commands

import (
	"bytes"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

func TestCommandsWarnOfARetryThatMayLeaveItsQueue(t *testing.T) {
	t.Parallel()
	const warning = "may be retried on another queue"
	s := appliancetest.Start(t)
	m := s.Mint("web")
	s.Stop()
	s.Write(`INSERT INTO tasks (id, project_no, engine, task_id, name, queue, priority, state, finished_at, created_at, updated_at)
		SELECT randomblob(16), 1, 'celery', key, 'pay', value, 'normal', iif(key LIKE 'old%', 'success', 'failure'), ?1, ?1, ?1
		FROM json_each('{"old":"eu","old-again":"celery","eu1":"eu","eu2":"eu","eu3":"eu","home":"celery"}')`, s.Now().UnixMicro())
	s.Write(`INSERT INTO task_retries (project_no, engine, task_id, command_no, named_task_id, new_task_id, state, task_name, task_queue)
		VALUES (1, 'celery', 'old', 1000, 'old', 'old-again', 'retried', 'pay', 'eu')`)
	s.Restart()
	s.CeleryWorker(m, "w@vm")

	for _, c := range []struct{ line, once string }{
		{"bulk-retries start --name pay --dry-run", "warning: 3 tasks " + warning},
		{"tasks retry celery:home", ""},
		{"tasks retry celery:eu1 --yes", "warning: celery:eu1: This task " + warning + ", celery."},
		{"tasks retry celery:eu2 --yes --json", "This task " + warning + ", celery."},
		{"bulk-retries start --name pay --yes", "1 task " + warning},
	} {
		var out, talk bytes.Buffer
		stdio := cli.Stdio{Out: &out, Err: &talk, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
		code := Execute(t.Context(), strings.Fields(c.line), stdio, cli.Assets{})
		if code != 0 || !strings.Contains(talk.String(), c.once) || strings.Count(talk.String(), warning) != min(1, len(c.once)) {
			t.Errorf("%s: exit code %d, want %q once in\n%s%s", c.line, code, c.once, &out, &talk)
		}
	}
}
