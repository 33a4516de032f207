package queues

import (
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/input"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newSchedulesPreviewCommand(opts *cli.Options) *cobra.Command {
	var flags scheduleFlags
	var limit int
	cmd := &cobra.Command{
		Use:   "preview [SCHEDULE]",
		Short: "Show the next runs of a timing or a schedule, without changing anything",
		Example: `  signalbox schedules preview --cron "30 2 * * 1-5" --timezone Europe/Berlin
  signalbox schedules preview nightly --limit 20`,
		RunE: func(cmd *cobra.Command, args []string) error {
			t := flags.body(cmd)
			query := shape.SchedulePreviewQuery{Kind: t.Kind, Expression: t.Expression, Timezone: t.Timezone, DayRule: t.DayRule, Limit: &limit}
			if len(args) == 0 && t.Kind == nil {
				return cli.Usagef("give a schedule, --cron, --every or --at")
			}
			s := opts.Scope(cmd.Context())
			if len(args) > 0 {
				id, err := s.Resolve(cmd.Context(), "schedule", args[0])
				if err != nil {
					return err
				}
				query.ScheduleID = shape.UUID(id)
			}
			var p cli.Record[shape.SchedulePreview]
			if err := s.Get(cmd.Context(), s.Path("schedules:preview"), bind.Values(query), &p); err != nil {
				return err
			}
			return showNextRuns(opts, p)
		},
	}
	flags.addTiming(cmd)
	cmd.Flags().IntVar(&limit, "limit", 5, "how many runs, up to 100")
	return cmd
}

func showNextRuns(o *cli.Options, p cli.Record[shape.SchedulePreview]) error {
	return o.Print(cli.Doc("preview", p), func() error {
		zone, err := input.Zone(p.V.Timezone)
		if err != nil { // only the server's machine knows it
			zone = time.UTC
		}
		for _, at := range p.V.Runs {
			o.Out.Text("%s", at.Std().In(zone).Format("Mon "+time.RFC3339))
		}
		for _, note := range p.V.Notes {
			o.Out.Say("%s", cli.Printable(note))
		}
		return nil
	})
}
