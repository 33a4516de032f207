package roomrunner

import (
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// Each run has a supervisor: a second process of this binary, which starts the program and leads its process group. On Linux it
// also adopts the program's orphans. So the processes of a run are exactly the descendants of its supervisor, whichever group or
// session they move to, and they are gone when it has no children. It also stops them if the runner dies.
// When the program exits by itself, so does the supervisor, and background processes go on as they would after cron or ssh.

const (
	supervisorName = "signalbox-run-supervisor"
	requestFD      = 3
	exitFD         = 4

	killAfter   = 3 * time.Second // from SIGTERM to SIGKILL
	killTimeout = 2 * time.Second // from SIGKILL until the supervisor stops waiting
	killEvery   = 50 * time.Millisecond
)

// The supervisor starts before main, so that it works in every binary that has a runner and needs no command of its own.
func init() {
	if len(os.Args) == 1 && os.Args[0] == supervisorName {
		supervise()
		os.Exit(0)
	}
}

// startRequest is the runner's first message to a supervisor. A second message stops the program. The command is not passed as
// arguments, because a script that searches the process list for itself would find the supervisor too.
type startRequest struct {
	Argv    []string
	Scratch string
}

// programExit is a supervisor's only message to the runner.
type programExit struct {
	Stopped bool   // the supervisor ended the program
	Failure string // empty after exit status 0
	Status  int    // its exit status, unless a signal ended it
	Gone    bool   // the kernel has confirmed that no process of the run is left
}

type supervisor struct {
	signals chan os.Signal
	adopts  bool // orphans become its children
	program int  // the process id, or 0 once the program has exited
	exit    programExit
}

func supervise() {
	syscall.CloseOnExec(requestFD)
	syscall.CloseOnExec(exitFD)
	requests := gob.NewDecoder(os.NewFile(requestFD, "requests"))
	var request startRequest
	if err := requests.Decode(&request); err != nil {
		return
	}
	stop := make(chan error, 1)
	go func() { stop <- requests.Decode(new(bool)) }()

	s := &supervisor{signals: make(chan os.Signal, 1), adopts: adoptOrphans()}
	// It catches every signal, because those that are sent to the program's group must not end or suspend it.
	signal.Notify(s.signals)
	s.start(request.Argv)
	var runnerLost error
	for s.program != 0 && !s.exit.Stopped {
		select {
		case <-s.signals:
			s.reap()
		case runnerLost = <-stop:
			s.reap()
			s.exit.Stopped = s.program != 0
		}
	}
	if s.exit.Stopped {
		s.stopAll()
	}
	err := gob.NewEncoder(os.NewFile(exitFD, "exit")).Encode(s.exit)
	if err != nil || runnerLost != nil {
		_ = os.RemoveAll(request.Scratch)
	}
	if s.exit.Stopped && !s.exit.Gone {
		// This comes last because it kills the supervisor too. Where descendants cannot be listed, nothing else reaches them.
		_ = syscall.Kill(0, syscall.SIGKILL)
	}
}

// ScriptAdvice is the next step for a command that the system cannot execute.
const ScriptAdvice = "a script needs a first line that names its interpreter, such as #!/bin/sh"

func (s *supervisor) start(argv []string) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		s.exit = programExit{Failure: err.Error(), Gone: true}
		if errors.Is(err, syscall.ENOEXEC) {
			s.exit.Failure += "; " + ScriptAdvice
		}
		return
	}
	s.program = cmd.Process.Pid
}

// reap collects the children that have exited, and notes whether any are left.
func (s *supervisor) reap() {
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if pid <= 0 {
			s.exit.Gone = s.adopts && errors.Is(err, syscall.ECHILD)
			return
		}
		if pid == s.program {
			s.program = 0
			s.exit.Failure, s.exit.Status = describeFailure(status), max(status.ExitStatus(), 0)
		}
	}
}

func describeFailure(status syscall.WaitStatus) string {
	switch {
	case status.Signaled():
		return "signal: " + status.Signal().String()
	case status.ExitStatus() != 0:
		return fmt.Sprintf("exit status %d", status.ExitStatus())
	}
	return ""
}

// stopAll sends SIGTERM only once, so that it spares the commands that a script starts in order to clean up.
func (s *supervisor) stopAll() {
	terminateAll()
	s.awaitGone(killAfter)
	if s.program != 0 {
		_ = syscall.Kill(s.program, syscall.SIGKILL) // The id cannot be reused until the program is reaped.
	}
	deadline := time.Now().Add(killTimeout)
	for s.adopts && !s.exit.Gone && time.Now().Before(deadline) {
		for _, p := range descendants() {
			p.signal(syscall.SIGKILL)
		}
		s.awaitGone(killEvery)
	}
}

// terminateAll signals parents before their children, so that no script goes on to its next line when a child dies.
func terminateAll() {
	all := descendants()
	_ = syscall.Kill(0, syscall.SIGTERM)
	for _, p := range all {
		if p.group != os.Getpid() {
			p.signal(syscall.SIGTERM)
		}
	}
}

func (s *supervisor) awaitGone(limit time.Duration) {
	timeout := time.After(limit)
	for !s.exit.Gone {
		select {
		case <-s.signals:
			s.reap()
		case <-timeout:
			return
		}
	}
}
