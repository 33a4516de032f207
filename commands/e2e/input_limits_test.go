//go:build linux

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
)

// TestCostlyFilesAreRefusedCheaply lets the kernel judge: a command that passes its memory or CPU time dies without a refusal.
func TestCostlyFilesAreRefusedCheaply(t *testing.T) {
	needs.Time(t)
	p := newProcess(t, buildBinary(t))
	p.start()
	const (
		caps    = `ulimit -d 262144 && ulimit -t 3 && exec "$@"`
		longKey = "a key must have at most 1024 bytes"
		entry   = `{"name":"a","engine":"celery","task_name":"mail.send","kind":"cron","expression":"0 * * * *"},`
		table   = "[[schedules]]\nname='a'\nengine='celery'\ntask_name='send'\nkind='cron'\nexpression='0 * * * *'\n"
	)
	fill := func(part string) string { return strings.Repeat(part, 16_000_000/len(part)) }
	dotted, tinyValues := strings.Repeat("a.", 100_000)+"a = 1\n", `{"schedules":[`+fill("1,")+`1]}`
	for _, c := range []struct{ command, text, refusal string }{
		{"config check --config", dotted, longKey},
		{"daemon run --config", dotted, longKey},
		{"rules import", dotted, longKey},
		{"schedules import", dotted, longKey},
		{"schedules import", fill(table), "at most 50000 keys"},
		{"schedules import", "a = [" + fill("1,") + "]", "at most 500000 commas"},
		{"schedules import", `{"schedules":[` + fill(entry) + `{}]}`, "more than 1000000 values"},
		{"schedules import", tinyValues, "more than 1000000 values"},
		{"schedules import", `{"schedules":[` + strings.Repeat("{},", 900_000) + `{}]}`, "at most 1000 entries"},
	} {
		file := filepath.Join(t.TempDir(), "input")
		testkit.NoError(t, os.WriteFile(file, []byte(c.text), 0o600))
		cmd := exec.Command("/bin/sh", append([]string{"-c", caps, "sh", p.binary}, append(strings.Fields(c.command), file)...)...)
		cmd.Env = []string{"SIGNALBOX_DATA_DIR=" + p.dir, "GOMAXPROCS=2"}
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), c.refusal) {
			t.Errorf("%s of %.40q: %v: %.300s", c.command, c.text, err, out)
		}
	}
	err := p.target().API(t.Context(), "POST", "/projects/default/schedules:import", nil, json.RawMessage(tinyValues), nil)
	if err == nil || !strings.Contains(err.Error(), "more than 1000000 values") {
		t.Errorf("through the API: %v", err)
	}
}
