package archive

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewJobsCommand builds `signalbox jobs`.
func NewJobsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "jobs",
		Short: "Preview, run, watch, explain, cancel and resolve archive jobs",
		Long: `Preview, run, watch, explain, cancel and resolve archive jobs.

A transfer copies a resource from one daemon to another and leaves the source as it is. A refresh brings such a copy up to
date. An adoption verifies content that is already in place. An eviction removes the source's copy of what a completed job has
verified elsewhere. Each begins with a preview that changes nothing. A job is named by its id or a unique id prefix.`,
		Example: `  signalbox jobs preview transfer nas ubuntu-24.04 attic
  signalbox jobs transfer nas ubuntu-24.04 attic --watch
  signalbox jobs show 0193a2b4c5d6
  signalbox jobs explain 0193a2b4c5d6`,
	}
	cmd.AddCommand(newJobsPreviewCommand(opts), newJobsTransferCommand(opts, false), newJobsAdoptCommand(opts, false), newJobsEvictCommand(opts, false),
		newJobsRefreshCommand(opts, false), newJobsListCommand(opts), newJobsShowCommand(opts), newJobsWatchCommand(opts), newJobsExplainCommand(opts), newJobsCancelCommand(opts),
		newJobsRetryCommand(opts), newJobsRestoreCommand(opts), newJobsResolveCommand(opts))
	return cmd
}

var jobStates = []string{"pending", "preflight", "assigning", "running", "stalled", "waiting", "cancelling", "manual", "completed", "failed", "cancelled"}

var jobOperations = []string{"transfer", "adopt", "evict"}

func newJobsListCommand(opts *cli.Options) *cobra.Command {
	var (
		f                 cli.Filters
		open              bool
		daemon, operation string
		qualifiers        map[string]string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List jobs, newest first",
		Example: `  signalbox jobs list --open
  signalbox jobs list --state manual --daemon nas --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Job]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Job], error) {
				if open && f.State != "" {
					return nil, cli.Usagef("--open and --state exclude each other")
				}
				ctx := cmd.Context()
				c := opts.Client()
				query := shape.JobsQuery{Open: open, State: shape.JobState(f.State), Operation: shape.JobOperation(operation)}
				var err error
				if query.Daemon, err = OptionalID(ctx, c, KindDaemon, daemon); err != nil {
					return nil, err
				}
				p, err := cli.FetchPages[shape.Job](ctx, c, "/jobs", bind.Values(query), &f)
				if err == nil && !opts.JSON {
					qualifiers = jobQualifiers(ctx, c, p.Items)
				}
				return p, err
			},
			Header: []string{"ID", "OPERATION", "TITLE", "DAEMONS", "STATE", "STEP", "DONE", "CREATED"},
			Row: func(r shape.Job) []string {
				title := shape.Qualified(truncate.FitRunes(r.Title, 40), qualifiers[r.ID])
				return []string{r.ID, jobOperation(&r), title, jobWay(&r), jobState(&r),
					cli.Dash(cli.Text(r.Step)), percent(r.Progress.OverallFraction), opts.Out.When(&r.CreatedAt)}
			},
		}),
	}
	f.AddState(cmd, jobStates...)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	cmd.Flags().BoolVar(&open, "open", false, "only jobs that have not ended")
	cli.NameVar(cmd, &daemon, "daemon", "only jobs of this daemon: name, id or unique id prefix", completeDaemons(opts))
	cli.OneOfVar(cmd, &operation, "operation", jobOperations, "only "+strings.Join(jobOperations, ", "))
	return cmd
}

func newJobsShowCommand(opts *cli.Options) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "show JOB",
		Short: "Show a job with its history: commands, acknowledgements, events, evidence, decisions",
		Example: `  signalbox jobs show 0193a2b4c5d6
  signalbox jobs show 0193a2b4c5d6 --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 1 {
				return cli.Usagef("--limit: must be at least 1, got %d", limit)
			}
			ctx := cmd.Context()
			c, j, err := FindJob(ctx, opts, args[0])
			if err != nil {
				return err
			}
			story, next, err := cli.List[shape.JobEntry](ctx, c, cli.APIPath("jobs", j.V.ID, "timeline"), url.Values{}, limit)
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("job", j).With("timeline", story).With("next_cursor", next), func() error {
				if err := showJob(opts, &j.V); err != nil {
					return err
				}
				opts.Out.Text("")
				for i := range story {
					opts.Out.Text("%s", storyLine(opts, &story[i].V))
				}
				if next != nil && len(story) == limit {
					opts.Out.Say("there may be more events; --limit shows more")
				}
				return nil
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 1000, "maximum number of events, oldest first")
	return cmd
}

func showJob(o *cli.Options, j *shape.JobDetail) error {
	moved, kept := "", ""
	if j.Restore == nil {
		kept = o.Out.When(j.RetainUntil)
	}
	if !j.Ended() {
		moved = o.Out.When(j.Progress.MovedAt)
	}
	err := o.Out.Facts([2]string{"id", j.ID}, [2]string{"operation", jobOperation(&j.Job)}, [2]string{"title", j.Title},
		[2]string{"daemons", jobWay(&j.Job)},
		[2]string{"state", jobState(&j.Job)}, [2]string{"done", percent(j.Progress.OverallFraction)}, [2]string{"committed", cli.YesNo(j.Committed)},
		[2]string{"resource", j.ResourceID}, [2]string{"route", cli.Text(j.RouteID)}, [2]string{"parent", cli.Text(j.ParentID)},
		[2]string{"preview", cli.Text(j.PreviewID)}, [2]string{"error", j.Error.String()}, [2]string{"trash kept until", kept},
		[2]string{"old versions", oldVersionsText(j.OldVersions)}, [2]string{"warning", jobWarning(j)}, [2]string{"reason", cli.Text(j.Reason)},
		[2]string{"cancel", cli.Text(j.CancelEffect)}, [2]string{"evict", cli.Text(j.EvictJobID)},
		[2]string{"last movement", moved}, [2]string{"created", o.Out.When(&j.CreatedAt)}, [2]string{"by", cli.PrincipalText(j.CreatedBy, j.CreatedByName)},
		[2]string{"policy", jobPolicyText(j.Policy)},
		[2]string{"started", o.Out.When(j.StartedAt)}, [2]string{"ended", o.Out.When(j.EndedAt)})
	if err != nil {
		return err
	}
	var rows [][]string
	for _, s := range j.StepList {
		rows = append(rows, []string{strings.ToUpper(s.Step), s.State, cli.Dash(cli.Text(s.Daemon)), fmt.Sprint(s.Attempts),
			cli.Dash(evidenceText(s.Evidence.Raw))})
	}
	if err := o.Out.Section([]string{"STEP", "STATE", "BY", "ATTEMPTS", "EVIDENCE"}, rows); err != nil {
		return err
	}
	for _, s := range j.StepList {
		if s.Warning != "" {
			o.Out.Text("Warning: %s.", cli.Printable(s.Warning))
		}
	}
	rows = nil
	for _, p := range j.Participants {
		reported := "-"
		if r := p.Says(); r != nil {
			reported = fmt.Sprintf("%s, revision %d, event %d, committed %s", r.State, r.Revision, r.Sequence, cli.YesNo(r.Committed))
		}
		rows = append(rows, []string{p.Daemon, p.Role, onlineText(p.Online), cli.Dash(p.State), fmt.Sprint(p.Revision),
			fmt.Sprint(p.Sequence), cli.YesNo(p.Committed), reported})
	}
	if err := o.Out.Section([]string{"DAEMON", "ROLE", "IS", "STATE", "REVISION", "EVENT", "COMMITTED", "REPORTED LAST"}, rows); err != nil {
		return err
	}
	if len(j.Alerts) > 0 {
		o.Out.Text("")
		return alertTable(o, j.Alerts)
	}
	return nil
}

// jobWarning is what a job that has ended could not do as planned.
func jobWarning(j *shape.JobDetail) string {
	for _, s := range j.Explanation.Sentences {
		if warning, ok := strings.CutPrefix(s, "Warning: "); ok {
			return strings.TrimSuffix(warning, ".")
		}
	}
	return restoreWarning(j)
}

func newJobsExplainCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "explain JOB",
		Short: "Explain what a job is waiting for and what to do",
		Long:  `Explain what a job is waiting for, why, and what to do, and list every attempt to deliver its commands.`,
		Example: `  signalbox jobs explain 0193a2b4c5d6
  signalbox jobs explain 0193a2b4c5d6 --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{Open: true}),
		RunE: cli.RunOn(opts, findJobID, func(ctx context.Context, c *cli.Client, id shape.Named, _ []string) error {
			return ExplainJob(ctx, opts, c, id.ID)
		}),
	}
}

// decideJob sends a decision and shows the job as it is then.
func decideJob(ctx context.Context, o *cli.Options, c *cli.Client, id, verb string, body any) error {
	var j cli.Record[shape.JobDetail]
	if err := c.Post(ctx, cli.APIPath("jobs", id, verb), body, &j); err != nil {
		return err
	}
	return o.Print(cli.Doc("job", j), func() error {
		o.Out.Text("job %s is %s", j.V.ID, jobState(&j.V.Job))
		if j.V.CancelEffect != nil {
			o.Out.Text("%s", *j.V.CancelEffect)
		}
		if j.V.Explanation.NextAction != "" {
			o.Out.Say("Next: %s", j.V.Explanation.NextAction)
		}
		return nil
	})
}

// FindJob reads the job that an argument names.
func FindJob(ctx context.Context, o *cli.Options, arg string) (*cli.Client, cli.Record[shape.JobDetail], error) {
	var j cli.Record[shape.JobDetail]
	c, id, err := findJobID(ctx, o, arg)
	if err == nil {
		err = c.Get(ctx, cli.APIPath("jobs", id.ID), nil, &j)
	}
	return c, j, err
}

func newJobsCancelCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm cli.Confirmation
		reason  string
	)
	cmd := &cobra.Command{
		Use:   "cancel JOB",
		Short: "Cancel a job and roll back its changes; a move keeps its source",
		Long: `Cancel an uncommitted job; the daemons roll back their changes in turn. The source is unchanged. Everything that the job created
at the target is removed, except files that were edited there since: jobs show lists them.

A move can be cancelled until its source is purged. If the copy is committed by then it stays, and the eviction is dropped, cancelled
or restored from the trash. Any other job that is committed cannot be cancelled; jobs restore undoes an eviction.`,
		Example: `  signalbox jobs cancel 0193a2b4c5d6 --reason 'wrong target' --yes
  signalbox jobs cancel 0193a2b4c5d6 --yes --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{Open: true}),
		RunE: cli.RunOn(opts, FindJob, func(ctx context.Context, c *cli.Client, j cli.Record[shape.JobDetail], _ []string) error {
			question := fmt.Sprintf("Cancel %s of %s, %s, %s done?", jobOperation(&j.V.Job),
				j.V.Title, jobWay(&j.V.Job), percent(j.V.Progress.OverallFraction))
			if err := confirm.Ask(opts, question); err != nil {
				return err
			}
			body := shape.JobReason{Reason: reason}
			return decideJob(ctx, opts, c, j.V.ID, "cancel", body)
		}),
	}
	confirm.Add(cmd)
	cmd.Flags().StringVar(&reason, "reason", "", "why; kept in the audit log and sent to the daemons")
	return cmd
}

func newJobsRetryCommand(opts *cli.Options) *cobra.Command {
	var attempts int
	cmd := &cobra.Command{
		Use:   "retry JOB",
		Short: "Retry a waiting job and allow more attempts",
		Long: `Allow more attempts for a job that is waiting because its step failed too often, or because a command was sent as often as allowed and
never acknowledged. A job that waits for free space, for a torrent client, or for the end of a pause is retried immediately. A
job that has failed is not retried: start a new one.`,
		Example: `  signalbox jobs retry 0193a2b4c5d6
  signalbox jobs retry 0193a2b4c5d6 --attempts 10 --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{State: "waiting"}),
		RunE: func(cmd *cobra.Command, args []string) error {
			if attempts < 0 || attempts > 100 {
				return cli.Usagef("--attempts: must be 1 to 100, got %d", attempts)
			}
			c, id, err := findJobID(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			return decideJob(cmd.Context(), opts, c, id.ID, "retry", shape.JobRetry{Attempts: shape.PositiveInt(attempts)})
		},
	}
	cmd.Flags().IntVar(&attempts, "attempts", 0, "how many; 0: as many as a new job has")
	return cmd
}

// resolutions say what each decision about a held job means, where it is another thing for an operation with its name.
var resolutions = map[string]string{
	"resume": "Resume it from the server's state? The daemons continue from there; any conflict holds the job again.",
	"complete": "Mark it as completed? The server will assume that the content is intact at the target, without verifying it; an eviction can " +
		"rely on it only if the target had reported its commit. The daemons forget the job, and its files stay as they are.",
	"complete evict": "Mark it as completed? The server will assume that the source's copy is evicted, without verifying it. The daemons forget the job: what is " +
		"in the trash of the source stays there until you remove it, and what is not there yet stays in its place.",
	"abandon": "Abandon it? It ends as failed. The daemons forget the job, and all its files stay in place, for you to inspect and remove.",
}

func newJobsResolveCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm                   cli.Confirmation
		reason                    string
		resume, complete, abandon bool
	)
	cmd := &cobra.Command{
		Use:   "resolve JOB",
		Short: "Resolve a job that is held because the server and the daemons disagree",
		Long: `Resolve a job that is held (state manual) because the server and the daemons disagree, or because work failed after the
commit. Nothing is cleaned up before you decide. Read jobs show and jobs explain first.

  --resume    continue from the server's state; the daemons follow, or the job is held again
  --complete  mark the job as completed, without verifying it; all files stay in place, even in the trash
  --abandon   end the job as failed; its files stay, for you to inspect and remove

For an eviction there is a fourth option: jobs restore puts the content back from the trash.`,
		Example: `  signalbox jobs resolve 0193a2b4c5d6 --resume --reason 'database of nas was restored' --yes
  signalbox jobs resolve 0193a2b4c5d6 --abandon --reason 'disk lost' --yes --json`,
		ValidArgsFunction: completeJobs(opts, shape.JobsQuery{State: "manual"}),
		RunE: func(cmd *cobra.Command, args []string) error {
			decision := ""
			for name, given := range map[string]bool{"resume": resume, "complete": complete, "abandon": abandon} {
				if given {
					decision = name
				}
			}
			if strings.TrimSpace(reason) == "" {
				return cli.Usagef("--reason: is required; it is recorded in the audit log")
			}
			c, j, err := FindJob(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			meaning := resolutions[decision]
			if special := resolutions[decision+" "+j.V.Operation]; special != "" {
				meaning = special
			}
			question := fmt.Sprintf("Job %s is %s: %s of %s, %s. %s", cli.ShortID(j.V.ID), jobState(&j.V.Job), jobOperation(&j.V.Job),
				j.V.Title, jobWay(&j.V.Job), meaning)
			if err := confirm.Ask(opts, question); err != nil {
				return err
			}
			return decideJob(cmd.Context(), opts, c, j.V.ID, "resolve", shape.JobResolution{Decision: shape.Resolution(decision), Reason: reason})
		},
	}
	confirm.Add(cmd)
	cmd.Flags().BoolVar(&resume, "resume", false, "continue from the server's state")
	cmd.Flags().BoolVar(&complete, "complete", false, "mark the job as completed")
	cmd.Flags().BoolVar(&abandon, "abandon", false, "end the job as failed; its files stay")
	cmd.Flags().StringVar(&reason, "reason", "", "why; required, and kept in the audit log")
	cmd.MarkFlagsOneRequired("resume", "complete", "abandon")
	cmd.MarkFlagsMutuallyExclusive("resume", "complete", "abandon")
	return cmd
}
