package archive

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
)

// NewSnapshotsCommand builds `signalbox snapshots`.
func NewSnapshotsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshots",
		Short: "Browse and extract a backup's snapshots, also from its disk alone",
		Long:  "Browse and extract the snapshots of a backup." + backupPathHelp,
	}
	cmd.AddCommand(newSnapshotsExtractCommand(opts), newSnapshotsVerifyCommand(opts), newSnapshotsPruneCommand(opts))
	return cmd
}

const backupPathHelp = `

PATH is a backed-up directory or something in it, also as MACHINE:PATH; then the server is asked. Or it is the copy on a disk of this
machine, which needs no server, daemon or configuration.`

const asOfHelp = "a date or yesterday, which means its end; a local or ISO 8601 time; or a duration back from now, such as 3d"

// backupPath is the PATH of a snapshots command.
type backupPath struct {
	typed string
	// local is nil if the path is in no copy on this machine, and noCopy says why. The server is asked then.
	local  *history.Copy
	noCopy error
}

// openBackupPath resolves it. The caller must close it.
func openBackupPath(ctx context.Context, typed string) (*backupPath, error) {
	if strings.TrimSpace(typed) == "" {
		return nil, cli.Usagef("PATH: must not be empty")
	}
	b := &backupPath{typed: typed, noCopy: history.ErrNoCopy}
	if first, _, _ := strings.Cut(typed, "/"); strings.Contains(first, ":") && !cli.Exists(first) {
		return b, nil
	}
	var err error
	if b.local, err = history.FindCopy(ctx, cli.Absolute(typed)); errors.Is(err, history.ErrNoCopy) {
		b.noCopy, err = err, nil
	}
	return b, err
}

func (b *backupPath) close() {
	if b.local != nil {
		_ = b.local.Root.Close() // a directory has nothing to lose
	}
}

// explain words an error of the local copy's history.
func (b *backupPath) explain(err error) error {
	name := filepath.Clean(b.typed)
	notThen, isOfTime := errors.AsType[*history.TimeError](err)
	switch {
	case errors.Is(err, snapshot.ErrNoPath):
		return fault.New(fault.NotFound, "no snapshot has %q; it may be new, misspelled or ignored", name)
	case isOfTime && notThen.Oldest.IsZero():
		return fault.New(fault.Conflict, "%q did not exist at that time", name)
	case isOfTime:
		return fault.New(fault.Conflict, "there is no backup of %q from that time; the oldest is of %s", name, notThen.Oldest.Local().Format(time.RFC3339Nano))
	}
	return err
}
