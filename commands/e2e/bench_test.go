package e2e

import (
	"bufio"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

func TestBenchDaemonsWithAServerOfItsOwn(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	dir := appliancetest.ShortDir(t)
	cmd := exec.Command(buildBinary(t), "bench", "daemons", "--own-server", "--dir", dir, "--daemons", "2", "--jobs", "2",
		"--duration", "1ms", "--entries", "10", "--files", "10", "--progress", "2")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, want := range []string{"registrations    2 in ", "resources        20 in ", "files of trees   20 in ", "jobs ", "  step to step   p50 ",
		"events ", "one sync ", "raw entries ", "raw events ", "trouble          0"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("%q is missing in: %s", want, out)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

// An interrupt of the real program, while daemons are at work, takes down the server that it started.
func TestBenchDaemonsStopsItsServerAfterAnInterrupt(t *testing.T) {
	needs.WholeSuite(t)
	needs.TimeUnlessRace(t)
	t.Parallel()
	dir := appliancetest.ShortDir(t)
	cmd := exec.Command(buildBinary(t), "bench", "daemons", "--own-server", "--dir", dir, "--daemons", "2", "--jobs", "2", "--duration", "1h")
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	talk, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	lines := bufio.NewScanner(talk)
	for lines.Scan() && !strings.Contains(lines.Text(), "simulated daemons at") {
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(talk)
	err = cmd.Wait()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || !exit.Exited() {
		t.Errorf("ended with %v, not by itself with a failure: %s", err, rest)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 0 {
		t.Errorf("left: %v, %v: %s", left, err, rest)
	}
}
