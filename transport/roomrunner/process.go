package roomrunner

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"signalbox/appliance/room"
)

const (
	maxStdout = 8 << 20 // bytes; stops a program that prints for ever
	maxLogged = 8 << 10 // bytes of output in the log

	// stopTimeout is how long the runner waits for a supervisor that it has told to stop.
	stopTimeout = killAfter + killTimeout + 10*time.Second
)

// processResult is what a program leaves behind, whether or not it succeeded.
type processResult struct {
	stdout, stderr string
	stopped        bool  // it did not exit by itself
	streamErr      error // why background processes cannot go on printing
	mayBeRunning   bool  // there is no evidence that all its processes are gone
	exitStatus     int   // 0 unless it exited by itself with another
}

// runProcess runs a command under a supervisor. If ctx ends first, its processes are stopped and the error is the cause.
func runProcess(ctx context.Context, argv, env []string, stdin, scratch string) (processResult, error) {
	if ctx.Err() != nil {
		return processResult{}, context.Cause(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	out := &cappedOutput{overflow: cancel}
	log := &outputTail{}
	pipes, err := openStreams(stdin, out, log)
	if err != nil {
		return processResult{}, err
	}
	s, err := startSupervisor(&exec.Cmd{Env: env, Stdin: pipes.theirs[0], Stdout: pipes.theirs[1], Stderr: pipes.theirs[2]})
	if err != nil {
		_ = pipes.close()
		return processResult{}, fmt.Errorf("start the supervisor: %w", err)
	}
	exit := s.run(ctx, startRequest{Argv: argv, Scratch: scratch})
	streamErr := pipes.close()
	result := processResult{stdout: out.text.String(), stderr: log.text, stopped: exit.Stopped, mayBeRunning: !exit.Gone, streamErr: streamErr,
		exitStatus: exit.Status}
	switch {
	case exit.Stopped:
		return result, context.Cause(ctx)
	case out.full:
		return result, failure(room.RunTooLong)
	case exit.Failure != "":
		return result, errors.New(exit.Failure)
	}
	return result, nil
}

// supervisorLink is the runner's end of a supervisor. Only the runner holds requests open, so the supervisor notices its death.
type supervisorLink struct {
	cmd            *exec.Cmd
	requests, exit *os.File
}

// startSupervisor takes a cmd that has the environment and the streams of the program.
func startSupervisor(cmd *exec.Cmd) (*supervisorLink, error) {
	binary, err := ownBinary()
	if err != nil {
		return nil, err
	}
	theirRequests, requests, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer closeFiles(theirRequests)
	exit, theirExit, err := os.Pipe()
	if err != nil {
		closeFiles(requests)
		return nil, err
	}
	defer closeFiles(theirExit)
	cmd.Path = binary
	cmd.Args = []string{supervisorName}
	cmd.ExtraFiles = []*os.File{theirRequests, theirExit}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		closeFiles(requests, exit)
		return nil, err
	}
	return &supervisorLink{cmd: cmd, requests: requests, exit: exit}, nil
}

// run has the program started, has it stopped when ctx ends, and returns once the supervisor has exited.
func (s *supervisorLink) run(ctx context.Context, request startRequest) (exit programExit) {
	defer closeFiles(s.requests, s.exit)
	requests := gob.NewEncoder(s.requests)
	_ = requests.Encode(request) // If the supervisor has died, reading its result fails too.
	unwatch := context.AfterFunc(ctx, func() {
		_ = s.exit.SetReadDeadline(time.Now().Add(stopTimeout))
		_ = requests.Encode(true)
	})
	defer unwatch()
	if err := gob.NewDecoder(s.exit).Decode(&exit); err != nil {
		// The supervisor has not been reaped yet, so the id of its group cannot have been reused.
		_ = syscall.Kill(-s.cmd.Process.Pid, syscall.SIGKILL)
		exit = programExit{Stopped: ctx.Err() != nil, Failure: "the run's supervisor was lost: " + err.Error()}
	}
	_ = s.cmd.Wait()
	return exit
}

func closeFiles(files ...*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// cappedOutput ends the run once it is given more than maxStdout.
type cappedOutput struct {
	text     strings.Builder
	full     bool
	overflow context.CancelCauseFunc
}

func (c *cappedOutput) Write(p []byte) (int, error) {
	if c.full || c.text.Len()+len(p) > maxStdout {
		c.full = true
		c.overflow(failure(room.RunTooLong))
		return len(p), nil // A closed pipe could end the program before the stop, which would then spare its other processes.
	}
	return c.text.Write(p)
}

// outputTail keeps the end of what it is given.
type outputTail struct{ text string }

func (t *outputTail) Write(p []byte) (int, error) {
	t.text = lastBytes(t.text + string(p))
	return len(p), nil
}

func lastBytes(s string) string {
	if len(s) <= maxLogged {
		return s
	}
	return "..." + s[len(s)-maxLogged:]
}
