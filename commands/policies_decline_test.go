package commands

import (
	"bytes"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestADeclinedUpdateChangesNothing(t *testing.T) {
	r := newPolicyRig(t, "app/a.txt")
	r.NewMachine("attic").Start()
	r.policies(createPolicy, "", false)
	r.Eventually("the copy", func() bool { return strings.Contains(r.policies("show p --rescan", "", false), "1 done") })
	const row = "SELECT rule || revision || enabled || (SELECT count(*) FROM archive_routes) FROM archive_policies"
	before := r.Text(row)
	for flags, shown := range map[string]string{
		"--ignore *.tmp --enable": "*.tmp",
		"--path nowhere":          "Save the change anyway?",
		"--evict --enable":        "evict at box",
		"--on attic --enable":     "assumes a route from box to attic",
		"--from attic --enable":   "attic",
	} {
		var said bytes.Buffer
		args := append(strings.Fields("policies update p "+flags), "--data-dir", r.Config.DataDir)
		stdio := cli.Stdio{In: strings.NewReader("n\n"), InIsTerminal: true, Out: &said, Err: &said}
		code := Execute(t.Context(), args, stdio, cli.Assets{})
		if text := said.String(); code != cli.ExitFailed || !strings.Contains(text, "nothing changed") || !strings.Contains(text, shown) {
			t.Errorf("%s: exit code %d: %s", flags, code, text)
		}
		if after := r.Text(row); after != before {
			t.Fatalf("%s: the policy was %s and is %s", flags, before, after)
		}
	}
	r.policies("update p --evict --enable", "y\n", true)
	if r.Text(row) == before || r.Count("SELECT count(*) FROM archive_policies WHERE enabled") != 1 {
		t.Error("a confirmed update is not saved and enabled")
	}
}
