package commands

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

type policyRig struct {
	*appliancetest.Server
	t        *testing.T
	box, nas *appliancetest.Machine
}

func newPolicyRig(t *testing.T, files ...string) policyRig {
	needs.Time(t)
	t.Parallel()
	r := policyRig{Server: appliancetest.Start(t), t: t}
	r.box, r.nas = r.NewMachine("box"), r.NewMachine("nas")
	for _, name := range files {
		r.box.Put(appliancetest.ContentRoot, name, []byte(name))
	}
	r.box.Start()
	r.nas.Start()
	return r
}

func (r policyRig) policies(line, stdin string, terminal bool) string {
	r.t.Helper()
	var said bytes.Buffer
	args := append(strings.Fields("policies "+line), "--data-dir", r.Config.DataDir)
	stdio := cli.Stdio{In: strings.NewReader(stdin), InIsTerminal: terminal, Out: &said, Err: &said}
	if code := Execute(r.t.Context(), args, stdio, cli.Assets{}); code != cli.ExitOK {
		r.t.Fatalf("%s: exit code %d: %s", line, code, &said)
	}
	return said.String()
}

const createPolicy = "create p --from box --all --copies 1 --on nas --keep-free 1KiB --enable --yes"

func TestPolicyUpdateAsksInATerminal(t *testing.T) {
	r := newPolicyRig(t)
	r.policies(createPolicy, "", false)
	for _, c := range []struct{ flags, typed, said, state string }{
		{"--refresh", "y\n", "Save the change? [y/N]", "enabled AND revision = 2"},
		{"--path nowhere", "y\n", "Save the change anyway? [y/N]", "enabled AND revision = 3"},
		{"--all --evict --yes", "", "evict the source", "enabled AND revision = 4"},
	} {
		said := r.policies("update p "+c.flags, c.typed, true)
		if !strings.Contains(said, c.said) || r.Count("SELECT count(*) FROM archive_policies WHERE "+c.state) != 1 {
			t.Errorf("%s: want %s after\n%s", c.flags, c.state, said)
		}
	}
}

func TestPolicyTakesTheIgnoreFileOfAMac(t *testing.T) {
	r := newPolicyRig(t, "app/b.tmp", "app/src/Icon/index.js", "app/Icon\r", "app/caf\xe9")
	file := "*.tmp\nIcon\r\r\n./cache/*\ncaf\xe9\n"
	for i := range 600 {
		file += fmt.Sprintln("unused", i)
	}
	if said := r.policies(createPolicy+" --ignore-file -", file, false); !strings.Contains(said, "warning: --ignore-file: line 3 is skipped") {
		t.Error(said)
	}
	r.Eventually("the copy", func() bool { return strings.Contains(r.policies("show p --rescan", "", false), "1 done") })
	for name, want := range map[string]bool{"b.tmp": false, "src/Icon/index.js": true, "Icon\r": false, "caf\xe9": false} {
		if _, err := os.Stat(r.nas.Path(appliancetest.ContentRoot, "app/"+name)); (err == nil) != want {
			t.Errorf("%q: copied is not %v", name, want)
		}
	}
}
