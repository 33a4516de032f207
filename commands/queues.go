package commands

import (
	"slices"

	"signalbox/transport/api/shape"
)

func (o *options) showQueues(queues []shape.Queue) error {
	header := []string{"NAME", "ENGINE", "PENDING", "BROKER", "LAST SEEN"}
	counted := slices.ContainsFunc(queues, func(q shape.Queue) bool { return q.CountedAt != nil })
	if counted {
		header = append(header, "RESERVED", "SCHEDULED", "CONSUMERS")
	}
	table, unknown := make([][]string, 0, len(queues)), false
	for _, q := range queues {
		pending := number(q.PendingCount)
		if q.PendingCount == nil {
			pending, unknown = "not reported", true
		}
		row := []string{q.Name, q.Engine, pending, dash(text(q.BrokerType)), o.out.when(&q.LastSeenAt)}
		if counted {
			row = append(row, number(q.ReservedCount), number(q.ScheduledCount), number(q.ConsumerCount))
		}
		table = append(table, row)
	}
	if err := o.out.table(header, table); err != nil {
		return err
	}
	if unknown {
		o.out.say("not reported: the depth is unknown, so the queue may not be empty; `signalbox brokers show` says whether its broker is read")
	}
	return nil
}
