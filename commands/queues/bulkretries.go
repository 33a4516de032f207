package queues

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/bulkretry"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// bulkProgress is the counts in words, those that are 0 left out.
func bulkProgress(b *shape.BulkRetry) string {
	s := fmt.Sprintf("%d of %d retried", b.Completed, b.Total)
	for _, part := range []struct {
		n    int
		word string
	}{{b.Unconfirmed, "unconfirmed"}, {b.Failed - b.Unconfirmed, "failed"}, {b.TimedOut, "timed out"}, {b.Refused, "refused"},
		{b.Cancelled, "cancelled"}, {b.InFlight, "under way"}, {b.Waiting, "waiting"}} {
		if part.n > 0 {
			s += fmt.Sprintf(", %d %s", part.n, part.word)
		}
	}
	if b.BeyondMax > 0 {
		s += fmt.Sprintf(", %d more left out", b.BeyondMax)
	}
	if b.PausedAt != nil {
		s += ": paused"
	}
	if b.WaitingFor != nil && !b.Terminal() {
		s += ": " + *b.WaitingFor
	}
	return s
}

// bulkOutcome says what has become of the tasks; "" if the server has not counted that.
func bulkOutcome(b *shape.BulkRetry) string {
	return retry.OutcomeCounts(shape.OutcomeCounts[retry.Outcome](b.BulkOutcomes)).String()
}

func retryAgainHint(b *shape.BulkRetry) string {
	if b.FailedAgain == 0 {
		return ""
	}
	return "`signalbox bulk-retries start --failed-again-in " + cli.ShortID(b.ID) + "` retries those that failed again"
}

// restText keeps "1000 of 1000" from reading as all that matched; "" if it was.
func restText(b *shape.BulkRetry) string {
	switch {
	case b.BeyondMax == 0:
		return ""
	case b.RestCommand == "":
		return bulkretry.BeyondMaxText(b.BeyondMax) + " because of --max; repeat the command for the rest"
	}
	return bulkretry.BeyondMaxText(b.BeyondMax) + " because of --max; for the rest, run `" + b.RestCommand + "`"
}

// undoneHint is "" if every task is known to be done.
func undoneHint(b *shape.BulkRetry) string {
	if !b.Terminal() || bulkOutcome(b) == "" || b.Succeeded == b.Total && b.BeyondMax == 0 {
		return ""
	}
	return "`signalbox tasks list --undone` lists the project's failed tasks that are still not done"
}

// sayOutcome keeps the end of a watch from reading as if the tasks had succeeded.
func sayOutcome(o *cli.Options, b *shape.BulkRetry) {
	if b.Completed == 0 || bulkOutcome(b) == "" {
		return
	}
	o.Out.Say("outcome: %s", bulkOutcome(b))
	if b.StillRunning > 0 {
		o.Out.Say("`signalbox bulk-retries show %s` says how they end", cli.ShortID(b.ID))
	}
	if hint := retryAgainHint(b); hint != "" {
		o.Out.Say("%s", hint)
	}
	if hint := undoneHint(b); hint != "" {
		o.Out.Say("%s", hint)
	}
	if b.Steps > 0 {
		o.Out.Say("warning: %s", retry.StepsWarning(b.Steps, b.LikelySteps))
	}
}

// retryStatusText keeps "failed" from reading as if the task had not been queued.
func retryStatusText(status string, unconfirmed bool) string {
	if unconfirmed && status == "failed" {
		return "failed (unconfirmed)"
	}
	return status
}

// NewBulkRetriesCommand builds `signalbox bulk-retries`.
func NewBulkRetriesCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bulk-retries",
		Short: "Retry tasks in bulk and track the progress",
		Example: `  signalbox bulk-retries start --engine celery --name app.mail --since 2h --dry-run
  signalbox bulk-retries watch 7d2a`,
	}
	cmd.AddCommand(newBulkRetriesStartCommand(opts), newBulkRetriesListCommand(opts), newBulkRetriesShowCommand(opts),
		newBulkRetriesWatchCommand(opts), newBulkRetriesPauseCommand(opts), newBulkRetriesResumeCommand(opts),
		newBulkRetriesCancelCommand(opts))
	return cmd
}

func newBulkRetriesListCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	var open bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List bulk retries, newest first",
		Example: `  signalbox bulk-retries list --open
  signalbox bulk-retries list --limit 10 --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.BulkRetry]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.BulkRetry], error) {
				s := opts.Scope(cmd.Context())
				query := bind.Values(shape.BulkRetriesQuery{Open: open})
				return cli.FetchPages[shape.BulkRetry](cmd.Context(), s, s.Path("bulk-retry-requests"), query, &f)
			},
			Header: []string{"ID", "ENGINE", "STATE", "STARTED", "PROGRESS", "OUTCOME"},
			Row: func(r shape.BulkRetry) []string {
				return []string{r.ID, r.Engine, r.Status, opts.Out.When(&r.CreatedAt), truncate.FitRunes(bulkProgress(&r), 100),
					cli.Dash(bulkOutcome(&r))}
			},
		}),
	}
	cmd.Flags().BoolVar(&open, "open", false, "only unfinished ones")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

// ResolveBulkRetry settles the project and the id of a bulk retry, which is that of its command.
func ResolveBulkRetry(ctx context.Context, o *cli.Options, arg string) (*cli.Scope, string, error) {
	s := o.Scope(ctx)
	id, err := s.ResolveAs(ctx, "command", "bulk retry", arg)
	return s, id, err
}

func showBulkRetry(o *cli.Options, b cli.Record[shape.BulkRetry]) error {
	return o.Print(cli.Doc("bulk_retry", b), func() error {
		v := b.V
		return o.Out.Facts([2]string{"id", v.ID}, [2]string{"state", v.Status}, [2]string{"engine", v.Engine}, [2]string{"agent", cli.Text(v.AgentID)},
			[2]string{"progress", bulkProgress(&v)}, [2]string{"outcome", bulkOutcome(&v)}, [2]string{"next", retryAgainHint(&v)},
			[2]string{"not included", restText(&v)}, [2]string{"undone", undoneHint(&v)},
			[2]string{"issued by", cli.PrincipalText(cli.Text(v.IssuedBy), v.IssuedByName)},
			[2]string{"started", o.Out.When(&v.CreatedAt)},
			[2]string{"ended", o.Out.When(v.EndedAt)}, [2]string{"error", cli.Text(v.Error)},
			[2]string{"caveat", cmp.Or(retry.StepsWarning(v.Steps, v.LikelySteps), v.Caveat)},
			[2]string{"skipped", skippedText(v.Skipped)})
	})
}

func newBulkRetriesShowCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	var tasks bool
	var outcome string
	cmd := &cobra.Command{
		Use:   "show BULK_RETRY",
		Short: "Show one bulk retry with its counts, or its tasks",
		Long: `Show one bulk retry with its counts; with --tasks, its tasks. The state says whether they were queued again, and the
outcome what has become of them since, also through later retries.

A cancelled task was never sent to an agent and is safe to retry, unless it was skipped after a restore.
A task that timed out or is unconfirmed was sent and may have run: check before you retry it.`,
		Example: `  signalbox bulk-retries show 7d2a
  signalbox bulk-retries show 7d2a --outcome failed_again
  signalbox bulk-retries show 7d2a --tasks --state timeout --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			s, id, err := ResolveBulkRetry(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			if !tasks && f.State == "" && outcome == "" {
				var b cli.Record[shape.BulkRetry]
				if err := s.Get(cmd.Context(), s.Path("bulk-retry-requests", id), nil, &b); err != nil {
					return err
				}
				return showBulkRetry(opts, b)
			}
			query := bind.Values(shape.BulkTasksQuery{Status: f.State, Outcome: outcome})
			p, err := cli.FetchPages[shape.BulkTask](cmd.Context(), s, s.Path("bulk-retry-requests", id, "tasks"), query, &f)
			if err != nil {
				return err
			}
			return opts.Print(cli.PageDoc(p), func() error {
				table := make([][]string, 0, len(p.Items))
				for _, r := range p.Items {
					state := retryStatusText(r.V.Status, r.V.Unconfirmed)
					table = append(table, []string{cli.Itoa(r.V.Position), r.V.TaskID, r.V.TaskName, state, cli.Dash(cli.Text(r.V.CommandID)),
						cli.Dash(r.V.Outcome), truncate.FitRunes(cli.Text(r.V.Error), 80)})
				}
				defer cli.SayMore(opts, cmd, p)
				return opts.Out.Table([]string{"NO", "TASK", "NAME", "STATE", "COMMAND", "OUTCOME", "ERROR"}, table)
			})
		},
	}
	cmd.Flags().BoolVar(&tasks, "tasks", false, "show the tasks")
	cmd.Flags().StringVar(&outcome, "outcome", "",
		"only tasks with this outcome: succeeded, failed_again, still_running, unknown, revoked, not_retried")
	f.AddState(cmd, "waiting", "issued", "completed", "failed", "timeout", "refused", "cancelled")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page of --tasks")
	return cmd
}

func newBulkRetriesWatchCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "watch BULK_RETRY",
		Short: "Follow a bulk retry until it finishes",
		Long: `Follow a bulk retry until it finishes, printing a line whenever its counts change. The exit code is 0 if every task was
retried, 1 if some were not or are unconfirmed, 7 if it timed out. It finishes once the tasks are queued again; "show" says
what has become of them. Ctrl-C stops watching; the bulk retry continues.`,
		Example: `  signalbox bulk-retries watch 7d2a
  signalbox bulk-retries watch 7d2a --json`,
		RunE: cli.RunOn(opts, ResolveBulkRetry, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var b cli.Record[shape.BulkRetry]
			if err := s.Get(ctx, s.Path("bulk-retry-requests", id), nil, &b); err != nil {
				return err
			}
			return watchBulkRetry(ctx, opts, s, b, false)
		}),
	}
}

// bulkProgressEvery is the least time between two lines of progress.
const bulkProgressEvery = 500 * time.Millisecond

// watchBulkRetry shows progress: the stream of commands says when to look again. With lastOnly it shows one document at the end.
func watchBulkRetry(ctx context.Context, o *cli.Options, s *cli.Scope, b cli.Record[shape.BulkRetry], lastOnly bool) error {
	ctx, stop := cli.UntilInterrupt(ctx)
	defer stop()
	shown, last := "", time.Time{}
	show := func() error {
		last = o.Now()
		if line := b.V.Status + " " + bulkProgress(&b.V); lastOnly || line == shown {
			return nil
		} else {
			shown = line
		}
		if o.JSON {
			line, err := transport.EncodeJSON(b)
			if err != nil {
				return err
			}
			o.Out.Wrote = true
			return o.Out.WriteLine(line)
		}
		o.Out.Text("%s  %s", cli.ShortID(b.V.ID), cli.OneLine(bulkProgress(&b.V)))
		return nil
	}
	look := func(ctx context.Context) error {
		var latest cli.Record[shape.BulkRetry]
		if err := s.Get(ctx, s.Path("bulk-retry-requests", b.V.ID), nil, &latest); err != nil {
			return err
		}
		b = latest
		if err := show(); err != nil {
			return err
		}
		if b.V.Terminal() {
			return cli.ErrStop
		}
		return nil
	}
	if err := show(); err != nil {
		return err
	}
	if !b.V.Terminal() {
		follow := &cli.Stream{Client: s.Client, Path: s.Path("commands", "stream"), Follow: true, Delay: o.RetryDelay,
			Notice: o.Out.Say, Opened: look}
		err := follow.Run(ctx, func(rec *cli.StreamRecord) error {
			if rec.Command.V.ID != b.V.ID && o.Now().Sub(last) < bulkProgressEvery {
				return nil
			}
			return look(ctx)
		})
		if ctx.Err() != nil {
			return cli.Exitf(cli.ExitFailed, "stopped watching; bulk retry %s continues", b.V.ID)
		}
		if err != nil {
			return err
		}
	}
	if lastOnly {
		if err := showBulkRetry(o, b); err != nil {
			return err
		}
	}
	if !o.JSON {
		sayOutcome(o, &b.V)
	}
	if rest := restText(&b.V); rest != "" {
		o.Out.Say("warning: %s", cli.OneLine(rest))
	}
	switch b.V.Status {
	case "completed":
		return nil
	case "timeout":
		return cli.Exitf(cli.ExitTimeout, "bulk retry %s timed out: %s", b.V.ID, cli.OneLine(cli.Text(b.V.Error)))
	case "cancelled":
		return cli.Exitf(cli.ExitFailed, "bulk retry %s was cancelled: %s", b.V.ID, bulkProgress(&b.V))
	}
	exit := cli.Exitf(cli.ExitFailed, "bulk retry %s: %s", b.V.ID, cli.OneLine(cli.Text(b.V.Error)))
	exit.Hint = "`signalbox bulk-retries show " + b.V.ID + " --tasks --state failed` says why"
	return exit
}

func newBulkRetriesPauseCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "pause BULK_RETRY",
		Short: "Pause a bulk retry",
		Long: `Pause a bulk retry: no more retries are sent, and it does not time out. Retries that were already sent continue and are
still counted. Exit code 5 if it has finished.`,
		Example: `  signalbox bulk-retries pause 7d2a`,
		RunE:    steerBulkRetry(opts, "pause"),
	}
}

func newBulkRetriesResumeCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "resume BULK_RETRY",
		Short:   "Resume a paused bulk retry",
		Example: `  signalbox bulk-retries resume 7d2a`,
		RunE:    steerBulkRetry(opts, "resume"),
	}
}

// steerBulkRetry is the RunE that posts to the route of a verb.
func steerBulkRetry(o *cli.Options, verb string) func(*cobra.Command, []string) error {
	return cli.RunOn(o, ResolveBulkRetry, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
		var b cli.Record[shape.BulkRetry]
		if err := s.Post(ctx, s.Path("bulk-retry-requests", id, verb), nil, &b); err != nil {
			return err
		}
		return showBulkRetry(o, b)
	})
}

func newBulkRetriesCancelCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "cancel BULK_RETRY",
		Short: "Cancel the rest of a bulk retry",
		Long: `Cancel a bulk retry: waiting tasks and undelivered commands are cancelled. Retries that were already sent continue and
are still counted. Exit code 5 if it has finished.`,
		Example: `  signalbox bulk-retries cancel 7d2a --yes`,
		RunE: cli.RunOn(opts, ResolveBulkRetry, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Cancel bulk retry %s?", id)); err != nil {
				return err
			}
			var b cli.Record[shape.BulkRetry]
			if err := s.Post(ctx, s.Path("bulk-retry-requests", id, "cancel"), nil, &b); err != nil {
				return err
			}
			return showBulkRetry(opts, b)
		}),
	}
	confirm.Add(cmd)
	return cmd
}
