package queues

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newTasksExplainCommand(opts *cli.Options) *cobra.Command {
	var engine string
	cmd := &cobra.Command{
		Use:   "explain TASK",
		Short: "Explain why a task is not running, and which workers could run it",
		Long: `Explain why a task has not started or finished: its queue has no worker or a backlog, its worker or agent is offline, it is
not due, or a retry is pending. It uses the broker if one is connected, and otherwise what agents report.

` + taskForms,
		Example: `  signalbox tasks explain celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10
  signalbox tasks explain celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.Scope(cmd.Context())
			t, err := FindTask(cmd.Context(), s, TaskRef{engine, args[0]})
			if err != nil {
				return err
			}
			var e cli.Record[shape.TaskExplanation]
			if err := s.Get(cmd.Context(), s.Path("tasks", t.V.Engine, t.V.TaskID, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.Print(cli.Doc("explanation", e), func() error { return showTaskExplanation(opts, e.V) })
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	return cmd
}

func showTaskExplanation(o *cli.Options, e shape.TaskExplanation) error {
	o.SaySentences(e.Summary, e.Sentences)
	if e.Advice != nil {
		o.Out.Text("\nWhat you can do: %s", cli.OneLine(*e.Advice))
	}
	var rows [][]string
	for _, c := range e.Candidates {
		rows = append(rows, []string{c.Worker, cli.YesNo(c.Eligible), c.Reason})
	}
	return o.Out.Titled("Candidates:", []string{"WORKER", "ELIGIBLE", "REASON"}, rows)
}
