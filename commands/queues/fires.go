package queues

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

var fireStates = [...]string{"buffered", "delivered", "failed", "acked_success", "acked_failed", "buffer_expired"}

// NewFiresCommand builds `signalbox fires`.
func NewFiresCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "fires",
		Short: "List, show and explain scheduled runs",
		Long: `List, show and explain scheduled runs.

A scheduled run (a "fire" in the API) goes
to an online agent that lists the schedule's engine, as a schedule.fire command. Without such an agent it is
buffered, and sent when one connects, unless the schedule's catch_up skips it. After the buffer time it
ends as buffer_expired. Agents that connect over long-poll report no engines: ` + "`signalbox agents declare-engines AGENT ENGINE`" + ` declares them.`,
		Example: `  signalbox fires list --state buffered
  signalbox fires explain 7d2a`,
	}
	cmd.AddCommand(newFiresListCommand(opts), newFiresShowCommand(opts), newFiresExplainCommand(opts))
	return cmd
}

func newFiresListCommand(opts *cli.Options) *cobra.Command {
	var (
		f        cli.Filters
		schedule string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List scheduled runs, newest first",
		Example: `  signalbox fires list --state buffered
  signalbox fires list --schedule nightly-report --since 7d --limit 200 --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Fire]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Fire], error) {
				since, err := f.SinceTime(opts.Now())
				if err != nil {
					return nil, err
				}
				s := opts.Scope(cmd.Context())
				query := shape.FiresQuery{Status: f.State, Since: shape.Timestamp(since)}
				if query.ScheduleID, err = resolveFlag(cmd.Context(), s, "schedule", schedule); err != nil {
					return nil, err
				}
				return cli.FetchPages[shape.Fire](cmd.Context(), s, s.Path("fires"), bind.Values(query), &f)
			},
			Header: []string{"FIRE", "SCHEDULE", "STATE", "ORIGIN", "FOR", "LATENCY", "ERROR", "OUTCOME"},
			Row: func(r shape.Fire) []string {
				return []string{cli.ShortID(r.FireID), r.ScheduleName, r.StatusText(), r.Origin, opts.Out.When(&r.ScheduledFor),
					cli.Dash(latencyText(r.LatencyMS)), cli.Dash(truncate.FitRunes(cli.Text(cmp.Or(r.ErrorMessage, r.TaskError)), 64)),
					cli.Dash(runOutcome(r.TaskState, r.TaskLost))}
			},
		}),
	}
	f.AddState(cmd, fireStates[:]...)
	cmd.Flags().StringVar(&schedule, "schedule", "", "only this schedule: name, id or unique id prefix")
	f.AddSince(cmd)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

func latencyText(ms *int64) string {
	if ms == nil {
		return ""
	}
	return (time.Duration(*ms) * time.Millisecond).String()
}

func newFiresShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show FIRE",
		Short: "Show a scheduled run",
		Example: `  signalbox fires show 7d2a
  signalbox fires show 7d2a --json`,
		RunE: cli.RunOn(opts, findFire, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var v cli.Record[shape.Fire]
			if err := s.Get(ctx, s.Path("fires", id), nil, &v); err != nil {
				return err
			}
			return opts.Print(cli.Doc("fire", v), func() error { return showFire(opts, v.V) })
		}),
	}
}

func showFire(o *cli.Options, v shape.Fire) error {
	return o.Out.Facts(
		[2]string{"fire", v.FireID}, [2]string{"schedule", v.ScheduleName + " (" + v.ScheduleID + ")"}, [2]string{"engine", v.Engine},
		[2]string{"state", v.StatusText()}, [2]string{"origin", v.Origin}, [2]string{"scheduled for", o.Out.When(&v.ScheduledFor)},
		[2]string{"fired", o.Out.When(&v.FiredAt)}, [2]string{"acked", o.Out.When(v.AckedAt)},
		[2]string{"latency", latencyText(v.LatencyMS)}, [2]string{"finished", o.Out.When(v.FinishedAt)},
		[2]string{"command", cli.Text(v.CommandID)}, [2]string{"task", cli.Text(v.TaskID)}, [2]string{"outcome", runOutcome(v.TaskState, v.TaskLost)},
		[2]string{"error", strings.TrimSpace(cli.Text(cmp.Or(v.ErrorMessage, v.TaskError)) + " " + bracket(cli.Text(v.ErrorCode)))})
}

func newFiresExplainCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain FIRE",
		Short: "Explain what a scheduled run is waiting for and what happens next",
		Long: `Explain the state of a scheduled run: what it is waiting for, which agents of the project could take it and why each of them
can or cannot, what happens next and when. If it was sent to an agent, its command is explained too.`,
		Example: `  signalbox fires explain 7d2a
  signalbox fires explain 7d2a --json`,
		RunE: cli.RunOn(opts, findFire, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var e cli.Record[shape.FireExplanation]
			if err := s.Get(ctx, s.Path("fires", id, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.Print(cli.Doc("explanation", e), func() error { return showFireExplanation(opts, e.V) })
		}),
	}
}

func showFireExplanation(o *cli.Options, e shape.FireExplanation) error {
	o.SaySentences(e.Summary, e.Sentences)
	rows := make([][]string, 0, len(e.Candidates))
	for _, c := range e.Candidates {
		engines := strings.Join(c.Engines, ",")
		if c.Declared {
			engines += " (declared)"
		}
		rows = append(rows, []string{c.Name, c.State, cli.Dash(engines), cli.YesNo(c.Eligible), c.Reason})
	}
	if err := o.Out.Titled("Agents of the project:", []string{"AGENT", "STATE", "ENGINES", "ELIGIBLE", "REASON"}, rows); err != nil {
		return err
	}
	sayNext(o, &e.Next)
	return nil
}

func sayNext(o *cli.Options, next *shape.NextStep) {
	if next == nil || next.What == "" {
		return
	}
	at := ""
	if next.At != nil {
		at = ", " + o.Out.Relative(next.At)
	}
	o.Out.Text("\nNext: %s%s", cli.Printable(next.What), at)
}

// newSchedulesExplainCommand explains the fires of a schedule.
func newSchedulesExplainCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain SCHEDULE",
		Short: "Explain when a schedule runs next and what its buffered runs are waiting for",
		Long: `Explain when a schedule runs next, how its last runs ended, how close its circuit breaker is to tripping, and
what its buffered runs are waiting for.`,
		Example: `  signalbox schedules explain nightly-report
  signalbox schedules explain 3f1c --json`,
		RunE: cli.RunOn(opts, findSchedule, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var e cli.Record[shape.ScheduleExplanation]
			if err := s.Get(ctx, s.Path("schedules", id, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.Print(cli.Doc("explanation", e), func() error { return showScheduleExplanation(opts, e.V) })
		}),
	}
}

func showScheduleExplanation(o *cli.Options, e shape.ScheduleExplanation) error {
	o.SaySentences(e.Summary, e.Sentences)
	sayNext(o, &e.Next)
	return nil
}

// runOutcome is the state of a scheduled run's task, as the list of tasks writes it.
func runOutcome(state *string, lost bool) string {
	if lost {
		return task.LossLabel(task.Lost)
	}
	return cli.Text(state)
}
