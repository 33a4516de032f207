package commands

import (
	"slices"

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
