package archive

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// browsing is one run of a command that lists something of a backup.
type browsing struct {
	*cli.Options
	filters cli.Filters
	from    string
}

// command adds what all those commands have.
func (b *browsing) command(cmd *cobra.Command, rows int) *cobra.Command {
	cmd.Long += backupPathHelp
	cmd.Flags().IntVar(&b.filters.Limit, "limit", rows, "maximum number of rows; pages are fetched as needed")
	b.filters.AddCursor(cmd, "continue from this cursor of an earlier list")
	addFromFlag(cmd, b.Options, &b.from)
	return cmd
}

func addFromFlag(cmd *cobra.Command, opts *cli.Options, from *string) {
	cmd.Flags().StringVar(from, "from", "", "the destination, as MACHINE:PATH or either part, or the daemon with the copy (default: the one with the latest snapshot)")
	_ = cmd.RegisterFlagCompletionFunc("from", completeDaemons(opts))
}

// The default limits: a directory or a difference is wanted whole.
const (
	snapshotRows = 50
	fileRows     = 10_000
)

func newSnapshotsListCommand(opts *cli.Options) *cobra.Command {
	b := &browsing{Options: opts}
	return b.command(&cobra.Command{
		Use:   "list PATH",
		Short: "List the snapshots of a backup, with what each has changed",
		Long:  "List the snapshots of a backup, the newest first, with what each has changed at PATH. As --as-of, a TIME selects exactly its snapshot.",
		Example: `  signalbox snapshots list ~/Documents
  signalbox snapshots list /mnt/backup/desk/Documents --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var q shape.SnapshotsQuery
			page, err := browse(cmd.Context(), b, args[0], "", &q, shape.BackupPlace.Snapshots,
				func(p *shape.SnapshotPage) (*shape.Page[shape.Snapshot], *shape.BackupPlace) {
					return &p.Page, &p.BackupPlace
				})
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("snapshots", page), func() error { return showSnapshots(opts, &page) })
		},
	}, snapshotRows)
}

func newSnapshotsLsCommand(opts *cli.Options) *cobra.Command {
	b, asOf := &browsing{Options: opts}, ""
	cmd := &cobra.Command{
		Use:   "ls PATH",
		Short: "List a directory as a snapshot has it",
		Long:  "List a directory as a snapshot has it, with its evicted files. Without --as-of it is the last snapshot that has PATH.",
		Example: `  signalbox snapshots ls ~/Documents/taxes --as-of yesterday
  signalbox snapshots ls /mnt/backup/desk/Documents --json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var q shape.SnapshotFilesQuery
			if q.AsOf, err = ParseAsOf(asOf, opts.Now()); err != nil {
				return err
			}
			return b.files(cmd.Context(), args[0], "/files", &q, showDirectory)
		},
	}
	cmd.Flags().StringVar(&asOf, "as-of", "", asOfHelp)
	return b.command(cmd, fileRows)
}

func newSnapshotsDiffCommand(opts *cli.Options) *cobra.Command {
	b, asOf, since := &browsing{Options: opts}, "", ""
	cmd := &cobra.Command{
		Use:   "diff PATH",
		Short: "Show what differs between two snapshots",
		Long:  "Show what the newest snapshot, or that of --as-of, has added, changed, removed and renamed at PATH since the one before it.",
		Example: `  signalbox snapshots diff ~/Documents --since 7d
  signalbox snapshots diff /mnt/backup/desk/Documents --as-of '2026-06-01 14:30:05' --json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var q shape.SnapshotChangesQuery
			if q.AsOf, err = ParseAsOf(asOf, opts.Now()); err != nil {
				return err
			}
			if q.Since, err = parseTimeFlag("--since", since, opts.Now()); err != nil {
				return err
			}
			return b.files(cmd.Context(), args[0], "/changes", &q, showDifference)
		},
	}
	cmd.Flags().StringVar(&asOf, "as-of", "", asOfHelp)
	cmd.Flags().StringVar(&since, "since", "", "compare with the snapshot of this time, given as for --as-of")
	return b.command(cmd, fileRows)
}

func newSnapshotsSearchCommand(opts *cli.Options) *cobra.Command {
	b := &browsing{Options: opts}
	return b.command(&cobra.Command{
		Use:   "search PATH WORD...",
		Short: "Find files by a part of their name, also deleted ones",
		Long: `Find the names below PATH that have all the words, in any snapshot and in any case. A word with a slash is looked for in the whole
path. Each path is listed once, in its last version.`,
		Example: `  signalbox snapshots search ~/Documents invoice 2025
  signalbox snapshots search /mnt/backup/desk/Documents .pdf --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q := shape.SnapshotSearchQuery{Q: strings.TrimSpace(strings.Join(args[1:], " "))}
			if q.Q == "" {
				return cli.Usagef("WORD: must not be empty")
			}
			return b.files(cmd.Context(), args[0], "/search", &q, showHistory("match", "matches"))
		},
	}, fileRows)
}

func newSnapshotsVersionsCommand(opts *cli.Options) *cobra.Command {
	b := &browsing{Options: opts}
	return b.command(&cobra.Command{
		Use:   "versions PATH",
		Short: "List all versions of a file, the newest included",
		Long:  "List all versions of a file, or of the files in a directory. Pass an AS OF to snapshots extract or versions restore.",
		Example: `  signalbox snapshots versions ~/Documents/cv.txt
  signalbox snapshots versions /mnt/backup/desk/Documents/cv.txt --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var q shape.SnapshotVersionsQuery
			return b.files(cmd.Context(), args[0], "/versions", &q, showHistory("version", "versions"))
		},
	}, fileRows)
}

func (b *browsing) files(ctx context.Context, typed, route string, q shape.BackupQuery, show func(*cli.Options, *shape.SnapshotFilePage) error) error {
	page, err := browse(ctx, b, typed, route, q, shape.BackupPlace.Files,
		func(p *shape.SnapshotFilePage) (*shape.Page[shape.SnapshotFile], *shape.BackupPlace) {
			return &p.Page, &p.BackupPlace
		})
	if err != nil {
		return err
	}
	return b.Print(cli.Doc("files", page), func() error { return show(b.Options, &page) })
}

// browse reads a list from the copy or from the server. show makes it of a destination's response, and parts takes it apart.
func browse[P, T any](ctx context.Context, b *browsing, typed, route string, q shape.BackupQuery,
	show func(shape.BackupPlace, *pb.BackupQuery, *pb.BackupResponse) P, parts func(*P) (*shape.Page[T], *shape.BackupPlace)) (all P, err error) {
	paging := q.Paging()
	if err := b.filters.CheckLimit(); err != nil {
		return all, err
	}
	if paging.Cursor, paging.Limit = shape.IndexCursor(b.filters.Cursor), int64(b.filters.Limit); paging.Cursor != "" && paging.Cursor.Check() != nil {
		return all, cli.Usagef("--cursor: %w", paging.Cursor.Check())
	}
	p, err := openBackupPath(ctx, typed)
	if err != nil {
		return all, err
	}
	defer p.close()
	if paging.Daemon, err = p.holder(ctx, b.Options, b.from); err != nil {
		return all, err
	}
	rows, place := parts(&all)
	if p.local != nil {
		message := q.Message()
		r, err := p.query(ctx, message)
		if err == nil {
			all = show(shape.BackupPlace{Directory: topOf(p.local)}, message, r)
		}
		return all, err
	}
	get := func(into *P) error { return Patiently(b.Client()).Get(ctx, snapshotsPath+route, bind.Values(q), into) }
	err = p.ask(ctx, b.Options, &paging.Path, func() error { return get(&all) })
	for err == nil && rows.NextCursor != nil && len(rows.Items) < b.filters.Limit {
		var next P
		paging.Daemon, paging.Cursor, paging.Limit = shape.UUID(place.DaemonID), shape.IndexCursor(*rows.NextCursor), int64(b.filters.Limit-len(rows.Items))
		err = get(&next)
		more, _ := parts(&next)
		rows.Items, rows.NextCursor = append(rows.Items, more.Items...), more.NextCursor
	}
	return all, err
}
