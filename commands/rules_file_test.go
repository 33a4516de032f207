package commands

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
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

// TestTheMostDotsThatRulesCanHoldImport exists because the limits of TOML count dots within strings too.
func TestTheMostDotsThatRulesCanHoldImport(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	run := commandsOnNewServer(t)
	dots := func(i int) string { return fmt.Sprintf("%s%02d", strings.Repeat(".", 98), i) }
	var channels []string
	for i := range 20 {
		run("notifications channels create "+dots(i)+" --kind webhook --url https://hooks.invalid/ --disabled", "")
		channels = append(channels, dots(i))
	}
	var rules []shape.RuleDefinition
	for i := range rule.MaxRules {
		text := strings.Repeat(".", 200)
		rules = append(rules, shape.RuleDefinition{Name: dots(i), Trigger: "task_failed", Action: "tell", Failures: 2, Channels: channels,
			Task: text, Queue: text, Engine: text, Exception: text, Message: text, BudgetPerHour: 1, StopAfter: 1})
	}
	run("rules import -", string(testkit.Must(json.Marshal(map[string]any{"rules": rules}))))
	if got := run("rules import -", run("rules export", "")); got != "0 different, 100 unchanged\n" {
		t.Errorf("%.500s", got)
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
