package commands

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// bulkProgress is the counts in words, those that are 0 left out.
func bulkProgress(b *shape.BulkRetry) string {
	s := fmt.Sprintf("%d of %d retried", b.Completed, b.Total)
	for _, part := range []struct {
		n    int
		word string
	}{{b.Failed, "failed"}, {b.TimedOut, "timed out"}, {b.Refused, "refused"}, {b.Cancelled, "cancelled"}, {b.InFlight, "under way"},
		{b.Waiting, "waiting"}} {
		if part.n > 0 {
			s += fmt.Sprintf(", %d %s", part.n, part.word)
		}
	}
	if b.PausedAt != nil {
		s += ": paused"
	}
	if b.WaitingFor != nil && !b.Terminal() {
		s += ": " + *b.WaitingFor
	}
	return s
}

func newBulkRetriesCommand(opts *options) *cobra.Command {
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

func newBulkRetriesListCommand(opts *options) *cobra.Command {
	var f filters
	var open bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List bulk retries, newest first",
		Example: `  signalbox bulk-retries list --open
  signalbox bulk-retries list --limit 10 --json`,
		Args: cobra.NoArgs,
		RunE: runList(opts, listing[shape.BulkRetry]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.BulkRetry], error) {
				s := opts.newScope(cmd.Context())
				query := bind.Values(shape.BulkRetriesQuery{Open: open})
				return fetchPages[shape.BulkRetry](cmd.Context(), s, s.path("bulk-retry-requests"), query, &f)
			},
			header: []string{"ID", "ENGINE", "STATE", "STARTED", "PROGRESS"},
			row: func(r shape.BulkRetry) []string {
				return []string{r.ID, r.Engine, r.Status, opts.out.when(&r.CreatedAt), truncate.FitRunes(bulkProgress(&r), 100)}
			},
		}),
	}
	cmd.Flags().BoolVar(&open, "open", false, "only unfinished ones")
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

// resolveBulkRetry settles the project and the id of a bulk retry, which is that of its command.
func (o *options) resolveBulkRetry(cmd *cobra.Command, arg string) (*scope, string, error) {
	s := o.newScope(cmd.Context())
	id, err := s.resolveAs(cmd.Context(), "command", "bulk retry", arg)
	return s, id, err
}

func (o *options) showBulkRetry(b record[shape.BulkRetry]) error {
	return o.print(newDoc("bulk_retry", b), func() error {
		v := b.V
		return o.out.facts([2]string{"id", v.ID}, [2]string{"state", v.Status}, [2]string{"engine", v.Engine}, [2]string{"agent", text(v.AgentID)},
			[2]string{"progress", bulkProgress(&v)}, [2]string{"issued by", principalText(text(v.IssuedBy), v.IssuedByName)}, [2]string{"started", o.out.when(&v.CreatedAt)},
			[2]string{"ended", o.out.when(v.EndedAt)}, [2]string{"error", text(v.Error)}, [2]string{"caveat", v.Caveat})
	})
}

func newBulkRetriesShowCommand(opts *options) *cobra.Command {
	var f filters
	var tasks bool
	cmd := &cobra.Command{
		Use:   "show BULK_RETRY",
		Short: "Show one bulk retry with its counts, or its tasks",
		Long: `Show one bulk retry with its counts; with --tasks, its tasks and their states. A cancelled task was never sent to an agent
and is safe to retry. A task that timed out was sent and may have run: check before you retry it.`,
		Example: `  signalbox bulk-retries show 7d2a
  signalbox bulk-retries show 7d2a --tasks --state timeout --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.checkLimit(); err != nil {
				return err
			}
			s, id, err := opts.resolveBulkRetry(cmd, args[0])
			if err != nil {
				return err
			}
			if !tasks && f.state == "" {
				var b record[shape.BulkRetry]
				if err := s.get(cmd.Context(), s.path("bulk-retry-requests", id), nil, &b); err != nil {
					return err
				}
				return opts.showBulkRetry(b)
			}
			query := bind.Values(shape.BulkTasksQuery{Status: f.state})
			p, err := fetchPages[shape.BulkTask](cmd.Context(), s, s.path("bulk-retry-requests", id, "tasks"), query, &f)
			if err != nil {
				return err
			}
			return opts.print(pageDoc(p), func() error {
				table := make([][]string, 0, len(p.Items))
				for _, r := range p.Items {
					table = append(table, []string{itoa(r.V.Position), r.V.TaskID, r.V.TaskName, r.V.Status, dash(text(r.V.CommandID)),
						truncate.FitRunes(text(r.V.Error), 80)})
				}
				defer sayMore(opts, cmd, p)
				return opts.out.table([]string{"NO", "TASK", "NAME", "STATE", "COMMAND", "ERROR"}, table)
			})
		},
	}
	cmd.Flags().BoolVar(&tasks, "tasks", false, "show the tasks")
	f.addState(cmd, "waiting", "issued", "completed", "failed", "timeout", "refused", "cancelled")
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page of --tasks")
	return cmd
}

func newBulkRetriesWatchCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "watch BULK_RETRY",
		Short: "Follow a bulk retry until it finishes",
		Long: `Follow a bulk retry until it finishes, printing a line whenever its counts change. The exit code is 0 if every task was
retried, 1 if some were not, 7 if it timed out. Ctrl-C stops watching; the bulk retry continues.`,
		Example: `  signalbox bulk-retries watch 7d2a
  signalbox bulk-retries watch 7d2a --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveBulkRetry(cmd, args[0])
			if err != nil {
				return err
			}
			var b record[shape.BulkRetry]
			if err := s.get(cmd.Context(), s.path("bulk-retry-requests", id), nil, &b); err != nil {
				return err
			}
			return opts.watchBulkRetry(cmd.Context(), s, b, false)
		},
	}
}

// bulkProgressEvery is the least time between two lines of progress.
const bulkProgressEvery = 500 * time.Millisecond

// watchBulkRetry shows progress: the stream of commands says when to look again. With lastOnly it shows one document at the end.
func (o *options) watchBulkRetry(ctx context.Context, s *scope, b record[shape.BulkRetry], lastOnly bool) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	shown, last := "", time.Time{}
	show := func() error {
		last = o.now()
		if line := b.V.Status + " " + bulkProgress(&b.V); lastOnly || line == shown {
			return nil
		} else {
			shown = line
		}
		if o.json {
			line, err := marshal(b)
			if err != nil {
				return err
			}
			o.out.wrote = true
			return o.out.writeLine(line)
		}
		o.out.text("%s  %s", shortID(b.V.ID), oneLine(bulkProgress(&b.V)))
		return nil
	}
	look := func(ctx context.Context) error {
		var latest record[shape.BulkRetry]
		if err := s.get(ctx, s.path("bulk-retry-requests", b.V.ID), nil, &latest); err != nil {
			return err
		}
		b = latest
		if err := show(); err != nil {
			return err
		}
		if b.V.Terminal() {
			return errStop
		}
		return nil
	}
	if err := show(); err != nil {
		return err
	}
	if !b.V.Terminal() {
		follow := &stream{client: s.client, path: s.path("commands", "stream"), follow: true, delay: o.retryDelay,
			notice: o.out.say, opened: look}
		err := follow.run(ctx, func(rec *streamRecord) error {
			if rec.Command.V.ID != b.V.ID && o.now().Sub(last) < bulkProgressEvery {
				return nil
			}
			return look(ctx)
		})
		if ctx.Err() != nil {
			return exitf(ExitFailed, "stopped watching; bulk retry %s continues", b.V.ID)
		}
		if err != nil {
			return err
		}
	}
	if lastOnly {
		if err := o.showBulkRetry(b); err != nil {
			return err
		}
	}
	switch b.V.Status {
	case "completed":
		return nil
	case "timeout":
		return exitf(ExitTimeout, "bulk retry %s timed out: %s", b.V.ID, oneLine(text(b.V.Error)))
	case "cancelled":
		return exitf(ExitFailed, "bulk retry %s was cancelled: %s", b.V.ID, bulkProgress(&b.V))
	}
	exit := exitf(ExitFailed, "bulk retry %s: %s", b.V.ID, oneLine(text(b.V.Error)))
	exit.hint = "`signalbox bulk-retries show " + b.V.ID + " --tasks --state failed` says why"
	return exit
}

func newBulkRetriesPauseCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "pause BULK_RETRY",
		Short: "Pause a bulk retry",
		Long: `Pause a bulk retry: no more retries are sent, and it does not time out. Retries that were already sent continue and are
still counted. Exit code 5 if it has finished.`,
		Example: `  signalbox bulk-retries pause 7d2a`,
		Args:    cobra.ExactArgs(1),
		RunE:    opts.steerBulkRetry,
	}
}

func newBulkRetriesResumeCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:     "resume BULK_RETRY",
		Short:   "Resume a paused bulk retry",
		Example: `  signalbox bulk-retries resume 7d2a`,
		Args:    cobra.ExactArgs(1),
		RunE:    opts.steerBulkRetry,
	}
}

// steerBulkRetry posts to the route that has the command's name.
func (o *options) steerBulkRetry(cmd *cobra.Command, args []string) error {
	s, id, err := o.resolveBulkRetry(cmd, args[0])
	if err != nil {
		return err
	}
	var b record[shape.BulkRetry]
	if err := s.post(cmd.Context(), s.path("bulk-retry-requests", id, cmd.Name()), nil, &b); err != nil {
		return err
	}
	return o.showBulkRetry(b)
}

func newBulkRetriesCancelCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "cancel BULK_RETRY",
		Short: "Cancel the rest of a bulk retry",
		Long: `Cancel a bulk retry: waiting tasks and undelivered commands are cancelled. Retries that were already sent continue and
are still counted. Exit code 5 if it has finished.`,
		Example: `  signalbox bulk-retries cancel 7d2a --yes`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.resolveBulkRetry(cmd, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Cancel bulk retry %s?", id)); err != nil {
				return err
			}
			var b record[shape.BulkRetry]
			if err := s.post(cmd.Context(), s.path("bulk-retry-requests", id, "cancel"), nil, &b); err != nil {
				return err
			}
			return opts.showBulkRetry(b)
		},
	}
	confirm.add(cmd)
	return cmd
}
