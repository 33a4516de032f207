package archive

import (
	"context"
	"fmt"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// confirmChange shows the dry run of a rule that is not saved yet, and asks.
func confirmChange(ctx context.Context, o *cli.Options, c *cli.Client, p *shape.ArchivePolicy, confirm *cli.Confirmation) (*shape.PolicyPlan, error) {
	var plan shape.PolicyPlan
	err := patiently(c).Post(ctx, policyPath(p.ID, "preview"), shape.ArchivePolicyChange{Rule: p.Rule}, &plan)
	if err != nil {
		return nil, err
	}
	if !o.JSON {
		plan.Policy.Enabled = p.Enabled // as it still is
		if err := showPolicyPlan(o, &plan); err != nil {
			return nil, err
		}
	}
	return &plan, confirm.Ask(o, enableQuestion(o, &plan, "Save the change and enable it"))
}

// enableAsAgreed asks again only if the saved rule evicts more than its preview showed, which can lack comparisons.
func enableAsAgreed(ctx context.Context, o *cli.Options, c *cli.Client, p *shape.ArchivePolicy, agreed *shape.PolicyPlan, confirm *cli.Confirmation) error {
	if p.Rule.GiveUp == nil {
		return enableSaved(ctx, o, c, p)
	}
	plan, err := policyPlan(ctx, o, c, p.ID, true, shape.PolicyPlanQuery{}, false)
	if err != nil {
		sayDisabled(o, p)
		return err
	}
	if evictions(plan) <= evictions(agreed) {
		return enableSaved(ctx, o, c, p)
	}
	o.Out.Say("warning: the change is saved, but it would evict more than was shown, so the policy stays disabled unless you confirm again")
	return reviewSavedPolicy(ctx, o, c, p, true, confirm)
}

func enableSaved(ctx context.Context, o *cli.Options, c *cli.Client, p *shape.ArchivePolicy) error {
	err := enablePolicy(ctx, o, c, p)
	if err != nil {
		sayDisabled(o, p)
	}
	return err
}

func evictions(plan *shape.PolicyPlan) (n int) {
	for _, w := range plan.Work {
		if w.Operation == "evict" {
			n += w.Items
		}
	}
	return n
}

// enableQuestion prints the plan's problems, to which the question refers.
func enableQuestion(o *cli.Options, plan *shape.PolicyPlan, verb string) string {
	o.Warn(plan.Problems)
	if len(plan.Problems) > 0 {
		verb += " anyway"
	}
	return fmt.Sprintf("From now on, and without asking again: %s. %s?", plan.Policy.Text, verb)
}
