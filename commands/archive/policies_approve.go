package archive

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/human"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newPoliciesApproveCommand(opts *cli.Options) *cobra.Command {
	var (
		confirm cli.Confirmation
		only    []string
	)
	cmd := policyCommand(opts, "approve", "Show the held refreshes of a policy, then let them run", " --yes",
		func(ctx context.Context, c *cli.Client, name string) error {
			held, err := heldContent(ctx, c, name, only)
			if err != nil {
				return err
			}
			var body shape.RefreshApproval
			for _, d := range held {
				for _, h := range d.Held {
					if err := showHeldRefresh(ctx, opts, c, &d, h); err != nil {
						return err
					}
					body.Previews = append(body.Previews, shape.UUID(h.PreviewID))
				}
			}
			count := human.Plural(len(body.Previews), "refresh", "refreshes")
			if err := confirm.Ask(opts, fmt.Sprintf("Approve %s? Old versions go to the target's trash.", count)); err != nil {
				return err
			}
			if err := changePolicy(ctx, opts, c, name, "approve", body); err != nil || opts.JSON {
				return err
			}
			opts.Out.Text("%s approved", count)
			return nil
		})
	cmd.Flags().StringArrayVar(&only, "only", nil, "approve only the content of this name, or the preview with this id; repeatable")
	confirm.Add(cmd)
	return cmd
}

// heldContent lists the content of a policy with its held refreshes: all of them, or those that only names.
func heldContent(ctx context.Context, c *cli.Client, policy string, only []string) (held []shape.PolicyDecision, err error) {
	unmet, _, err := cli.List[shape.PolicyDecision](ctx, c, policyPath(policy, "plan"),
		bind.Values(shape.PolicyPlanQuery{Verdict: "unmet"}), math.MaxInt)
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	for _, d := range cli.Values(unmet) {
		d.Held = slices.DeleteFunc(d.Held, func(h shape.HeldRefresh) bool {
			known[d.Name], known[h.PreviewID] = true, true
			return len(only) > 0 && !slices.Contains(only, d.Name) && !slices.Contains(only, h.PreviewID)
		})
		if len(d.Held) > 0 {
			held = append(held, d)
		}
	}
	for _, name := range only {
		if !known[name] {
			return nil, cli.NotFound("--only: policy %s holds no refresh of %q", policy, name)
		}
	}
	if len(held) == 0 {
		return nil, cli.NotFound("policy %s holds no refresh", policy)
	}
	return held, nil
}

func showHeldRefresh(ctx context.Context, o *cli.Options, c *cli.Client, d *shape.PolicyDecision, h shape.HeldRefresh) error {
	if o.JSON {
		return nil
	}
	var v shape.Preview
	if err := c.Get(ctx, cli.APIPath("job-previews", h.PreviewID), nil, &v); err != nil {
		return err
	}
	facts := [][2]string{{"content", shape.Qualified(d.Name, d.Qualifier)}, {"copy at", h.Target}, {"held because", h.Why}, {"preview", h.PreviewID}}
	if err := o.Out.Facts(append(facts, refreshFacts(v.Summary.Refresh, v.Summary.LeftOut)...)...); err != nil {
		return err
	}
	o.Out.Text("")
	return showChanges(ctx, o, c, &v)
}
