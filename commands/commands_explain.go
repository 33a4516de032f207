package commands

import (
	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

// newCommandsWithExplain adds to `signalbox commands` what needs both the task queues and the archive.
func newCommandsWithExplain(opts *options) *cobra.Command {
	cmd := newCommandsCommand(opts, (*options).pointToArchive)
	cmd.AddCommand(newCommandsExplainCommand(opts))
	return cmd
}

func newCommandsExplainCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain COMMAND",
		Short: "Explain a command's state and what happens next",
		Long: `Explain a command's state: why it is waiting, which sessions are eligible, what happens next, and every delivery attempt.
This also works for archive jobs and commands to archive daemons, whose attempts show the connection's generation. An id
prefix must be unique across all three.`,
		Example: `  signalbox commands explain 7d2a
  signalbox commands explain 7d2a --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			at, err := opts.onAnyPlane(cmd, args[0])
			switch {
			case err != nil:
				return err
			case at.kind == planeDaemonCommand:
				return opts.explainDaemonCommand(cmd.Context(), at.client, at.id)
			case at.kind == planeJob:
				return opts.explainJob(cmd.Context(), at.client, at.id)
			}
			s, id := at.scope, at.id
			var e record[shape.CommandExplanation]
			if err := s.get(cmd.Context(), s.path("commands", id, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.print(newDoc("explanation", e), func() error { return opts.showExplanation(e.V) })
		},
	}
}

// saySentences prints an explanation. The API repeats the summary among the sentences, so it is left out there.
func (o *options) saySentences(summary string, sentences []string) {
	o.out.text("%s", oneLine(summary))
	gap := "\n"
	for _, sentence := range sentences {
		if sentence != summary {
			o.out.text("%s%s", gap, oneLine(sentence))
			gap = ""
		}
	}
}

func (o *options) showExplanation(e shape.CommandExplanation) error {
	o.saySentences(e.Summary, e.Sentences)
	if len(e.Candidates) > 0 {
		o.out.text("\nCandidates:")
		rows := make([][]string, 0, len(e.Candidates))
		for _, c := range e.Candidates {
			rows = append(rows, []string{c.Transport, dash(text(c.WorkerID)), c.SessionID, yesNo(c.Eligible), c.Reason})
		}
		if err := o.out.table([]string{"TRANSPORT", "WORKER", "SESSION", "ELIGIBLE", "REASON"}, rows); err != nil {
			return err
		}
	}
	if e.Next.What != "" {
		at := ""
		if e.Next.At != nil {
			at = ", " + o.out.relative(e.Next.At)
		}
		o.out.text("\nNext: %s%s", printable(e.Next.What), at)
	}
	return o.showDeliveries(e.Deliveries)
}

func (o *options) showDeliveries(deliveries []shape.Delivery) error {
	if len(deliveries) == 0 {
		return nil
	}
	o.out.text("\nDeliveries:")
	rows := make([][]string, 0, len(deliveries))
	for _, d := range deliveries {
		rows = append(rows, []string{dash(itoa(d.Attempt)), d.Transport, dash(text(d.WorkerID)), d.Outcome,
			o.out.when(&d.ClaimedAt), o.out.when(d.SentAt), o.out.when(d.AckedAt), o.out.when(d.FinishedAt), text(d.Reason)})
	}
	return o.out.table([]string{"ATTEMPT", "TRANSPORT", "WORKER", "OUTCOME", "CLAIMED", "SENT", "ACKED", "FINISHED", "REASON"}, rows)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
