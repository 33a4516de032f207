package queues

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewRulesCommand builds `signalbox rules`.
func NewRulesCommand(opts *cli.Options) *cobra.Command {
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

func automationRules(ctx context.Context, o *cli.Options) (s *cli.Scope, rules []cli.Record[shape.AutomationRule], err error) {
	s = o.Scope(ctx)
	err = s.Get(ctx, s.Path("rules"), nil, &rules)
	return s, rules, err
}

// FindRule finds an automation rule by name or id.
func FindRule(ctx context.Context, o *cli.Options, arg string) (s *cli.Scope, r cli.Record[shape.AutomationRule], err error) {
	s, rules, err := automationRules(ctx, o)
	if err == nil {
		r, err = cli.Pick("automation rule", arg, rules, func(r shape.AutomationRule) (string, string) { return r.ID, r.Definition.Name })
	}
	return s, r, err
}

func warnOfRules(o *cli.Options, rules []cli.Record[shape.AutomationRule]) {
	for _, r := range rules {
		for _, w := range r.V.Warnings {
			o.Warn([]string{r.V.Definition.Name + ": " + w})
		}
	}
}

func newAutomationListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List automation rules",
		Example: "  signalbox rules list\n  signalbox rules list --json",
		RunE: cli.RunList(opts, cli.Listing[shape.AutomationRule]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.AutomationRule], error) {
				_, rules, err := automationRules(cmd.Context(), opts)
				warnOfRules(opts, rules)
				return cli.OnePage(rules, err)
			},
			Header: []string{"NAME", "STATE", "LAST HOUR", "LAST RUN", "RULE"},
			Row: func(r shape.AutomationRule) []string {
				return []string{r.Definition.Name, r.State, fmt.Sprintf("%d of %d", r.ActedLastHour, r.Definition.BudgetPerHour),
					opts.Out.When(r.LastRunAt), r.Sentence}
			},
		}),
	}
}

func newAutomationShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "show RULE",
		Short:   "Show an automation rule, its budget and its circuit breaker",
		Example: "  signalbox rules show smtp\n  signalbox rules show smtp --json",
		RunE: cli.RunOn(opts, FindRule, func(ctx context.Context, _ *cli.Scope, found cli.Record[shape.AutomationRule], _ []string) error {
			r, d := &found.V, &found.V.Definition
			opts.Warn(r.Warnings)
			return opts.Print(cli.Doc("rule", found), func() error {
				breaker := fmt.Sprintf("%d of %d runs in a row have failed or not helped", r.Strikes, d.StopAfter)
				if r.StoppedAt != nil {
					breaker = fmt.Sprintf("stopped it %s: %s", opts.Out.Relative(r.StoppedAt), cli.Text(r.StoppedReason))
				}
				err := opts.Out.Facts([2]string{"name", d.Name}, [2]string{"id", r.ID}, [2]string{"rule", r.Sentence}, [2]string{"state", r.State},
					[2]string{"budget", fmt.Sprintf("%d of %d used in the last hour", r.ActedLastHour, d.BudgetPerHour)},
					[2]string{"circuit breaker", breaker}, [2]string{"acts as", r.MadeByName}, [2]string{"last run", opts.Out.When(r.LastRunAt)})
				if err == nil && r.StoppedAt != nil {
					opts.Out.Text("\nSee what happened with `signalbox rules runs %[1]s`; then `signalbox rules reset %[1]s`.", cli.ShortID(r.ID))
				}
				return err
			})
		}),
	}
}

func newAutomationRunsCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	cmd := &cobra.Command{
		Use:     "runs [RULE]",
		Short:   "List what automation rules did and why, newest first",
		Example: "  signalbox rules runs\n  signalbox rules runs smtp --state failed --json",
		RunE: cli.RunList(opts, cli.Listing[shape.RuleRun]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, args []string) (*cli.Page[shape.RuleRun], error) {
				query := shape.RuleRunsQuery{State: f.State}
				if len(args) > 0 {
					_, r, err := FindRule(cmd.Context(), opts, args[0])
					if err != nil {
						return nil, err
					}
					query.RuleID = shape.UUID(r.V.ID)
				}
				s := opts.Scope(cmd.Context())
				return cli.FetchPages[shape.RuleRun](cmd.Context(), s, s.Path("rules", "runs"), bind.Values(query), &f)
			},
			Header: []string{"FIRED", "RULE", "STATE", "COMMAND", "BECAUSE", "OUTCOME"},
			Row: func(u shape.RuleRun) []string {
				return []string{opts.Out.When(&u.CreatedAt), u.RuleName, u.State, cli.Dash(cli.ShortID(cli.Text(u.CommandID))), truncate.FitRunes(u.Reason, 120),
					cli.Dash(truncate.FitRunes(u.Outcome, 160))}
			},
		}),
	}
	f.AddState(cmd, rule.States()...)
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

// newAutomationSwitchCommand sends the change; without one it posts to the route of the verb.
func newAutomationSwitchCommand(opts *cli.Options, verb, short, did string, change *shape.AutomationPatch) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " RULE",
		Short:   short,
		Example: fmt.Sprintf("  signalbox rules %[1]s smtp\n  signalbox rules %[1]s smtp --json", verb),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := FindRule(cmd.Context(), opts, args[0])
			switch {
			case err != nil:
				return err
			case change == nil:
				return saveAutomation(cmd.Context(), opts, s, http.MethodPost, s.Path("rules", r.V.ID, verb), nil, did)
			}
			return saveAutomation(cmd.Context(), opts, s, http.MethodPatch, s.Path("rules", r.V.ID), change, did)
		},
	}
}

func newAutomationDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:     "delete RULE",
		Short:   "Delete an automation rule; its runs stay listed",
		Example: "  signalbox rules delete smtp --yes",
		RunE: cli.RunOn(opts, FindRule, func(ctx context.Context, s *cli.Scope, r cli.Record[shape.AutomationRule], _ []string) error {
			name := cli.OneLine(r.V.Definition.Name)
			if err := confirm.Ask(opts, "Delete automation rule "+name+"?"); err != nil {
				return err
			}
			if err := s.Do(ctx, http.MethodDelete, s.Path("rules", r.V.ID), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("rule_id", r.V.ID).With("deleted", true), opts.Out.Line("automation rule %s deleted", name))
		}),
	}
	confirm.Add(cmd)
	return cmd
}
