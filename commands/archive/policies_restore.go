package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newPoliciesRestoreCommand(opts *cli.Options) *cobra.Command {
	var run batchRun
	var to, root string
	cmd := policyCommand(opts, "restore", "Copy back what a policy's source has lost, such as after its disk died", "",
		func(ctx context.Context, c *cli.Client, name string) error {
			id, err := OptionalID(ctx, c, KindDaemon, to)
			if err != nil {
				return err
			}
			return restoreSource(ctx, opts, c, &run, root, func() (r cli.Record[shape.SourceRestore], err error) {
				err = Patiently(c).Post(ctx, PolicyPath(name, "restore"), shape.SourceRestoreRequest{To: id}, &r)
				return r, err
			})
		})
	cmd.Long = `Copy back what a policy's source has lost, each folder to the root that it came from. The routes back are created. What was
evicted, or deleted at the source on purpose, is left out. A backup adds the files that are missing, and replaces none.` + confirmLong
	cli.NameVar(cmd, &to, "to", "the daemon to restore to (default: the policy's source)", completeDaemons(opts))
	cmd.Flags().StringVar(&root, "root", "", "content root there (default: the one that each folder came from)")
	run.add(cmd)
	return cmd
}

// runShipments runs a plan without the copies that were tried, and adds to those.
func runShipments(ctx context.Context, o *cli.Options, c *cli.Client, run *batchRun, plan shape.SourceRestore, root string,
	tried map[[2]string]bool) (failures []string, err error) {
	// After a failure, the other copies can still come.
	note := func(err error, before, after string) error {
		if exit, ok := errors.AsType[*cli.ExitError](err); ok && exit.Code == cli.ExitFailed && ctx.Err() == nil {
			failures = append(failures, before+exit.Msg+after)
			return nil
		}
		return err
	}
	for _, s := range plan.Batches {
		untried := slices.DeleteFunc(slices.Clone(s.Resources), func(id string) bool { return tried[[2]string{s.From.Name, id}] })
		if len(untried) == 0 {
			continue
		}
		o.Warn(s.Gaps)
		into, hint := destinationRoot(plan, s, root), ""
		if into == "" {
			hint = " (where a content root is asked for, pass --root)"
		} else if root != "" && into != root {
			o.Warn([]string{fmt.Sprintf("some folders did not come from root %s, and return to their own root %s", root, into)})
		}
		s.Resources = untried
		for _, id := range untried {
			tried[[2]string{s.From.Name, id}] = true
		}
		if err := note(runBatch(ctx, o, c, run, nil, "/batches", transferBack(s, plan.To, into)), "from "+s.From.Name+": ", hint); err != nil {
			return nil, err
		}
	}
	for _, body := range plan.Restores {
		if key := [2]string{"", body.Path}; !tried[key] {
			tried[key] = true
			if len(plan.Restores) == 1 {
				body.Root = root
			}
			r := restoreRun{batchRun: *run, wait: defaultPreviewWait}
			if err := note(r.restore(ctx, o, c, body), "", ""); err != nil {
				return nil, err
			}
		}
	}
	return failures, nil
}

// transferBack is the batch for torrents, and for folders that have no backup.
func transferBack(s shape.Shipment, to shape.JobPeer, root string) shape.NewBatch {
	body := shape.NewBatch{Operation: "transfer", Source: shape.UUID(s.From.DaemonID), Target: shape.UUID(to.DaemonID), LeaveOut: true}
	body.Policies = &shape.JobPolicies{KeepFreeBytes: new(int64(archive.RestoreKeepFreeBytes))}
	if s.MayLink {
		body.Policies.StageMethods = []shape.MaterializeMethod{"copy_sparse"}
	}
	body.Select.Names = bind.Set(&s.Resources)
	if root != "" {
		body.Destination = &shape.BatchDestination{Root: root}
	}
	return body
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
		if len(r.V.Batches)+len(r.V.Unavailable)+len(r.V.Restores) == 0 {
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
	if len(failures)+len(tried) == 0 && len(r.V.Unknown) > 0 {
		return cli.Exitf(cli.ExitFailed, "nothing was restored, and %s may have lost content: %s", cli.OneLine(r.V.To.Name),
			cli.OneLine(strings.Join(r.V.Unknown, "; ")))
	}
	o.Warn(r.V.Unknown)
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
