package commands

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

const policiesPath = "/archive/policies"

func policyPath(name string, more ...string) string {
	return apiPath(append([]string{"archive", "policies", name}, more...)...)
}

func newPoliciesCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "policies",
		Short: "Copy content and evict sources automatically",
		Long: `Copy content and evict sources automatically.

A new or changed policy is disabled, and its dry run shows what it would do and why. Once enabled, it queues jobs automatically.
Its items are a batch with the policy's id, so batches pause, order and items work on them.`,
		Example: `  signalbox policies create finished --from seedbox --path media/finished --copies 2 --on attic --evict-after 30d --evict-ratio 2
  signalbox policies enable finished
  signalbox policies show finished --verdict unmet`,
	}
	cmd.AddCommand(newPoliciesWriteCommand(opts, true), newPoliciesWriteCommand(opts, false), newPoliciesListCommand(opts), newPoliciesShowCommand(opts),
		newPoliciesEnableCommand(opts), newPoliciesRoutesCommand(opts), newPoliciesApproveCommand(opts),
		opts.policyVerb("disable", "Stop a policy from queuing jobs, evicting and purging; running copies finish", ""),
		opts.policyVerb("retry", "Retry the steps of a policy that failed, or that a user cancelled or undid", ""),
		opts.policyVerb("forget", "Stop tracking evicted content without an intact copy, and unmet content that the source dropped",
			"Stop tracking the lost content of policy %s?"),
		opts.policyVerb("remove", "Remove a policy; copies stay, and what it has in the trash waits for your decision", "Remove policy %s? Its copies will no longer be maintained."))
	return cmd
}

// policyCommand is a command about the policy of its argument. flags are those of its example.
func (o *options) policyCommand(verb, short, flags string, run func(ctx context.Context, c *client, name string) error) *cobra.Command {
	return &cobra.Command{Use: verb + " NAME", Short: short, Args: cobra.ExactArgs(1),
		Example:           fmt.Sprintf("  signalbox policies %[1]s finished%[2]s\n  signalbox policies %[1]s finished%[2]s --json", verb, flags),
		ValidArgsFunction: completeEach(o.completeFrom(policiesPath, func(r record[completable]) (string, string) { return r.V.Name, "" })),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return usagef("NAME: is empty")
			}
			c := o.newClient()
			if err := c.Err(); err != nil {
				return err
			}
			return run(cmd.Context(), c, args[0])
		}}
}

// policyVerb is a command that sends its verb, after the question if there is one.
func (o *options) policyVerb(verb, short, question string) *cobra.Command {
	confirm, flags := confirmation{yes: question == ""}, ""
	if question != "" {
		flags = " --yes"
	}
	cmd := o.policyCommand(verb, short, flags, func(ctx context.Context, c *client, name string) error {
		var p record[shape.ArchivePolicy]
		if err := c.get(ctx, policyPath(name), nil, &p); err != nil {
			return err
		}
		if err := confirm.ask(o, strings.Replace(question, "%s", p.V.Name, 1)); err != nil {
			return err
		}
		if verb != "remove" {
			return o.changePolicy(ctx, c, p.V.ID, verb, shape.NoFields{})
		}
		if err := c.do(ctx, http.MethodDelete, policyPath(p.V.ID), nil, nil, nil); err != nil {
			return err
		}
		return o.print(newDoc("removed", p), o.out.line("policy %s is removed", p.V.Name))
	})
	if question != "" {
		confirm.add(cmd)
	}
	return cmd
}

func (o *options) changePolicy(ctx context.Context, c *client, id, verb string, body any) error {
	var p record[shape.ArchivePolicy]
	if err := c.post(ctx, policyPath(id, verb), body, &p); err != nil {
		return err
	}
	return o.print(newDoc("policy", p), o.out.line("policy %s is %s", p.V.Name, archiveTerm(policyState(&p.V))))
}

func policyState(p *shape.ArchivePolicy) string {
	switch {
	case !p.Enabled:
		return "a dry run"
	case p.Paused:
		return "enabled, and its batch paused"
	}
	return "enabled"
}

func newPoliciesWriteCommand(opts *options, create bool) *cobra.Command {
	var (
		flags            policyFlags
		noRoutes, enable bool
		confirm          confirmation
	)
	verb, short, example := "update", "Change a policy and show its dry run; it must be enabled again", " --copies 3"
	if create {
		verb, short, example = "create", "Create a policy and the routes that it needs, and show its dry run", " --from seedbox --path media/finished --copies 2 --on attic"
	}
	cmd := opts.policyCommand(verb, short, example, func(ctx context.Context, c *client, name string) error {
		if enable && !confirm.yes && !opts.stdio.InIsTerminal {
			return usagef("--enable: without a terminal, confirm with --yes")
		}
		var p shape.ArchivePolicy
		if !create {
			if err := c.get(ctx, policyPath(name), nil, &p); err != nil {
				return err
			}
		}
		if err := flags.apply(ctx, c, &p.Rule); err != nil {
			return err
		}
		method, path, body := http.MethodPut, policyPath(p.ID), any(shape.ArchivePolicyChange{Rule: p.Rule})
		if create {
			method, path, body = http.MethodPost, policiesPath, shape.NewArchivePolicy{Name: name, Rule: p.Rule}
		}
		if err := c.do(ctx, method, path, nil, body, &p); err != nil {
			return err
		}
		if !noRoutes {
			if err := opts.routePolicy(ctx, c, p.ID); err != nil {
				return err
			}
		}
		if enable {
			return opts.enablePolicy(ctx, c, p.Name, &confirm)
		}
		if _, err := opts.policyPlan(ctx, c, p.ID, true, shape.PolicyPlanQuery{}, true); err != nil {
			return err
		}
		opts.out.say("nothing happens until `signalbox policies enable %s`", p.Name)
		return nil
	})
	flags.add(cmd, opts)
	cmd.Flags().BoolVar(&noRoutes, "no-routes", false, "do not create the routes that the policy lacks")
	cmd.Flags().BoolVar(&enable, "enable", false, "after the dry run, ask whether to enable the policy")
	confirm.add(cmd)
	if create {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
		_ = cmd.MarkFlagRequired("from")
		cmd.Flag("from").Usage += " (required)"
	}
	return cmd
}

func newPoliciesListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List policies",
		Example: "  signalbox policies list\n  signalbox policies list --json",
		RunE: runList(opts, listing[shape.ArchivePolicy]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.ArchivePolicy], error) {
				c := opts.newClient()
				if err := c.Err(); err != nil {
					return nil, err
				}
				opts.sayIfReplaced()
				return fetchAll[shape.ArchivePolicy](cmd.Context(), c, policiesPath, nil)
			},
			header: []string{"NAME", "IS", "UNMET", "BATCH", "RULE"},
			row: func(p shape.ArchivePolicy) []string {
				return []string{p.Name, opts.archiveLabel(policyState(&p)), itoa(p.Unmet), shortID(p.ID), p.Text}
			},
		}),
	}
}

func newPoliciesShowCommand(opts *options) *cobra.Command {
	var (
		f       filters
		verdict string
		refresh bool
	)
	cmd := opts.policyCommand("show", "Show what a policy does, or would do, with each piece of content, and why", " --refresh",
		func(ctx context.Context, c *client, name string) error {
			if err := f.checkLimit(); err != nil {
				return err
			}
			query := shape.PolicyPlanQuery{Verdict: verdict, Cursor: shape.IndexCursor(f.cursor), Limit: int64(f.limit)}
			_, err := opts.policyPlan(ctx, c, name, refresh, query, true)
			return err
		})
	cmd.Flags().Var(&oneOf{into: &verdict, words: []string{"unmet", "due", "waiting", "met"}}, "verdict", "only unmet, due, waiting or met")
	cmd.Flags().BoolVar(&refresh, "refresh", false, "refresh the inventories first")
	f.addLimit(cmd)
	f.addCursor(cmd, "continue from this cursor of an earlier list")
	return cmd
}

func newPoliciesEnableCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := opts.policyCommand("enable", "Show a fresh dry run, then let the policy queue jobs automatically", " --yes", func(ctx context.Context, c *client, name string) error {
		return opts.enablePolicy(ctx, c, name, &confirm)
	})
	confirm.add(cmd)
	return cmd
}

func (o *options) enablePolicy(ctx context.Context, c *client, name string, confirm *confirmation) error {
	plan, err := o.policyPlan(ctx, c, name, true, shape.PolicyPlanQuery{}, !o.json)
	if err != nil {
		return err
	}
	if err := confirm.ask(o, fmt.Sprintf("From now on, and without asking again: %s?", plan.Policy.Text)); err != nil {
		if !plan.Policy.Enabled {
			o.out.say("nothing happens until `signalbox policies enable %s`", plan.Policy.Name)
		}
		return err
	}
	return o.changePolicy(ctx, c, plan.Policy.ID, "enable", shape.PolicyRevision{Revision: plan.Policy.Revision})
}

// dryRunPatience is how long the server may wait for daemons.
const dryRunPatience = 3 * time.Minute

// policyPlan reads a page of a policy's plan, after the daemons were asked if fresh, and prints it if that is wanted.
func (o *options) policyPlan(ctx context.Context, c *client, name string, fresh bool, query shape.PolicyPlanQuery,
	shown bool) (*shape.PolicyPlan, error) {
	var plan record[shape.PolicyPlan]
	patient, method, path := *c, http.MethodGet, policyPath(name, "plan")
	if fresh {
		patient.timeout, method, path = c.timeout+dryRunPatience, http.MethodPost, policyPath(name, "dry-run")
	}
	if err := patient.do(ctx, method, path, bind.Values(query), nil, &plan); err != nil || !shown {
		return &plan.V, err
	}
	return &plan.V, o.print(newDoc("plan", plan), func() error { return o.showPolicyPlan(&plan.V) })
}

func (o *options) showPolicyPlan(v *shape.PolicyPlan) error {
	p := &v.Policy
	facts := [][2]string{{"policy", p.Name}, {"is", o.archiveLabel(policyState(p))}, {"rule", p.Text}, {"hours", p.Rule.Hours},
		{"content", fmt.Sprintf("%d unmet, %d due, %d waiting, %d met", v.Counts["unmet"], v.Counts["due"], v.Counts["waiting"], v.Counts["met"])}}
	for _, w := range v.Work {
		facts = append(facts, [2]string{"to " + w.Operation,
			fmt.Sprintf("%s, %s, at %s", human.Count(uint64(w.Items), "resource"), sizeText(w.Bytes),
				strings.TrimSuffix(w.Daemon+":"+text(w.Root), ":"))})
	}
	if err := o.out.facts(facts...); err != nil {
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
			why += "; next try " + o.out.relative(d.RetryAt)
		}
		rows = append(rows, []string{shape.Qualified(truncate.FitRunes(d.Name, 50), d.Qualifier), sizeText(d.Bytes), dash(strings.Join(d.At, ", ")), d.Verdict, step, why})
	}
	if len(rows) > 0 {
		o.out.text("")
		if err := o.out.table([]string{"NAME", "SIZE", "AT", "VERDICT", "NEXT STEP", "WHY"}, rows); err != nil {
			return err
		}
	}
	for _, d := range v.Items {
		for _, h := range d.Held {
			o.out.text("held: %s at %s; `signalbox jobs preview show %s` lists the changes", oneLine(d.Name), oneLine(h.Target), h.PreviewID)
		}
	}
	for _, note := range v.Notes {
		o.out.text("note: %s", oneLine(note))
	}
	if v.NextCursor != nil {
		o.out.say("there is more: `signalbox policies show %s --cursor %s`", p.Name, *v.NextCursor)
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
	return p.Name + ", created by " + principalText(p.CreatedBy, &creator)
}
