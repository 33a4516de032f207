package commands

import (
	"bytes"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

func TestCommandsRefuseARetryThatLeavesItsQueue(t *testing.T) {
	t.Parallel()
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

	s.Mint("spare")

	for _, c := range []struct {
		line, says string
		code       int
	}{
		{"bulk-retries start --name pay --dry-run", "skipping 3 tasks whose rebuilt retry would run on another queue", 0},
		{"tasks retry celery:home", "note: the retry is rebuilt", 0},
		{"tasks retry celery:eu1 --yes", "would run on the queue celery. To run it alone as a new task all the same, add --rebuild", cli.ExitConflict},
		{"tasks retry celery:eu1 --yes --rebuild", "warning: celery:eu1: This task would be retried on another queue, celery.", 0},
		{"bulk-retries start --name pay --yes", "add --rebuild", cli.ExitNotFound},
		{"bulk-retries start --name pay --yes --rebuild", "2 tasks would be retried on another queue", 0},
		{"queues purge eu --force --yes", "the project has 2 agents: spare (unknown), web (online)", cli.ExitUsage},
	} {
		var out, talk bytes.Buffer
		stdio := cli.Stdio{Out: &out, Err: &talk, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
		code := Execute(t.Context(), strings.Fields(c.line), stdio, cli.Assets{})
		if code != c.code || strings.Count(out.String()+talk.String(), c.says) != 1 {
			t.Errorf("%s: exit code %d, want %q once in\n%s%s", c.line, code, c.says, &out, &talk)
		}
	}
}
