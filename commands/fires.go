package commands

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

var fireStates = [...]string{"buffered", "delivered", "failed", "acked_success", "acked_failed", "buffer_expired"}

func newFiresCommand(opts *options) *cobra.Command {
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

func newFiresListCommand(opts *options) *cobra.Command {
	var (
		f        filters
		schedule string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List scheduled runs, newest first",
		Example: `  signalbox fires list --state buffered
  signalbox fires list --schedule nightly-report --since 7d --limit 200 --json`,
		RunE: runList(opts, listing[shape.Fire]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Fire], error) {
				since, err := f.sinceTime(opts.now())
				if err != nil {
					return nil, err
				}
				s := opts.newScope(cmd.Context())
				query := shape.FiresQuery{Status: f.state, Since: shape.Timestamp(since)}
				if schedule != "" {
					id, err := s.resolve(cmd.Context(), "schedule", schedule)
					if err != nil {
						return nil, err
					}
					query.ScheduleID = shape.UUID(id)
				}
				return fetchPages[shape.Fire](cmd.Context(), s, s.path("fires"), bind.Values(query), &f)
			},
			header: []string{"FIRE", "SCHEDULE", "STATE", "ORIGIN", "FOR", "LATENCY", "ERROR", "OUTCOME"},
			row: func(r shape.Fire) []string {
				return []string{shortID(r.FireID), r.ScheduleName, r.StatusText(), r.Origin, opts.out.when(&r.ScheduledFor),
					dash(latencyText(r.LatencyMS)), dash(truncate.FitRunes(text(cmp.Or(r.ErrorMessage, r.TaskError)), 64)), dash(runOutcome(r.TaskState, r.TaskLost))}
			},
		}),
	}
	f.addState(cmd, fireStates[:]...)
	cmd.Flags().StringVar(&schedule, "schedule", "", "only this schedule: name, id or unique id prefix")
	f.addSince(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

func latencyText(ms *int64) string {
	if ms == nil {
		return ""
	}
	return (time.Duration(*ms) * time.Millisecond).String()
}

// resolveFire makes the scope and finds the fire that an argument means.
func (o *options) resolveFire(ctx context.Context, arg string) (*scope, string, error) {
	s := o.newScope(ctx)
	id, err := s.resolve(ctx, "fire", arg)
	return s, id, err
}

func newFiresShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show FIRE",
		Short: "Show a scheduled run",
		Example: `  signalbox fires show 7d2a
  signalbox fires show 7d2a --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveFire(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var f record[shape.Fire]
			if err := s.get(cmd.Context(), s.path("fires", id), nil, &f); err != nil {
				return err
			}
			return opts.print(newDoc("fire", f), func() error {
				v := f.V
				return opts.out.facts(
					[2]string{"fire", v.FireID}, [2]string{"schedule", v.ScheduleName + " (" + v.ScheduleID + ")"}, [2]string{"engine", v.Engine},
					[2]string{"state", v.StatusText()}, [2]string{"origin", v.Origin}, [2]string{"scheduled for", opts.out.when(&v.ScheduledFor)},
					[2]string{"fired", opts.out.when(&v.FiredAt)}, [2]string{"acked", opts.out.when(v.AckedAt)},
					[2]string{"latency", latencyText(v.LatencyMS)}, [2]string{"finished", opts.out.when(v.FinishedAt)},
					[2]string{"command", text(v.CommandID)}, [2]string{"task", text(v.TaskID)}, [2]string{"outcome", runOutcome(v.TaskState, v.TaskLost)},
					[2]string{"error", strings.TrimSpace(text(cmp.Or(v.ErrorMessage, v.TaskError)) + " " + bracket(text(v.ErrorCode)))})
			})
		},
	}
}

func newFiresExplainCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain FIRE",
		Short: "Explain what a scheduled run is waiting for and what happens next",
		Long: `Explain the state of a scheduled run: what it is waiting for, which agents of the project could take it and why each of them
can or cannot, what happens next and when. If it was sent to an agent, its command is explained too.`,
		Example: `  signalbox fires explain 7d2a
  signalbox fires explain 7d2a --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveFire(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var e record[shape.FireExplanation]
			if err := s.get(cmd.Context(), s.path("fires", id, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.print(newDoc("explanation", e), func() error { return opts.showFireExplanation(e.V) })
		},
	}
}

func (o *options) showFireExplanation(e shape.FireExplanation) error {
	o.saySentences(e.Summary, e.Sentences)
	if len(e.Candidates) > 0 {
		o.out.text("\nAgents of the project:")
		rows := make([][]string, 0, len(e.Candidates))
		for _, c := range e.Candidates {
			engines := strings.Join(c.Engines, ",")
			if c.Declared {
				engines += " (declared)"
			}
			rows = append(rows, []string{c.Name, c.State, dash(engines), yesNo(c.Eligible), c.Reason})
		}
		if err := o.out.table([]string{"AGENT", "STATE", "ENGINES", "ELIGIBLE", "REASON"}, rows); err != nil {
			return err
		}
	}
	o.sayNext(&e.Next)
	return nil
}

func (o *options) sayNext(next *shape.NextStep) {
	if next == nil || next.What == "" {
		return
	}
	at := ""
	if next.At != nil {
		at = ", " + o.out.relative(next.At)
	}
	o.out.text("\nNext: %s%s", printable(next.What), at)
}

// newSchedulesExplainCommand explains the fires of a schedule.
func newSchedulesExplainCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain SCHEDULE",
		Short: "Explain when a schedule runs next and what its buffered runs are waiting for",
		Long: `Explain when a schedule runs next, how its last runs ended, how close its circuit breaker is to tripping, and
what its buffered runs are waiting for.`,
		Example: `  signalbox schedules explain nightly-report
  signalbox schedules explain 3f1c --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := opts.newScope(cmd.Context())
			id, err := s.resolve(cmd.Context(), "schedule", args[0])
			if err != nil {
				return err
			}
			var e record[shape.ScheduleExplanation]
			if err := s.get(cmd.Context(), s.path("schedules", id, "explain"), nil, &e); err != nil {
				return err
			}
			return opts.print(newDoc("explanation", e), func() error {
				opts.saySentences(e.V.Summary, e.V.Sentences)
				opts.sayNext(&e.V.Next)
				return nil
			})
		},
	}
}

// runOutcome is the state of a scheduled run's task, as the list of tasks writes it.
func runOutcome(state *string, lost bool) string {
	if lost {
		return text(state) + " (lost)"
	}
	return text(state)
}
