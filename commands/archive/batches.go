package archive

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
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewBatchesCommand builds `signalbox batches`.
func NewBatchesCommand(opts *cli.Options) *cobra.Command {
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
func batchCommand(o *cli.Options, use, short, flags string,
	run func(context.Context, *cli.Client, cli.Record[shape.Batch], []string) error) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, ValidArgsFunction: cli.CompleteEach(completeBatches(o)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return cli.Usagef("BATCH: is empty")
			}
			c := o.Client()
			var b cli.Record[shape.Batch]
			if err := c.Get(cmd.Context(), cli.APIPath("batches", args[0]), nil, &b); err != nil {
				return err
			}
			return run(cmd.Context(), c, b, args[1:])
		}}
	cmd.Example = fmt.Sprintf("  signalbox batches %[1]s 5f1c09aa%[2]s\n  signalbox batches %[1]s 5f1c09aa%[2]s --json", cmd.Name(), flags)
	return cmd
}

func completeBatches(o *cli.Options) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		return completeFromList(cmd, o, "/batches", url.Values{}, prefix, func(b shape.Batch) (string, string) { return b.ID, b.Title + ", " + b.State })
	}
}

// changeBatch sends a decision and tells where the batch stands then.
func changeBatch(ctx context.Context, o *cli.Options, c *cli.Client, b cli.Record[shape.Batch], verb string, body any) error {
	if err := c.Post(ctx, cli.APIPath("batches", b.V.ID, verb), body, &b); err != nil {
		return err
	}
	return o.Print(cli.Doc("batch", b), func() error {
		place := ""
		if b.V.Place != nil {
			place = fmt.Sprintf(", at position %d", *b.V.Place)
		}
		o.Out.Text("batch %s is %s%s: %s", cli.ShortID(b.V.ID), batchState(&b.V), place, batchCounts(&b.V))
		return nil
	})
}

func newBatchesListCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List batches, newest first",
		Example: "  signalbox batches list\n  signalbox batches list --limit 5 --json",
		RunE: cli.RunList(opts, cli.Listing[shape.Batch]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Batch], error) {
				c := opts.Client()
				return cli.FetchPages[shape.Batch](cmd.Context(), c, "/batches", url.Values{}, &f)
			},
			Header: []string{"ID", "TITLE", "STATE", "ITEMS", "CREATED"},
			Row: func(b shape.Batch) []string {
				return []string{b.ID, truncate.FitRunes(b.Title, 60), batchState(&b), batchCounts(&b), opts.Out.When(&b.CreatedAt)}
			},
		}),
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	return cmd
}

func newBatchesShowCommand(opts *cli.Options) *cobra.Command {
	return batchCommand(opts, "show BATCH", "Show the status or the preview of a batch", "",
		func(_ context.Context, _ *cli.Client, b cli.Record[shape.Batch], _ []string) error {
			return opts.Print(cli.Doc("batch", b), func() error { return showBatch(opts, &b.V) })
		})
}

func newBatchesItemsCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	var cmd *cobra.Command
	cmd = batchCommand(opts, "items BATCH", "List the items of a batch in order, with the status of each", " --state queued",
		func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], _ []string) error {
			return cli.RunList(opts, cli.Listing[shape.BatchItem]{
				Filters: &f,
				Fetch: func(*cobra.Command, []string) (*cli.Page[shape.BatchItem], error) {
					query := bind.Values(shape.BatchItemsQuery{State: f.State})
					return cli.FetchPages[shape.BatchItem](ctx, c, cli.APIPath("batches", b.V.ID, "items"), query, &f)
				},
				Header: []string{"ITEM", "NAME", "OPERATION", "SIZE", "STATE", "JOB", "WHY"},
				Row: func(it shape.BatchItem) []string {
					return []string{cli.Itoa(it.Number), truncate.FitRunes(it.Name, 60), it.Operation, SizeText(it.Bytes), it.State,
						cli.Dash(cli.Text(it.JobID)), cli.Dash(cli.Text(it.Why))}
				},
			})(cmd, nil)
		})
	var states []string
	for _, s := range batch.ItemStates {
		states = append(states, string(s))
	}
	f.AddState(cmd, states...)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	return cmd
}

func newBatchesStartCommand(opts *cli.Options) *cobra.Command {
	var run batchRun
	cmd := batchCommand(opts, "start BATCH", "Queue a batch that was previewed", " --yes",
		func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], _ []string) error {
			if b.V.State != "previewed" { // the server says why not
				return changeBatch(ctx, opts, c, b, "start", shape.NoFields{})
			}
			return startBatch(ctx, opts, c, &run, nil, b)
		})
	run.confirm.Add(cmd)
	cmd.Flags().BoolVar(&run.watch, "watch", false, "wait until the batch finishes; the exit code shows whether every item succeeded")
	return cmd
}

func newBatchesWatchCommand(opts *cli.Options) *cobra.Command {
	return batchCommand(opts, "watch BATCH", "Wait until a batch finishes; the exit code shows whether every item succeeded", "",
		func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], _ []string) error {
			return watchBatch(ctx, opts, c, b)
		})
}

func newBatchesRetryCommand(opts *cli.Options) *cobra.Command {
	var run batchRun
	cmd := batchCommand(opts, "retry BATCH", "Preview, as a new batch, the items that were refused, failed or cancelled", " --yes",
		func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], _ []string) error {
			return runBatch(ctx, opts, c, &run, nil, cli.APIPath("batches", b.V.ID, "retry"), shape.NoFields{})
		})
	run.add(cmd)
	return cmd
}

// onQueue sends a request that is answered with the queue, and shows that.
func onQueue(ctx context.Context, o *cli.Options, c *cli.Client, method, path string, body any) error {
	var q cli.Record[shape.ArchiveQueue]
	if err := c.Do(ctx, method, path, nil, body, &q); err != nil {
		return err
	}
	return showQueue(o, q)
}

func newBatchesQueueCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "queue",
		Short:   "Show the limits of the daemons, and the started batches in their order",
		Example: "  signalbox batches queue\n  signalbox batches queue --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := opts.Client()
			return onQueue(cmd.Context(), opts, c, http.MethodGet, "/archive/queue", nil)
		},
	}
}

func newBatchesPauseCommand(opts *cli.Options, paused bool) *cobra.Command {
	verb, short, all := "resume", "Resume a batch or the whole queue; a batch's postponed items are retried immediately", false
	if paused {
		verb, short = "pause", "Pause a batch or the whole queue: running jobs continue, but none start and no trash is purged"
	}
	cmd := batchCommand(opts, verb+" [BATCH]", short, "", func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], _ []string) error {
		return changeBatch(ctx, opts, c, b, verb, shape.NoFields{})
	})
	ofBatch := cmd.RunE
	cmd.Example += "\n  signalbox batches " + verb + " --all"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if all == (len(args) == 1) {
			return cli.Usagef("name a batch, or pass --all")
		}
		if !all {
			return ofBatch(cmd, args)
		}
		c := opts.Client()
		return onQueue(cmd.Context(), opts, c, http.MethodPatch, "/archive/queue", shape.ArchiveQueueChange{Paused: paused})
	}
	cmd.Flags().BoolVar(&all, "all", false, "the whole queue, policies included; individually paused batches stay paused")
	return cmd
}

func parseItemNumbers(args []string) (numbers shape.BatchItemNumbers, _ error) {
	for _, arg := range args {
		n, err := strconv.ParseInt(arg, 10, 64)
		if err != nil || n < 1 {
			return numbers, cli.Usagef("ITEM: must be the number that `signalbox batches items BATCH` shows, got %q", arg)
		}
		numbers.Items = append(numbers.Items, shape.ItemNumber(n))
	}
	return numbers, nil
}

func newBatchesOrderCommand(opts *cli.Options) *cobra.Command {
	var (
		first, last bool
		before      string
	)
	cmd := batchCommand(opts, "order BATCH [ITEM...]", "Move a batch within the queue, or items within their batch", " --first",
		func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], items []string) error {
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
			return changeBatch(ctx, opts, c, b, "move", body)
		})
	cmd.Example += "\n  signalbox batches order 5f1c09aa 17 12 --first"
	cmd.Flags().BoolVar(&first, "first", false, "before all others")
	cmd.Flags().BoolVar(&last, "last", false, "after all others")
	cmd.Flags().StringVar(&before, "before", "", "before this batch")
	cmd.MarkFlagsOneRequired("first", "last", "before")
	cmd.MarkFlagsMutuallyExclusive("first", "last", "before")
	return cmd
}

func newBatchesCancelCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := batchCommand(opts, "cancel BATCH [ITEM...]", "Cancel a batch or some of its items; running copies finish, and a cancelled batch evicts nothing more", " --yes",
		func(ctx context.Context, c *cli.Client, b cli.Record[shape.Batch], items []string) error {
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
			if err := confirm.Ask(opts, fmt.Sprintf("Cancel %s of %s?%s", human.Count(uint64(n), "item"), b.V.Title, evicts)); err != nil {
				return err
			}
			return changeBatch(ctx, opts, c, b, "cancel", body)
		})
	confirm.Add(cmd)
	return cmd
}

func newBatchesLimitCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "limit DAEMON JOBS",
		Short: "Set how many jobs a daemon may run before the queue waits",
		Long: `Set how many jobs a daemon may run before the queue waits: 0 to 32, initially 2. Jobs started individually count,
but are never held back. With 0 the queue starts nothing that needs this daemon.`,
		Example:           "  signalbox batches limit attic 1\n  signalbox batches limit nas 4 --json",
		ValidArgsFunction: cli.CompleteEach(completeDaemons(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			jobs, err := strconv.Atoi(args[1])
			if err != nil {
				return cli.Usagef("JOBS: must be a number from 0 to %d, got %q", batch.MaxLimit, args[1])
			}
			c, daemon, err := findDaemon(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			return onQueue(cmd.Context(), opts, c, http.MethodPut, cli.APIPath("daemons", daemon.ID, "limit"), shape.DaemonLimit{Jobs: jobs})
		},
	}
}
