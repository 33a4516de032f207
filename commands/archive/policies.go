package archive

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// PoliciesPath is where the API has the policies.
const PoliciesPath = "/archive/policies"

// PolicyPath is the path of one policy, or of something below it.
func PolicyPath(name string, more ...string) string {
	return cli.APIPath(append([]string{"archive", "policies", name}, more...)...)
}

// NewPoliciesCommand builds `signalbox policies`.
func NewPoliciesCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policies",
		Short: "Copy content and evict sources automatically",
		Long: `Copy content and evict sources automatically.

A new policy is disabled, and its dry run shows what it would do and why. Once enabled, it queues jobs automatically.
Its items are a batch with the policy's id, so batches pause, order and items work on them.
For a backup made with folders add, NAME can also be its directory, such as ~/Documents, which means all its destinations.`,
		Example: `  signalbox policies create finished --from seedbox --path media/finished --copies 2 --on attic --evict-after 30d --evict-ratio 2
  signalbox policies enable finished
  signalbox policies show finished --verdict blocked`,
	}
	cmd.AddCommand(newPoliciesWriteCommand(opts, true), newPoliciesWriteCommand(opts, false), newPoliciesListCommand(opts), newPoliciesShowCommand(opts),
		newPoliciesEnableCommand(opts), newPoliciesRoutesCommand(opts), newPoliciesApproveCommand(opts), newPoliciesRestoreCommand(opts),
		policyVerb(opts, "disable", "Stop a policy from queuing jobs, evicting and purging; running copies finish", ""),
		policyVerb(opts, "retry", "Retry the steps of a policy that failed or were cancelled; restored content stays", ""),
		policyVerb(opts, "forget", "Stop tracking evicted content without an intact copy, and blocked content that the source dropped",
			"Stop tracking the lost content of policy %s?"),
		policyVerb(opts, "remove", "Remove a policy; copies stay, and what it has in the trash waits for your decision",
			"Remove policy %s? Its copies will no longer be maintained."))
	return cmd
}

// policyCommand is a command about the policy of its argument. flags are those of its example.
func policyCommand(o *cli.Options, verb, short, flags string, run func(ctx context.Context, c *cli.Client, name string) error) *cobra.Command {
	return &cobra.Command{Use: verb + " NAME", Short: short,
		Example:           fmt.Sprintf("  signalbox policies %[1]s finished%[2]s\n  signalbox policies %[1]s finished%[2]s --json", verb, flags),
		ValidArgsFunction: cli.CompleteEach(o.CompleteFrom(PoliciesPath, func(r cli.Completable) (string, string) { return r.Name, "" })),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return cli.Usagef("NAME: is empty")
			}
			c := o.Client()
			names := args
			if verb != "create" && (strings.Contains(args[0], "/") || args[0] == ".") {
				var err error
				if names, err = policiesOfFolder(cmd.Context(), o, args[0], verb); err != nil {
					return err
				}
			}
			for _, name := range names {
				if err := run(cmd.Context(), c, name); err != nil {
					return err
				}
			}
			return nil
		}}
}

// policiesOfFolder names the policies that back up [MACHINE:]DIRECTORY, one for each destination.
func policiesOfFolder(ctx context.Context, o *cli.Options, typed, verb string) (names []string, err error) {
	d, err := (&ThisMachine{o: o}).Directory("NAME", typed)
	if err != nil {
		return nil, err
	}
	c := o.Client()
	rows, err := ListFolders(ctx, c, false)
	if err != nil {
		return nil, err
	}
	for _, f := range cli.Values(rows) {
		if f.From == shape.Directory(d) {
			names = append(names, f.Policy)
		}
	}
	switch {
	case len(names) == 0:
		return nil, cli.NotFound("there is no policy %q, and no backup of %s", typed, d)
	case verb == "restore": // it takes the best copy at any destination
		return names[:1], nil
	case verb == "approve": // an approval at any destination that holds the change reaches the others
		i := max(0, slices.IndexFunc(names, func(name string) bool {
			_, err := HeldContent(ctx, c, name, nil)
			return err == nil
		}))
		return names[i : i+1], nil
	}
	return names, nil
}

// policyVerb is a command that sends its verb, after the question if there is one.
func policyVerb(o *cli.Options, verb, short, question string) *cobra.Command {
	confirm, flags := cli.Confirmation{Yes: question == ""}, ""
	if question != "" {
		flags = " --yes"
	}
	cmd := policyCommand(o, verb, short, flags, func(ctx context.Context, c *cli.Client, name string) error {
		var p cli.Record[shape.ArchivePolicy]
		if err := c.Get(ctx, PolicyPath(name), nil, &p); err != nil {
			return err
		}
		if verb == "forget" {
			if err := nameLostContent(ctx, o, c, p.V.ID); err != nil {
				return err
			}
		}
		if err := confirm.Ask(o, strings.Replace(question, "%s", p.V.Name, 1)); err != nil {
			return err
		}
		if verb != "remove" {
			return changePolicy(ctx, o, c, p.V.ID, verb, shape.NoFields{})
		}
		if err := c.Do(ctx, http.MethodDelete, PolicyPath(p.V.ID), nil, nil, nil); err != nil {
			return err
		}
		return o.Print(cli.Doc("removed", p), o.Out.Line("policy %s is removed", p.V.Name))
	})
	if question != "" {
		confirm.Add(cmd)
	}
	return cmd
}

func nameLostContent(ctx context.Context, o *cli.Options, c *cli.Client, id string) error {
	plan, _, err := cli.List[shape.PolicyDecision](ctx, c, PolicyPath(id, "plan"), bind.Values(shape.PolicyPlanQuery{}), math.MaxInt)
	for _, d := range cli.Values(plan) {
		if d.Lost && d.Content == "" {
			o.Out.Say("this ends the alert about %s: %s", cli.OneLine(d.Name), cli.OneLine(d.Why))
		} else if d.Lost {
			o.Out.Say("the policy stops tracking %q; the server still checks any evicted files that are left", d.Name)
		}
	}
	return err
}

func changePolicy(ctx context.Context, o *cli.Options, c *cli.Client, id, verb string, body any) error {
	var p cli.Record[shape.ArchivePolicy]
	if err := c.Post(ctx, PolicyPath(id, verb), body, &p); err != nil {
		return err
	}
	return o.Print(cli.Doc("policy", p), o.Out.Line("policy %s is %s", p.V.Name, policyState(&p.V)))
}

func policyState(p *shape.ArchivePolicy) string {
	switch {
	case !p.Enabled:
		return "disabled"
	case p.Paused:
		return "enabled, and its batch paused"
	}
	return "enabled"
}

func newPoliciesWriteCommand(opts *cli.Options, create bool) *cobra.Command {
	w := &policyWrite{Options: opts}
	cmd := policyCommand(opts, "update", "Change a policy; one that is enabled stays so", " --copies 3", w.update)
	if create {
		cmd = policyCommand(opts, "create", "Create a policy and the routes that it needs, and show its dry run",
			" --from seedbox --path media/finished --copies 2 --on attic", w.create)
	}
	w.flags.add(cmd, opts)
	cmd.Flags().BoolVar(&w.noRoutes, "no-routes", false, "do not create the routes that the policy lacks")
	cmd.Flags().BoolVar(&w.enable, "enable", false, "after the dry run, ask whether to enable the policy")
	w.confirm.Add(cmd)
	if create {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
		_ = cmd.MarkFlagRequired("from")
		cmd.Flag("from").Usage += " (required)"
		opts.AddIfMissing(cmd, func(args []string) cli.Target { return policyTarget(opts, args[0], w.enable) })
	}
	return cmd
}

func newPoliciesListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List policies",
		Example: "  signalbox policies list\n  signalbox policies list --json",
		RunE: cli.RunList(opts, cli.Listing[shape.ArchivePolicy]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.ArchivePolicy], error) {
				c := opts.Client()
				if err := c.Err(); err != nil {
					return nil, err
				}
				opts.SayIfReplaced()
				return cli.FetchAll[shape.ArchivePolicy](cmd.Context(), c, PoliciesPath, nil)
			},
			Header: []string{"NAME", "IS", "BLOCKED", "BATCH", "RULE"},
			Row: func(p shape.ArchivePolicy) []string {
				return []string{p.Name, policyState(&p), cli.Itoa(p.Unmet), cli.ShortID(p.ID), p.Text}
			},
		}),
	}
}

func newPoliciesShowCommand(opts *cli.Options) *cobra.Command {
	var (
		f       cli.Filters
		verdict string
		rescan  bool
	)
	cmd := policyCommand(opts, "show", "Show what a policy does, or would do, with each piece of content, and why", " --rescan",
		func(ctx context.Context, c *cli.Client, name string) error {
			if err := f.CheckLimit(); err != nil {
				return err
			}
			query := shape.PolicyPlanQuery{Verdict: shape.VerdictValues(verdict)[0], Cursor: shape.IndexCursor(f.Cursor), Limit: int64(f.Limit)}
			_, err := policyPlan(ctx, opts, c, name, rescan, query, true)
			return err
		})
	cmd.Flags().Var(&cli.OneOf{Into: &verdict, Words: shape.VerdictLabels(shape.PolicyVerdicts())},
		"verdict", "only blocked, due, waiting or done")
	cmd.Flags().BoolVar(&rescan, "rescan", false, "rescan the daemons' content and run the backups first")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier list")
	return cmd
}

// dryRunPatience is how long the server may wait for daemons.
const dryRunPatience = 3 * time.Minute

// policyPlan reads a page of a policy's plan, after the daemons were asked if fresh, and prints it if that is wanted.
func policyPlan(ctx context.Context, o *cli.Options, c *cli.Client, name string, fresh bool, query shape.PolicyPlanQuery,
	shown bool) (*shape.PolicyPlan, error) {
	var plan cli.Record[shape.PolicyPlan]
	method, path := http.MethodGet, PolicyPath(name, "plan")
	if fresh {
		c, method, path = Patiently(c), http.MethodPost, PolicyPath(name, "dry-run")
	}
	if err := c.Do(ctx, method, path, bind.Values(query), nil, &plan); err != nil || !shown {
		return &plan.V, err
	}
	return &plan.V, o.Print(cli.Doc("plan", plan), func() error { return showPolicyPlan(o, &plan.V) })
}

func showPolicyPlan(o *cli.Options, v *shape.PolicyPlan) error {
	p := &v.Policy
	var counts []string
	for _, verdict := range shape.PolicyVerdicts() {
		counts = append(counts, fmt.Sprintf("%d %s", v.Counts[verdict], shape.VerdictLabel(verdict)))
	}
	facts := [][2]string{{"policy", p.Name}, {"is", policyState(p)}, {"rule", p.Text}, {"hours", p.Rule.Hours},
		{"content", strings.Join(counts, ", ")}}
	if p.Rule.Ignore != nil {
		facts = append(facts, [2]string{"ignores", folder.ShowPattern(strings.Join(*p.Rule.Ignore, "  "))})
	}
	for _, w := range v.Work {
		facts = append(facts, [2]string{"to " + w.Operation,
			fmt.Sprintf("%s, %s, at %s", human.Count(uint64(w.Items), "resource"), SizeText(w.Bytes),
				strings.TrimSuffix(w.Daemon+":"+cli.Text(w.Root), ":"))})
	}
	if err := o.Out.Facts(facts...); err != nil {
		return err
	}
	var rows [][]string
	for _, d := range v.Items {
		step, why := "-", d.Why
		switch s := d.Step; {
		case s == nil:
		case s.Operation == "adopt" || s.Operation == "evict":
			step = s.Operation + " at " + s.Source.Name
		default:
			step = s.Operation + " " + s.Source.Name + " → " + s.Target.Name
		}
		if d.RetryAt != nil && d.Verdict == "unmet" {
			why += "; next try " + o.Out.Relative(d.RetryAt)
		}
		rows = append(rows, []string{shape.Qualified(truncate.FitRunes(d.Name, 50), d.Qualifier), SizeText(d.Bytes),
			cli.Dash(strings.Join(d.At, ", ")), d.Label(), step, why})
	}
	if err := o.Out.Section([]string{"NAME", "SIZE", "AT", "VERDICT", "NEXT STEP", "WHY"}, rows); err != nil {
		return err
	}
	for _, note := range v.Notes {
		o.Out.Text("note: %s", cli.OneLine(note))
	}
	if v.NextCursor != nil {
		o.Out.Say("there is more: `signalbox policies show %s --cursor %s`", p.Name, *v.NextCursor)
	}
	return nil
}

// jobPolicyText names the policy of a job and its maker; empty for nil.
func jobPolicyText(p *shape.JobPolicy) string {
	if p == nil {
		return ""
	}
	if p.CreatedByName == nil {
		return p.Name + ", created by " + p.CreatedBy
	}
	creator := p.Creator()
	return p.Name + ", created by " + cli.PrincipalText(p.CreatedBy, &creator)
}

// FoldersPath is where the API has the backups of directories.
const FoldersPath = "/archive/folders"

// ListFolders reads the backups of directories, after they have run if rescan is set.
func ListFolders(ctx context.Context, c *cli.Client, rescan bool) (rows []cli.Record[shape.Folder], err error) {
	if rescan {
		err = c.Post(ctx, FoldersPath+"/check", shape.FolderCheck{}, &rows)
	} else {
		err = c.Get(ctx, FoldersPath, nil, &rows)
	}
	return rows, err
}
