package archive

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newJobsRestoreCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm cli.Confirmation
		reason  string
		watch   bool
	)
	cmd := &cobra.Command{
		Use:   "restore JOB|SOURCE [RESOURCE]",
		Short: "Restore evicted content from the source's trash, or undo a refresh or a restore",
		Long: `Restore evicted content from the source's trash, at any time before it is purged. The job may be waiting or held,
and its target may be offline. From then on the job purges nothing; it ends as cancelled when every file is back.

Name the eviction by its job or that of its move, or by source and resource as for jobs evict.

Nothing is replaced: when the name of a file is taken, the job is held. Move that file away and restore again.

For a refresh, a new job restores the copy to its state before it, which also undoes later refreshes. Newer versions go to the
target's trash, and only the target changes. Name the refresh by its job, or the last one by its target and resource.

For the ID that versions restore has printed, it puts back the files that were replaced.`,
		Example: `  signalbox jobs restore nas shows --watch
  signalbox jobs restore 0193a2b4c5d6 --reason 'the disk of attic failed' --yes --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{Open: true, Operation: "evict"}),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			c, j, err := jobToRestore(ctx, opts, args)
			if err != nil {
				r, found := findRestore(ctx, opts, args)
				if !found {
					return err
				}
				return undoRestore(ctx, opts, &confirm, &r.V, watch)
			}
			if err := confirm.Ask(opts, restoreQuestion(&j.V.Job)); err != nil {
				return err
			}
			body := shape.JobReason{Reason: reason}
			if !watch {
				return decideJob(ctx, opts, c, j.V.ID, "restore", body)
			}
			if err := c.Post(ctx, cli.APIPath("jobs", j.V.ID, "restore"), body, &j); err != nil {
				return err
			}
			if err := watchJob(ctx, opts, c, j.V.ID, "", true, contentBack); err != nil {
				return err
			}
			// The content is back, whether or not this is answered.
			if _, ended, err := FindJob(ctx, opts, j.V.ID); err == nil && restoreWarning(&ended.V) != "" {
				opts.Out.Say("warning: %s", cli.OneLine(restoreWarning(&ended.V)))
			}
			return nil
		},
	}
	confirm.Add(cmd)
	cmd.Flags().StringVar(&reason, "reason", "", "why; kept in the audit log")
	cmd.Flags().BoolVar(&watch, "watch", false, "follow the job until the content is back; the exit code shows the outcome")
	return cmd
}

func restoreQuestion(j *shape.Job) string {
	if j.Refresh && j.Target != nil {
		return fmt.Sprintf("Restore %s at %s to its state before refresh %s? This also undoes later refreshes; newer versions go to the trash.",
			j.Title, j.Target.Name, cli.ShortID(j.ID))
	}
	return fmt.Sprintf("Restore %s from the trash of %s, and end the eviction?", j.Title, jobWay(j))
}

// lastRefresh finds the latest refresh of the copy of that name at a daemon.
func lastRefresh(ctx context.Context, o *cli.Options, c *cli.Client, daemonID, daemon,
	name string) (*cli.Client, cli.Record[shape.JobDetail], error) {
	const searched = 2000
	var none cli.Record[shape.JobDetail]
	query := bind.Values(shape.JobsQuery{Daemon: shape.UUID(daemonID)})
	jobs, _, err := cli.List[shape.Job](ctx, c, "/jobs", query, searched)
	if err != nil {
		return nil, none, err
	}
	ids := refreshesToUndo(cli.Values(jobs), daemonID, name)
	switch len(ids) {
	case 0:
		return nil, none, cli.NotFound("no open eviction of %q at %s, and no recent refresh; `signalbox jobs list` shows the jobs", name, daemon)
	case 1:
		return FindJob(ctx, o, ids[0])
	}
	return nil, none, cli.Ambiguous("refresh", name, ids)
}

// refreshesToUndo picks the last refresh of each copy of that name from jobs, which are newest first. It stops at an eviction of the
// name, so that restoring an eviction twice does not also undo a refresh.
func refreshesToUndo(jobs []shape.Job, daemonID, name string) (ids []string) {
	seen := map[string]bool{}
	for _, j := range jobs {
		if j.Title != name {
			continue
		}
		if j.Operation == "evict" && j.Source != nil && j.Source.DaemonID == daemonID {
			break
		}
		refreshed := j.State == "completed" && j.Refresh && !j.Mend && j.Target != nil && j.Target.DaemonID == daemonID
		if refreshed && !seen[j.ResourceID] {
			seen[j.ResourceID] = true
			ids = append(ids, j.ID)
		}
	}
	return ids
}

// jobToRestore finds the job that the arguments mean. Content in the trash is in no inventory, so its name is looked for among
// the source's open evictions, and its key or path among the copies.
func jobToRestore(ctx context.Context, o *cli.Options, args []string) (*cli.Client, cli.Record[shape.JobDetail], error) {
	if len(args) == 1 {
		return FindJob(ctx, o, args[0])
	}
	var none cli.Record[shape.JobDetail]
	c, source, err := findDaemon(ctx, o, args[0])
	if err != nil {
		return nil, none, err
	}
	query := bind.Values(shape.JobsQuery{Open: true, Operation: "evict", Daemon: shape.UUID(source.ID)})
	open, _, err := cli.List[shape.Job](ctx, c, "/jobs", query, math.MaxInt)
	if err != nil {
		return nil, none, err
	}
	name := args[1]
	open = cli.Keep(open, func(j shape.Job) bool { return name != "" && j.Source != nil && j.Source.DaemonID == source.ID })
	found := cli.Keep(open, func(j shape.Job) bool { return j.Title == name || j.ResourceID == name })
	if len(found) == 0 && len(open) > 0 {
		named, _, err := cli.List[shape.Content](ctx, c, "/copies", bind.Values(shape.CopiesQuery{Text: name, Daemon: shape.UUID(source.ID)}), math.MaxInt)
		if err != nil {
			return nil, none, err
		}
		found = cli.Keep(open, func(j shape.Job) bool {
			return strings.Contains(strings.ToLower(j.Title), strings.ToLower(name)) || len(name) >= 4 && strings.HasPrefix(j.ResourceID, name) ||
				slices.ContainsFunc(named, func(c cli.Record[shape.Content]) bool { return evicts(&j, &c.V) })
		})
	}
	switch len(found) {
	case 0:
		return lastRefresh(ctx, o, c, source.ID, source.Name, name)
	case 1:
		return FindJob(ctx, o, found[0].V.ID)
	}
	var candidates []string
	qualifiers := jobQualifiers(ctx, c, found)
	for _, j := range found {
		candidates = append(candidates, j.V.ID+" "+cli.OneLine(shape.Qualified(j.V.Title, qualifiers[j.V.ID])))
	}
	return nil, none, cli.Ambiguous("eviction", name, candidates)
}

// evicts reports whether an eviction is about the content.
func evicts(j *shape.Job, c *shape.Content) bool {
	if j.Committed { // other content may have taken its place
		return slices.ContainsFunc(c.Absent, func(a shape.AbsentCopy) bool { return cli.Text(a.JobID) == j.ID })
	}
	return slices.ContainsFunc(c.Copies, sameCopy(&shape.Copy{DaemonID: j.Source.DaemonID, ResourceID: j.ResourceID}))
}

// contentBack is the goal of a restore.
func contentBack(j *shape.Job) string {
	undone := len(j.Undoes) > 0 && j.State == "completed"
	if !j.Restored() && !undone {
		return ""
	}
	return fmt.Sprintf("%s is restored at %s", j.Title, j.Source.Name)
}

// restoreWarning names the settings that a torrent client has not taken back with the content, or what an undo left out.
func restoreWarning(j *shape.JobDetail) string {
	for _, s := range j.StepList {
		var e struct{ Restore, Materialize struct{ Warning string } }
		if (s.Step == "restore" || s.Step == "materialize") && json.Unmarshal(s.Evidence.Raw, &e) == nil {
			return e.Restore.Warning + e.Materialize.Warning
		}
	}
	return ""
}
