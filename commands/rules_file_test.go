package commands

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

// commandsOnNewServer starts a server. Its result runs a command that must succeed, and returns its stdout.
func commandsOnNewServer(t *testing.T) func(line, stdin string) string {
	data := appliancetest.ShortDir(t)
	serveForTest(t, data)
	return func(line, stdin string) string {
		t.Helper()
		var out, errs strings.Builder
		stdio := cli.Stdio{In: strings.NewReader(stdin), Out: &out, Err: &errs, Env: []string{"SIGNALBOX_DATA_DIR=" + data}}
		if code := Execute(t.Context(), strings.Fields(line), stdio, cli.Assets{}); code != cli.ExitOK {
			t.Fatalf("%s: exit code %d: %.500s", line, code, &errs)
		}
		return out.String()
	}
}

func TestRulesExportOfAFullProjectImports(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	run := commandsOnNewServer(t)
	var file strings.Builder
	for i := range rule.MaxRules {
		fmt.Fprintf(&file, "[[rules]]\nname = '%0100d'\ntrigger = 'task_failed'\naction = 'retry'\n", i)
		for _, field := range []string{"task", "queue", "engine", "exception", "message"} {
			fmt.Fprintf(&file, "%s = '%s'\n", field, strings.Repeat("😀", 200))
		}
	}
	run("rules import -", file.String())
	for _, export := range []string{"rules export", "rules export --json"} {
		if got := run("rules import -", run(export, "")); got != "0 different, 100 unchanged\n" {
			t.Errorf("%s | rules import: %.500s", export, got)
		}
	}
}

func TestRulesAcceptNotifyAndReturnTell(t *testing.T) {
	t.Parallel()
	run := commandsOnNewServer(t)
	run("notifications channels create ops --kind webhook --url https://hooks.invalid/ --disabled", "")
	run("rules create created --trigger task_failed --action notify --failures 2 --channel ops", "")
	run("rules create updated --trigger task_failed --action retry", "")
	run("rules update updated --action notify --channel ops", "")
	export := run("rules export", "")
	if strings.Count(export, "action = 'tell'") != 2 {
		t.Fatal(export)
	}
	if got := run("rules import -", strings.ReplaceAll(export, "'tell'", "'notify'")); got != "0 different, 2 unchanged\n" {
		t.Error(got)
	}
}
