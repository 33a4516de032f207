package archive

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// jobPlan is what the flags ask for: a preview, and perhaps the job that it is for.
type jobPlan struct {
	route, indices, root, dir, category                          string
	verify, sparse, partfile, conflict, keepFree                 string
	files, labels                                                []string
	evictAfter, acceptDrop, stopped, start, libraryLinks, copies bool
	attributeLoss                                                bool
	parent                                                       string
	retention, maxVerifyAge, wait                                time.Duration
	listFiles, watch, leaveOut, refresh, keepDir                 bool
	confirm                                                      cli.Confirmation
	given                                                        func(flag string) bool

	canStart bool // it is no mere preview, and somebody can confirm it
}

// jobRequest is what is asked for, with the names a person knows.
type jobRequest struct {
	body           shape.NewPreview
	source, target shape.Named
	resource       shape.Named
	begun          string // in place of body: the preview that the server has begun for a repair
}

func newJobsPreviewCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "preview",
		Short: "Show what a job would do and whether it can run, without changing anything",
		Long: `Show what a job would do and whether it can run, without changing anything. The daemons are queried first. The exit code is
0 when the job can be started, 1 when it cannot, 8 when it cannot now. The server keeps the preview: show shows it again.`,
		Example: `  signalbox jobs preview transfer nas ubuntu-24.04 attic
  signalbox jobs preview adopt attic ubuntu-24.04 --list-files
  signalbox jobs preview show 8e3de780-fab3-41f0-ace4-82794e6d850b`,
	}
	cmd.AddCommand(newJobsTransferCommand(opts, true), newJobsAdoptCommand(opts, true), newJobsEvictCommand(opts, true),
		newJobsRefreshCommand(opts, true), newJobsPreviewShowCommand(opts))
	return cmd
}

func (p *jobPlan) addCommon(cmd *cobra.Command, preview bool) {
	f := cmd.Flags()
	p.given = f.Changed
	f.BoolVar(&p.listFiles, "list-files", false, "show what happens to every file")
	cli.DurationVar(f, &p.wait, "wait", 5*time.Minute, "how long to wait for the preview: daemons may have to read large trees first")
	if !preview {
		p.confirm.Add(cmd)
		f.BoolVar(&p.watch, "watch", false, "follow the job until its work is done; the exit code shows the outcome")
	}
}

func (p *jobPlan) addPatterns(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&p.files, "files", nil, "only files whose path matches this glob; ** matches any directories; repeatable")
}

func (p *jobPlan) addFiles(cmd *cobra.Command) {
	f := cmd.Flags()
	p.addPatterns(cmd)
	f.StringVar(&p.indices, "indices", "", "only files of these indices, such as 0-3,7; inventory tree shows them")
	f.StringVar(&p.dir, "dir", "", "directory below the target's content root (default for a transfer: the top of the root)")
	f.StringVar(&p.category, "category", "", "category in the target's torrent client; default: as at the source")
	f.StringArrayVar(&p.labels, "label", nil, "label in the target's torrent client; repeatable; default: as at the source")
	f.BoolVar(&p.stopped, "leave-stopped", false, "do not start it in the target's torrent client")
	f.BoolVar(&p.start, "start", false, "start it there although it is private, or stopped at the source")
	p.word(cmd, &p.verify, "verify", "how much a verification reads", "quick", "standard", "strict")
	p.word(cmd, &p.conflict, "on-conflict", "when a file's name is taken at the target", "fail", "adopt_identical")
	cmd.MarkFlagsMutuallyExclusive("files", "indices")
}

// addCarrying adds the flags of jobs that carry content over a route.
func (p *jobPlan) addCarrying(cmd *cobra.Command, opts *cli.Options) {
	f := cmd.Flags()
	cli.NameVar(cmd, &p.route, "route", "route: name, id or unique id prefix (default: the only one between the daemons)", completeRoutes(opts))
	f.StringVar(&p.root, "root", "", "content root at the target (default: its only one)")
	f.BoolVar(&p.keepDir, "keep-dir", false, "use the directory that it has below the source's root, as batches and policies do")
	f.BoolVar(&p.evictAfter, "evict-after", false, "evict the source afterwards, which makes this a move")
	p.addEviction(cmd)
	f.BoolVar(&p.copies, "copy", false, "copy the data even if source and target share a file system and could use links")
	f.BoolVar(&p.leaveOut, "leave-out", false, "skip what cannot be transferred, such as sockets and unreadable files; it stays at the source")
	f.StringVar(&p.keepFree, "keep-free", "", "space to leave free at the target, such as 10GiB (default 1GiB)")
	p.word(cmd, &p.sparse, "sparse", "what to do with holes in files", "prefer", "require", "dense")
}

// addEviction adds the flags that say how a source's copy is given up.
func (p *jobPlan) addEviction(cmd *cobra.Command) {
	f := cmd.Flags()
	cli.DurationVar(f, &p.retention, "retention", 0, "how long the files stay in the source's trash, from 0s to 90d (default 7d)")
	cli.DurationVar(f, &p.maxVerifyAge, "max-verify-age", 0,
		"maximum age of the target's verification at release and purge, from 1s to 24h (default 24h)")
	f.BoolVar(&p.libraryLinks, "allow-library-links", false, "also evict files that have hard links elsewhere; those links stay")
	f.BoolVar(&p.attributeLoss, "allow-attribute-loss", false, "also evict files whose ACLs or extended attributes the copy lacks")
	f.Bool("allow-unchecked", false, "no effect: every daemon checks its source")
}

// checkEviction refuses those flags where they are out of range, or where nothing is given up.
func (p *jobPlan) checkEviction(evicts bool) error {
	for _, flag := range []string{"retention", "max-verify-age", "allow-library-links", "allow-attribute-loss", "allow-unchecked"} {
		if p.given(flag) && !evicts {
			return cli.Usagef("--%s: is for a move; add --evict-after", flag)
		}
	}
	switch {
	case p.retention < 0 || p.retention > archive.MaxTrashRetention:
		return cli.Usagef("--retention: must be from 0s to 90d, got %s", human.Duration(p.retention))
	case p.given("max-verify-age") && (p.maxVerifyAge < time.Second || p.maxVerifyAge > archive.DefaultMaxVerifyAge):
		return cli.Usagef("--max-verify-age: must be from 1s to 24h, got %s", human.Duration(p.maxVerifyAge))
	}
	return nil
}

// word adds a flag that takes one of some words; without it the server's default counts.
func (p *jobPlan) word(cmd *cobra.Command, into *string, name, what string, words ...string) {
	cli.OneOfVar(cmd, into, name, words, what+": "+strings.Join(words, ", "))
}

// runWith is the RunE of a command whose request follows from its arguments.
func (p *jobPlan) runWith(o *cli.Options, only bool,
	request func(context.Context, *cli.Options, *cli.Client, *jobPlan, []string) (*jobRequest, error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		return plan(cmd.Context(), o, p, only, func(ctx context.Context, c *cli.Client) (*jobRequest, error) { return request(ctx, o, c, p, args) })
	}
}

const confirmLong = `

A preview is shown first. The job starts after you confirm, or with --yes.`

func newJobsTransferCommand(opts *cli.Options, preview bool) *cobra.Command {
	p := &jobPlan{}
	cmd := &cobra.Command{
		Use:   "transfer SOURCE RESOURCE TARGET",
		Short: "Copy a resource from one daemon to another, or move it with --evict-after",
		Long: `Copy a resource from one daemon to another: staged at the source, sent over the route, put in place without ever replacing
a file, read back and verified, and only then committed. The source stays as it is, unless --evict-after makes it a move: then
the source's copy is evicted once the target's is verified and committed.

The copy goes to the top of the target's root, unless you give --dir or --keep-dir. A missing route is created.` + confirmLong,
		Example: `  signalbox jobs transfer nas ubuntu-24.04 attic
  signalbox jobs transfer nas ubuntu-24.04 attic --files '*.iso' --dir linux --yes --watch
  signalbox jobs transfer nas 'holiday 2019' attic --root archive --evict-after --retention 30d --yes --json`,
		SuggestFor:        []string{"copy", "move"},
		ValidArgsFunction: cli.CompleteEach(completeResources(opts), completeResources(opts), completeDaemons(opts)),
		RunE:              p.runWith(opts, preview, transferRequest),
	}
	if preview {
		cmd.Short = "Preview a transfer"
		cmd.Example = `  signalbox jobs preview transfer nas ubuntu-24.04 attic
  signalbox jobs preview transfer nas ubuntu-24.04 attic --files '*.iso' --list-files --json`
		cmd.Long = "Show what a transfer would do, and whether it can run."
	}
	p.addCarrying(cmd, opts)
	cmd.Flags().BoolVar(&p.acceptDrop, "accept-drop", false, "accept pieces at the edges of the files that cannot be verified")
	p.word(cmd, &p.partfile, "partfile", "what to do with pieces shared with files that are left out", "auto", "copy", "explode", "drop")
	p.addFiles(cmd)
	p.addCommon(cmd, preview)
	return cmd
}

func newJobsAdoptCommand(opts *cli.Options, preview bool) *cobra.Command {
	p := &jobPlan{}
	cmd := &cobra.Command{
		Use:   "adopt DAEMON RESOURCE",
		Short: "Adopt content that is already on a daemon: verify it, then commit it",
		Long: `Adopt content that is already on a daemon, moved there by hand or left by an older tool. Nothing is transferred or changed: it is
read and verified, and then committed, so that another copy may be evicted.` + confirmLong,
		Example: `  signalbox jobs adopt attic ubuntu-24.04
  signalbox jobs adopt attic ubuntu-24.04 --verify strict --yes --watch --json`,
		ValidArgsFunction: cli.CompleteEach(completeResources(opts), completeResources(opts)),
		RunE:              p.runWith(opts, preview, adoptRequest),
	}
	if preview {
		cmd.Short = "Preview an adoption"
		cmd.Example = `  signalbox jobs preview adopt attic ubuntu-24.04
  signalbox jobs preview adopt attic ubuntu-24.04 --list-files --json`
		cmd.Long = "Check whether content that is already on a daemon can be adopted."
	}
	cmd.Flags().StringVar(&p.root, "root", "", "content root (default: the one that holds the resource)")
	p.addFiles(cmd)
	p.addCommon(cmd, preview)
	return cmd
}

func newJobsEvictCommand(opts *cli.Options, preview bool) *cobra.Command {
	p := &jobPlan{}
	cmd := &cobra.Command{
		Use:   "evict JOB|SOURCE [RESOURCE]",
		Short: "Remove a source after a completed job has verified its copy at the target",
		Long: `Remove a source after a completed job has verified its copy at the target. The target's copy is verified again first; then the
source's files go to its trash. They are deleted after the retention period, once the target's copy is verified again; until
then jobs restore puts them back. Files that changed meanwhile, or that other content shares, stay. --watch returns when the
files are in the trash, and says when the purge is due.

Name the completed job, or the daemon and the resource: then the newest completed transfer of it is used. For content that
was adopted elsewhere name all three: SOURCE RESOURCE --job JOB.` + confirmLong,
		Example: `  signalbox jobs evict 0193a2b4c5d6
  signalbox jobs evict nas ubuntu-24.04 --yes --watch
  signalbox jobs evict nas ubuntu-24.04 --job 0193a2b4c5d6 --retention 720h --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeResources(opts), completeResources(opts)),
		RunE:              p.runWith(opts, preview, evictRequest),
	}
	if preview {
		cmd.Short = "Preview an eviction"
		cmd.Example = `  signalbox jobs preview evict 0193a2b4c5d6
  signalbox jobs preview evict nas ubuntu-24.04 --list-files --json`
		cmd.Long = "Show what an eviction would do, and whether it can run."
	}
	f := cmd.Flags()
	cli.NameVar(cmd, &p.parent, "job", "the completed job that made the remaining copy", completeJobs(opts, shape.JobsQuery{State: "completed"}))
	f.BoolVar(&p.leaveOut, "leave-out", false, "skip what the target lacks; it stays at the source")
	f.BoolVar(&p.stopped, "leave-stopped", false, "do not start the copy of a private torrent afterwards")
	p.addPatterns(cmd)
	p.addEviction(cmd)
	p.addCommon(cmd, preview)
	return cmd
}
