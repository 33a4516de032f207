package commands

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// unanswered is the error of a change that the other scheduler has yet to confirm.
func unanswered(a shape.Asked) error {
	if !a.Pending {
		return nil
	}
	return fault.New(fault.Timeout, "the agent has not responded yet, and nothing changes here until it does: see `signalbox commands show %s`",
		text(a.CommandID)).With("command_id", text(a.CommandID))
}

func newSchedulesCommand(opts *options) *cobra.Command {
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

func newSchedulesListCommand(opts *options) *cobra.Command {
	var f filters
	var query shape.SchedulesQuery
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List schedules by name",
		Example: `  signalbox schedules list
  signalbox schedules list --state disabled --engine celery --json`,
		RunE: runList(opts, listing[shape.Schedule]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Schedule], error) {
				s := opts.newScope(cmd.Context())
				if err := s.Err(); err != nil {
					return nil, err
				}
				if f.state != "" {
					query.Enabled = new(f.state == "enabled")
				}
				opts.sayIfReplaced()
				return fetchPages[shape.Schedule](cmd.Context(), s, s.path("schedules"), bind.Values(query), &f)
			},
			header: []string{"NAME", "STATE", "ENGINE", "TASK", "TIMING", "NEXT", "LAST", "MISSED 24H", "ID", "OUTCOME", "SCHEDULER"},
			row: func(v shape.Schedule) []string {
				return []string{v.Name, scheduleState(&v), v.Engine, v.TaskName, v.Kind + " " + v.Expression,
					opts.out.whenIn(cmp.Or(v.NextRunAt, v.ExpectedBy), v.Timezone), opts.out.whenIn(v.LastRunAt, v.Timezone),
					itoa(v.SkippedSlots24h), shortID(v.ID),
					dash(runOutcome(v.LastTaskState, v.LastTaskLost)), v.Scheduler}
			},
		}),
	}
	f.addState(cmd, "enabled", "disabled")
	cmd.Flags().StringVar(&query.Engine, "engine", "", "only this engine, such as celery")
	cmd.Flags().StringVar(&query.Scheduler, "scheduler", "", "only schedules of this scheduler, such as signalbox")
	cmd.Flags().StringVar(&query.Source, "source", "", "only schedules of this source, such as that of an import")
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

func scheduleState(v *shape.Schedule) string {
	if v.OverdueSince != nil {
		return "overdue"
	}
	return enabledText(v.IsEnabled)
}

func enabledText(enabled bool) string {
	if enabled {
		return "enabled"
	}
	return "disabled"
}

// resolveSchedule makes the scope and finds the schedule that an argument means.
func (o *options) resolveSchedule(cmd *cobra.Command, arg string) (*scope, string, error) {
	s := o.newScope(cmd.Context())
	id, err := s.resolve(cmd.Context(), "schedule", arg)
	return s, id, err
}

func newSchedulesShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show SCHEDULE",
		Short: "Show a schedule, its unfinished runs and its missed slots",
		Example: `  signalbox schedules show nightly
  signalbox schedules show 5d1a --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveSchedule(cmd, args[0])
			if err != nil {
				return err
			}
			var r record[shape.ScheduleDetail]
			if err := s.get(cmd.Context(), s.path("schedules", id), nil, &r); err != nil {
				return err
			}
			open, err := s.openFires(cmd.Context(), id)
			if err != nil {
				return err
			}
			return opts.print(newDoc("schedule", r).with("open_fires", open), func() error { return opts.showSchedule(&r.V, values(open)) })
		},
	}
}

// openFires are the fires that have not ended, newest first.
func (s *scope) openFires(ctx context.Context, id string) ([]record[shape.Fire], error) {
	open := []record[shape.Fire]{}
	at := map[string]int{} // a fire that moves on between two requests is in both responses
	for _, status := range slices.DeleteFunc(slices.Clone(fire.Statuses()), fire.Status.Finished) {
		fires, _, err := list[shape.Fire](ctx, s, s.path("fires"), bind.Values(shape.FiresQuery{ScheduleID: shape.UUID(id), Status: string(status)}), math.MaxInt)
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
	slices.SortStableFunc(open, func(a, b record[shape.Fire]) int { return b.V.FiredAt.Std().Compare(a.V.FiredAt.Std()) })
	return open, nil
}

func (o *options) showSchedule(v *shape.ScheduleDetail, open []shape.Fire) error {
	state := scheduleState(&v.Schedule)
	if reason := text(v.DisabledReason); reason != "" {
		state += ": " + reason
	}
	failures, missed, expected := "", "", ""
	if v.ExpectedBy != nil {
		expected = o.out.whenIn(v.ExpectedBy, v.Timezone)
	}
	if v.ConsecutiveFailures > 0 {
		failures = itoa(int64(v.ConsecutiveFailures))
	}
	if v.SkippedSlots24h > 0 {
		missed = itoa(v.SkippedSlots24h)
	}
	if err := o.out.facts([2]string{"name", v.Name}, [2]string{"id", v.ID}, [2]string{"state", state},
		[2]string{"timing", v.Kind + " " + v.Expression}, [2]string{"timezone", v.Timezone}, [2]string{"catch up", v.CatchUp},
		[2]string{"engine", v.Engine}, [2]string{"task", v.TaskName}, [2]string{"queue", text(v.Queue)}, [2]string{"priority", v.Priority},
		[2]string{"args", string(v.Args)}, [2]string{"kwargs", string(v.Kwargs)}, [2]string{"scheduler", v.Scheduler},
		[2]string{"reported by agent", text(v.ReportedBy)},
		[2]string{"external id", text(v.ExternalID)}, [2]string{"source", v.Source}, [2]string{"source hash", text(v.SourceHash)},
		[2]string{"next run", o.out.whenIn(v.NextRunAt, v.Timezone)}, [2]string{"expected by", expected}, [2]string{"last run", o.out.whenIn(v.LastRunAt, v.Timezone)},
		[2]string{"outcome", runOutcome(v.LastTaskState, v.LastTaskLost)}, [2]string{"runs", itoa(v.TotalRuns)},
		[2]string{"failures in a row", failures}, [2]string{"missed in 24h", missed},
		[2]string{"created", o.out.when(&v.CreatedAt)}, [2]string{"updated", o.out.when(&v.UpdatedAt)}); err != nil {
		return err
	}
	o.showNotes(v.Notes)
	if len(open) > 0 {
		o.out.text("\nUnfinished runs, newest first; they do not block later runs:")
		table := make([][]string, 0, len(open))
		for _, f := range open[:min(len(open), 20)] {
			table = append(table, []string{f.FireID, f.Status, o.out.when(&f.ScheduledFor)})
		}
		if err := o.out.table([]string{"FIRE", "STATE", "SCHEDULED FOR"}, table); err != nil {
			return err
		}
		if len(open) > len(table) {
			o.out.text("and more: signalbox fires list --schedule %s", v.ID)
		}
	}
	if len(v.Misfires) == 0 {
		return nil
	}
	o.out.text("\nMissed slots, newest first:")
	table := make([][]string, 0, len(v.Misfires))
	for _, m := range v.Misfires {
		table = append(table, []string{o.out.when(&m.At), itoa(m.Slots), o.out.when(&m.FirstSlot), o.out.when(&m.LastSlot), m.Reason})
	}
	return o.out.table([]string{"DECIDED", "SLOTS", "FIRST", "LAST", "WHY"}, table)
}

// showNotes tells how the server reads cron expressions that could be read another way.
func (o *options) showNotes(notes []string) {
	for _, note := range notes {
		o.out.text("\n%s", oneLine(note))
	}
}

// warn tells what the server warned of.
func (o *options) warn(warnings []string) {
	for _, w := range warnings {
		o.out.say("warning: %s", w)
	}
}

// showChanged shows a schedule after a change.
func (o *options) showChanged(r record[shape.WrittenSchedule]) error {
	o.warn(r.V.Warnings)
	return o.print(newDoc("schedule", r), func() error {
		return o.showSchedule(&shape.ScheduleDetail{Schedule: r.V.Schedule, Notes: r.V.Notes}, nil)
	})
}

func newSchedulesEnableCommand(opts *options, enable bool) *cobra.Command {
	verb, short := "disable", "Disable a schedule; its slots do not count as missed"
	if enable {
		verb, short = "enable", "Enable a schedule: slots count from now"
	}
	var withdraw bool
	cmd := &cobra.Command{
		Use:     verb + " SCHEDULE",
		Short:   short,
		Example: "  signalbox schedules " + verb + " nightly",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveSchedule(cmd, args[0])
			if err != nil {
				return err
			}
			var r record[shape.WrittenSchedule]
			query := bind.Values(shape.DisableScheduleQuery{Withdraw: withdraw})
			if err := s.do(cmd.Context(), http.MethodPost, s.path("schedules", id, verb), query, nil, &r); err != nil {
				return err
			}
			if err := unanswered(r.V.Asked); err != nil {
				return err
			}
			if enable {
				opts.warn(r.V.Warnings)
			} else {
				opts.warn(r.V.RunWarnings())
			}
			if r.V.WaitingRuns > 0 {
				opts.out.say("To drop the waiting runs: signalbox schedules disable %s --withdraw", id)
			}
			doc := newDoc("schedule", r)
			return opts.print(doc, opts.out.line("%s is %s; next run %s", oneLine(r.V.Name), enabledText(r.V.IsEnabled), opts.out.relative(r.V.NextRunAt)))
		},
	}
	if !enable {
		cmd.Flags().BoolVar(&withdraw, "withdraw", false, "also drop the runs that are already due and waiting for an agent")
	}
	return cmd
}

func newSchedulesTriggerCommand(opts *options) *cobra.Command {
	var fireID string
	cmd := &cobra.Command{
		Use:   "trigger SCHEDULE",
		Short: "Run a schedule now, in addition to its scheduled runs",
		Example: `  signalbox schedules trigger nightly
  signalbox schedules trigger nightly --fire-id 3f1c2d4e-0b0e-4b7e-9c58-5a1d0d1b7f10 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveSchedule(cmd, args[0])
			if err != nil {
				return err
			}
			body := shape.ScheduleTrigger{FireID: shape.UUID(fireID)}
			var r record[shape.TriggeredSchedule]
			if err := s.post(cmd.Context(), s.path("schedules", id, "trigger"), body, &r); err != nil {
				return err
			}
			if r.V.Pending {
				return unanswered(r.V.Asked)
			}
			return opts.print(newDoc("schedule", r), func() error {
				switch f := r.V.Fire; {
				case f == nil:
					opts.out.text("%s: the scheduler %s has triggered it", oneLine(r.V.Name), oneLine(r.V.Scheduler))
				case f.Buffered:
					opts.out.text("%s: run %s is waiting for an online agent that lists the engine %s", oneLine(r.V.Name), f.FireID, oneLine(r.V.Engine))
				default:
					opts.out.text("%s: run %s is command %s", oneLine(r.V.Name), f.FireID, dash(text(f.CommandID)))
				}
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&fireID, "fire-id", "", "UUID of the run; repeating the command with it creates no second run")
	return cmd
}

func newSchedulesDeleteCommand(opts *options) *cobra.Command {
	var confirm confirmation
	var forget bool
	cmd := &cobra.Command{
		Use:   "delete SCHEDULE",
		Short: "Delete a schedule and its run history",
		Long: `Delete a schedule and its run history. A schedule of another scheduler is deleted there too, through an online agent
that lists the scheduler; --forget removes only the record here. A run that was sent to an agent already may still run.`,
		Example: `  signalbox schedules delete nightly --yes`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveSchedule(cmd, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Delete schedule %s and its runs?", args[0])); err != nil {
				return err
			}
			query := bind.Values(shape.DeleteScheduleQuery{Forget: forget})
			var asked shape.Asked
			if err := s.do(cmd.Context(), http.MethodDelete, s.path("schedules", id), query, nil, &asked); err != nil {
				return err
			}
			if err := unanswered(asked); err != nil {
				return err
			}
			return opts.print(newDoc("id", id).with("deleted", true), opts.out.line("schedule %s deleted", oneLine(args[0])))
		},
	}
	confirm.add(cmd)
	cmd.Flags().BoolVar(&forget, "forget", false, "for another scheduler's schedule: remove only the record here")
	return cmd
}

func newSchedulesResyncCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:     "resync",
		Short:   "Ask the scheduler adapters of every online agent for all their schedules",
		Example: "  signalbox schedules resync",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s := opts.newScope(cmd.Context())
			var done record[shape.Resync]
			if err := s.post(cmd.Context(), s.path("schedules")+":resync", nil, &done); err != nil {
				return err
			}
			return opts.print(newDoc("resync", done), func() error {
				opts.out.text("%d agents were asked, for %d schedulers", done.V.AgentsDispatched, done.V.SchedulersObserved)
				opts.out.say("What they report appears in `signalbox schedules list`, read-only.")
				return nil
			})
		},
	}
}
