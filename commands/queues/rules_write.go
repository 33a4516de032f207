package queues

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/agent/rule"
	"signalbox/appliance/trigger"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// definitionFlags are the fields of an automation rule, with a way to each flag's value.
type definitionFlags map[string]func() any

func flagOfRuleField(name string) string {
	if name == "channels" {
		return "channel"
	}
	return strings.ReplaceAll(name, "_", "-")
}

func addDefinitionFlags(cmd *cobra.Command, without ...string) definitionFlags {
	flags, fs := definitionFlags{}, cmd.Flags()
	for _, f := range rule.Fields() {
		name, help := flagOfRuleField(f.Name), f.Help
		if f.Default != nil {
			help += fmt.Sprintf(" (default for a new rule: %v)", f.Default)
		}
		switch {
		case f.Name == "is_enabled" || slices.Contains(without, f.Name):
		case f.Name == "trigger" || f.Name == "action":
			words, value := append(rule.Actions(""), rule.Notify), new(string)
			if f.Name == "trigger" {
				words = trigger.Names()
			}
			cli.OneOfVar(cmd, value, name, words, help)
			flags[f.Name] = valueAt(value)
		case f.Kind == rule.Number:
			flags[f.Name] = valueAt(fs.Int(name, 0, help))
		case f.Kind == rule.Flag:
			flags[f.Name] = valueAt(fs.Bool(name, false, help))
		case f.Kind == rule.List:
			list := fs.StringArray(name, nil, help+"; repeatable, '' for none")
			flags[f.Name] = func() any { return slices.DeleteFunc(*list, func(s string) bool { return s == "" }) }
		default:
			flags[f.Name] = valueAt(fs.String(name, "", help))
		}
	}
	return flags
}

func valueAt[T any](p *T) func() any { return func() any { return *p } }

// given are the fields whose flags were typed.
func (flags definitionFlags) given(cmd *cobra.Command) (body shape.AutomationPatch) {
	for name, value := range flags {
		if cmd.Flags().Changed(flagOfRuleField(name)) {
			body.Set(name, value())
		}
	}
	return body
}

func saveAutomation(ctx context.Context, o *cli.Options, s *cli.Scope, method, path string, body any, did string) error {
	var r cli.Record[shape.AutomationRule]
	if err := s.Do(ctx, method, path, nil, body, &r); err != nil {
		return err
	}
	o.Warn(r.V.Warnings)
	if r.V.State == "stopped" {
		o.Warn([]string{"its circuit breaker has stopped it: `signalbox rules reset " + cli.ShortID(r.V.ID) + "` lets it act again"})
	}
	return o.Print(cli.Doc("rule", r), o.Out.Line("automation rule %s %s\n%s", cli.OneLine(r.V.Definition.Name), did, cli.OneLine(r.V.Sentence)))
}

func newAutomationCreateCommand(opts *cli.Options) *cobra.Command {
	var dry, off bool
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create an automation rule",
		Long: `Create an automation rule. --trigger and --action are required:

  task_failed   retry, notify or restart_worker
  task_lost     notify or retry
  queue_deep    notify or grow_pool
  any other     notify (agent_offline, and the other triggers of notification rules)

The action notify is stored and exported as tell; both are accepted.`,
		Example: `  signalbox rules create smtp --trigger task_failed --task 'mail.*' --exception 'SMTP*' --action retry --times 3 --backoff 30s
  signalbox rules create backlog --trigger queue_deep --queue mail --depth 1000 --for 5m --action grow_pool --ceiling 16 --dry-run
  signalbox rules create away --trigger agent_offline --for 15m --action notify --channel ops`,
	}
	flags := addDefinitionFlags(cmd, "name")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show what it would have done in the last week")
	cmd.Flags().BoolVar(&off, "disabled", false, "create it disabled")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s := opts.Scope(cmd.Context())
		body := flags.given(cmd).AsNew()
		if body.Name, body.IsEnabled = args[0], bind.Set(new(!off)); dry {
			return dryRunAutomation(cmd.Context(), opts, s, body)
		}
		return saveAutomation(cmd.Context(), opts, s, http.MethodPost, s.Path("rules"), body, "created")
	}
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return automationTarget(opts, args[0]) })
	cmd.MarkFlagsMutuallyExclusive(cli.IfMissingFlag, "dry-run")
	return cmd
}

func newAutomationUpdateCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "update RULE",
		Short:   "Update an automation rule",
		Long:    "Update an automation rule; '' removes a condition. From then on it acts with your permissions.",
		Example: "  signalbox rules update smtp --times 5 --budget-per-hour 200\n  signalbox rules update smtp --exception ''",
	}
	flags := addDefinitionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		body := flags.given(cmd)
		if body == (shape.AutomationPatch{}) {
			return cli.Usagef("nothing to change: give at least one flag")
		}
		s, r, err := FindRule(cmd.Context(), opts, args[0])
		if err != nil {
			return err
		}
		return saveAutomation(cmd.Context(), opts, s, http.MethodPatch, s.Path("rules", r.V.ID), body, "changed")
	}
	return cmd
}

func newAutomationDryRunCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "dry-run RULE",
		Short:   "Show what an automation rule would have done in the last week",
		Long:    "Show what an automation rule would have done in the last week. For a new rule, use `rules create --dry-run`.",
		Example: "  signalbox rules dry-run smtp\n  signalbox rules dry-run smtp --json",
		RunE: cli.RunOn(opts, FindRule, func(ctx context.Context, s *cli.Scope, r cli.Record[shape.AutomationRule], _ []string) error {
			return dryRunAutomation(ctx, opts, s, r.V.Definition)
		}),
	}
}

func dryRunAutomation(ctx context.Context, o *cli.Options, s *cli.Scope, definition any) error {
	var d cli.Record[shape.RuleDryRun]
	if err := s.Post(ctx, s.Path("rules")+":dry-run", definition, &d); err != nil {
		return err
	}
	return o.Print(cli.Doc("dry_run", d), func() error { return showDryRun(o, d.V) })
}

func showDryRun(o *cli.Options, d shape.RuleDryRun) error {
	o.Out.Text("%s\n%s", cli.OneLine(d.Sentence), d.Summary)
	var rows [][]string
	for _, e := range d.Examples {
		rows = append(rows, []string{o.Out.When(&e.At), e.Reason})
	}
	if err := o.Out.Section([]string{"WHEN", "BECAUSE"}, rows); err != nil {
		return err
	}
	showNotes(o, d.Notes)
	return nil
}
