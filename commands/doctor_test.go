package commands

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/ops/doctor"
	"signalbox/commands/cli"
)

// runDoctor lives by the time of the server, and returns the exit code and all that was written.
func runDoctor(t *testing.T, s *appliancetest.Server, env []string, args ...string) (code int, out, talk string) {
	var stdout, stderr strings.Builder
	o := cli.NewOptions(cli.Stdio{Out: &stdout, Err: &stderr, Env: env}, cli.Assets{})
	o.Now = s.Now
	code = execute(t.Context(), o, append([]string{"doctor", "--request-timeout", "2m"}, args...))
	return code, stdout.String(), stderr.String()
}

func TestDoctorNeedsOnlyAnAgentsEnvFile(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()))
	file := filepath.Join(t.TempDir(), "web.env")
	var said strings.Builder
	if code := Execute(t.Context(), []string{"agents", "mint", "web", "--out", file, "--data-dir", s.Config.DataDir},
		cli.Stdio{Out: &said, Err: &said}, cli.Assets{}); code != cli.ExitOK {
		t.Fatal(&said)
	}
	code, out, talk := runDoctor(t, s, nil, "--env-file", file, "--json")
	var doc struct {
		OK     bool
		Checks doctor.Report
	}
	err := json.Unmarshal([]byte(out), &doc)
	if err != nil || code != cli.ExitOK || !doc.OK || len(doc.Checks) != 8 || doc.Checks.Count(doctor.OK) != 7 || talk != "" {
		t.Errorf("exit code %d, %v: %s%s", code, err, out, talk)
	}
	code, out, _ = runDoctor(t, s, []string{"Z4J_BRAIN_URL=" + s.URL(), "Z4J_TOKEN=mistyped"})
	if code != cli.ExitAuth || !strings.Contains(out, "problem  credential  Signalbox answers 401") || !strings.Contains(out, "Check `Z4J_TOKEN`") {
		t.Errorf("a wrong token: exit code %d: %s", code, out)
	}
}

func TestDoctorExaminesAServerThatRunsOrIsDown(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	if _, out, talk := runDoctor(t, s, nil, "--data-dir", s.Config.DataDir); !strings.Contains(out, "Signalbox test runs at "+s.URL()) ||
		!strings.Contains(out, " clock ") || strings.Contains(out, " port ") || strings.Contains(out, "problem") {
		t.Errorf("while it runs: %s%s", out, talk)
	}
	s.Stop()
	held, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	env := []string{"SIGNALBOX_SERVER_LISTEN=" + held.Addr().String(), "SIGNALBOX_METRICS_LISTEN=127.0.0.1:0"}
	code, out, talk := runDoctor(t, s, env, "--data-dir", s.Config.DataDir)
	if code != cli.ExitFailed || !strings.Contains(out, "No server answers") || !strings.Contains(out, fmt.Sprint("is held by process ", os.Getpid())) ||
		!strings.Contains(talk, "problems: 1,") {
		t.Errorf("while it is down: exit code %d: %s%s", code, out, talk)
	}
	if code, _, talk := runDoctor(t, s, env, "--data-dir", s.Config.DataDir, "--slow"); code != cli.ExitUsage {
		t.Errorf("--slow without a way: exit code %d: %s", code, talk)
	}
}
