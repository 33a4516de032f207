package commands

import (
	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newTasksExplainCommand(opts *options) *cobra.Command {
	var engine string
	cmd := &cobra.Command{
		Use:   "explain TASK",
		Short: "Explain why a task is not running, and which workers could run it",
		Long: `Explain why a task has not started or finished: its queue has no worker or a backlog, its worker or agent is offline, it is
not due, or a retry is pending. Signalbox cannot see the broker and relies on what agents report.

` + taskForms,
		Example: `  signalbox tasks explain celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10
  signalbox tasks explain celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.newScope(cmd.Context())
			t, err := s.findTask(cmd.Context(), taskRef{engine, args[0]})
			if err != nil {
				return err
			}
			var e record[shape.TaskExplanation]
			if err := s.get(cmd.Context(), s.path("tasks", t.V.Engine, t.V.TaskID, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.print(newDoc("explanation", e), func() error { return opts.showTaskExplanation(e.V) })
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	return cmd
}

func (o *options) showTaskExplanation(e shape.TaskExplanation) error {
	o.saySentences(e.Summary, e.Sentences)
	if e.Advice != nil {
		o.out.text("\nWhat you can do: %s", oneLine(*e.Advice))
	}
	if len(e.Candidates) == 0 {
		return nil
	}
	o.out.text("\nCandidates:")
	var rows [][]string
	for _, c := range e.Candidates {
		rows = append(rows, []string{c.Worker, yesNo(c.Eligible), c.Reason})
	}
	return o.out.table([]string{"WORKER", "ELIGIBLE", "REASON"}, rows)
}
