package commands

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newAutomationCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rules",
		Short: "Manage automation rules that retry tasks, grow pools, restart workers and notify",
		Long: `Automation rules act when a task fails, a queue has a backlog or an agent is offline. Each has a budget per hour and a circuit
breaker, and acts with the permissions of whoever saved it last. For notifications only, see ` + "`signalbox notifications rules`.",
		Example: `  signalbox rules create smtp --trigger task_failed --task 'mail.*' --exception 'SMTP*' --action retry --dry-run
  signalbox rules list
  signalbox rules runs`,
	}
	cmd.AddCommand(newAutomationCreateCommand(opts), newAutomationUpdateCommand(opts), newAutomationListCommand(opts),
		newAutomationShowCommand(opts), newAutomationRunsCommand(opts), newAutomationDryRunCommand(opts),
		newAutomationSwitchCommand(opts, "enable", "Enable an automation rule", "enabled", shape.EnableAutomation(true)),
		newAutomationSwitchCommand(opts, "disable", "Disable an automation rule and skip its waiting runs", "disabled",
			shape.EnableAutomation(false)),
		newAutomationSwitchCommand(opts, "reset", "Reset the circuit breaker of a stopped rule", "reset", nil),
		newAutomationDeleteCommand(opts), newAutomationImportCommand(opts), newAutomationExportCommand(opts))
	return cmd
}

func (o *options) automationRules(ctx context.Context) (s *scope, rules []record[shape.AutomationRule], err error) {
	s = o.newScope(ctx)
	err = s.get(ctx, s.path("rules"), nil, &rules)
	return s, rules, err
}

func (o *options) automationRule(ctx context.Context, arg string) (s *scope, r record[shape.AutomationRule], err error) {
	s, rules, err := o.automationRules(ctx)
	if err == nil {
		r, err = pick("automation rule", arg, rules, func(r shape.AutomationRule) (string, string) { return r.ID, r.Definition.Name })
	}
	return s, r, err
}

func (o *options) warnOfRules(rules []record[shape.AutomationRule]) {
	for _, r := range rules {
		for _, w := range r.V.Warnings {
			o.warn([]string{r.V.Definition.Name + ": " + w})
		}
	}
}

func newAutomationListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List automation rules",
		Example: "  signalbox rules list\n  signalbox rules list --json",
		RunE: runList(opts, listing[shape.AutomationRule]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.AutomationRule], error) {
				_, rules, err := opts.automationRules(cmd.Context())
				opts.warnOfRules(rules)
				return onePage(rules, err)
			},
			header: []string{"NAME", "STATE", "LAST HOUR", "LAST RUN", "RULE"},
			row: func(r shape.AutomationRule) []string {
				return []string{r.Definition.Name, r.State, fmt.Sprintf("%d of %d", r.ActedLastHour, r.Definition.BudgetPerHour),
					opts.out.when(r.LastRunAt), r.Sentence}
			},
		}),
	}
}

func newAutomationShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:     "show RULE",
		Short:   "Show an automation rule, its budget and its circuit breaker",
		Example: "  signalbox rules show smtp\n  signalbox rules show smtp --json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, found, err := opts.automationRule(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			r, d := &found.V, &found.V.Definition
			opts.warn(r.Warnings)
			return opts.print(newDoc("rule", found), func() error {
				breaker := fmt.Sprintf("%d of %d runs in a row have failed or not helped", r.Strikes, d.StopAfter)
				if r.StoppedAt != nil {
					breaker = fmt.Sprintf("stopped it %s: %s", opts.out.relative(r.StoppedAt), text(r.StoppedReason))
				}
				err = opts.out.facts([2]string{"name", d.Name}, [2]string{"id", r.ID}, [2]string{"rule", r.Sentence}, [2]string{"state", r.State},
					[2]string{"budget", fmt.Sprintf("%d of %d used in the last hour", r.ActedLastHour, d.BudgetPerHour)},
					[2]string{"circuit breaker", breaker}, [2]string{"acts as", r.MadeByName}, [2]string{"last run", opts.out.when(r.LastRunAt)})
				if err == nil && r.StoppedAt != nil {
					opts.out.text("\nSee what happened with `signalbox rules runs %[1]s`; then `signalbox rules reset %[1]s`.", shortID(r.ID))
				}
				return err
			})
		},
	}
}

func newAutomationRunsCommand(opts *options) *cobra.Command {
	var f filters
	cmd := &cobra.Command{
		Use:     "runs [RULE]",
		Short:   "List what automation rules did and why, newest first",
		Example: "  signalbox rules runs\n  signalbox rules runs smtp --state failed --json",
		Args:    cobra.MaximumNArgs(1),
		RunE: runList(opts, listing[shape.RuleRun]{
			filters: &f,
			fetch: func(cmd *cobra.Command, args []string) (*page[shape.RuleRun], error) {
				query := shape.RuleRunsQuery{State: f.state}
				if len(args) > 0 {
					_, r, err := opts.automationRule(cmd.Context(), args[0])
					if err != nil {
						return nil, err
					}
					query.RuleID = shape.UUID(r.V.ID)
				}
				s := opts.newScope(cmd.Context())
				return fetchPages[shape.RuleRun](cmd.Context(), s, s.path("rules", "runs"), bind.Values(query), &f)
			},
			header: []string{"FIRED", "RULE", "STATE", "COMMAND", "BECAUSE", "OUTCOME"},
			row: func(u shape.RuleRun) []string {
				return []string{opts.out.when(&u.CreatedAt), u.RuleName, u.State, dash(shortID(text(u.CommandID))), truncate.FitRunes(u.Reason, 120),
					dash(truncate.FitRunes(u.Outcome, 160))}
			},
		}),
	}
	f.addState(cmd, rule.States()...)
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

// newAutomationSwitchCommand sends the change; without one it posts to the route of the verb.
func newAutomationSwitchCommand(opts *options, verb, short, did string, change *shape.AutomationPatch) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " RULE",
		Short:   short,
		Example: fmt.Sprintf("  signalbox rules %[1]s smtp\n  signalbox rules %[1]s smtp --json", verb),
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := opts.automationRule(cmd.Context(), args[0])
			switch {
			case err != nil:
				return err
			case change == nil:
				return opts.saveAutomation(cmd.Context(), s, http.MethodPost, s.path("rules", r.V.ID, verb), nil, did)
			}
			return opts.saveAutomation(cmd.Context(), s, http.MethodPatch, s.path("rules", r.V.ID), change, did)
		},
	}
}

func newAutomationDeleteCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:     "delete RULE",
		Short:   "Delete an automation rule; its runs stay listed",
		Example: "  signalbox rules delete smtp --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := opts.automationRule(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			name := oneLine(r.V.Definition.Name)
			if err := confirm.ask(opts, "Delete automation rule "+name+"?"); err != nil {
				return err
			}
			if err := s.do(cmd.Context(), http.MethodDelete, s.path("rules", r.V.ID), nil, nil, nil); err != nil {
				return err
			}
			return opts.print(newDoc("rule_id", r.V.ID).with("deleted", true), opts.out.line("automation rule %s deleted", name))
		},
	}
	confirm.add(cmd)
	return cmd
}
