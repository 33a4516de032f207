//go:build interop

package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

// TestInteropRedaction uses Celery's default pool, prefork, under which results and exceptions arrive as their repr.
func TestInteropRedaction(t *testing.T) {
	t.Parallel()
	const password = "Tr0ub4dor"
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", workerEnv: []string{"INTEROP_PASSWORD=" + password}}, true)
	r.awaitLog(1, "(prefork)")
	templates := []string{
		"401 for url: https://api.test/v1?api_key=XXX&page=1",
		"cannot reach https://bob:XXX@intranet/",
		"Error 111 connecting to redis://:XXX@cache:6379/0",
		"Command '['mysqldump', '--password=XXX']' returned non-zero exit status 2.",
		"host=db user=app password=XXX dbname=app",
		"Server=db;UID=sa;PWD=XXX;Encrypt=yes",
		`bad settings: {'user': "o'neil", 'password': 'XXX'}`,
		`response: {"access_token": "XXX"}`,
		"request was\nAuthorization: XXX\nAccept: */*",
		"Config(user='bob', secret_key='XXX')",
	}
	returning := newTask("app.leak", "", false)
	var tasks []celeryTask
	for _, template := range templates {
		tasks = append(tasks, newTask("app.leak", template, true))
	}
	tasks = append(tasks, returning)
	r.send(tasks...)
	shown := r.awaitSameStates(tasks, r.awaitCelery(tasks))
	for i, template := range templates {
		traceback := text(shown[tasks[i].ID].Traceback)
		if !strings.Contains(traceback, strings.ReplaceAll(template, "XXX", "[REDACTED]")) {
			t.Errorf("the traceback of %q is:\n%s", template, traceback)
		}
	}
	result := string(shown[returning.ID].Result)
	if result != `"{'user': 'bob', 'password': '[REDACTED]'}"` {
		t.Errorf("the result is %s", result)
	}

	r.issue(cli.ExitOK, "reconcile-task", "--task-id", tasks[1].ID)
	out, code, stderr := r.tryCLI("tasks", "retry", tasks[1].ID, "--args", `["[REDACTED]", true]`, "--kwargs", "{}")
	if code == cli.ExitOK || !strings.Contains(stderr+string(out), "with the real value") {
		t.Errorf("a retry with a masked argument: exit code %d: %s%s", code, stderr, out)
	}

	r.server.stop()
	database, err := os.ReadFile(filepath.Join(r.server.dir, "signalbox.db"))
	if err != nil || bytes.Contains(database, []byte(password)) || !bytes.Contains(database, []byte("bob:[REDACTED]@")) {
		t.Errorf("the database has the password %d times: %v", bytes.Count(database, []byte(password)), err)
	}
}
