package archive

import (
	"context"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newPoliciesEnableCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := policyCommand(opts, "enable", "Show a fresh dry run, then let the policy queue jobs automatically", " --yes",
		func(ctx context.Context, c *cli.Client, name string) error {
			plan, err := policyPlan(ctx, opts, c, name, true, shape.PolicyPlanQuery{}, !opts.JSON)
			if err != nil {
				return err
			}
			if err := confirmPlan(opts, plan, &confirm); err != nil {
				return err
			}
			return enablePolicy(ctx, opts, c, &plan.Policy)
		})
	confirm.Add(cmd)
	return cmd
}

func confirmPlan(o *cli.Options, plan *shape.PolicyPlan, confirm *cli.Confirmation) error {
	err := confirm.Ask(o, enableQuestion(o, plan, "Enable it"))
	if err != nil {
		sayIfDisabled(o, &plan.Policy)
	}
	return err
}

func enablePolicy(ctx context.Context, o *cli.Options, c *cli.Client, p *shape.ArchivePolicy) error {
	return changePolicy(ctx, o, c, p.ID, "enable", shape.PolicyRevision{Revision: p.Revision})
}

func sayIfDisabled(o *cli.Options, p *shape.ArchivePolicy) {
	if !p.Enabled {
		o.Out.Say("nothing happens until `signalbox policies enable %s`", p.Name)
	}
}
