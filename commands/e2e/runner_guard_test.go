package e2e

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

func TestRunnerWithTheAdminSocketNeedsTrust(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	const script = "echo done"
	beside := "--data-dir=" + r.server.dir
	refused := r.run("bot", script, beside)
	_ = refused.Wait()
	if code := refused.ProcessState.ExitCode(); code != cli.ExitUsage || !strings.Contains(r.file("log"), "--trusted") {
		t.Errorf("the runner exited with %d: %s", code, r.file("log"))
	}

	r.run("bot", script, beside, "--trusted")
	r.reply(r.say("@bot hello", ""), 1, "done")
}
