package queues

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newTasksSettleCommand(opts *cli.Options) *cobra.Command {
	var engine string
	var undo bool
	cmd := &cobra.Command{
		Use:   "settle TASK...",
		Short: "Mark failed or lost tasks as dealt with",
		Long: `Mark failed or lost tasks as dealt with. They leave "tasks list --undone", and rules and bulk retries skip them, until you
retry them or they run again. Nothing is sent to your workers.

` + taskForms,
		Example: "  signalbox tasks settle celery:3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10",
		RunE: func(cmd *cobra.Command, args []string) error {
			verb, s := "settle", opts.Scope(cmd.Context())
			if undo {
				verb = "unsettle"
			}
			tasks := make([]cli.Record[shape.Task], len(args))
			for i, arg := range args { // all first, so that a mistyped id leaves nothing half done
				var err error
				if tasks[i], err = FindTask(cmd.Context(), s, TaskRef{engine, arg}); err != nil {
					return err
				}
			}
			for i := range tasks {
				ref := TaskRef{tasks[i].V.Engine, tasks[i].V.TaskID}
				if err := s.Post(cmd.Context(), s.Path("tasks", ref.Engine, ref.TaskID, verb), nil, &tasks[i]); err != nil {
					return err
				}
				opts.Out.Say("%s %sd", ref, verb)
			}
			return opts.Print(cli.Doc("items", tasks), func() error { return nil })
		},
	}
	cmd.Flags().StringVar(&engine, "engine", "", "engine of a bare task id that is not unique")
	cmd.Flags().BoolVar(&undo, "undo", false, "take it back")
	return cmd
}
