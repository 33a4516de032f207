package queues

import (
	"github.com/spf13/cobra"

	"signalbox/appliance/agent/engine"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newTasksExpectCommand(opts *cli.Options) *cobra.Command {
	var engineName, every string
	cmd := &cobra.Command{
		Use:   "expect NAME",
		Short: "Get an alert when a task stops being sent",
		Long: `Get an alert when no worker has reported a task of this name for the interval. Signalbox does not send the task.

This creates the schedule record expect:NAME. Change it with "schedules update", and remove it with "schedules delete".`,
		Example: "  signalbox tasks expect reports.hourly --every 1h",
		RunE: func(cmd *cobra.Command, args []string) error {
			if every == "" {
				return cli.Usagef("--every is required")
			}
			s := opts.Scope(cmd.Context())
			var r cli.Record[shape.WrittenSchedule]
			if err := s.Post(cmd.Context(), s.Path("schedules"), shape.ExpectTask(engineName, args[0], every), &r); err != nil {
				return err
			}
			opts.Warn(r.V.Warnings)
			return opts.Print(cli.Doc("schedule", r), opts.Out.Line("%s is expected every %s; the schedule %s records that",
				cli.OneLine(r.V.TaskName), cli.OneLine(every), cli.OneLine(r.V.Name)))
		},
	}
	cmd.Flags().StringVar(&every, "every", "", "longest usual time between two runs: 5m, 1h, 2d")
	cmd.Flags().StringVar(&engineName, "engine", engine.Celery, "engine that runs the task")
	opts.AddIfMissing(cmd, func(args []string) cli.Target {
		record := shape.ExpectTask(engineName, args[0], every)
		return scheduleTarget(opts, *record.Name, record.Scheduler)
	})
	return cmd
}
