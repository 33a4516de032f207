package queues

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// otherFailures is what the group is called that takes what lies beyond the cap of groups.
const otherFailures = "(all further kinds)"

// NewFailuresCommand builds `signalbox failures`.
func NewFailuresCommand(opts *cli.Options) *cobra.Command {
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

func newFailuresListCommand(opts *cli.Options) *cobra.Command {
	var (
		f                    cli.Filters
		engine, name, before string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List failure groups, most recently seen first",
		Example: `  signalbox failures list --state open
  signalbox failures list --name billing.charge --since 1d --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Failure]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Failure], error) {
				since, until, err := parsePeriod(opts, f.Since, before)
				if err != nil {
					return nil, err
				}
				s := opts.Scope(cmd.Context())
				query := bind.Values(shape.FailuresQuery{State: f.State, Engine: engine, TaskName: name, Since: since, Until: until})
				return cli.FetchPages[shape.Failure](cmd.Context(), s, s.Path("failures"), query, &f)
			},
			Header: []string{"GROUP", "STATE", "FAILURES", "LAST SEEN", "TASK", "EXCEPTION", "WHERE"},
			Row: func(g shape.Failure) []string {
				task, where := g.Engine+":"+g.TaskName, "-"
				if len(g.Frames) > 0 {
					where = g.Places()[0]
				}
				if g.CatchAll {
					task = otherFailures
				}
				return []string{cli.ShortID(g.ID), g.State, failureCount(&g), opts.Out.When(&g.LastSeenAt), task,
					cli.Dash(g.ExceptionClass), truncate.FitRunes(where, 60)}
			},
		}),
	}
	f.AddState(cmd, "open", "resolved", "ignored")
	f.AddSince(cmd)
	cmd.Flags().StringVar(&before, "until", "", "only failures before this; same format as --since")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	cmd.Flags().StringVar(&engine, "engine", "", "only this engine, such as celery")
	cmd.Flags().StringVar(&name, "name", "", "only this task name")
	return cmd
}

func failureCount(g *shape.Failure) string {
	if g.InPeriod == nil || g.InPeriod.Failures == g.Failures {
		return cli.Itoa(g.Failures)
	}
	return fmt.Sprintf("%d (%d in all)", g.InPeriod.Failures, g.Failures)
}

func newFailuresShowCommand(opts *cli.Options) *cobra.Command {
	var latest int
	var f cli.Filters
	var before string
	cmd := &cobra.Command{
		Use:   "show GROUP",
		Short: "Show a group with its newest failures",
		Example: `  signalbox failures show 5d1a
  signalbox failures show 5d1a --latest 200 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if latest < 0 || latest > 500 {
				return cli.Usagef("--latest: must be between 0 and 500, got %d", latest)
			}
			since, until, err := parsePeriod(opts, f.Since, before)
			if err != nil {
				return err
			}
			s, id, err := findFailure(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			query := bind.Values(shape.FailureQuery{Latest: &latest, Since: since, Until: until})
			var g cli.Record[shape.FailureDetail]
			if err := s.Get(cmd.Context(), s.Path("failures", id), query, &g); err != nil {
				return err
			}
			return opts.Print(cli.Doc("failure", g), func() error { return showFailure(opts, g.V) })
		},
	}
	f.AddSince(cmd)
	cmd.Flags().StringVar(&before, "until", "", "only failures before this; same format as --since")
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

func showFailure(o *cli.Options, g shape.FailureDetail) error {
	task := g.Engine + ":" + g.TaskName
	if g.CatchAll {
		task = otherFailures
	}
	state := g.State
	if by := cli.Text(g.StateBy); by != "" {
		state += " by " + by
	}
	undone := optional.Value(g.Undone)
	reopened := ""
	if g.Reopened > 0 {
		reopened = cli.Itoa(g.Reopened)
	}
	if err := o.Out.Facts([2]string{"group", g.ID}, [2]string{"task", task}, [2]string{"exception", g.ExceptionClass},
		[2]string{"where", strings.Join(g.Places(), ", called by ")}, [2]string{"state", state},
		[2]string{"since", o.Out.When(&g.StateAt)}, [2]string{"reopened", reopened}, [2]string{"failures", failureCount(&g.Failure)},
		[2]string{"first seen", o.Out.When(&g.FirstSeenAt)}, [2]string{"last seen", o.Out.When(&g.LastSeenAt)},
		[2]string{"workers", sharesText(g.InCommon.Workers)}, [2]string{"queues", sharesText(g.InCommon.Queues)},
		[2]string{"undone", undone.Summary}, [2]string{"retries", cmp.Or(undone.Detail, g.InCommon.RetryWarning)},
		[2]string{"list them", undone.Next},
		[2]string{"newest", g.SampleTaskID}, [2]string{"message", g.SampleException}); err != nil {
		return err
	}
	if tb := cli.Text(g.SampleTraceback); tb != "" {
		o.Out.Text("\n%s", cli.Printable(tb))
	}
	table := make([][]string, 0, len(g.Latest))
	for _, f := range g.Latest {
		table = append(table, []string{o.Out.When(&f.OccurredAt), f.Engine + ":" + f.TaskID, cli.Dash(cli.Text(f.TaskName)),
			cli.Dash(cli.Text(f.TaskState)), cli.Dash(truncate.FitRunes(f.Arguments, 60))})
	}
	return o.Out.Titled("Failures, newest first; `signalbox tasks show TASK` shows details:",
		[]string{"FAILED", "TASK", "NAME", "STATE NOW", "ARGUMENTS"}, table)
}

func newFailuresStateCommand(opts *cli.Options, verb, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " GROUP",
		Short:   short,
		Long:    long,
		Example: "  signalbox failures " + verb + " 5d1a\n  signalbox failures " + verb + " 5d1a --json",
		RunE: cli.RunOn(opts, findFailure, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var g cli.Record[shape.ChangedFailure]
			if err := s.Post(ctx, s.Path("failures", id, verb), nil, &g); err != nil {
				return err
			}
			warnOfUndone(opts, g.V.Undone)
			return opts.Print(cli.Doc("failure", g), func() error {
				opts.Out.Text("%s  %s  %s:%s  %s", cli.ShortID(g.V.ID), g.V.State, cli.OneLine(g.V.Engine), cli.OneLine(g.V.TaskName),
					cli.Dash(cli.OneLine(g.V.ExceptionClass)))
				return nil
			})
		}),
	}
}

func warnOfUndone(o *cli.Options, undone *shape.UndoneWork) {
	if undone == nil {
		return
	}
	o.Out.Say("warning: %s, and this retries nothing", cli.OneLine(undone.Summary))
	if undone.Next != "" {
		o.Out.Say("`%s` lists them", cli.OneLine(undone.Next))
	}
}
