package roomrunner

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

// worker writes its process id to the file $DIR/pid and waits.
const worker = `sh -c 'echo $$ > "$DIR/pid"; exec sleep 600'`

// scriptRun is a shell script that runs in the background of a test.
type scriptRun struct {
	t      *testing.T
	dir    string
	cancel context.CancelCauseFunc
	done   chan struct{}
	result processResult
	err    error
}

func startScript(t *testing.T, script string) *scriptRun {
	ctx, cancel := context.WithCancelCause(t.Context())
	s := &scriptRun{t: t, dir: t.TempDir(), cancel: cancel, done: make(chan struct{})}
	env := []string{"PATH=" + os.Getenv("PATH"), "DIR=" + s.dir}
	unread := strings.Repeat("more than a pipe holds\n", 10000)
	go func() {
		defer close(s.done)
		s.result, s.err = runProcess(ctx, []string{"sh", "-c", script}, env, unread, s.dir)
	}()
	t.Cleanup(func() { <-s.done })
	return s
}

// worker waits for the process that writes $DIR/pid, and kills it at the end of the test.
func (s *scriptRun) worker() *os.Process {
	s.t.Helper()
	var pid int
	testkit.Eventually(s.t, "the worker starts", func() bool {
		text, _ := os.ReadFile(filepath.Join(s.dir, "pid"))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid != 0
	})
	p := testkit.Must(os.FindProcess(pid))
	s.t.Cleanup(func() { _ = p.Kill() })
	return p
}

func (s *scriptRun) stop() {
	s.t.Helper()
	s.cancel(errEnded)
	<-s.done
	if !errors.Is(s.err, errEnded) {
		s.t.Errorf("the run ended with %v", s.err)
	}
}

func isRunning(p *os.Process) bool {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(p.Pid) + "/stat")
	return err == nil && !strings.Contains(string(stat), ") Z ") && p.Signal(syscall.Signal(0)) == nil
}

func TestStopReachesAllDescendants(t *testing.T) {
	for name, script := range map[string]string{
		"own group":        "timeout 600 " + worker + "; true",
		"own session":      "setsid " + worker + " & wait",
		"orphan":           `(env -i DIR="$DIR" PATH="$PATH" setsid ` + worker + " >/dev/null 2>&1 &); sleep 600",
		"ignoring SIGTERM": "(trap '' TERM; setsid " + worker + ") & wait",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startScript(t, script)
			p := s.worker()
			s.stop()
			if isRunning(p) || s.result.mayBeRunning {
				t.Errorf("running: %v, result: %+v", isRunning(p), s.result)
			}
		})
	}
}

func TestStopSparesOtherRuns(t *testing.T) {
	const script = "(setsid " + worker + " &); sleep 600"
	stopped := startScript(t, script)
	other := startScript(t, script)
	stopped.worker()
	p := other.worker()
	stopped.stop()
	if !isRunning(p) {
		t.Error("the other run's process was killed")
	}
}

func TestStopLetsAProgramCleanUp(t *testing.T) {
	s := startScript(t, "trap 'env echo rolled back; exit' TERM; "+worker+" & wait")
	s.worker()
	s.stop()
	if s.result.stdout != "rolled back\n" {
		t.Errorf("result: %+v", s.result)
	}
}

func TestLostSupervisorIsNoEvidenceOfAnEnd(t *testing.T) {
	s := startScript(t, `echo $PPID > "$DIR/pid"; exec sleep 600`)
	if err := s.worker().Kill(); err != nil {
		t.Fatal(err)
	}
	<-s.done
	if s.err == nil || !s.result.mayBeRunning {
		t.Errorf("result: %+v, %v", s.result, s.err)
	}
}

func TestBackgroundProcessOutlivesItsRun(t *testing.T) {
	// The service prints more than a pipe holds once the run is over, which kills or blocks it if nothing reads its output.
	const service = `sh -c 'echo $$ > "$DIR/pid"; read -r _ < "$DIR/go"; seq 100000 && seq 100000 >&2 && : > "$DIR/alive"'`
	for name, c := range map[string]struct{ rest, failure string }{
		"redirected":      {rest: ">/dev/null 2>&1 & echo started"},
		"inherited":       {rest: "<&3 & echo started"},
		"after a failure": {rest: "& echo started; exit 3", failure: "exit status 3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startScript(t, `mkfifo "$DIR/go"; exec 3<&0; `+service+c.rest)
			<-s.done
			if (s.err == nil) != (c.failure == "") || s.err != nil && s.err.Error() != c.failure {
				t.Errorf("the run ended with %v", s.err)
			}
			if s.result.stdout != "started\n" || !s.result.mayBeRunning {
				t.Fatalf("result: %+v", s.result)
			}
			s.worker()
			testkit.NoError(t, os.WriteFile(filepath.Join(s.dir, "go"), []byte("\n"), 0o600))
			testkit.Eventually(t, "the service goes on", func() bool {
				_, err := os.Stat(filepath.Join(s.dir, "alive"))
				return err == nil
			})
		})
	}
}
