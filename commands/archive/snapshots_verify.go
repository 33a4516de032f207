package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

const verifyPath = "/archive/snapshots/verify"

func newSnapshotsVerifyCommand(opts *cli.Options) *cobra.Command {
	var from string
	cmd := &cobra.Command{
		Use:   "verify PATH",
		Short: "Read every version from the backup's disk, and check its hash",
		Long: `Read every version of a backup from its disk, and check its hash. The exit code is 1 if something is damaged.` + wholeBackupHelp + `

Through the server this is a scrub at each destination, which also repairs what it can. A copy on this machine is only read.`,
		Example: `  signalbox snapshots verify /mnt/backup/desk/Documents
  signalbox snapshots verify ~/Documents --from nas --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			b, whole, err := openWholeBackup(cmd.Context(), opts, args[0], from)
			if err != nil {
				return err
			}
			defer b.close()
			var list []shape.BackupVerification
			if b.local != nil {
				list, err = verifyCopy(cmd.Context(), opts, b.local)
			} else {
				list, err = verifyAtServer(cmd.Context(), opts, whole)
			}
			if err != nil {
				return err
			}
			return showVerifications(opts, list, b.local == nil)
		},
	}
	addDestinationFlag(cmd, opts, &from)
	return cmd
}

func addDestinationFlag(cmd *cobra.Command, opts *cli.Options, from *string) {
	cli.NameVar(cmd, from, "from", "only this destination, as MACHINE:PATH or either part, or its daemon (default: all)", completeDaemons(opts))
}

// openWholeBackup also returns what names the backup at the server, unless it is a local copy. The caller must close it.
func openWholeBackup(ctx context.Context, o *cli.Options, typed, from string) (b *backupPath, whole shape.WholeBackup, err error) {
	if b, err = openBackupPath(ctx, typed); err != nil {
		return nil, whole, err
	}
	whole.Path = b.remote
	if whole.Daemon, err = b.holder(ctx, o, from); err == nil && b.local != nil && b.local.Path != "" {
		err = cli.Usagef("PATH: must be a whole backup, such as %s", human.ShellWord(topOf(b.local)))
	}
	if err != nil {
		b.close()
	}
	return b, whole, err
}

// topOf is the path that means all of a copy.
func topOf(c *history.Copy) string {
	if c.Name == "" {
		return c.Root.Dir()
	}
	return c.Root.Dir() + "/" + snapshot.Dir(c.Name)
}

func verifyCopy(ctx context.Context, o *cli.Options, c *history.Copy) ([]shape.BackupVerification, error) {
	reader := snapshot.NewReader(c.Root, c.Name)
	defer reader.Close()
	records, unreadable := reader.Records()
	if unreadable != nil && !errors.Is(unreadable, snapshot.ErrDamaged) {
		return nil, unreadable
	} else if len(records) == 0 {
		return nil, cmp.Or(unreadable, error(cli.Exitf(cli.ExitFailed, "%s has no snapshot", topOf(c))))
	}
	progress := startProgress(o, "verifying")
	defer progress.stop()
	progress.total.Store(uint64(records[len(records)-1].Bytes) + history.Size(c.Root, c.Name))
	damage, err := reader.Verify(ctx, snapshot.Part{PlainCopy: c.Name == "", Wait: func(_ context.Context, n int) error {
		progress.add(int64(n))
		return nil
	}}, records)
	if err != nil {
		return nil, err
	}
	v := shape.BackupVerification{BackupCopy: localCopy(c), Lost: uint64(len(damage.Files)), LostPaths: []string{},
		Corrupt: uint64(len(damage.Corrupt)), CorruptPaths: append([]string{}, damage.Corrupt...)}
	for _, p := range damage.Files {
		v.LostPaths = append(v.LostPaths, p.Path)
	}
	if unreadable != nil {
		v.Failure = new(unreadable.Error())
	}
	return []shape.BackupVerification{v}, nil
}

func localCopy(c *history.Copy) shape.BackupCopy { return shape.BackupCopy{Directory: topOf(c)} }

func copyName(c shape.BackupCopy) string {
	if c.Holder == "" {
		return cli.OneLine(c.Directory)
	}
	return cli.OneLine(c.Directory + " at " + c.Holder)
}

func verifyAtServer(ctx context.Context, o *cli.Options, whole shape.WholeBackup) (list []shape.BackupVerification, err error) {
	c := Patiently(o.Client())
	err = c.Post(ctx, verifyPath, whole, &list)
	progress := startProgress(o, "verifying")
	defer progress.stop()
	pauses := loop.Backoff{Initial: 100 * time.Millisecond, Cap: time.Second}
	for n := 0; err == nil && slices.ContainsFunc(list, func(v shape.BackupVerification) bool { return v.Running }); n++ {
		if !loop.Sleep(ctx, clock.System(), pauses.Delay(n)) {
			return nil, ctx.Err()
		}
		list = nil
		err = c.Get(ctx, verifyPath, bind.Values(whole), &list)
		var done, total uint64
		for _, v := range list {
			if v.Running {
				done, total = done+uint64(v.Fraction*float64(v.Bytes)), total+v.Bytes
			}
		}
		progress.done.Store(done)
		progress.total.Store(total)
	}
	return list, err
}

// showVerifications takes corrupt files for dealt with if a scrub has read them, since it sets them aside.
func showVerifications(o *cli.Options, list []shape.BackupVerification, scrubbed bool) error {
	var verdict error
	for _, v := range list {
		if v.Lost > 0 || v.Corrupt > 0 && !scrubbed || v.Failure != nil && !scrubbed {
			verdict = cli.Exitf(cli.ExitFailed, "%s is damaged", copyName(v.BackupCopy))
		} else if v.Failure != nil && verdict == nil {
			verdict = cli.Exitf(cli.ExitDegraded, "%s is not verified", copyName(v.BackupCopy))
		}
	}
	return cmp.Or(o.Print(cli.Doc("verified", list), func() error {
		for _, v := range list {
			if name := copyName(v.BackupCopy); v.Failure != nil {
				o.Out.Text("%s: %s", name, cli.OneLine(*v.Failure))
			} else if v.Lost == 0 && v.Corrupt > 0 && !scrubbed {
				o.Out.Text("%s: every version can be extracted, but some files on the disk are corrupt", name)
			} else if v.Lost == 0 {
				o.Out.Text("%s: every version is intact", name)
			} else {
				o.Out.Text("%s: %s lost", name, human.Plural(v.Lost, "version is", "versions are"))
			}
			listPaths(o, "lost", v.LostPaths, v.Lost)
			listPaths(o, map[bool]string{false: "corrupt", true: "was corrupt"}[scrubbed], v.CorruptPaths, v.Corrupt)
		}
		return nil
	}), verdict)
}

func listPaths(o *cli.Options, label string, first []string, count uint64) {
	for _, path := range first {
		o.Out.Text("  %s: %s", label, cli.OneLine(cmp.Or(path, ".")))
	}
	if more := count - uint64(len(first)); more > 0 {
		o.Out.Text("  %s: %d more", label, more)
	}
}
