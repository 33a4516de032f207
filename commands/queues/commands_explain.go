package queues

import (
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// ShowExplanation prints the explanation of a command to an agent as text.
func ShowExplanation(o *cli.Options, e shape.CommandExplanation) error {
	o.SaySentences(e.Summary, e.Sentences)
	rows := make([][]string, 0, len(e.Candidates))
	for _, c := range e.Candidates {
		rows = append(rows, []string{c.Transport, cli.Dash(cli.Text(c.WorkerID)), c.SessionID, cli.YesNo(c.Eligible), c.Reason})
	}
	if err := o.Out.Titled("Candidates:", []string{"TRANSPORT", "WORKER", "SESSION", "ELIGIBLE", "REASON"}, rows); err != nil {
		return err
	}
	sayNext(o, &e.Next)
	return showDeliveries(o, e.Deliveries)
}

func showDeliveries(o *cli.Options, deliveries []shape.Delivery) error {
	rows := make([][]string, 0, len(deliveries))
	for _, d := range deliveries {
		rows = append(rows, []string{cli.Dash(cli.Itoa(d.Attempt)), d.Transport, cli.Dash(cli.Text(d.WorkerID)), d.Outcome,
			o.Out.When(&d.ClaimedAt), o.Out.When(d.SentAt), o.Out.When(d.AckedAt), o.Out.When(d.FinishedAt), cli.Text(d.Reason)})
	}
	return o.Out.Titled("Deliveries:", []string{"ATTEMPT", "TRANSPORT", "WORKER", "OUTCOME", "CLAIMED", "SENT", "ACKED", "FINISHED", "REASON"}, rows)
}
