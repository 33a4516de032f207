package archive

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewVersionsCommand builds `signalbox versions`.
func NewVersionsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "versions",
		Short: "List the old versions of files, and restore a file or folder as of a date",
		Example: `  signalbox versions list photos/2026
  signalbox versions restore photos/2026/a.jpg
  signalbox versions restore photos --as-of 2026-06-01 --beside`,
	}
	cmd.AddCommand(newVersionsListCommand(opts), newVersionsRestoreCommand(opts))
	return cmd
}

func newVersionsListCommand(opts *cli.Options) *cobra.Command {
	var daemon string
	var f cli.Filters
	cmd := &cobra.Command{
		Use:   "list PATH",
		Short: "List the old versions of a file, a folder or a directory",
		Long: `List the versions of files that were replaced or deleted. To bring one back, pass its UNTIL to versions restore --as-of.
The latest backup of a file that still exists is not listed.` + pathHelp,
		Example: `  signalbox versions list photos
  signalbox versions list photos/2026/a.jpg --daemon attic --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			c := opts.Client()
			id, err := holderID(cmd.Context(), c, daemon)
			if err != nil {
				return err
			}
			var page cli.Record[shape.VersionPage]
			query := shape.VersionsQuery{Daemon: id, Cursor: shape.IndexCursor(f.Cursor), Limit: int64(f.Limit)}
			if err := withTypedPath(cmd.Context(), c, args[0], &query.Path, func() error {
				return patiently(c).Get(cmd.Context(), "/archive/versions", bind.Values(query), &page)
			}); err != nil {
				return err
			}
			return opts.Print(cli.Doc("versions", page), func() error { return showVersions(opts, &page.V) })
		},
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	cmd.Flags().StringVar(&daemon, "daemon", "", "only the versions at this destination or daemon")
	_ = cmd.RegisterFlagCompletionFunc("daemon", completeDaemons(opts))
	return cmd
}

func showVersions(o *cli.Options, page *shape.VersionPage) error {
	var rows [][]string
	for _, v := range page.Items {
		then := "replaced"
		if v.Deleted {
			then = "deleted"
		}
		rows = append(rows, []string{v.Path, sizeText(v.Bytes), o.Out.When(v.Mtime), o.Out.When(&v.Until), then, v.Daemon})
	}
	if err := o.Out.Table([]string{"PATH", "SIZE", "MODIFIED", "UNTIL", "THEN", "AT"}, rows); err != nil {
		return err
	}
	o.Out.Say("%s, %s", human.Count(page.Total, "old version"), sizeText(page.TotalBytes))
	if page.NextCursor != nil {
		o.Out.Say("there are more: add --cursor %s", *page.NextCursor)
	}
	for _, why := range page.Unasked {
		o.Out.Say("warning: not all versions are listed: %s", cli.OneLine(why))
	}
	return nil
}

const pathHelp = `

PATH is the absolute path on the machine that had the file, or begins with the ID of a root or the name of a folder. DAEMON:PATH says
which machine, and DAEMON: alone is all of it. Any other path is taken from the working directory.`

func newVersionsRestoreCommand(opts *cli.Options) *cobra.Command {
	var asOf, from, to string
	var body shape.NewRestore
	var dryRun bool
	p := &jobPlan{refresh: true}
	cmd := &cobra.Command{
		Use:   "restore PATH",
		Short: "Restore a file, a folder or a whole directory from its backup",
		Long: `Restore a file, a folder or a whole directory from its backup. Without --as-of you get the last backup, or the last version of
a deleted file. Each folder returns to the root that it came from. The route back is created if there is none.` + pathHelp + `

In place, the files that are replaced move to the trash of that daemon, and jobs restore brings them back. Newer files stay, unless
you pass --delete. With --beside, the files go into a new directory named restored-TIME.` + confirmLong,
		Example: `  signalbox versions restore ~/Documents/cv.txt --as-of yesterday
  signalbox versions restore photos/2026 --as-of 2026-06-01 --beside
  signalbox versions restore ~/Documents --watch
  signalbox versions restore nas: --to desk --yes --watch --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if body.AsOf, err = parseAsOf(asOf, opts.Now()); err != nil {
				return err
			}
			if err := p.checkWait(); err != nil {
				return err
			}
			ctx, c := cmd.Context(), opts.Client()
			if body.From, err = holderID(ctx, c, from); err != nil {
				return err
			}
			if body.To, err = optionalID(ctx, c, KindDaemon, to); err != nil {
				return err
			}
			var made shape.Restore
			if err := withTypedPath(ctx, c, args[0], &body.Path, func() error {
				return patiently(c).Post(ctx, "/archive/restores", body, &made)
			}); err != nil {
				return err
			}
			if made.Batch != nil {
				return restoreDirectory(ctx, opts, c, &batchRun{dryRun: dryRun, watch: p.watch, confirm: p.confirm}, made.Batch.ID)
			}
			return plan(ctx, opts, p, dryRun, func(context.Context, *cli.Client) (*jobRequest, error) {
				v := made.Preview
				unchanged := &unchangedRestore{request: body, preview: v, flags: givenFlags(cmd, "from", "to", "root")}
				return &jobRequest{begun: v.ID, restore: v, unchanged: unchanged,
					resource: shape.Named{Name: v.Path + " as of " + cli.Moment(v.AsOf.Std())},
					source:   shape.Named{ID: v.From.DaemonID, Name: v.From.Name}, target: shape.Named{ID: v.To.DaemonID, Name: v.To.Name}}, nil
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&asOf, "as-of", "", "a date or yesterday, which means its end; a local or ISO 8601 time; or a duration back from now, such as 3d")
	f.BoolVar(&body.Beside, "beside", false, "restore into a new directory beside the folder")
	f.BoolVar(&body.Delete, "delete", false, "also move the files and folders that did not exist at that time to the trash")
	f.StringVar(&from, "from", "", "the destination, as MACHINE:PATH or either part, or the daemon with the copy (default: the one that was updated last by that time)")
	f.StringVar(&to, "to", "", "the daemon to restore to (default: the source of the copy)")
	f.StringVar(&body.Root, "root", "", "content root there (default: that of the folder, or the only one)")
	f.BoolVar(&dryRun, "dry-run", false, "stop after the preview")
	cmd.MarkFlagsMutuallyExclusive("beside", "delete")
	_ = cmd.RegisterFlagCompletionFunc("from", completeDaemons(opts))
	_ = cmd.RegisterFlagCompletionFunc("to", completeDaemons(opts))
	p.addCommon(cmd, false)
	return cmd
}

// typedPath makes a path absolute that begins at the working directory, which the server does not know.
func typedPath(arg string) string {
	if first, _, _ := strings.Cut(arg, "/"); first == "." || first == ".." {
		return cli.Absolute(arg)
	}
	return arg
}

// withTypedPath sets the path and sends a request. A relative path that begins with no name that the server knows is sent again from
// the working directory. It need not exist there, since a deleted file does not.
func withTypedPath(ctx context.Context, c *cli.Client, arg string, into *string, send func() error) error {
	*into = typedPath(arg)
	err := send()
	if !fault.Is(err, fault.NotFound) || path.IsAbs(*into) || arg == "" {
		return err
	}
	first, _, _ := strings.Cut(arg, "/")
	query := bind.Values(shape.VersionsQuery{Path: first, Limit: 1})
	if !fault.Is(patiently(c).Get(ctx, "/archive/versions", query, &shape.VersionPage{}), fault.NotFound) {
		return err
	}
	*into = cli.Absolute(arg)
	if again := send(); !fault.Is(again, fault.NotFound) || cli.Exists(first) {
		return again
	}
	return err // it suggests names for what was typed
}

// givenFlags spells those of some flags that the user gave.
func givenFlags(cmd *cobra.Command, names ...string) (text string) {
	for _, name := range names {
		if f := cmd.Flag(name); f.Changed {
			text += " --" + name + " " + cli.ShellQuote(f.Value.String())
		}
	}
	return text
}

// parseAsOf reads a time without an offset as local, since tables show times so.
func parseAsOf(text string, now time.Time) (shape.Timestamp, error) {
	if text == "" {
		return "", nil
	}
	if d, err := cli.ParseDuration(text); err == nil && d >= 0 {
		return shape.At(now.Add(-d)), nil
	}
	t, err := input.AsOfNear(text, now)
	if err != nil {
		return "", cli.Usagef("--as-of: must be yesterday, a date such as 2026-06-01, a time such as '2026-06-01 14:30' or a duration such as 3d, got %q", text)
	}
	return shape.At(t), nil
}

func versionQuestion(r *jobRequest, v *shape.Preview) string {
	q := fmt.Sprintf("Restore %s from %s to %s (%s)?", r.resource.Name, r.source.Name, r.target.Name, human.Count(v.Summary.Transfer, "file"))
	if s := v.Summary.Refresh; s != nil && s.Changed+s.Gone > 0 {
		return q + fmt.Sprintf(" What is there now moves to the trash of %s: %d replaced, %d removed.", r.target.Name, s.Changed, s.Gone)
	}
	return q
}

// restoredInto is where the files of a restore arrive.
func restoredInto(v *shape.RestorePreview) string { return path.Join(v.Root, v.Into, v.Path) }

// patiently waits for a request that asks daemons or probes a route.
func patiently(c *cli.Client) *cli.Client {
	patient := *c
	patient.Timeout += dryRunPatience
	return &patient
}
