package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
)

// How long a daemon may take to connect or to stop, and how often it is asked meanwhile.
const (
	daemonPatience = time.Minute
	daemonPoll     = 100 * time.Millisecond
)

// unitOf is the name of a daemon's service.
func unitOf(c *daemonconfig.Config) string {
	unit := "signalbox-daemon-" + c.Name + ".service"
	if !regexp.MustCompile(`^[\w.-]+$`).MatchString(unit) { // the names of units are ASCII
		return "signalbox-daemon-" + c.ClientID + ".service"
	}
	return unit
}

func connected(ctx context.Context, c *daemonconfig.Config) bool {
	s, err := daemonhost.ReadStatus(ctx, daemonSocket(c))
	return err == nil && s.Connection == string(daemon.Registered)
}

func running(ctx context.Context, c *daemonconfig.Config) bool {
	_, err := daemonhost.ReadStatus(ctx, daemonSocket(c))
	return !errors.Is(err, daemonhost.ErrNotRunning)
}

// awaitDaemon reports whether the condition came true in time.
func awaitDaemon(ctx context.Context, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, daemonPatience)
	defer cancel()
	for !condition() {
		if !loop.Sleep(ctx, clock.System(), daemonPoll) {
			return false
		}
	}
	return true
}

// runInBackground starts a daemon that outlives the terminal, and waits until the server has accepted it.
func (j *join) runInBackground(ctx context.Context, c *daemonconfig.Config) error {
	ended, err := j.spawn()
	isConnected := awaitDaemon(ctx, func() bool {
		select {
		case end := <-ended:
			exit, ok := errors.AsType[*exec.ExitError](end)
			if !ok || exit.ExitCode() != cli.ExitConflict {
				err = errDaemonEnded
			} else if !running(ctx, c) { // another process has the data directory, and is just starting or ending
				ended, err = j.spawn()
			}
		default:
		}
		return err != nil || connected(ctx, c)
	})
	if !isConnected || errors.Is(err, errDaemonEnded) {
		return fmt.Errorf("daemon %s has not connected to the server; see %s", c.Name, j.beside(".log"))
	}
	return err
}

var errDaemonEnded = errors.New("the daemon has ended")

// spawn starts the daemon's process, and returns a channel that gets the result of waiting for it.
func (j *join) spawn() (<-chan error, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(j.beside(".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := exec.Command(program, "daemon", "run", "--config", j.file)
	cmd.Dir, cmd.Stdout, cmd.Stderr = "/", log, log // a working directory would keep its disk from being unmounted
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	return ended, nil
}

// stopDaemon ends a daemon of this machine, however it was started. With disable, its service no longer starts with the machine.
func stopDaemon(ctx context.Context, c *daemonconfig.Config, disable bool) error {
	if unit := unitOf(c); cli.Exists(filepath.Join(filepath.Dir(c.File()), unit)) {
		verb := []string{"stop", unit}
		if disable {
			verb = []string{"disable", "--now", unit}
		}
		_ = systemctl(ctx, verb...) // the unit may never have been enabled
	}
	return daemonhost.Stop(ctx, c.DataDir)
}
