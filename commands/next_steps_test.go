package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestEmptyListsHaveANextStepOnATerminal(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	env := []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}
	for line, step := range map[string]string{
		"tasks": "brokers set --events", "workers": "brokers set --events", "queues": "brokers set --events",
		"agents": "roomagents register", "notifications rules list": "notifications channels create",
	} {
		for _, terminal := range []bool{true, false} {
			if _, said := typeIn(t, terminal, env, line); strings.Contains(said, step) != terminal {
				t.Errorf("%s, terminal %t: %s", line, terminal, said)
			}
		}
	}
	if _, said := typeIn(t, true, env, "status"); !strings.Contains(said, "notifications channels create") {
		t.Errorf("status: %s", said)
	}
	s.ListenToCelery()
	if _, said := typeIn(t, true, env, "tasks"); strings.Contains(said, "signalbox") {
		t.Errorf("with a broker: %s", said)
	}
}

func TestRunnerWarnsOfAScriptWithoutInterpreter(t *testing.T) {
	t.Parallel()
	for text, warns := range map[string]bool{"echo hello\n": true, "#!/bin/sh\necho hello\n": false, "\x7fELF\x00": false} {
		script := filepath.Join(t.TempDir(), "bot")
		if err := os.WriteFile(script, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
		// Without an agent's variables the runner ends at once.
		if _, said := typeIn(t, false, nil, "roomagents run "+script); strings.Contains(said, "#!/bin/sh") != warns {
			t.Errorf("%q: %s", text, said)
		}
	}
}
