package archive

import (
	"context"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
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
	cmd.AddCommand(newVersionsListCommand(opts), newVersionsRestoreCommand(opts), newVersionsUndoCommand(opts))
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
				return Patiently(c).Get(cmd.Context(), "/archive/versions", bind.Values(query), &page)
			}); err != nil {
				return err
			}
			return opts.Print(cli.Doc("versions", page), func() error { return showVersions(opts, &page.V) })
		},
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	cli.NameVar(cmd, &daemon, "daemon", "only the versions at this destination or daemon", completeDaemons(opts))
	return cmd
}

func showVersions(o *cli.Options, page *shape.VersionPage) error {
	var rows [][]string
	for _, v := range page.Items {
		then := "replaced"
		if v.Deleted {
			then = "deleted"
		}
		rows = append(rows, []string{v.Path, SizeText(v.Bytes), o.Out.When(v.Mtime), o.Out.Exact(v.Until), then, v.Daemon})
	}
	if err := o.Out.Table([]string{"PATH", "SIZE", "MODIFIED", "UNTIL", "THEN", "AT"}, rows); err != nil {
		return err
	}
	o.Out.Say("%s, %s", human.Count(page.Total, "old version"), SizeText(page.TotalBytes))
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
	if !fault.Is(Patiently(c).Get(ctx, "/archive/versions", query, &shape.VersionPage{}), fault.NotFound) {
		return err
	}
	*into = cli.Absolute(arg)
	if again := send(); !fault.Is(again, fault.NotFound) || cli.Exists(first) {
		return again
	}
	return err // it suggests names for what was typed
}

// Patiently waits for a request that asks daemons or probes a route.
func Patiently(c *cli.Client) *cli.Client { return waiting(c, dryRunPatience) }

// waiting is for a request that the server may hold that long.
func waiting(c *cli.Client, d time.Duration) *cli.Client {
	patient := *c
	patient.Timeout += d
	return &patient
}
