//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/transport/api/shape"
)

// TestInteropFailureToApprovedRetry follows the guide of docs/room-approvals.md, with its script and its commands.
func TestInteropFailureToApprovedRetry(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), tools: findTools(t)}
	r.server = newProcess(t, r.tools.binary)
	r.server.start()
	guide, err := os.ReadFile("../../docs/room-approvals.md")
	if err != nil {
		t.Fatal(err)
	}
	block := func(language string) []byte {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindSubmatch(guide)[1]
	}
	if err := os.WriteFile(filepath.Join(r.dir, "triage.py"), block(`python title="triage.py"`), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"HOME=" + r.dir, "TMPDIR=" + r.dir, "SIGNALBOX_DATA_DIR=" + r.server.dir,
		"PATH=" + filepath.Dir(r.server.binary) + ":" + filepath.Dir(r.tools.python) + ":" + os.Getenv("PATH")}
	setup, runner, _ := strings.Cut(strings.ReplaceAll(string(block("console")), "$ ", ""), "signalbox roomagents run")

	var worker *daemon
	logged := func(pattern string) int {
		log, _ := os.ReadFile(worker.log)
		return len(regexp.MustCompile(pattern).FindAll(log, -1))
	}
	const paid = `succeeded in .*order 1003 is paid`
	var link map[string]any
	r.cli(&link, "console", "link")
	browser.Run(t, "room-approvals.js", map[string]any{"link": link["link"], "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}, browser.Favours{
		"set up": func([]string) any {
			if out, err := runProgram(t.Context(), env, "sh", "-ec", "cd\n"+setup); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			r.startDaemon("runner", "sh", env, "-c", "cd\nexec signalbox roomagents run"+runner)
			return nil
		},
		"paste": func(args []string) any { // Celery is installed already; TestInteropNewcomer runs those lines
			example := strings.NewReplacer("python3 -m venv", ":", ".venv/bin/pip", ":", ".venv/bin/", "").Replace(args[0])
			worker = r.startDaemon("worker", "sh", env, "-c", example)
			return nil
		},
		"payments": func([]string) any { return logged(paid) },
	})
	if t.Failed() {
		return
	}

	r.eventually("all five orders are paid", func() (bool, any) { return logged(`succeeded in .* is paid`) >= 5, nil })
	var commands shape.Page[shape.Command]
	if err := r.server.target().API(t.Context(), "GET", "/projects/default/commands", nil, nil, &commands); err != nil {
		t.Fatal(err)
	}
	if len(commands.Items) != 1 || commands.Items[0].Status != "completed" || *commands.Items[0].IssuedByName != "Ada" {
		t.Errorf("want one completed command of Ada: %+v", commands.Items)
	}
	if runs := logged(`Task shop.charge\S+ received`); runs != 6 || logged(paid) != 1 {
		t.Errorf("the worker logged %d runs for five orders, and paid order 1003 %d times", runs, logged(paid))
	}
}
