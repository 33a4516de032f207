package queues

import (
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// ShowExplanation prints the explanation of a command to an agent as text.
func ShowExplanation(o *cli.Options, e shape.CommandExplanation) error {
	o.SaySentences(e.Summary, e.Sentences)
	if len(e.Candidates) > 0 {
		o.Out.Text("\nCandidates:")
		rows := make([][]string, 0, len(e.Candidates))
		for _, c := range e.Candidates {
			rows = append(rows, []string{c.Transport, cli.Dash(cli.Text(c.WorkerID)), c.SessionID, cli.YesNo(c.Eligible), c.Reason})
		}
		if err := o.Out.Table([]string{"TRANSPORT", "WORKER", "SESSION", "ELIGIBLE", "REASON"}, rows); err != nil {
			return err
		}
	}
	if e.Next.What != "" {
		at := ""
		if e.Next.At != nil {
			at = ", " + o.Out.Relative(e.Next.At)
		}
		o.Out.Text("\nNext: %s%s", cli.Printable(e.Next.What), at)
	}
	return showDeliveries(o, e.Deliveries)
}

func showDeliveries(o *cli.Options, deliveries []shape.Delivery) error {
	if len(deliveries) == 0 {
		return nil
	}
	o.Out.Text("\nDeliveries:")
	rows := make([][]string, 0, len(deliveries))
	for _, d := range deliveries {
		rows = append(rows, []string{cli.Dash(cli.Itoa(d.Attempt)), d.Transport, cli.Dash(cli.Text(d.WorkerID)), d.Outcome,
			o.Out.When(&d.ClaimedAt), o.Out.When(d.SentAt), o.Out.When(d.AckedAt), o.Out.When(d.FinishedAt), cli.Text(d.Reason)})
	}
	return o.Out.Table([]string{"ATTEMPT", "TRANSPORT", "WORKER", "OUTCOME", "CLAIMED", "SENT", "ACKED", "FINISHED", "REASON"}, rows)
}
