//go:build interop

package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

// rigWithFailedTask has a Celery task that failed and will succeed when it is retried.
func rigWithFailedTask(t *testing.T) (*rig, celeryTask) {
	r := newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", workerEnv: []string{"INTEROP_EXTENDED=1"}}, true)
	tasks := []celeryTask{newTask("app.once", "key")}
	r.send(tasks...)
	r.awaitSameStates(tasks, r.awaitCelery(tasks))
	return r, tasks[0]
}

func TestInteropGeneratedClient(t *testing.T) {
	t.Parallel()
	r, _ := rigWithFailedTask(t)
	python, err := virtualEnvironment(filepath.Join(r.tools.source, "requirements-openapi.txt"))
	testkit.NoError(t, err)
	keyFile, err := os.ReadFile(filepath.Join(r.server.dir, "admin.key"))
	testkit.NoError(t, err)
	dir, api, key := t.TempDir(), r.server.baseURL()+"/api/v1", strings.TrimSpace(string(keyFile))

	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, api+"/openapi.json", nil)
	testkit.NoError(t, err)
	req.Header.Set("Authorization", "Bearer "+key)
	resp, err := http.DefaultClient.Do(req)
	testkit.NoError(t, err)
	defer resp.Body.Close()
	document, err := io.ReadAll(resp.Body)
	testkit.NoError(t, err)
	testkit.NoError(t, os.WriteFile(dir+"/openapi.json", document, 0o600))
	testkit.NoError(t, os.WriteFile(dir+"/config.yml", []byte("post_hooks: []\n"), 0o600))

	for _, args := range [][]string{
		{"-m", "openapi_python_client", "generate", "--path", dir + "/openapi.json", "--config", dir + "/config.yml", "--meta", "none",
			"--output-path", dir + "/signalbox_client"},
		{filepath.Join(r.tools.source, "generated_client.py")},
	} {
		if out, err := runProgram(t.Context(), []string{"PYTHONPATH=" + dir, "API_URL=" + api, "API_KEY=" + key}, python, args...); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	r.says(cli.ExitOK, "Generated", "projects list")
	r.eventually("the worker ran the task again", func() (bool, any) { return r.runs()["key"] == 2, r.runs() })
}
