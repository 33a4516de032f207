package queues

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// unanswered is the error of a change that the other scheduler has yet to confirm.
func unanswered(a shape.Asked) error {
	if !a.Pending {
		return nil
	}
	return fault.New(fault.Timeout, "the agent has not responded yet, and nothing changes here until it does: see `signalbox commands show %s`",
		cli.Text(a.CommandID)).With("command_id", cli.Text(a.CommandID))
}

// NewSchedulesCommand builds `signalbox schedules`.
func NewSchedulesCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "schedules",
		Short: "Run tasks on a schedule",
		Long: `Run tasks on a schedule. Signalbox is the scheduler: it submits the task of a schedule to an online agent that runs the engine
whenever a slot of the schedule comes due, once for each slot, also across restarts. Missed slots follow the schedule's
catch-up setting. Schedules that agents report, such as those of Celery beat, are listed read-only.
SCHEDULE is a name, an id or an id prefix.

To export schedules, save the output of "list --json"; import accepts it.`,
		Example: `  signalbox schedules create nightly --engine celery --task reports.nightly --cron "30 1 * * *" --timezone Europe/Berlin
  signalbox schedules list
  signalbox schedules show nightly`,
	}
	cmd.AddCommand(newSchedulesCreateCommand(opts), newSchedulesListCommand(opts), newSchedulesShowCommand(opts), newSchedulesExplainCommand(opts),
		newSchedulesUpdateCommand(opts), newSchedulesEnableCommand(opts, true), newSchedulesEnableCommand(opts, false),
		newSchedulesTriggerCommand(opts), newSchedulesDeleteCommand(opts), newSchedulesImportCommand(opts), newSchedulesDiffCommand(opts),
		newSchedulesResyncCommand(opts), newSchedulesPreviewCommand(opts))
	return cmd
}

func newSchedulesListCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	var query shape.SchedulesQuery
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List schedules by name",
		Example: `  signalbox schedules list
  signalbox schedules list --state disabled --engine celery --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Schedule]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Schedule], error) {
				s := opts.Scope(cmd.Context())
				if err := s.Err(); err != nil {
					return nil, err
				}
				if f.State != "" {
					query.Enabled = new(f.State != "disabled")
				}
				opts.SayIfReplaced()
				if f.State == "overdue" { // the server has no such filter
					all, _, err := cli.List[shape.Schedule](cmd.Context(), s, s.Path("schedules"), bind.Values(query), math.MaxInt)
					overdue := cli.Keep(all, func(v shape.Schedule) bool { return v.OverdueSince != nil })
					return cli.OnePage(cli.LimitRows(opts, overdue, f.Limit), err)
				}
				return cli.FetchPages[shape.Schedule](cmd.Context(), s, s.Path("schedules"), bind.Values(query), &f)
			},
			Header: []string{"NAME", "STATE", "ENGINE", "TASK", "TIMING", "NEXT", "LAST", "MISSED 24H", "ID", "OUTCOME", "SCHEDULER"},
			Row: func(v shape.Schedule) []string {
				return []string{v.Name, scheduleState(&v), v.Engine, v.TaskName, v.Kind + " " + v.Expression,
					opts.Out.WhenIn(cmp.Or(v.NextRunAt, v.ExpectedBy), v.Timezone), opts.Out.WhenIn(v.LastRunAt, v.Timezone),
					missedSlots(&v), cli.ShortID(v.ID),
					cli.Dash(runOutcome(v.LastTaskState, v.LastTaskLost)), v.Scheduler}
			},
		}),
	}
	f.AddState(cmd, "enabled", "overdue", "disabled")
	cmd.Flags().StringVar(&query.Engine, "engine", "", "only this engine, such as celery")
	cmd.Flags().StringVar(&query.Scheduler, "scheduler", "", "only schedules of this scheduler, such as signalbox")
	cmd.Flags().StringVar(&query.Source, "source", "", "only schedules of this source, such as that of an import")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

// missedSlots are counted only for the schedules that Signalbox runs.
func missedSlots(v *shape.Schedule) string {
	if v.Scheduler != schedule.Own {
		return "unknown"
	}
	return cli.Itoa(v.SkippedSlots24h)
}

func scheduleState(v *shape.Schedule) string {
	if v.OverdueSince != nil {
		return "overdue"
	}
	if v.Unmonitored {
		return "enabled (not monitored)"
	}
	return cli.EnabledText(v.IsEnabled)
}

func newSchedulesShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show SCHEDULE",
		Short: "Show a schedule, its unfinished runs and its missed slots",
		Example: `  signalbox schedules show nightly
  signalbox schedules show 5d1a --json`,
		RunE: cli.RunOn(opts, findSchedule, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var r cli.Record[shape.ScheduleDetail]
			if err := s.Get(ctx, s.Path("schedules", id), nil, &r); err != nil {
				return err
			}
			open, err := openFires(ctx, s, id)
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("schedule", r).With("open_fires", open), func() error { return showSchedule(opts, &r.V, cli.Values(open)) })
		}),
	}
}

// openFires are the fires that have not ended, newest first.
func openFires(ctx context.Context, s *cli.Scope, id string) ([]cli.Record[shape.Fire], error) {
	open := []cli.Record[shape.Fire]{}
	at := map[string]int{} // a fire that moves on between two requests is in both responses
	for _, status := range slices.DeleteFunc(slices.Clone(fire.Statuses()), fire.Status.Finished) {
		fires, _, err := cli.List[shape.Fire](ctx, s, s.Path("fires"),
			bind.Values(shape.FiresQuery{ScheduleID: shape.UUID(id), Status: string(status)}), math.MaxInt)
		if err != nil {
			return nil, err
		}
		for _, f := range fires {
			if i, seen := at[f.V.ID]; seen {
				open[i] = f
			} else {
				at[f.V.ID], open = len(open), append(open, f)
			}
		}
	}
	slices.SortStableFunc(open, func(a, b cli.Record[shape.Fire]) int { return b.V.FiredAt.Std().Compare(a.V.FiredAt.Std()) })
	return open, nil
}

func showSchedule(o *cli.Options, v *shape.ScheduleDetail, open []shape.Fire) error {
	state := scheduleState(&v.Schedule)
	if reason := cli.Text(v.DisabledReason); reason != "" {
		state += ": " + reason
	}
	failures, missed, expected := "", "", ""
	if v.ExpectedBy != nil {
		expected = o.Out.WhenIn(v.ExpectedBy, v.Timezone)
	}
	if v.ConsecutiveFailures > 0 {
		failures = cli.Itoa(int64(v.ConsecutiveFailures))
	}
	if v.SkippedSlots24h > 0 {
		missed = cli.Itoa(v.SkippedSlots24h)
	}
	if err := o.Out.Facts([2]string{"name", v.Name}, [2]string{"id", v.ID}, [2]string{"state", state},
		[2]string{"timing", v.Kind + " " + v.Expression}, [2]string{"timezone", v.Timezone}, [2]string{"catch up", v.CatchUp},
		[2]string{"engine", v.Engine}, [2]string{"task", v.TaskName}, [2]string{"queue", cli.Text(v.Queue)}, [2]string{"priority", v.Priority},
		[2]string{"args", string(v.Args)}, [2]string{"kwargs", string(v.Kwargs)}, [2]string{"scheduler", v.Scheduler},
		[2]string{"reported by agent", cli.Text(v.ReportedBy)},
		[2]string{"external id", cli.Text(v.ExternalID)}, [2]string{"source", v.Source}, [2]string{"source hash", cli.Text(v.SourceHash)},
		[2]string{"next run", o.Out.WhenIn(v.NextRunAt, v.Timezone)}, [2]string{"expected by", expected},
		[2]string{"last run", o.Out.WhenIn(v.LastRunAt, v.Timezone)},
		[2]string{"outcome", runOutcome(v.LastTaskState, v.LastTaskLost)}, [2]string{"runs", cli.Itoa(v.TotalRuns)},
		[2]string{"failures in a row", failures}, [2]string{"missed in 24h", missed},
		[2]string{"created", o.Out.When(&v.CreatedAt)}, [2]string{"updated", o.Out.When(&v.UpdatedAt)}); err != nil {
		return err
	}
	showNotes(o, v.Warnings)
	showNotes(o, v.Notes)
	var runs [][]string
	for _, f := range open[:min(len(open), 20)] {
		runs = append(runs, []string{f.FireID, f.StatusText(), o.Out.When(&f.ScheduledFor)})
	}
	if err := o.Out.Titled("Unfinished runs, newest first; they do not block later runs:",
		[]string{"FIRE", "STATE", "SCHEDULED FOR"}, runs); err != nil {
		return err
	}
	if len(open) > len(runs) {
		o.Out.Text("and more: signalbox fires list --schedule %s", v.ID)
	}
	table := make([][]string, 0, len(v.Misfires))
	for _, m := range v.Misfires {
		table = append(table, []string{o.Out.When(&m.At), cli.Itoa(m.Slots), o.Out.When(&m.FirstSlot), o.Out.When(&m.LastSlot), m.Reason})
	}
	return o.Out.Titled("Missed slots, newest first:", []string{"DECIDED", "SLOTS", "FIRST", "LAST", "WHY"}, table)
}

// showNotes tells how the server reads cron expressions that could be read another way.
func showNotes(o *cli.Options, notes []string) {
	for _, note := range notes {
		o.Out.Text("\n%s", cli.OneLine(note))
	}
}

// showChanged shows a schedule after a change.
func showChanged(o *cli.Options, r cli.Record[shape.WrittenSchedule]) error {
	o.Warn(r.V.Warnings)
	return o.Print(cli.Doc("schedule", r), func() error {
		return showSchedule(o, &shape.ScheduleDetail{Schedule: r.V.Schedule, Notes: r.V.Notes}, nil)
	})
}

func newSchedulesEnableCommand(opts *cli.Options, enable bool) *cobra.Command {
	verb, short := "disable", "Disable a schedule; its slots do not count as missed"
	if enable {
		verb, short = "enable", "Enable a schedule: slots count from now"
	}
	var withdraw bool
	cmd := &cobra.Command{
		Use:     verb + " SCHEDULE",
		Short:   short,
		Example: "  signalbox schedules " + verb + " nightly",
		RunE: cli.RunOn(opts, findSchedule, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var r cli.Record[shape.WrittenSchedule]
			query := bind.Values(shape.DisableScheduleQuery{Withdraw: withdraw})
			if err := s.Do(ctx, http.MethodPost, s.Path("schedules", id, verb), query, nil, &r); err != nil {
				return err
			}
			if err := unanswered(r.V.Asked); err != nil {
				return err
			}
			if enable {
				opts.Warn(r.V.Warnings)
			} else {
				opts.Warn(r.V.RunWarnings())
			}
			if r.V.WaitingRuns > 0 {
				opts.Out.Say("To drop the waiting runs: signalbox schedules disable %s --withdraw", id)
			}
			doc := cli.Doc("schedule", r)
			return opts.Print(doc, opts.Out.Line("%s is %s; next run %s", cli.OneLine(r.V.Name), cli.EnabledText(r.V.IsEnabled),
				opts.Out.Relative(r.V.NextRunAt)))
		}),
	}
	if !enable {
		cmd.Flags().BoolVar(&withdraw, "withdraw", false, "also drop the runs that are already due and waiting for an agent")
	}
	return cmd
}

func newSchedulesTriggerCommand(opts *cli.Options) *cobra.Command {
	var fireID string
	cmd := &cobra.Command{
		Use:   "trigger SCHEDULE",
		Short: "Run a schedule now, in addition to its scheduled runs",
		Example: `  signalbox schedules trigger nightly
  signalbox schedules trigger nightly --fire-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		RunE: cli.RunOn(opts, findSchedule, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			body := shape.ScheduleTrigger{FireID: shape.UUID(fireID)}
			var r cli.Record[shape.TriggeredSchedule]
			if err := s.Post(ctx, s.Path("schedules", id, "trigger"), body, &r); err != nil {
				return err
			}
			if r.V.Pending {
				return unanswered(r.V.Asked)
			}
			return opts.Print(cli.Doc("schedule", r), func() error {
				switch f := r.V.Fire; {
				case f == nil:
					opts.Out.Text("%s: the scheduler %s has triggered it", cli.OneLine(r.V.Name), cli.OneLine(r.V.Scheduler))
				case f.Buffered:
					opts.Out.Text("%s: run %s is waiting for an online agent that lists the engine %s and can reach its broker",
						cli.OneLine(r.V.Name), f.FireID, cli.OneLine(r.V.Engine))
				default:
					opts.Out.Text("%s: run %s is command %s", cli.OneLine(r.V.Name), f.FireID, cli.Dash(cli.Text(f.CommandID)))
				}
				return nil
			})
		}),
	}
	cmd.Flags().StringVar(&fireID, "fire-id", "", "UUID of the run; repeating the command with it creates no second run")
	return cmd
}

func newSchedulesDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	var forget bool
	cmd := &cobra.Command{
		Use:   "delete SCHEDULE",
		Short: "Delete a schedule and its run history",
		Long: `Delete a schedule and its run history. A schedule of another scheduler is deleted there too, through an online agent
that lists the scheduler; --forget removes only the record here. A run that was sent to an agent already may still run.`,
		Example: `  signalbox schedules delete nightly --yes`,
		RunE: cli.RunOn(opts, findSchedule, func(ctx context.Context, s *cli.Scope, id string, args []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Delete schedule %s and its runs?", args[0])); err != nil {
				return err
			}
			query := bind.Values(shape.DeleteScheduleQuery{Forget: forget})
			var asked shape.Asked
			if err := s.Do(ctx, http.MethodDelete, s.Path("schedules", id), query, nil, &asked); err != nil {
				return err
			}
			if err := unanswered(asked); err != nil {
				return err
			}
			return opts.Print(cli.Doc("id", id).With("deleted", true), opts.Out.Line("schedule %s deleted", cli.OneLine(args[0])))
		}),
	}
	confirm.Add(cmd)
	cmd.Flags().BoolVar(&forget, "forget", false, "for another scheduler's schedule: remove only the record here")
	return cmd
}

func newSchedulesResyncCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "resync",
		Short:   "Ask the scheduler adapters of every online agent for all their schedules",
		Example: "  signalbox schedules resync",
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := opts.Scope(cmd.Context())
			var done cli.Record[shape.Resync]
			if err := s.Post(cmd.Context(), s.Path("schedules")+":resync", nil, &done); err != nil {
				return err
			}
			return opts.Print(cli.Doc("resync", done), func() error {
				opts.Out.Text("%d agents were asked, for %d schedulers", done.V.AgentsDispatched, done.V.SchedulersObserved)
				opts.Out.Say("What they report appears in `signalbox schedules list`, read-only.")
				return nil
			})
		},
	}
}
