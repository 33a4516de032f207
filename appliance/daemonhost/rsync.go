package daemonhost

import (
	"context"
	"path/filepath"

	"signalbox/appliance/daemonconfig"
	"signalbox/transport/rsync"
)

func newRsync(c *daemonconfig.Config) *rsync.Client {
	var keys []rsync.Key
	for _, k := range c.SSHKeys {
		keys = append(keys, rsync.Key(k))
	}
	return rsync.New(filepath.Join(c.DataDir, "rsync-runs"), keys)
}

// inspectSSHKey looks whether the daemon could pull with the key. Where it logs in, only a route knows.
func inspectSSHKey(ctx context.Context, k daemonconfig.SSHKey) (string, error) {
	if err := rsync.Installed(); err != nil {
		return "", err
	}
	line, err := rsync.Key(k).AuthorizedLine(ctx)
	return rsync.Key(k).Instruction(line), err
}
