package guide

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// A shell is one bash that keeps its variables, directory and background jobs from one command to the next.
type shell struct {
	cmd     *exec.Cmd
	input   io.Writer
	codes   *os.File
	logs    string
	count   int
	timeout time.Duration
}

func startShell(dir, logs string, env []string, timeout time.Duration) (*shell, error) {
	codes, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer w.Close()
	s := &shell{cmd: exec.Command("bash", "--norc"), codes: codes, logs: logs, timeout: timeout}
	s.cmd.Dir, s.cmd.Env, s.cmd.Stdout = dir, env, w
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, no command can prompt whoever runs the tests
	if s.input, err = s.cmd.StdinPipe(); err == nil {
		err = s.cmd.Start()
	}
	if err != nil {
		codes.Close()
		return nil, err
	}
	return s, nil
}

// run fails unless the command exits with that code.
func (s *shell) run(command string, want int) error {
	s.count++
	_, err := fmt.Fprintf(s.input, "eval %s </dev/null >%s 2>&1; echo $?\n", quote(command), quote(s.log()))
	if err == nil {
		err = s.codes.SetReadDeadline(time.Now().Add(s.timeout))
	}
	code := 0
	if err == nil {
		_, err = fmt.Fscanln(s.codes, &code)
	}
	if err == nil && code != want {
		err = fmt.Errorf("exit code %d, want %d", code, want)
	}
	return err
}

func (s *shell) log() string { return filepath.Join(s.logs, fmt.Sprint(s.count, ".log")) }

// output returns what the last command has printed so far.
func (s *shell) output() string {
	text, err := os.ReadFile(s.log())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func (s *shell) stop() {
	s.timeout = 5 * time.Second // the shell may be stuck in a command
	// Waiting for the jobs keeps them from writing to the directory while the caller removes it.
	_ = s.run("kill -KILL $(jobs -p); wait", 0)
	_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGKILL)
	_ = s.cmd.Wait()
	s.codes.Close()
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
