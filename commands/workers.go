package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newWorkersCommand(opts *options) *cobra.Command {
	var (
		f      filters
		engine string
	)
	cmd := &cobra.Command{
		Use:   "workers",
		Short: "List workers",
		Example: `  signalbox workers
  signalbox workers --state online --json`,
		RunE: runList(opts, listing[shape.Worker]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Worker], error) {
				s, err := opts.newScope(cmd.Context())
				if err != nil {
					return nil, err
				}
				var all []record[shape.Worker]
				err = s.get(cmd.Context(), s.path("workers"), nil, &all)
				return onePage(keep(all, f.limit, func(w shape.Worker) bool {
					return (f.state == "" || w.State == f.state) && (engine == "" || w.Engine == engine)
				}), err)
			},
			header: []string{"NAME", "ENGINE", "STATE", "HOST", "PID", "CONCURRENCY", "ACTIVE", "QUEUES", "LAST HEARTBEAT"},
			row: func(w shape.Worker) []string {
				return []string{w.Name, w.Engine, w.State, dash(text(w.Hostname)), number(w.PID), number(w.Concurrency),
					itoa(w.ActiveTasks), dash(strings.Join(w.Queues, ",")), opts.out.when(w.LastHeartbeat)}
			},
		}),
	}
	f.addState(cmd, "online", "offline", "draining", "unknown")
	f.addLimit(cmd)
	cmd.Flags().StringVar(&engine, "engine", "", "only this engine")
	return cmd
}

func newQueuesCommand(opts *options) *cobra.Command {
	var (
		f      filters
		engine string
	)
	cmd := &cobra.Command{
		Use:   "queues",
		Short: "List queues, and purge one",
		Example: `  signalbox queues
  signalbox queues purge mail --agent web-1
  signalbox queues --engine celery --json`,
		RunE: runList(opts, listing[shape.Queue]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Queue], error) {
				s, err := opts.newScope(cmd.Context())
				if err != nil {
					return nil, err
				}
				var all []record[shape.Queue]
				err = s.get(cmd.Context(), s.path("queues"), nil, &all)
				return onePage(keep(all, f.limit, func(q shape.Queue) bool { return engine == "" || q.Engine == engine }), err)
			},
			show: opts.showQueues,
		}),
	}
	f.addLimit(cmd)
	cmd.Flags().StringVar(&engine, "engine", "", "only this engine")
	cmd.AddCommand(newQueuesPurgeCommand(opts))
	return cmd
}
