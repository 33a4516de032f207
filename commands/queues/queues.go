package queues

import (
	"slices"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func showQueues(o *cli.Options, queues []shape.Queue) error {
	header := []string{"NAME", "ENGINE", "PENDING", "BROKER", "LAST SEEN"}
	counted := slices.ContainsFunc(queues, func(q shape.Queue) bool { return q.CountedAt != nil })
	if counted {
		header = append(header, "RESERVED", "SCHEDULED", "CONSUMERS")
	}
	table, unknown := make([][]string, 0, len(queues)), false
	for _, q := range queues {
		pending := cli.Number(q.PendingCount)
		if q.PendingCount == nil {
			pending, unknown = "not reported", true
		}
		row := []string{q.Name, q.Engine, pending, cli.Dash(cli.Text(q.BrokerType)), o.Out.When(&q.LastSeenAt)}
		if counted {
			row = append(row, cli.Number(q.ReservedCount), cli.Number(q.ScheduledCount), cli.Number(q.ConsumerCount))
		}
		table = append(table, row)
	}
	if err := o.Out.Table(header, table); err != nil {
		return err
	}
	if unknown {
		o.Out.Say("not reported: the depth is unknown, so the queue may not be empty; `signalbox brokers show` says whether its broker is read")
	}
	return nil
}

// NewCommand builds `signalbox queues`.
func NewCommand(opts *cli.Options) *cobra.Command {
	cmd := newQueuesListCommand(opts)
	cmd.Use, cmd.Short = "queues", "List queues, and purge one"
	cmd.Example = `  signalbox queues
  signalbox queues purge mail --agent web-1
  signalbox queues --engine celery --json`
	cmd.AddCommand(newQueuesListCommand(opts), newQueuesPurgeCommand(opts))
	return cmd
}
