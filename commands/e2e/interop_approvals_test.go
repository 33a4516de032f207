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
	r := newTriageRig(t)
	r.server.start()
	r.play("room-approvals.js", browser.Favours{})
}

// triageRig has the script and the commands of docs/room-approvals.md.
type triageRig struct {
	*rig
	env           []string
	setup, runner string
	worker        *daemon
}

const orderPaid = `succeeded in .*order 1003 is paid`

// newTriageRig does not start the server.
func newTriageRig(t *testing.T) *triageRig {
	r := &triageRig{rig: &rig{t: t, dir: appliancetest.ShortDir(t), tools: findTools(t)}}
	r.server = newProcess(t, r.tools.binary)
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
	r.env = []string{"HOME=" + r.dir, "TMPDIR=" + r.dir, "SIGNALBOX_DATA_DIR=" + r.server.dir,
		"PATH=" + filepath.Dir(r.server.binary) + ":" + filepath.Dir(r.tools.python) + ":" + os.Getenv("PATH")}
	r.setup, r.runner, _ = strings.Cut(strings.ReplaceAll(string(block("console")), "$ ", ""), "signalbox roomagents run")
	return r
}

func (r *triageRig) logged(pattern string) int {
	log, _ := os.ReadFile(r.worker.log)
	return len(regexp.MustCompile(pattern).FindAll(log, -1))
}

// play runs a script of the browser in which Ada approves the retry, and checks that it ran once.
func (r *triageRig) play(script string, favours browser.Favours) {
	t := r.t
	favours["set up"] = func([]string) any {
		if out, err := runProgram(t.Context(), r.env, "sh", "-ec", "cd\n"+r.setup); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		r.startDaemon("runner", "sh", r.env, "-c", "cd\nexec signalbox roomagents run"+r.runner)
		return nil
	}
	favours["paste"] = func(args []string) any { // Celery is installed already; TestInteropNewcomer runs those lines
		example := strings.NewReplacer("python3 -m venv", ":", ".venv/bin/pip", ":", ".venv/bin/", "").Replace(args[0])
		r.worker = r.startDaemon("worker", "sh", r.env, "-c", example)
		return nil
	}
	favours["payments"] = func([]string) any { return r.logged(orderPaid) }
	var link map[string]any
	r.cli(&link, "console", "link")
	browser.Run(t, script, map[string]any{"link": link["link"], "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}, favours)
	if t.Failed() {
		t.FailNow()
	}

	r.eventually("all five orders are paid", func() (bool, any) { return r.logged(`succeeded in .* is paid`) >= 5, nil })
	var commands shape.Page[shape.Command]
	if err := r.server.target().API(t.Context(), "GET", "/projects/default/commands", nil, nil, &commands); err != nil {
		t.Fatal(err)
	}
	if len(commands.Items) != 1 || commands.Items[0].Status != "completed" || *commands.Items[0].IssuedByName != "Ada" {
		t.Errorf("want one completed command of Ada: %+v", commands.Items)
	}
	if runs := r.logged(`Task shop.charge\S+ received`); runs != 6 || r.logged(orderPaid) != 1 {
		t.Errorf("the worker logged %d runs for five orders, and paid order 1003 %d times", runs, r.logged(orderPaid))
	}
}
