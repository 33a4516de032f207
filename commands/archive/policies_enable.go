package archive

import (
	"context"
	"reflect"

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

// reviewSavedPolicy shows the dry run of a new rule. It asks to enable the policy if that is wanted, or a terminal has just interrupted it.
func reviewSavedPolicy(ctx context.Context, o *cli.Options, c *cli.Client, p *shape.ArchivePolicy, enable bool, confirm *cli.Confirmation) error {
	plan, err := policyPlan(ctx, o, c, p.ID, true, shape.PolicyPlanQuery{}, !enable || !o.JSON)
	if err != nil {
		sayDisabled(o, p)
		return err
	}
	offer := p.InterruptedAt != nil && o.Stdio.InIsTerminal && !o.JSON && !confirm.Yes
	if !enable && !offer {
		sayDisabled(o, p)
		return nil
	}
	switch err := confirmPlan(o, plan, confirm); {
	case err == nil:
		return enablePolicy(ctx, o, c, p)
	case enable:
		return cli.Exitf(cli.ExitFailed, "not confirmed: the policy is saved, and disabled")
	}
	return nil
}

func confirmPlan(o *cli.Options, plan *shape.PolicyPlan, confirm *cli.Confirmation) error {
	err := confirm.Ask(o, enableQuestion(o, plan, "Enable it"))
	if err != nil && !plan.Policy.Enabled {
		sayDisabled(o, &plan.Policy)
	}
	return err
}

func enablePolicy(ctx context.Context, o *cli.Options, c *cli.Client, p *shape.ArchivePolicy) error {
	return changePolicy(ctx, o, c, p.ID, "enable", shape.PolicyRevision{Revision: p.Revision})
}

func sayDisabled(o *cli.Options, p *shape.ArchivePolicy) {
	if p.InterruptedAt != nil {
		o.Out.Say("warning: the update has disabled the policy; to leave it off without an alert, run `signalbox policies disable %s`", p.Name)
	}
	o.Out.Say("nothing happens until `signalbox policies enable %s`", p.Name)
}

// mayRemoveMore reports whether enabling a changed rule could evict or expire what the policy so far would not.
func mayRemoveMore(was *shape.ArchivePolicy, now shape.PolicyRule) bool {
	if now.GiveUp != nil || now.KeepVersionsSeconds == 0 {
		return now.GiveUp != nil
	}
	old := was.Rule // with the changes that let no version expire sooner
	old.GiveUp, old.Ignore = nil, now.Ignore
	old.Hours, old.EverySeconds, old.MaxAwaySeconds = now.Hours, now.EverySeconds, now.MaxAwaySeconds
	if keepsLonger(old.KeepVersionsSeconds, now.KeepVersionsSeconds) && keepsLonger(old.KeepDeletedSeconds, now.KeepDeletedSeconds) {
		old.KeepVersionsSeconds, old.KeepDeletedSeconds = now.KeepVersionsSeconds, now.KeepDeletedSeconds
	}
	return !was.Enabled || !reflect.DeepEqual(old, now)
}

// keepsLonger also holds for equal times; 0 is forever.
func keepsLonger(was, now int64) bool { return now == 0 || was != 0 && now >= was }
