package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
	"signalbox/appliance/archive/snapshot/migrate"
	"signalbox/appliance/archive/snapshot/retention"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// pruning is one run of the command.
type pruning struct {
	*cli.Options
	request    shape.PruneRequest
	local      *history.Copy
	trustClock bool
	confirm    cli.Confirmation
}

func newSnapshotsPruneCommand(opts *cli.Options) *cobra.Command {
	var from, versions, deleted string
	p := &pruning{Options: opts}
	cmd := &cobra.Command{
		Use:   "prune PATH",
		Short: "Remove the snapshots that a backup no longer keeps",
		Long: `Remove the snapshots that a backup no longer keeps, as its daemon does once a day. This needs no free space.` + wholeBackupHelp + `

--keep-versions and --keep-deleted take the place of the backup's settings for this once, and you are asked first. The newest snapshot
and those of evictions stay, and nothing expires while a large change waits for approval.`,
		Example: `  signalbox snapshots prune ~/Documents --dry-run
  signalbox snapshots prune /mnt/backup/desk/Documents --keep-versions thin
  signalbox snapshots prune ~/Documents --keep-versions 30d --keep-deleted 90d --yes --json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("keep-versions") || cmd.Flags().Changed("keep-deleted") {
				if p.request.Keep, err = parsePruneRule(versions, deleted); err != nil {
					return err
				}
			}
			b, whole, err := openWholeBackup(cmd.Context(), opts, args[0], from)
			if err != nil {
				return err
			}
			defer b.close()
			if p.local, p.request.WholeBackup = b.local, whole; p.trustClock && b.local == nil {
				return cli.Usagef("--trust-clock: is for a copy on this machine")
			}
			return p.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&p.request.DryRun, "dry-run", false, "show what would go and what that frees, and remove nothing")
	f.StringVar(&versions, "keep-versions", "", "keep replaced files only this long, such as 30d, or thin them out with thin")
	f.StringVar(&deleted, "keep-deleted", "", "with --keep-versions: keep the last version of a deleted file only this long (default forever)")
	f.BoolVar(&p.trustClock, "trust-clock", false, "for a copy whose newest snapshot is over a week old: today's date is right")
	addDestinationFlag(cmd, opts, &from)
	p.confirm.Add(cmd)
	return cmd
}

func parsePruneRule(versions, deleted string) (*shape.PruneKeepRule, error) {
	seconds := func(text string) int64 {
		if d, err := cli.ParseDuration(text); err == nil && d <= 36500*24*time.Hour {
			return int64(d / time.Second)
		}
		return 0
	}
	keep := &shape.PruneKeepRule{Thin: strings.EqualFold(versions, "thin"), VersionsSeconds: seconds(versions), DeletedSeconds: seconds(deleted)}
	switch {
	case versions == "":
		return nil, cli.Usagef("--keep-versions: is required for a retention of this prune alone; give a time such as 30d, or thin")
	case !keep.Thin && keep.VersionsSeconds == 0:
		return nil, cli.Usagef("--keep-versions: must be from 1s to 100 years, or thin; got %q", versions)
	case deleted != "" && !strings.EqualFold(deleted, "forever") && keep.DeletedSeconds < max(1, keep.VersionsSeconds):
		return nil, cli.Usagef("--keep-deleted: must be a time at least as long as --keep-versions, or forever; got %q", deleted)
	}
	return keep, nil
}

// run asks before it goes beyond the backup's own retention.
func (p *pruning) run(ctx context.Context) error {
	asks := p.request.Keep != nil && !p.confirm.Yes
	dryRun := p.request.DryRun || asks
	list, err := p.prune(ctx, dryRun)
	if err != nil {
		return err
	}
	if p.request.DryRun || !asks || !slices.ContainsFunc(list, func(r shape.PruneResult) bool { return r.Removed+r.DeletedFiles+r.FreedFiles > 0 }) {
		return p.report(list, dryRun)
	}
	if !p.JSON {
		p.show(list, true)
	}
	if err := p.confirm.Ask(p.Options, "Remove these old versions for good?"); err != nil {
		return err
	}
	if list, err = p.prune(ctx, false); err != nil {
		return err
	}
	return p.report(list, false)
}

// prunePatience allows for a run that is writing at the destination.
const prunePatience = time.Hour

func (p *pruning) prune(ctx context.Context, dryRun bool) (list []shape.PruneResult, err error) {
	if p.local != nil {
		result, err := p.pruneCopy(ctx, dryRun)
		return []shape.PruneResult{result}, err
	}
	defer startProgress(p.Options, "pruning").stop()
	request := p.request
	request.DryRun = dryRun
	err = waiting(p.Client(), prunePatience).Post(ctx, "/archive/snapshots/prune", request, &list)
	return list, err
}

func (p *pruning) pruneCopy(ctx context.Context, dryRun bool) (out shape.PruneResult, err error) {
	c := p.local
	if pending, err := migrate.Pending(c.Root); err != nil || pending {
		return out, cmp.Or(err, error(fault.New(fault.Conflict, "the old versions in %s are not migrated yet; its daemon does that", c.Root.Dir())))
	}
	now, err := p.believedTime(ctx)
	if err != nil {
		return out, err
	}
	keep := cmp.Or(p.request.Keep.Rule(), new(retention.Read(c.Root, snapshot.Dir(c.Name))))
	progress := startProgress(p.Options, "pruning")
	defer progress.stop()
	b := &snapshot.Backup{Root: c.Root, Name: c.Name, Now: func() time.Time { return now }}
	done, err := b.Expire(ctx, snapshot.ExpireOptions{Keep: *keep, DryRun: dryRun, Offline: true, Freed: progress.add})
	if errors.Is(err, snapshot.ErrLocked) {
		return out, fault.New(fault.Conflict, "%s; try again when it has ended", err)
	} else if err != nil {
		return out, err
	}
	return shape.PruneResult{BackupCopy: localCopy(c), Retention: keep.String()}.With(history.ExpiryReport(done)), nil
}

// believedTime is today's, if the backup bears that out. A disk that has lain in a drawer looks like a clock that is ahead.
func (p *pruning) believedTime(ctx context.Context) (time.Time, error) {
	h, err := history.Open(ctx, p.local.Root, p.local.Name)
	if err != nil {
		return time.Time{}, err
	}
	defer h.Close()
	now := p.Now()
	if len(h.Snapshots) == 0 || p.trustClock {
		return now, nil
	}
	newest := h.Snapshots[len(h.Snapshots)-1].Written()
	if now.Sub(newest) <= date.MaxGap {
		return now, nil
	}
	p.Out.Say("the newest snapshot is %s old by this machine's clock, so ages count only up to it; if today is %s, add --trust-clock",
		human.Span(now.Sub(newest)), now.Local().Format(time.DateOnly))
	return newest, nil
}

func (p *pruning) report(list []shape.PruneResult, dryRun bool) error {
	err := p.Print(cli.Doc("pruned", list).With("dry_run", dryRun), func() error {
		p.show(list, dryRun)
		return nil
	})
	if i := slices.IndexFunc(list, func(r shape.PruneResult) bool { return r.Failure != nil }); i >= 0 && err == nil {
		return cli.Exitf(cli.ExitConflict, "%s: %s", copyName(list[i].BackupCopy), *list[i].Failure)
	}
	return err
}

func (p *pruning) show(list []shape.PruneResult, dryRun bool) {
	for _, r := range list {
		if r.Failure != nil {
			p.Out.Text("%s is not pruned: %s", copyName(r.BackupCopy), cli.OneLine(*r.Failure))
			continue
		}
		p.Out.Text("%s: keeping %s", copyName(r.BackupCopy), r.Retention)
		what := human.Count(r.Removed, "snapshot")
		if r.DeletedFiles > 0 {
			what += " and " + human.Count(r.DeletedFiles, "deleted file")
		}
		freed := fmt.Sprintf("%s in %s; %s", SizeText(r.FreedBytes), human.Count(r.FreedFiles, "file"), human.Plural(r.Remaining, "snapshot stays", "snapshots stay"))
		if dryRun {
			p.showTimes(r)
			p.Out.Text("would remove %s, and free %s", what, freed)
		} else {
			p.Out.Text("removed %s, and freed %s", what, freed)
		}
	}
}

// showTimes has a line for each day.
func (p *pruning) showTimes(r shape.PruneResult) {
	var lines []string
	for _, t := range r.RemovedTimes {
		day, clock, _ := strings.Cut(t.Std().Local().Format(time.DateTime), " ")
		if len(lines) == 0 || !strings.HasPrefix(lines[len(lines)-1], day) {
			lines = append(lines, day)
		}
		lines[len(lines)-1] += " " + clock
	}
	for _, line := range lines {
		p.Out.Text("  %s", line)
	}
	if more := r.Removed - uint64(len(r.RemovedTimes)); more > 0 {
		p.Out.Text("  and %d later ones", more)
	}
}
