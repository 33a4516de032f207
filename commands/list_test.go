package commands

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// TestListsSearchTheWholeHistory has one rare row of each list beyond what a request looks at.
func TestListsSearchTheWholeHistory(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	s.WriteHistory(15_004)
	run := func(terminal bool, line string) (string, string) {
		t.Helper()
		var out, talk bytes.Buffer
		stdio := cli.Stdio{Out: &out, Err: &talk, IsTerminal: terminal, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
		if code := Execute(t.Context(), strings.Fields(line), stdio, cli.Assets{}); code != 0 {
			t.Fatalf("%s: exit code %d: %s", line, code, &talk)
		}
		return out.String(), talk.String()
	}
	want := func(line string, rows int, short bool) {
		t.Helper()
		var p shape.Page[struct{}]
		out, talk := run(false, line+" --json")
		if err := json.Unmarshal([]byte(out), &p); err != nil || talk != "" || len(p.Items) != rows ||
			(p.NextCursor != nil) != short || (p.SearchedBackTo != nil) != short {
			t.Errorf("%s: want %d rows, short %v: %s%s", line, rows, short, out, talk)
		}
	}
	for _, line := range []string{"tasks list --search rare", "events list --kind task.revoked", "commands list --state failed"} {
		want(line, appliancetest.RareRows, false)
		want(line+" --partial", appliancetest.RareRows-1, true)
		_, talk := run(false, line+" --partial")
		_, cursor, _ := strings.Cut(talk, "; continue with --cursor ")
		want(line+" --cursor "+cursor, 1, false)
	}
	want("tasks list --words rare", appliancetest.RareRows, false)
	var screen bytes.Buffer
	stdio := cli.Stdio{Out: &screen, Err: &screen, IsTerminal: true, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
	Execute(t.Context(), strings.Fields("tasks list --search rare"), stdio, cli.Assets{})
	early, late, _ := strings.Cut(screen.String(), "searched back to")
	if strings.Count(early, "app.rare") != 3 || strings.Count(late, "app.rare") != 1 || strings.Contains(late, "NAME") {
		t.Errorf("hits were not printed as they came:\n%s", &screen)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	pipe := &interruptingPipe{interrupt: interrupt}
	stdio.Out, stdio.IsTerminal = pipe, false
	Execute(ctx, strings.Fields("tasks list --search rare"), stdio, cli.Assets{})
	if strings.Count(pipe.text, "app.rare") != 3 {
		t.Errorf("a pipe did not get the early hits first:\n%s", pipe.text)
	}
	events, _ := run(false, "events list --kind task.revoked")
	if strings.Count(events, "OCCURRED") != 1 {
		t.Errorf("want one header:\n%s", events)
	}
	const oldest = "00000000-0000-4000-8000-00000000cafe"
	for _, terminal := range []bool{false, true} { // the first answer is empty
		out, talk := run(terminal, "tasks list --search "+oldest)
		if !strings.Contains(out, oldest) || strings.Contains(talk, "searched back to") != terminal {
			t.Errorf("terminal %v: %s%s", terminal, out, talk)
		}
	}
}

// interruptingPipe stops a command at its first output.
type interruptingPipe struct {
	text      string
	interrupt func()
}

func (p *interruptingPipe) Write(b []byte) (int, error) {
	p.text += string(b)
	p.interrupt()
	return len(b), nil
}
