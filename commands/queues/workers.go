package queues

import (
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewWorkersCommand builds `signalbox workers`.
func NewWorkersCommand(opts *cli.Options) *cobra.Command {
	cmd := newWorkersListCommand(opts)
	cmd.Use, cmd.Short = "workers", "List workers, and show one"
	cmd.Example = `  signalbox workers
  signalbox workers --queue mail --state online --json
  signalbox workers show web@vm`
	cmd.AddCommand(newWorkersListCommand(opts), newWorkersShowCommand(opts), newWorkersModuleCommand(opts))
	return cmd
}

func newWorkersListCommand(opts *cli.Options) *cobra.Command {
	var (
		f   cli.Filters
		q   shape.WorkersQuery
		all bool
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List workers",
		Long: `List workers: those online, then the others, the last to leave first.

The table leaves out departed workers, which have been gone for over an hour or down for over a day. --all, --state and --json
include them. "last seen" marks a state that does not come from the worker's own connection or heartbeats.`,
		Example: `  signalbox workers list
  signalbox workers list --queue mail --state online --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if q.State, q.Paged = f.State, true; !all && f.State == "" && !opts.JSON {
				q.Departed = new(false)
			}
			var counted shape.WorkerPage
			err := cli.RunList(opts, cli.Listing[shape.Worker]{
				Filters:   &f,
				WhenEmpty: stepToConnect(opts),
				Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Worker], error) {
					s := opts.Scope(cmd.Context())
					if q.Departed != nil {
						err := s.Get(cmd.Context(), s.Path("workers"), url.Values{"paged": {"true"}, "limit": {"1"}}, &counted)
						if err != nil {
							return nil, err
						}
					}
					return cli.FetchPages[shape.Worker](cmd.Context(), s, s.Path("workers"), bind.Values(q), &f)
				},
				Header: []string{"NAME", "ENGINE", "STATE", "HOST", "PID", "CONCURRENCY", "ACTIVE", "QUEUES", "LAST HEARTBEAT"},
				Row: func(w shape.Worker) []string {
					return []string{w.Name, w.Engine, workerState(w), cli.Dash(cli.Text(w.Hostname)), cli.Number(w.PID), cli.Number(w.Concurrency),
						cli.Itoa(w.ActiveTasks), cli.Dash(strings.Join(w.Queues, ",")), opts.Out.When(w.LastHeartbeat)}
				},
			})(cmd, args)
			if n := counted.Counts.Departed; err == nil && n > 0 {
				opts.Out.Say("%s not shown; --all includes them", human.Plural(n, "departed worker is", "departed workers are"))
			}
			return err
		},
	}
	f.AddState(cmd, "online", "offline", "draining", "unknown")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue after an earlier page")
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
	case w.EventsOff:
		return w.State + " (no task events: needs -E)"
	case w.Liveness == shape.ByLastSeen:
		return w.State + " (last seen)"
	}
	return w.State
}

func newQueuesListCommand(opts *cli.Options) *cobra.Command {
	var (
		f      cli.Filters
		engine string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List queues",
		Example: `  signalbox queues list
  signalbox queues list --engine celery --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Queue]{
			Filters:   &f,
			WhenEmpty: stepToConnect(opts),
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Queue], error) {
				s := opts.Scope(cmd.Context())
				return cli.FetchPages[shape.Queue](cmd.Context(), s, s.Path("queues"), bind.Values(shape.FleetQuery{Engine: engine, Paged: true}), &f)
			},
			Show: func(queues []shape.Queue) error { return showQueues(opts, queues) },
		}),
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue after an earlier page")
	cmd.Flags().StringVar(&engine, "engine", "", "only this engine")
	return cmd
}
