package archive

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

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
			for _, h := range held {
				if err := showHeldRefresh(ctx, opts, c, h); err != nil {
					return err
				}
				body.Previews = append(body.Previews, shape.UUID(h.PreviewID))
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

// hold is a held refresh with the names of its content, which are several for the hold of a root.
type hold struct {
	shape.HeldRefresh
	names    []string
	isChosen bool
}

// heldContent lists the held refreshes of a policy: all of them, or those that only names.
func heldContent(ctx context.Context, c *cli.Client, policy string, only []string) (held []*hold, err error) {
	unmet, _, err := cli.List[shape.PolicyDecision](ctx, c, policyPath(policy, "plan"),
		bind.Values(shape.PolicyPlanQuery{Verdict: "unmet"}), math.MaxInt)
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	byID := map[string]*hold{}
	for _, d := range cli.Values(unmet) {
		for _, refresh := range d.Held {
			h := byID[refresh.PreviewID]
			if h == nil {
				h = &hold{HeldRefresh: refresh}
				byID[h.PreviewID], held = h, append(held, h)
			}
			known[d.Name], known[h.PreviewID] = true, true
			h.names = append(h.names, shape.Qualified(d.Name, d.Qualifier))
			h.isChosen = h.isChosen || len(only) == 0 || slices.Contains(only, d.Name) || slices.Contains(only, h.PreviewID)
		}
	}
	held = slices.DeleteFunc(held, func(h *hold) bool { return !h.isChosen })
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

func showHeldRefresh(ctx context.Context, o *cli.Options, c *cli.Client, h *hold) error {
	if o.JSON {
		return nil
	}
	facts := [][2]string{{"content", strings.Join(h.names, ", ")}, {"copy at", h.Target}, {"held because", h.Why}}
	if h.Root != "" {
		defer o.Out.Text("")
		return o.Out.Facts(facts...)
	}
	var v shape.Preview
	if err := c.Get(ctx, cli.APIPath("job-previews", h.PreviewID), nil, &v); err != nil {
		return err
	}
	facts = append(facts, [2]string{"preview", h.PreviewID})
	if err := o.Out.Facts(append(facts, refreshFacts(v.Summary.Refresh, v.Summary.LeftOut)...)...); err != nil {
		return err
	}
	o.Out.Text("")
	return showChanges(ctx, o, c, &v)
}
