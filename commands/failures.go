package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// otherFailures is what the group is called that takes what lies beyond the cap of groups.
const otherFailures = "(all further kinds)"

func newFailuresCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "failures",
		Short: "Group failed tasks by what failed and where",
		Long: `Group failed tasks by what failed and where.

Failures of a task are grouped if they raise the same exception class at the same place in the code; messages, line
numbers and install paths are ignored. A group is open until you resolve or ignore it. A new failure reopens a resolved
group as regressed; an ignored group stays ignored, but its failures are still counted.`,
		Example: `  signalbox failures list --state open
  signalbox failures show 5d1a
  signalbox failures resolve 5d1a`,
	}
	cmd.AddCommand(newFailuresListCommand(opts), newFailuresShowCommand(opts),
		newFailuresStateCommand(opts, "resolve", "Mark a group as resolved",
			"Mark a group as resolved. A later failure reopens it."),
		newFailuresStateCommand(opts, "ignore", "Ignore a group",
			"Ignore a group. Its failures are still counted, but they do not reopen it or send notifications."),
		newFailuresStateCommand(opts, "reopen", "Reopen a resolved or ignored group",
			"Reopen a resolved or ignored group."))
	return cmd
}

func newFailuresListCommand(opts *options) *cobra.Command {
	var (
		f            filters
		engine, name string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List failure groups, most recently seen first",
		Example: `  signalbox failures list --state open
  signalbox failures list --name billing.charge --since 1d --json`,
		RunE: runList(opts, listing[shape.Failure]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Failure], error) {
				since, err := f.sinceTime(opts.now())
				if err != nil {
					return nil, err
				}
				s := opts.newScope(cmd.Context())
				query := bind.Values(shape.FailuresQuery{State: f.state, Engine: engine, TaskName: name, Since: shape.Timestamp(since)})
				return fetchPages[shape.Failure](cmd.Context(), s, s.path("failures"), query, &f)
			},
			header: []string{"GROUP", "STATE", "FAILURES", "LAST SEEN", "TASK", "EXCEPTION", "WHERE"},
			row: func(g shape.Failure) []string {
				task, where := g.Engine+":"+g.TaskName, "-"
				if len(g.Frames) > 0 {
					where = g.Frames[0]
				}
				if g.CatchAll {
					task = otherFailures
				}
				return []string{shortID(g.ID), g.State, itoa(g.Failures), opts.out.when(&g.LastSeenAt), task,
					dash(g.ExceptionClass), truncate.FitRunes(where, 60)}
			},
		}),
	}
	f.addState(cmd, "open", "resolved", "ignored")
	f.addSince(cmd)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	cmd.Flags().StringVar(&engine, "engine", "", "only this engine, such as celery")
	cmd.Flags().StringVar(&name, "name", "", "only this task name")
	return cmd
}

// resolveFailure makes the scope and finds the group that an argument means.
func (o *options) resolveFailure(ctx context.Context, arg string) (*scope, string, error) {
	s := o.newScope(ctx)
	id, err := s.resolve(ctx, "failure", arg)
	return s, id, err
}

func newFailuresShowCommand(opts *options) *cobra.Command {
	var latest int
	cmd := &cobra.Command{
		Use:   "show GROUP",
		Short: "Show a group with its newest failures",
		Example: `  signalbox failures show 5d1a
  signalbox failures show 5d1a --latest 200 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if latest < 0 || latest > 500 {
				return usagef("--latest: must be between 0 and 500, got %d", latest)
			}
			s, id, err := opts.resolveFailure(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var g record[shape.FailureDetail]
			query := bind.Values(shape.FailureQuery{Latest: &latest})
			if err := s.get(cmd.Context(), s.path("failures", id), query, &g); err != nil {
				return err
			}
			return opts.print(newDoc("failure", g), func() error { return opts.showFailure(&g.V) })
		},
	}
	cmd.Flags().IntVar(&latest, "latest", 20, "number of failures to show, newest first; 0 for none")
	return cmd
}

// sharesText names the workers or queues with the most failures.
func sharesText(shares []shape.TaskShare) string {
	var parts []string
	for _, s := range shares {
		parts = append(parts, fmt.Sprintf("%s (%d)", s.Name, s.Tasks))
	}
	return truncate.FitRunes(strings.Join(parts, ", "), 120)
}

func (o *options) showFailure(g *shape.FailureDetail) error {
	task := g.Engine + ":" + g.TaskName
	if g.CatchAll {
		task = otherFailures
	}
	state := g.State
	if by := text(g.StateBy); by != "" {
		state += " by " + by
	}
	reopened := ""
	if g.Reopened > 0 {
		reopened = itoa(g.Reopened)
	}
	if err := o.out.facts([2]string{"group", g.ID}, [2]string{"task", task}, [2]string{"exception", g.ExceptionClass},
		[2]string{"where", strings.Join(g.Frames, ", called by ")}, [2]string{"state", state},
		[2]string{"since", o.out.when(&g.StateAt)}, [2]string{"reopened", reopened}, [2]string{"failures", itoa(g.Failures)},
		[2]string{"first seen", o.out.when(&g.FirstSeenAt)}, [2]string{"last seen", o.out.when(&g.LastSeenAt)},
		[2]string{"workers", sharesText(g.InCommon.Workers)}, [2]string{"queues", sharesText(g.InCommon.Queues)},
		[2]string{"newest", g.SampleTaskID}, [2]string{"message", g.SampleException}); err != nil {
		return err
	}
	if tb := text(g.SampleTraceback); tb != "" {
		o.out.text("\n%s", printable(tb))
	}
	if len(g.Latest) == 0 {
		return nil
	}
	o.out.text("\nFailures, newest first; `signalbox tasks show TASK` shows details:")
	table := make([][]string, 0, len(g.Latest))
	for _, f := range g.Latest {
		table = append(table, []string{o.out.when(&f.OccurredAt), f.Engine + ":" + f.TaskID, dash(text(f.TaskName)),
			dash(text(f.TaskState)), dash(truncate.FitRunes(f.Arguments, 60))})
	}
	return o.out.table([]string{"FAILED", "TASK", "NAME", "STATE NOW", "ARGUMENTS"}, table)
}

func newFailuresStateCommand(opts *options, verb, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " GROUP",
		Short:   short,
		Long:    long,
		Example: "  signalbox failures " + verb + " 5d1a\n  signalbox failures " + verb + " 5d1a --json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveFailure(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var g record[shape.FailureDetail]
			if err := s.post(cmd.Context(), s.path("failures", id, verb), nil, &g); err != nil {
				return err
			}
			return opts.print(newDoc("failure", g), func() error {
				opts.out.text("%s  %s  %s:%s  %s", shortID(g.V.ID), g.V.State, oneLine(g.V.Engine), oneLine(g.V.TaskName),
					dash(oneLine(g.V.ExceptionClass)))
				return nil
			})
		},
	}
}
