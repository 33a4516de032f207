package commands

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newBatchesCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "batches",
		Short: "Copy, move, refresh, adopt or evict many resources at once, and manage their queue",
		Long: `Copy, move, refresh, adopt or evict many resources at once, and manage their queue.

A batch begins with one preview of all its items. Started batches and those of policies form the queue, which starts a job for
each item, a few at a time for each daemon. A batch is named by its id or a unique id prefix, an item by its number.`,
		Example: `  signalbox batches transfer nas attic --path media/finished
  signalbox batches move seedbox nas --names-file done.txt --yes
  signalbox batches queue
  signalbox batches items 5f1c09aa --state failed`,
	}
	for _, kind := range batchKinds {
		cmd.AddCommand(newBatchesMakeCommand(opts, kind))
	}
	cmd.AddCommand(newBatchesListCommand(opts), newBatchesShowCommand(opts), newBatchesItemsCommand(opts), newBatchesStartCommand(opts),
		newBatchesWatchCommand(opts), newBatchesRetryCommand(opts), newBatchesQueueCommand(opts), newBatchesPauseCommand(opts, true),
		newBatchesPauseCommand(opts, false), newBatchesOrderCommand(opts), newBatchesCancelCommand(opts), newBatchesLimitCommand(opts))
	return cmd
}

// batchCommand is a command about the batch of its first argument. flags are those of its example.
func (o *options) batchCommand(use, short, flags string, run func(context.Context, *client, record[shape.Batch], []string) error) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: cobra.ExactArgs(1), ValidArgsFunction: completeEach(o.completeBatches()),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return usagef("BATCH: is empty")
			}
			c := o.newClient()
			var b record[shape.Batch]
			if err := c.get(cmd.Context(), apiPath("batches", args[0]), nil, &b); err != nil {
				return err
			}
			return run(cmd.Context(), c, b, args[1:])
		}}
	cmd.Example = fmt.Sprintf("  signalbox batches %[1]s 5f1c09aa%[2]s\n  signalbox batches %[1]s 5f1c09aa%[2]s --json", cmd.Name(), flags)
	return cmd
}

func (o *options) completeBatches() cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) (ids []string, _ cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(contextOf(cmd), completionPatience)
		defer cancel()
		c := o.newClient()
		rows, _, _ := list[shape.Batch](ctx, c, "/batches", url.Values{}, 50) // nothing is offered then
		for _, b := range values(rows) {
			ids = append(ids, b.ID+"\t"+oneLine(b.Title+", "+b.State))
		}
		return ids, cobra.ShellCompDirectiveNoFileComp
	}
}

// changeBatch sends a decision and tells where the batch stands then.
func (o *options) changeBatch(ctx context.Context, c *client, b record[shape.Batch], verb string, body any) error {
	if err := c.post(ctx, apiPath("batches", b.V.ID, verb), body, &b); err != nil {
		return err
	}
	return o.print(newDoc("batch", b), func() error {
		place := ""
		if b.V.Place != nil {
			place = fmt.Sprintf(", at position %d", *b.V.Place)
		}
		o.out.text("batch %s is %s%s: %s", shortID(b.V.ID), batchState(&b.V), place, batchCounts(&b.V))
		return nil
	})
}

func newBatchesListCommand(opts *options) *cobra.Command {
	var f filters
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List batches, newest first",
		Example: "  signalbox batches list\n  signalbox batches list --limit 5 --json",
		RunE: runList(opts, listing[shape.Batch]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Batch], error) {
				c := opts.newClient()
				return fetchPages[shape.Batch](cmd.Context(), c, "/batches", url.Values{}, &f)
			},
			header: []string{"ID", "TITLE", "STATE", "ITEMS", "CREATED"},
			row: func(b shape.Batch) []string {
				return []string{b.ID, truncate.FitRunes(b.Title, 60), batchState(&b), batchCounts(&b), opts.out.when(&b.CreatedAt)}
			},
		}),
	}
	f.addLimit(cmd)
	f.addCursor(cmd, "continue from this cursor of an earlier list")
	return cmd
}

func newBatchesShowCommand(opts *options) *cobra.Command {
	return opts.batchCommand("show BATCH", "Show the status or the preview of a batch", "", func(_ context.Context, _ *client, b record[shape.Batch], _ []string) error {
		return opts.print(newDoc("batch", b), func() error { return opts.showBatch(&b.V) })
	})
}

func newBatchesItemsCommand(opts *options) *cobra.Command {
	var f filters
	cmd := opts.batchCommand("items BATCH", "List the items of a batch in order, with the status of each", " --state queued",
		func(ctx context.Context, c *client, b record[shape.Batch], _ []string) error {
			return runList(opts, listing[shape.BatchItem]{
				filters: &f,
				fetch: func(*cobra.Command, []string) (*page[shape.BatchItem], error) {
					query := bind.Values(shape.BatchItemsQuery{State: f.state})
					return fetchPages[shape.BatchItem](ctx, c, apiPath("batches", b.V.ID, "items"), query, &f)
				},
				header: []string{"ITEM", "NAME", "OPERATION", "SIZE", "STATE", "JOB", "WHY"},
				row: func(it shape.BatchItem) []string {
					return []string{itoa(it.Number), truncate.FitRunes(it.Name, 60), it.Operation, sizeText(it.Bytes), it.State,
						dash(text(it.JobID)), dash(text(it.Why))}
				},
			})(nil, nil)
		})
	var states []string
	for _, s := range batch.ItemStates {
		states = append(states, string(s))
	}
	f.addState(cmd, states...)
	f.addLimit(cmd)
	f.addCursor(cmd, "continue from this cursor of an earlier list")
	return cmd
}

func newBatchesStartCommand(opts *options) *cobra.Command {
	var run batchRun
	cmd := opts.batchCommand("start BATCH", "Queue a batch that was previewed", " --yes", func(ctx context.Context, c *client, b record[shape.Batch], _ []string) error {
		if b.V.State != "previewed" { // the server says why not
			return opts.changeBatch(ctx, c, b, "start", shape.NoFields{})
		}
		return opts.startBatch(ctx, c, &run, nil, b)
	})
	run.confirm.add(cmd)
	cmd.Flags().BoolVar(&run.watch, "watch", false, "wait until the batch finishes; the exit code shows whether every item succeeded")
	return cmd
}

func newBatchesWatchCommand(opts *options) *cobra.Command {
	return opts.batchCommand("watch BATCH", "Wait until a batch finishes; the exit code shows whether every item succeeded", "",
		func(ctx context.Context, c *client, b record[shape.Batch], _ []string) error {
			return opts.watchBatch(ctx, c, b)
		})
}

func newBatchesRetryCommand(opts *options) *cobra.Command {
	var run batchRun
	cmd := opts.batchCommand("retry BATCH", "Preview, as a new batch, the items that were refused, failed or cancelled", " --yes",
		func(ctx context.Context, c *client, b record[shape.Batch], _ []string) error {
			return opts.runBatch(ctx, c, &run, nil, apiPath("batches", b.V.ID, "retry"), shape.NoFields{})
		})
	run.add(cmd)
	return cmd
}

// onQueue sends a request that is answered with the queue, and shows that.
func (o *options) onQueue(ctx context.Context, c *client, method, path string, body any) error {
	var q record[shape.ArchiveQueue]
	if err := c.do(ctx, method, path, nil, body, &q); err != nil {
		return err
	}
	return o.showQueue(q)
}

func newBatchesQueueCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:     "queue",
		Short:   "Show the limits of the daemons, and the started batches in their order",
		Example: "  signalbox batches queue\n  signalbox batches queue --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := opts.newClient()
			return opts.onQueue(cmd.Context(), c, http.MethodGet, "/archive/queue", nil)
		},
	}
}

func newBatchesPauseCommand(opts *options, paused bool) *cobra.Command {
	verb, short, all := "resume", "Resume a batch or the whole queue; a batch's postponed items are retried immediately", false
	if paused {
		verb, short = "pause", "Pause a batch or the whole queue: running jobs continue, but none start and no trash is purged"
	}
	cmd := opts.batchCommand(verb+" [BATCH]", short, "", func(ctx context.Context, c *client, b record[shape.Batch], _ []string) error {
		return opts.changeBatch(ctx, c, b, verb, shape.NoFields{})
	})
	ofBatch := cmd.RunE
	cmd.Args, cmd.Example = cobra.MaximumNArgs(1), cmd.Example+"\n  signalbox batches "+verb+" --all"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if all == (len(args) == 1) {
			return usagef("name a batch, or pass --all")
		}
		if !all {
			return ofBatch(cmd, args)
		}
		c := opts.newClient()
		return opts.onQueue(cmd.Context(), c, http.MethodPatch, "/archive/queue", shape.ArchiveQueueChange{Paused: paused})
	}
	cmd.Flags().BoolVar(&all, "all", false, "the whole queue, policies included; individually paused batches stay paused")
	return cmd
}

func parseItemNumbers(args []string) (numbers shape.BatchItemNumbers, _ error) {
	for _, arg := range args {
		n, err := strconv.ParseInt(arg, 10, 64)
		if err != nil || n < 1 {
			return numbers, usagef("ITEM: must be the number that `signalbox batches items BATCH` shows, got %q", arg)
		}
		numbers.Items = append(numbers.Items, shape.ItemNumber(n))
	}
	return numbers, nil
}

func newBatchesOrderCommand(opts *options) *cobra.Command {
	var (
		first, last bool
		before      string
	)
	cmd := opts.batchCommand("order BATCH [ITEM...]", "Move a batch within the queue, or items within their batch", " --first",
		func(ctx context.Context, c *client, b record[shape.Batch], items []string) error {
			numbers, err := parseItemNumbers(items)
			if err != nil {
				return err
			}
			body := shape.BatchMove{BatchItemNumbers: numbers, Before: before}
			if first {
				body.Place = new(shape.QueuePosition("first"))
			} else if last {
				body.Place = new(shape.QueuePosition("last"))
			}
			return opts.changeBatch(ctx, c, b, "move", body)
		})
	cmd.Args, cmd.Example = cobra.MinimumNArgs(1), cmd.Example+"\n  signalbox batches order 5f1c09aa 17 12 --first"
	cmd.Flags().BoolVar(&first, "first", false, "before all others")
	cmd.Flags().BoolVar(&last, "last", false, "after all others")
	cmd.Flags().StringVar(&before, "before", "", "before this batch")
	cmd.MarkFlagsOneRequired("first", "last", "before")
	cmd.MarkFlagsMutuallyExclusive("first", "last", "before")
	return cmd
}

func newBatchesCancelCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := opts.batchCommand("cancel BATCH [ITEM...]", "Cancel a batch or some of its items; running copies finish, and a cancelled batch evicts nothing more", " --yes",
		func(ctx context.Context, c *client, b record[shape.Batch], items []string) error {
			body, err := parseItemNumbers(items)
			if err != nil {
				return err
			}
			n, evicts := len(items), ""
			if n == 0 {
				n = b.V.Counts["queued"].Items + b.V.Counts["new"].Items
				if b.V.Operation == "move" || b.V.Operation == "evict" {
					n += b.V.Counts["running"].Items
					evicts = " Running items keep their sources; what is in the trash already is purged unless you restore it."
				}
			}
			if err := confirm.ask(opts, fmt.Sprintf("Cancel %s of %s?%s", human.Count(uint64(n), "item"), b.V.Title, evicts)); err != nil {
				return err
			}
			return opts.changeBatch(ctx, c, b, "cancel", body)
		})
	cmd.Args = cobra.MinimumNArgs(1)
	confirm.add(cmd)
	return cmd
}

func newBatchesLimitCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "limit DAEMON JOBS",
		Short: "Set how many jobs a daemon may run before the queue waits",
		Long: `Set how many jobs a daemon may run before the queue waits: 0 to 32, initially 2. Jobs started individually count,
but are never held back. With 0 the queue starts nothing that needs this daemon.`,
		Example:           "  signalbox batches limit attic 1\n  signalbox batches limit nas 4 --json",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: completeEach(opts.completeDaemons()),
		RunE: func(cmd *cobra.Command, args []string) error {
			jobs, err := strconv.Atoi(args[1])
			if err != nil {
				return usagef("JOBS: must be a number from 0 to %d, got %q", batch.MaxLimit, args[1])
			}
			c, daemon, err := opts.archiveClient(cmd.Context(), kindDaemon, args[0])
			if err != nil {
				return err
			}
			return opts.onQueue(cmd.Context(), c, http.MethodPut, apiPath("daemons", daemon.ID, "limit"), shape.DaemonLimit{Jobs: jobs})
		},
	}
}
