package commands

import (
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newWorkersCommand(opts *options) *cobra.Command {
	cmd := newWorkersListCommand(opts)
	cmd.Use, cmd.Short = "workers", "List workers, and show one"
	cmd.Example = `  signalbox workers
  signalbox workers --queue mail --state online --json
  signalbox workers show web@vm`
	cmd.AddCommand(newWorkersListCommand(opts), newWorkersShowCommand(opts))
	return cmd
}

func newWorkersListCommand(opts *options) *cobra.Command {
	var (
		f   filters
		q   shape.WorkersQuery
		all bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List workers",
		Long: `List workers: those online, then the others, the last to leave first.

The table leaves out departed workers, which have been gone for over an hour or down for over a day. --all, --state and --json
include them. "last seen" marks a state that does not come from the worker's own connection.`,
		Example: `  signalbox workers list
  signalbox workers list --queue mail --state online --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.State, q.Paged = f.state, true; !all && f.state == "" && !opts.json {
				q.Departed = new(false)
			}
			var counted shape.WorkerPage
			err := runList(opts, listing[shape.Worker]{
				filters: &f,
				fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Worker], error) {
					s := opts.newScope(cmd.Context())
					if q.Departed != nil {
						err := s.get(cmd.Context(), s.path("workers"), url.Values{"paged": {"true"}, "limit": {"1"}}, &counted)
						if err != nil {
							return nil, err
						}
					}
					return fetchPages[shape.Worker](cmd.Context(), s, s.path("workers"), bind.Values(q), &f)
				},
				header: []string{"NAME", "ENGINE", "STATE", "HOST", "PID", "CONCURRENCY", "ACTIVE", "QUEUES", "LAST HEARTBEAT"},
				row: func(w shape.Worker) []string {
					return []string{w.Name, w.Engine, workerState(w), dash(text(w.Hostname)), number(w.PID), number(w.Concurrency),
						itoa(w.ActiveTasks), dash(strings.Join(w.Queues, ",")), opts.out.when(w.LastHeartbeat)}
				},
			})(cmd, args)
			if n := counted.Counts.Departed; err == nil && n > 0 {
				opts.out.say("%s not shown; --all includes them", human.Plural(n, "departed worker is", "departed workers are"))
			}
			return err
		},
	}
	f.addState(cmd, "online", "offline", "draining", "unknown")
	f.addLimit(cmd)
	f.addCursor(cmd, "continue after an earlier page")
	cmd.Flags().StringVar(&q.Engine, "engine", "", "only this engine")
	cmd.Flags().StringVar(&q.Queue, "queue", "", "only workers that consume this queue")
	cmd.Flags().StringVar(&q.Search, "search", "", "only names that contain this")
	cmd.Flags().BoolVar(&all, "all", false, "include departed workers")
	return cmd
}

func workerState(w shape.Worker) string {
	switch {
	case w.OfflineReason != nil:
		return w.State + " (" + strings.ReplaceAll(*w.OfflineReason, "_", " ") + ")"
	case w.Liveness == shape.ByLastSeen:
		return w.State + " (last seen)"
	}
	return w.State
}

func newQueuesCommand(opts *options) *cobra.Command {
	cmd := newQueuesListCommand(opts)
	cmd.Use, cmd.Short = "queues", "List queues, and purge one"
	cmd.Example = `  signalbox queues
  signalbox queues purge mail --agent web-1
  signalbox queues --engine celery --json`
	cmd.AddCommand(newQueuesListCommand(opts), newQueuesPurgeCommand(opts))
	return cmd
}

func newQueuesListCommand(opts *options) *cobra.Command {
	var (
		f      filters
		engine string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List queues",
		Example: `  signalbox queues list
  signalbox queues list --engine celery --json`,
		RunE: runList(opts, listing[shape.Queue]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Queue], error) {
				s := opts.newScope(cmd.Context())
				return fetchPages[shape.Queue](cmd.Context(), s, s.path("queues"), bind.Values(shape.FleetQuery{Engine: engine, Paged: true}), &f)
			},
			show: opts.showQueues,
		}),
	}
	f.addLimit(cmd)
	f.addCursor(cmd, "continue after an earlier page")
	cmd.Flags().StringVar(&engine, "engine", "", "only this engine")
	return cmd
}
