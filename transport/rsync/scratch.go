package rsync

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/term"
)

// scratch makes a directory for one run. The first call waits for the rsync of a killed daemon, which may write for a moment
// longer, and would leave a gap in a file that was cut back meanwhile: every rsync inherits the lock that is taken here.
func (c *Client) scratch(ctx context.Context) (string, error) {
	for {
		err := c.claim()
		if err == nil {
			break
		}
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return "", scratchFailed(err)
		}
		if !loop.Sleep(ctx, clock.System(), 50*time.Millisecond) {
			return "", context.Cause(ctx)
		}
	}
	dir, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		return "", scratchFailed(err)
	}
	return dir, nil
}

// claim takes the lock, unless the client has it, and removes what a killed process has left.
func (c *Client) claim() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock != nil {
		return nil
	}
	lock, err := os.OpenFile(c.dir+".lock", os.O_RDONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
		err = errors.Join(os.RemoveAll(c.dir), os.Mkdir(c.dir, 0o700))
	}
	if err != nil {
		_ = lock.Close()
		return err
	}
	c.lock = lock
	return nil
}

// Close follows the last call.
func (c *Client) Close() {
	if c.lock != nil {
		_ = c.lock.Close()
	}
}

func scratchFailed(err error) error {
	return backend.Fail("UNAVAILABLE", term.TheTarget+" cannot use its data_dir for ssh: %v", err)
}
