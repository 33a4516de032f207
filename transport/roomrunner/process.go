package roomrunner

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"signalbox/appliance/room"
)

const (
	maxStdout = 8 << 20 // bytes; stops a program that prints for ever
	maxLogged = 8 << 10 // bytes of output in the log
	killAfter = 3 * time.Second
)

// watchdog leads the command's process group and waits on a pipe that only the runner holds open. However the runner dies, the
// whole group follows; Linux's parent-death signal would spare grandchildren. It also keeps the group's id from being reused.
const watchdog = `trap '' TERM HUP INT; read -r _; kill -s TERM 0; rm -rf -- "$1"; kill -s KILL 0`

// runProcess runs a command in a new process group, none of which outlives the call. When ctx ends, the error is its cause.
func runProcess(ctx context.Context, argv, env []string, stdin, scratch string) (stdout, stderr string, err error) {
	leader := exec.Command("/bin/sh", "-c", watchdog, "signalbox-watchdog", scratch)
	leader.Env, leader.SysProcAttr = env, &syscall.SysProcAttr{Setpgid: true}
	if _, err = leader.StdinPipe(); err == nil { // Wait closes it
		err = leader.Start()
	}
	if err != nil {
		return "", "", fmt.Errorf("start the watchdog: %w", err)
	}
	group := leader.Process.Pid
	defer func() {
		_ = syscall.Kill(-group, syscall.SIGKILL)
		_ = leader.Wait()
	}()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	out, log := &cappedOutput{overflow: cancel}, &outputTail{}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr = env, strings.NewReader(stdin), out, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: group}
	cmd.Cancel = func() error { return syscall.Kill(-group, syscall.SIGTERM) }
	cmd.WaitDelay = killAfter
	switch err = cmd.Run(); {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, exec.ErrWaitDelay): // it succeeded, and left a child that holds its output open
		err = nil
	}
	return out.text.String(), log.text, err
}

// cappedOutput ends the run once it is given more than maxStdout.
type cappedOutput struct {
	text     strings.Builder
	overflow context.CancelCauseFunc
}

func (c *cappedOutput) Write(p []byte) (int, error) {
	if c.text.Len()+len(p) > maxStdout {
		c.overflow(failure(room.RunTooLong))
		return 0, failure(room.RunTooLong)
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
