package archive

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// addSelection adds the flags that choose resources.
func addSelection(cmd *cobra.Command, s *shape.ResourceFilter) {
	f := cmd.Flags()
	f.StringArrayVar(&s.Labels, "label", nil, "select resources with this label or tag in the torrent client; repeatable")
	f.StringArrayVar(&s.Categories, "category", nil, "select resources with this category; repeatable")
	f.StringArrayVar(&s.Paths, "path", nil, "select resources at or below ROOT/DIR, where * matches any part of a name; repeatable")
	f.StringArrayVar(&s.Trackers, "tracker", nil, "select torrents with a tracker at this host or a subdomain of it; repeatable")
	f.StringArrayVar(&s.Exclude, "exclude", nil, "leave out whole resources by a name in their path, such as '*sample*', or by ROOT/DIR; repeatable")
	f.BoolVar(&s.All, "all", false, "select all resources of the daemon")
}

func checkSelection(s shape.BatchSelection, ways string) error {
	switch some := s.HasTerms() || s.Names.Set; {
	case !some && !s.All:
		return cli.Usagef("select resources with %s or --all", ways)
	case some && s.All:
		return cli.Usagef("--all excludes %s", ways)
	}
	return nil
}

// batchRun says what follows a batch's preview.
type batchRun struct {
	dryRun, watch bool
	confirm       cli.Confirmation
}

func (r *batchRun) add(cmd *cobra.Command) {
	r.confirm.Add(cmd)
	cmd.Flags().BoolVar(&r.dryRun, "dry-run", false, "stop after the preview; queue it later with batches start")
	cmd.Flags().BoolVar(&r.watch, "watch", false, "wait until the batch finishes; the exit code shows whether every item succeeded")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "watch")
}

// batchKind is one of the commands that make a batch.
type batchKind struct{ use, short, example string }

var batchKinds = []batchKind{
	{"transfer SOURCE TARGET", "Copy many resources and keep their sources", "nas attic --path media/finished"},
	{"move SOURCE TARGET", "Copy many resources, and evict each source once its copy is verified", "seedbox nas --label done --retention 2d"},
	{"refresh SOURCE TARGET", "Update many existing copies from their sources", "nas attic --path photos"},
	{"adopt DAEMON", "Verify and adopt many resources that are already on a daemon", "attic --path archive/films"},
	{"evict SOURCE [TARGET]", "Evict many resources that have a verified copy, on TARGET if given", "seedbox --category films"},
}

func newBatchesMakeCommand(opts *cli.Options, kind batchKind) *cobra.Command {
	var (
		p                jobPlan
		run              batchRun
		selection        shape.BatchSelection
		namesFile, hours string
	)
	operation, words := strings.Fields(kind.use)[0], len(strings.Fields(kind.use))-1
	cmd := &cobra.Command{
		Use:   kind.use,
		Short: kind.short,
		Long: kind.short + `.

Each resource is checked as for a single job, and one preview summarizes space and conflicts. The batch is queued after you
confirm, or with --yes. Resources with conflicts are left out. A resource must match all selection flags, and any one value of
a repeated flag.`,
		Example:           fmt.Sprintf("  signalbox batches %[1]s %[2]s --dry-run\n  signalbox batches %[1]s %[2]s --yes --watch --json", operation, kind.example),
		ValidArgsFunction: cli.CompleteEach(slices.Repeat([]cobra.CompletionFunc{completeDaemons(opts)}, words)...),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("names-file") {
				names, err := readNames(opts, namesFile)
				if err != nil {
					return err
				}
				selection.Names = bind.Set(&names)
			}
			if err := checkSelection(selection, "--label, --category, --tracker, --path, --names-file"); err != nil {
				return err
			}
			if err := p.checkEviction(true); err != nil {
				return err
			}
			c := opts.Client()
			body, err := p.batchBody(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			body.Operation, body.Select, body.Hours = shape.BatchOperation(operation), selection, hours
			return runBatch(cmd.Context(), opts, c, &run, &p, "/batches", body)
		},
	}
	f := cmd.Flags()
	p.given = f.Changed
	addSelection(cmd, &selection.ResourceFilter)
	f.StringVar(&namesFile, "names-file", "", "select the resources in this file, in order: one name, path or infohash per line; - is stdin")
	f.StringVar(&hours, "hours", "", "start jobs only in these hours, such as 22:00-06:00")
	if strings.HasSuffix(kind.use, " TARGET") {
		p.addBatchCarrying(cmd, opts)
	}
	if operation == "move" || operation == "evict" {
		p.addEviction(cmd)
	}
	if operation != "adopt" {
		f.BoolVar(&p.leaveOut, "leave-out", false, "skip files that cannot be transferred, or that the target lacks; they stay at the source")
	}
	if operation != "evict" && operation != "refresh" {
		f.BoolVar(&p.stopped, "leave-stopped", false, "do not start them in the target's torrent client")
		p.word(cmd, &p.verify, "verify", "how much a verification reads", "quick", "standard", "strict")
	}
	run.add(cmd)
	return cmd
}

func (p *jobPlan) addBatchCarrying(cmd *cobra.Command, opts *cli.Options) {
	f := cmd.Flags()
	f.StringVar(&p.route, "route", "", "route: name, id or unique id prefix (default: the oldest that is ready when a job starts)")
	f.StringVar(&p.root, "root", "", "content root at the target (default: its only one)")
	f.StringVar(&p.dir, "dir", "", "directory below the target's content root (default: the one that each has at the source)")
	f.StringVar(&p.category, "set-category", "", "category in the target's torrent client (default: as at the source)")
	f.StringArrayVar(&p.labels, "set-label", nil, "label in the target's torrent client (default: as at the source); repeatable")
	f.BoolVar(&p.copies, "copy", false, "copy the data even if source and target share a file system and could use links")
	f.StringVar(&p.keepFree, "keep-free", "", "space to leave free at the target, such as 10GiB (default 1GiB)")
	_ = cmd.RegisterFlagCompletionFunc("route", completeRoutes(opts))
}

// batchBody has the daemons, and the options for all jobs.
func (p *jobPlan) batchBody(ctx context.Context, c *cli.Client, daemons []string) (body shape.NewBatch, err error) {
	var ids [2]shape.UUID
	for i, arg := range daemons {
		d, err := findNamed(ctx, c, KindDaemon, arg)
		if err != nil {
			return body, err
		}
		ids[i] = shape.UUID(d.ID)
	}
	route, err := OptionalID(ctx, c, KindRoute, p.route)
	if err != nil {
		return body, err
	}
	var job shape.NewPreview
	if err := p.fill(&job); err != nil {
		return body, err
	}
	body = job.BatchOptions()
	body.Source, body.Target, body.Route = ids[0], ids[1], route
	if p.given("root") || p.given("dir") || p.given("set-category") || p.given("set-label") {
		body.Destination = &shape.BatchDestination{Root: p.root, Category: p.category, Labels: p.labels}
		if p.given("dir") {
			body.Destination.Dir = &p.dir // an empty one is the top of the root
		}
	}
	return body, nil
}

// readNames leaves the lines as they are: only the server can tell whether spaces or quotes are part of a name.
func readNames(o *cli.Options, path string) ([]string, error) {
	text, err := o.ReadText("--names-file", path, 3<<20)
	if err != nil {
		return nil, err
	}
	// A mark in the middle is that of a second file which was joined to the first.
	lines := strings.FieldsFunc(strings.ReplaceAll(text, "\n\ufeff", "\n"), func(r rune) bool { return r == '\n' || r == '\r' })
	switch lines = slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" }); {
	case len(lines) == 0:
		return nil, cli.Usagef("--names-file: lists nothing")
	case len(lines) > batch.MaxItems:
		return nil, cli.Usagef("--names-file: has %d lines, and a batch takes at most %d", len(lines), batch.MaxItems)
	}
	return lines, nil
}

// runBatch has a preview made by a POST to the path, shows it, and starts the batch unless only the preview is wanted. p may be nil.
func runBatch(ctx context.Context, o *cli.Options, c *cli.Client, run *batchRun, p *jobPlan, path string, body any) error {
	var b cli.Record[shape.Batch]
	if err := c.Post(ctx, path, body, &b); err != nil {
		return err
	}
	if err := awaitBatch(ctx, o, c, &b, "previewing"); err != nil {
		return err
	}
	if !o.JSON && b.V.State == "previewed" {
		if err := showBatch(o, &b.V); err != nil {
			return err
		}
	}
	var stop error
	switch queued, refused := b.V.Counts["queued"].Items, b.V.Counts["refused"].Items; {
	case b.V.State != "previewed":
		stop = cli.Exitf(cli.ExitFailed, "the preview failed: %s", cli.Dash(cli.Text(b.V.Error)))
	case b.V.Items == 0:
		exit := cli.Exitf(cli.ExitFailed, "no resource matches")
		exit.Hint = "a path begins with the id of a root, as `signalbox inventory resources DAEMON` shows it; " + hintReading
		if p != nil && (p.given("label") || p.given("category")) {
			exit.Hint = "a label or category must be spelled as in the source's torrent client, as `signalbox inventory resources DAEMON` " +
				"shows it, and different flags must all match"
		}
		stop = exit
	case queued == 0 && refused > 0:
		stop = cli.Exitf(cli.ExitFailed, "no item of the batch can run")
	case queued == 0:
		o.Out.Say("there is nothing to do")
	case run.dryRun:
		o.Out.Say("`signalbox batches start %s` queues it", cli.ShortID(b.V.ID))
	default:
		return startBatch(ctx, o, c, run, p, b)
	}
	if err := o.Print(cli.Doc("batch", b), nil); err != nil {
		return err
	}
	return stop
}

func startBatch(ctx context.Context, o *cli.Options, c *cli.Client, run *batchRun, p *jobPlan, b cli.Record[shape.Batch]) error {
	queued := b.V.Counts["queued"]
	question := fmt.Sprintf("Queue %s, %s: %s?", human.Count(uint64(queued.Items), "resource"), SizeText(queued.Bytes), b.V.Title)
	if b.V.Operation == "move" || b.V.Operation == "evict" {
		when := "after the retention period"
		if p != nil {
			when = p.deleted()
		}
		question += " Each source is evicted once its copy is verified, and deleted " + when + "."
	}
	if err := run.confirm.Ask(o, question); err != nil {
		return err
	}
	if err := c.Post(ctx, cli.APIPath("batches", b.V.ID, "start"), shape.NoFields{}, &b); err != nil {
		return err
	}
	o.Out.Tell("batch %s is queued", b.V.ID)
	if run.watch {
		return watchBatch(ctx, o, c, b)
	}
	return o.Print(cli.Doc("batch", b), func() error {
		o.Out.Say("follow it with `signalbox batches watch %s`", cli.ShortID(b.V.ID))
		return nil
	})
}
