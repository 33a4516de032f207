package daemonhost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"signalbox/appliance/daemonconfig"
)

// beforeLimit ends a command that hangs, so that the other files are still backed up.
const beforeLimit = 2 * time.Hour

// commandBefore returns what runs before each backup of a root; nil if nothing does.
func (h *Host) commandBefore(rootID string) func(context.Context) error {
	c := h.o.Config
	i := slices.IndexFunc(c.Roots, func(r daemonconfig.Root) bool { return r.ID == rootID && r.Before != "" })
	if i < 0 {
		return nil
	}
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, beforeLimit)
		defer cancel()
		return runBefore(ctx, c.Roots[i], filepath.Join(c.DataDir, "before-"+rootID+".log"))
	}
}

// runBefore returns an error that the server may see. The command and its output stay here, since they may have a password.
func runBefore(ctx context.Context, root daemonconfig.Root, logFile string) error {
	log, err := os.OpenFile(logFile, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	// Without pipefail, a dump that fails in front of gzip would pass. Debian's sh lacks that option, and Alpine lacks bash.
	bash, _ := exec.LookPath("bash")
	cmd := exec.CommandContext(ctx, cmp.Or(bash, "/bin/sh"), "-e", "-o", "pipefail", "-c", root.Before)
	cmd.Dir, cmd.Stdout, cmd.Stderr = root.Path, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err = cmd.Run(); err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = errors.New("it took too long, and was stopped")
	}
	return fmt.Errorf("%w (its output is in %s)", err, logFile)
}
