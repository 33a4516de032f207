package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

func TestTheManualsSetupScriptRunsTwice(t *testing.T) {
	t.Parallel()
	page := string(testkit.Must(os.ReadFile("../../docs/setup-script.md")))
	_, script, _ := strings.Cut(page, `title="setup.sh"`)
	script, _, _ = strings.Cut(script, "```")
	server, dir := newProcess(t, buildBinary(t)), t.TempDir()
	server.start()
	sh := func(lines string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-ec", lines)
		cmd.Dir = dir
		cmd.Env = []string{"SIGNALBOX_DATA_DIR=" + server.dir, "PATH=" + filepath.Dir(server.binary) + ":/usr/bin:/bin"}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s\n%v\n%s", lines, err, out)
		}
		return string(out)
	}
	const state = `ls -li; cat ci.key web.env helper.env
for list in projects users members invitations apikeys agents schedules rules rooms roomagents 'roomagents grants' \
  'notifications channels' 'notifications rules'; do signalbox $list list --project shop | wc -l; done`
	var states []string
	for _, report := range []string{"has been created", "nothing was changed"} {
		out := sh(script)
		if strings.Count(out, report) != strings.Count(script, "--if-missing") {
			t.Fatalf("not every command reported %q:\n%s", report, out)
		}
		states = append(states, sh(state))
	}
	if states[0] != states[1] {
		t.Errorf("the second run changed\n%s\nto\n%s", states[0], states[1])
	}
	sh("signalbox agents list --api-key-file ci.key --server " + server.baseURL())

	// A redirection that would lose the key on the second run fails on the first. A script's log is no such redirection.
	sh(`signalbox apikeys create lost --if-missing 2>&1 >lost.key | grep 'empties the file'
signalbox apikeys create lost --if-missing --out lost.key --json | grep '"changed":true'
signalbox apikeys create logged --if-missing >log 2>&1
signalbox apikeys create logged --if-missing >>appended
signalbox agents create old --if-missing 2>&1 >old.env | grep 'warning: only the first run'; test -s old.env`)
}
