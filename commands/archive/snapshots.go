package archive

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewSnapshotsCommand builds `signalbox snapshots`.
func NewSnapshotsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshots",
		Short: "Browse and extract a backup's snapshots, also from its disk alone",
		Long:  "Browse and extract the snapshots of a backup." + backupPathHelp,
		Example: `  signalbox snapshots list ~/Documents
  signalbox snapshots search ~/Documents invoice
  signalbox snapshots extract /mnt/backup/desk/Documents --as-of yesterday --into ~/recovered`,
	}
	cmd.AddCommand(newSnapshotsListCommand(opts), newSnapshotsLsCommand(opts), newSnapshotsDiffCommand(opts), newSnapshotsSearchCommand(opts),
		newSnapshotsVersionsCommand(opts), newSnapshotsExtractCommand(opts), newSnapshotsVerifyCommand(opts), newSnapshotsPruneCommand(opts))
	return cmd
}

const backupPathHelp = `

PATH is a backed-up directory or something in it, also as MACHINE:PATH; then the server is asked. Or it is the copy on a disk of this
machine, which needs no server, daemon or configuration.`

const wholeBackupHelp = `

PATH is a whole backed-up directory, also as MACHINE:PATH; then the server is asked. Or it is its copy on a disk of this machine, which
needs no server, daemon or configuration.`

const snapshotsPath = "/archive/snapshots"

const asOfHelp = "a date or yesterday, which means its end; a local or ISO 8601 time; or a duration back from now, such as 3d"

// backupPath is the PATH of a snapshots command.
type backupPath struct {
	typed string
	// remote is what the server is asked for.
	remote string
	// local is nil if the path is in no copy on this machine, and noCopy says why. The server is asked then.
	local  *history.Copy
	noCopy error
}

// openBackupPath resolves it. The caller must close it.
func openBackupPath(ctx context.Context, typed string) (*backupPath, error) {
	if strings.TrimSpace(typed) == "" {
		return nil, cli.Usagef("PATH: must not be empty")
	}
	b := &backupPath{typed: typed, remote: typedPath(typed), noCopy: history.ErrNoCopy}
	if cli.Exists(typed) {
		b.remote = cli.Absolute(typed)
	}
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

// query asks the local copy.
func (b *backupPath) query(ctx context.Context, q *pb.BackupQuery) (*pb.BackupResponse, error) {
	h, err := history.Open(ctx, b.local.Root, b.local.Name)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	q.Path = b.local.Path
	r, err := h.Query(q, math.MaxInt)
	return r, b.explain(err)
}

// holder resolves --from.
func (b *backupPath) holder(ctx context.Context, o *cli.Options, from string) (shape.UUID, error) {
	switch {
	case b.local == nil:
		return holderID(ctx, o.Client(), from)
	case from != "":
		return "", cli.Usagef("--from: is for a backed-up directory, and %s is a copy", b.typed)
	}
	return "", nil
}

// ask sets the path of a request to the server, and sends it. If that fails, the user may have meant a copy.
func (b *backupPath) ask(ctx context.Context, o *cli.Options, into *string, send func() error) error {
	err := withTypedPath(ctx, o.Client(), b.remote, into, send)
	_, isAway := errors.AsType[*cli.UnreachableError](err)
	if !isAway && !fault.Is(err, fault.NotFound) {
		return err
	}
	if below := history.CopiesBelow(b.remote); len(below) > 0 {
		return cli.Usagef("PATH: must be one of the copies in %s: %s", b.typed, strings.Join(below, ", "))
	}
	if isAway || b.noCopy != history.ErrNoCopy {
		o.Out.Say("the server is asked about %s, because %v", b.typed, b.noCopy)
	}
	return err
}
