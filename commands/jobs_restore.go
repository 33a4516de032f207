package commands

import (
	"fmt"

	"github.com/spf13/cobra"
)

func newJobsRestoreCommand(opts *options) *cobra.Command {
	var (
		confirm confirmation
		reason  string
		watch   bool
	)
	cmd := &cobra.Command{
		Use:   "restore JOB",
		Short: "Put the content of an eviction back from the source's trash",
		Long: `Put the content of an eviction back from the source's trash, at any time before it is purged. The job may be waiting or held,
and its target need not be there. From this moment on the job purges nothing; it ends as cancelled when every file is back.

Nothing is replaced: when the name of a file is taken, the job is held. Move that file away and restore again.`,
		Example: `  signalbox jobs restore 0193a2b4c5d6 --watch
  signalbox jobs restore 0193a2b4c5d6 --reason 'the disk of attic failed' --yes --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: opts.completeJobs("open=true&operation=evict"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			c, j, err := opts.theJob(ctx, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Put %s back from the trash of %s, and end the eviction?", j.V.Title, j.V.way())); err != nil {
				return err
			}
			body := map[string]any{}
			if reason != "" {
				body["reason"] = reason
			}
			if !watch {
				return opts.decideJob(ctx, c, j.V.ID, "restore", body)
			}
			if err := c.post(ctx, roomPath("jobs", j.V.ID, "restore"), body, &j); err != nil {
				return err
			}
			return opts.watchJob(ctx, c, j.V.ID, "", true, contentBack)
		},
	}
	confirm.add(cmd)
	cmd.Flags().StringVar(&reason, "reason", "", "why; kept in the audit log")
	cmd.Flags().BoolVar(&watch, "watch", false, "follow the job until the content is back; the exit code tells the outcome")
	return cmd
}

// contentBack is the goal of a restore.
func contentBack(j *jobRow) string {
	if !j.restored() {
		return ""
	}
	return fmt.Sprintf("%s is back in its place at %s", j.Title, j.Source.Name)
}
