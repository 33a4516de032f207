package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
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
		Short: "List the old versions of a folder, or of a file or directory in it",
		Long: `List the versions that refreshes have replaced or removed. PATH begins with the name of the folder. To bring one back, pass its
UNTIL to versions restore --as-of. The present files of the copy are not listed.`,
		Example: `  signalbox versions list photos
  signalbox versions list photos/2026/a.jpg --daemon attic --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			c := opts.Client()
			id, err := optionalID(cmd.Context(), c, KindDaemon, daemon)
			if err != nil {
				return err
			}
			var page cli.Record[shape.VersionPage]
			query := shape.VersionsQuery{Path: args[0], Daemon: id, Cursor: shape.IndexCursor(f.Cursor), Limit: int64(f.Limit)}
			if err := c.Get(cmd.Context(), "/archive/versions", bind.Values(query), &page); err != nil {
				return err
			}
			return opts.Print(cli.Doc("versions", page), func() error { return showVersions(opts, &page.V) })
		},
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	cmd.Flags().StringVar(&daemon, "daemon", "", "only the versions at this daemon")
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

func newVersionsRestoreCommand(opts *cli.Options) *cobra.Command {
	var asOf, from, to string
	var body shape.RestoreRequest
	var dryRun bool
	p := &jobPlan{refresh: true}
	cmd := &cobra.Command{
		Use:   "restore PATH",
		Short: "Restore a folder, or a file or directory in it, as its copy had it at a time",
		Long: `Restore a folder, or a file or directory in it, as its copy had it at a time. PATH begins with the name of the folder. Without
--as-of you get what the copy has now, or the last version of a deleted file. The route back is created if there is none.

In place, the files that are replaced move to the trash of that daemon, and jobs restore brings them back. Newer files stay, unless
you pass --delete. With --beside, the files go into a new directory named restored-TIME.` + confirmLong,
		Example: `  signalbox versions restore photos/2026/a.jpg
  signalbox versions restore photos/2026 --as-of 2026-06-01 --beside
  signalbox versions restore photos --as-of 3d --delete --yes --watch --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			body.Path = args[0]
			if body.AsOf, err = parseAsOf(asOf, opts.Now()); err != nil {
				return err
			}
			return plan(cmd.Context(), opts, p, dryRun, func(ctx context.Context, c *cli.Client) (r *jobRequest, err error) {
				if body.From, err = optionalID(ctx, c, KindDaemon, from); err != nil {
					return nil, err
				}
				if body.To, err = optionalID(ctx, c, KindDaemon, to); err != nil {
					return nil, err
				}
				var v shape.RestorePreview
				if err := patiently(c).Post(ctx, "/archive/versions/restore", body, &v); err != nil {
					return nil, err
				}
				return &jobRequest{begun: v.ID, restore: &v, resource: shape.Named{Name: v.Path + " as of " + opts.Out.When(&v.AsOf)},
					source: shape.Named{ID: v.From.DaemonID, Name: v.From.Name}, target: shape.Named{ID: v.To.DaemonID, Name: v.To.Name}}, nil
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&asOf, "as-of", "", "a date, which means its end; a local or ISO 8601 time; or a duration back from now, such as 3d")
	f.BoolVar(&body.Beside, "beside", false, "restore into a new directory beside the folder")
	f.BoolVar(&body.Delete, "delete", false, "also move the files that did not exist at that time to the trash")
	f.StringVar(&from, "from", "", "the daemon with the copy (default: the one that was updated last by that time)")
	f.StringVar(&to, "to", "", "the daemon to restore to (default: the source of the copy)")
	f.StringVar(&body.Root, "root", "", "content root there (default: that of the folder, or the only one)")
	f.BoolVar(&dryRun, "dry-run", false, "stop after the preview")
	cmd.MarkFlagsMutuallyExclusive("beside", "delete")
	_ = cmd.RegisterFlagCompletionFunc("from", completeDaemons(opts))
	_ = cmd.RegisterFlagCompletionFunc("to", completeDaemons(opts))
	p.addCommon(cmd, false)
	return cmd
}

// parseAsOf reads a time without an offset as local, since tables show times so.
func parseAsOf(text string, now time.Time) (shape.Timestamp, error) {
	if text == "" {
		return "", nil
	}
	if d, err := cli.ParseDuration(text); err == nil && d >= 0 {
		return shape.At(now.Add(-d)), nil
	}
	t, err := input.AsOf(text, now.Location())
	if err != nil {
		return "", cli.Usagef("--as-of: must be a date such as 2026-06-01, a time such as '2026-06-01 14:30' or a duration such as 3d, got %q", text)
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

// restoredInto is where the files of a restore arrive, below the root.
func restoredInto(v *shape.RestorePreview) string { return path.Join(v.Into, v.Path) }

// patiently waits for a request that asks daemons or probes a route.
func patiently(c *cli.Client) *cli.Client {
	patient := *c
	patient.Timeout += dryRunPatience
	return &patient
}

func newPoliciesRestoreCommand(opts *cli.Options) *cobra.Command {
	var run batchRun
	var to, root string
	cmd := policyCommand(opts, "restore", "Copy back what a policy's source has lost, such as after its disk died", "",
		func(ctx context.Context, c *cli.Client, name string) error {
			id, err := optionalID(ctx, c, KindDaemon, to)
			if err != nil {
				return err
			}
			return restoreSource(ctx, opts, c, &run, root, func() (r cli.Record[shape.SourceRestore], err error) {
				err = patiently(c).Post(ctx, policyPath(name, "restore"), shape.SourceRestoreRequest{To: id}, &r)
				return r, err
			})
		})
	cmd.Long = `Copy back what a policy's source has lost, each folder to the root that it came from. The routes back are created. What was
evicted, or deleted at the source on purpose, is left out; versions restore brings back such a folder.` + confirmLong
	cmd.Flags().StringVar(&to, "to", "", "the daemon to restore to (default: the policy's source)")
	cmd.Flags().StringVar(&root, "root", "", "content root there (default: the one that each folder came from)")
	_ = cmd.RegisterFlagCompletionFunc("to", completeDaemons(opts))
	run.add(cmd)
	return cmd
}

// runShipments runs the batches of a plan without the copies that were tried, and adds to those.
func runShipments(ctx context.Context, o *cli.Options, c *cli.Client, run *batchRun, plan shape.SourceRestore, root string,
	tried map[[2]string]bool) (failures []string, err error) {
	for _, s := range plan.Batches {
		s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(id string) bool { return tried[[2]string{s.From.Name, id}] })
		if len(s.Resources) == 0 {
			continue
		}
		for _, id := range s.Resources {
			tried[[2]string{s.From.Name, id}] = true
		}
		o.Warn(s.Gaps)
		body := shape.NewBatch{Operation: "transfer", Source: shape.UUID(s.From.DaemonID), Target: shape.UUID(plan.To.DaemonID), LeaveOut: true}
		body.Policies = &shape.JobPolicies{KeepFreeBytes: new(int64(archive.RestoreKeepFreeBytes))}
		if s.MayLink {
			body.Policies.StageMethods = []shape.MaterializeMethod{"copy_sparse"}
		}
		body.Select.Names = bind.Set(&s.Resources)
		into := destinationRoot(plan, s, root)
		if root != "" && into != root {
			o.Warn([]string{fmt.Sprintf("some folders did not come from root %s, and return to their own root %s", root, into)})
		}
		if into != "" {
			body.Destination = &shape.BatchDestination{Root: into}
		}
		err := runBatch(ctx, o, c, run, nil, "/batches", body)
		if exit, ok := errors.AsType[*cli.ExitError](err); ok && exit.Code == cli.ExitFailed && ctx.Err() == nil { // the other copies can still come
			if into == "" {
				exit.Msg += " (where a content root is asked for, pass --root)"
			}
			failures = append(failures, "from "+s.From.Name+": "+exit.Msg)
		} else if err != nil {
			return nil, err
		}
	}
	return failures, nil
}

// destinationRoot follows --root, unless that would mix the folders of one root with those of another.
func destinationRoot(plan shape.SourceRestore, s shape.Shipment, asked string) string {
	isHome := slices.ContainsFunc(plan.Batches, func(other shape.Shipment) bool { return other.Root == asked })
	if isHome {
		return cmp.Or(s.Root, asked)
	}
	return cmp.Or(asked, s.Root)
}

// restoreSource plans again after a failure, which may have shown that a copy is corrupt while another is intact.
func restoreSource(ctx context.Context, o *cli.Options, c *cli.Client, run *batchRun, root string,
	plan func() (cli.Record[shape.SourceRestore], error)) (err error) {
	var r cli.Record[shape.SourceRestore]
	var failures []string
	tried := map[[2]string]bool{}
	for {
		r, err = plan()
		if err != nil {
			return err
		}
		if len(r.V.Batches)+len(r.V.Unavailable) == 0 {
			failures = nil
		}
		before := len(tried)
		failed, err := runShipments(ctx, o, c, run, r.V, root, tried)
		if err != nil {
			return err
		}
		failures = append(failures, failed...)
		if len(failures) == 0 || len(tried) == before {
			break
		}
	}
	if len(r.V.Unavailable) > 0 {
		failures = append(failures, "no daemon that is online has an intact copy of "+strings.Join(r.V.Unavailable, ", "))
	}
	failures = append(failures, r.V.Partial...)
	if len(failures) > 0 {
		return cli.Exitf(cli.ExitFailed, "not everything is restored: %s", cli.OneLine(strings.Join(failures, "; ")))
	}
	if len(tried) > 0 {
		return nil
	}
	return o.Print(cli.Doc("restore", r), func() error {
		o.Out.Text("nothing to restore: %s lacks no whole folder or torrent, except any that count as deleted or evicted", cli.OneLine(r.V.To.Name))
		o.Out.Say("for those, for missing files or for an earlier state, use `signalbox versions restore PATH`; for another machine, pass --to")
		return nil
	})
}
