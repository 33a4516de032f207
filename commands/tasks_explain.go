package commands

import (
	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newTasksExplainCommand(opts *options) *cobra.Command {
	var engine string
	cmd := &cobra.Command{
		Use:   "explain TASK",
		Short: "Say why a task does not run, and which workers could take it",
		Long: `Say why a task has not started or not ended: no worker takes from its queue, its worker or agent is gone, it is not due, it
is behind others, or a retry is pending. Signalbox does not see the broker, so it goes by what agents have reported.

` + taskForms,
		Example: `  signalbox tasks explain celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10
  signalbox tasks explain celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := opts.newScope(cmd.Context())
			if err != nil {
				return err
			}
			t, err := s.findTask(cmd.Context(), taskRef{engine, args[0]})
			if err != nil {
				return err
			}
			var e record[shape.TaskExplanation]
			if err := s.get(cmd.Context(), s.path("tasks", t.V.Engine, t.V.TaskID, "explain"), nil, &e); err != nil {
				return err
			}
			if opts.json {
				return opts.out.object("explanation", e)
			}
			return opts.showTaskExplanation(e.V)
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	return cmd
}

func (o *options) showTaskExplanation(e shape.TaskExplanation) error {
	o.out.text("%s\n", oneLine(e.Summary))
	for _, sentence := range e.Sentences {
		o.out.text("%s", oneLine(sentence))
	}
	if e.Advice != nil {
		o.out.text("\nWhat you can do: %s", oneLine(*e.Advice))
	}
	if len(e.Candidates) == 0 {
		return nil
	}
	o.out.text("\nWho could take it:")
	var rows [][]string
	for _, c := range e.Candidates {
		rows = append(rows, []string{c.Worker, yesNo(c.Eligible), c.Reason})
	}
	return o.out.table([]string{"WORKER", "ELIGIBLE", "REASON"}, rows)
}
