package e2e

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

func TestRunnerWithTheAdminSocketRefusesAnAgentWithAGrant(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRunnerRig(t)
	const script = "echo run >> runs; echo done"
	beside := "--data-dir=" + r.server.dir
	first := r.run("bot", script, beside)
	r.reply(r.say("@bot one", ""), 1, "done")

	if out, err := r.server.cli("roomagents", "grants", "add", "bot", "--project", "default", "--room", "plaza"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.replies(r.say("@bot two", ""), 1)
	if r.file("runs") != "run\n" || !strings.Contains(r.file("log"), "approve its own proposals") {
		t.Errorf("after the grant, the runs are %q", r.file("runs"))
	}
	killRunner(first)
	refused := r.run("bot", script, beside)
	_ = refused.Wait()
	if code := refused.ProcessState.ExitCode(); code != cli.ExitUsage {
		t.Errorf("a new runner exited with %d", code)
	}

	r.run("bot", script, beside, "--trusted")
	r.reply(r.say("@bot three", ""), 1, "done")
}
