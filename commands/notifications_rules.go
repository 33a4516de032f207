package commands

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/trigger"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

var notificationTriggers = trigger.Names()

func (s *scope) notificationRules(ctx context.Context) (rows []record[shape.Rule], err error) {
	err = s.get(ctx, s.path("notifications", "rules"), nil, &rows)
	return rows, err
}

func (o *options) theRule(ctx context.Context, arg string) (*scope, record[shape.Rule], error) {
	s := o.newScope(ctx)
	rows, err := s.notificationRules(ctx)
	if err != nil {
		return nil, record[shape.Rule]{}, err
	}
	r, err := pick("rule", arg, rows, func(r shape.Rule) (string, string) { return r.ID, r.Name })
	return s, r, err
}

func newRulesCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "rules",
		Short:   "Manage notification rules: which events go to which channels",
		Example: "  signalbox notifications rules list",
	}
	cmd.AddCommand(newRulesCreateCommand(opts), newRulesListCommand(opts), newRulesUpdateCommand(opts),
		newRulesSwitchCommand(opts, "enable", true), newRulesSwitchCommand(opts, "disable", false), newRulesDeleteCommand(opts))
	return cmd
}

func newRulesListCommand(opts *options) *cobra.Command {
	names := map[string]string{} // of channels
	return &cobra.Command{
		Use:   "list",
		Short: "List rules",
		Example: `  signalbox notifications rules list
  signalbox notifications rules list --json`,
		RunE: runList(opts, listing[shape.Rule]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Rule], error) {
				s := opts.newScope(cmd.Context())
				rows, err := s.notificationRules(cmd.Context())
				if err != nil || opts.json {
					return onePage(rows, err)
				}
				channels, err := s.channels(cmd.Context())
				for _, c := range channels {
					names[c.V.ID] = c.V.Name
				}
				return onePage(rows, err)
			},
			header: []string{"NAME", "TRIGGER", "PATTERN", "GROUP", "CHANNELS", "STATE", "ID"},
			row: func(r shape.Rule) []string {
				to := make([]string, 0, len(r.Channels))
				for _, id := range r.Channels {
					to = append(to, names[id])
				}
				return []string{r.Name, r.Trigger, dash(text(r.Pattern)), human.Elapsed(time.Duration(r.GroupSeconds) * time.Second),
					dash(strings.Join(to, ", ")), onOff(r.IsEnabled), r.ID}
			},
		}),
	}
}

// ruleFlags are the fields of a rule.
type ruleFlags struct {
	trigger, pattern string
	group            time.Duration
	channels         []string
}

func (f *ruleFlags) add(cmd *cobra.Command) {
	cmd.Flags().Var(&oneOf{into: &f.trigger, words: notificationTriggers}, "trigger", strings.Join(notificationTriggers, ", "))
	_ = cmd.RegisterFlagCompletionFunc("trigger", cobra.FixedCompletions(notificationTriggers, cobra.ShellCompDirectiveNoFileComp))
	cmd.Flags().StringVar(&f.pattern, "pattern", "", "only matching names, with * and ?: of tasks, agents, schedules, actions, or for system_trouble "+
		strings.Join(condition.Patterns(), ", "))
	durationVar(cmd.Flags(), &f.group, "group", 5*time.Minute, "group repeats into one message per this interval, 10s to 24h")
	cmd.Flags().StringSliceVar(&f.channels, "channel", nil, "channel to notify: name, id or unique id prefix; repeatable")
}

// body is what was given.
func (f *ruleFlags) body(ctx context.Context, cmd *cobra.Command, s *scope) (*shape.NotificationRulePatch, error) {
	body := &shape.NotificationRulePatch{Trigger: optional.Of(f.trigger)}
	if cmd.Flags().Changed("pattern") {
		body.Pattern = bind.Set(&f.pattern)
	}
	if cmd.Flags().Changed("group") {
		if f.group < time.Second || f.group%time.Second != 0 {
			return nil, usagef("--group: must be whole seconds, from 10s to 24h, got %s", human.Duration(f.group))
		}
		body.GroupSeconds = new(int(f.group / time.Second))
	}
	if len(f.channels) > 0 {
		all, err := s.channels(ctx)
		if err != nil {
			return nil, err
		}
		ids := make([]string, 0, len(f.channels))
		for _, arg := range f.channels {
			c, err := pick("channel", arg, all, func(c shape.MadeChannel) (string, string) { return c.ID, c.Name })
			if err != nil {
				return nil, err
			}
			ids = append(ids, c.V.ID)
		}
		body.Channels = shape.UUIDs(ids)
	}
	return body, nil
}

func (o *options) showRule(r record[shape.Rule], what string) error {
	return o.print(newDoc("rule", r), func() error {
		o.out.text("rule %s %s", oneLine(r.V.Name), what)
		if r.V.CoversServer != nil && !*r.V.CoversServer {
			o.out.say("beyond this project, it reports only what the owners of both the rule and its channel may read")
		}
		return nil
	})
}

// offerCatchAll follows a project's first channel, which sends nothing without a rule.
func (o *options) offerCatchAll(cmd *cobra.Command, s *scope, c shape.Channel) error {
	if o.json || !c.IsEnabled || !hasOnlyAChannel(cmd.Context(), s) {
		return nil
	}
	const name = "attention"
	if o.stdio.InIsTerminal && o.stdio.IsTerminal {
		answer, err := o.newDialog().ask("Send everything that needs attention, in all projects that you can see, to "+c.Name+"?", "yes")
		if err == nil && (strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes")) {
			body := shape.NewNotificationRule{Name: name, Trigger: trigger.NeedsAttention, Channels: []shape.UUID{shape.UUID(c.ID)}}
			var r record[shape.Rule]
			if err := s.post(cmd.Context(), s.path("notifications", "rules"), body, &r); err != nil {
				return err
			}
			return o.showRule(r, "created")
		}
	}
	channel := c.Name
	if strings.ContainsAny(channel, `,"`) { // --channel reads a comma-separated list
		channel = c.ID
	}
	line := fmt.Sprintf("signalbox notifications rules create %s --trigger %s --channel %s --project %s",
		name, trigger.NeedsAttention, shellQuote(channel), s.slug)
	for _, target := range []string{"config", "data-dir", "server", "api-key-file", "ca-file"} {
		f := cmd.Root().PersistentFlags().Lookup(target)
		if f != nil && f.Changed {
			line += " --" + target + " " + shellQuote(f.Value.String())
		}
	}
	o.out.say("to send it everything that needs attention, run: %s", line)
	return nil
}

// hasOnlyAChannel is false after an error: the channel was created, so the command must not fail.
func hasOnlyAChannel(ctx context.Context, s *scope) bool {
	channels, err := s.channels(ctx)
	if err != nil || len(channels) != 1 {
		return false
	}
	rules, err := s.notificationRules(ctx)
	return err == nil && len(rules) == 0
}

func newRulesCreateCommand(opts *options) *cobra.Command {
	var (
		f   ruleFlags
		off bool
	)
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a rule",
		Long: `Create a rule. The first occurrence is sent at once; those of the same kind that follow within --group are counted and sent
in one message. Failures of tasks are of one kind when they have the same cause, as ` + "`signalbox failures`" + ` shows them.

Start with the trigger needs_attention. It covers everything that needs a person, in all projects and planes that you can see.`,
		Example: `  signalbox notifications rules create attention --trigger needs_attention --channel ops
  signalbox notifications rules create mail-failures --trigger task_failed --pattern 'mail.*' --group 15m --channel ops
  signalbox notifications rules create agents --trigger agent_offline --channel ops --channel phone
  signalbox notifications rules create trouble --trigger system_trouble --channel phone`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.trigger == "" {
				return usagef("--trigger: is required: %s", strings.Join(notificationTriggers, ", "))
			}
			if len(f.channels) == 0 {
				return usagef("--channel: is required")
			}
			s := opts.newScope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			body, err := f.body(cmd.Context(), cmd, s)
			if err != nil {
				return err
			}
			body.Name, body.IsEnabled = &args[0], new(!off)
			var r record[shape.Rule]
			if err := s.post(cmd.Context(), s.path("notifications", "rules"), body.AsNew(), &r); err != nil {
				return err
			}
			return opts.showRule(r, "created")
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&off, "disabled", false, "create it disabled")
	return cmd
}

func newRulesUpdateCommand(opts *options) *cobra.Command {
	var (
		f    ruleFlags
		name string
	)
	cmd := &cobra.Command{
		Use:   "update RULE",
		Short: "Update a rule",
		Example: `  signalbox notifications rules update mail-failures --group 1h
  signalbox notifications rules update mail-failures --pattern '' --channel ops --channel phone`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := opts.theRule(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			body, err := f.body(cmd.Context(), cmd, s)
			if err != nil {
				return err
			}
			body.Name = optional.Of(name)
			if reflect.ValueOf(*body).IsZero() {
				return usagef("nothing to change: give at least one flag")
			}
			return opts.patchRule(cmd.Context(), s, r.V.ID, body, "changed")
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&name, "name", "", "new name")
	return cmd
}

func (o *options) patchRule(ctx context.Context, s *scope, id string, body *shape.NotificationRulePatch, what string) error {
	var out record[shape.Rule]
	if err := s.do(ctx, http.MethodPatch, s.path("notifications", "rules", id), nil, body, &out); err != nil {
		return err
	}
	return o.showRule(out, what)
}

func newRulesSwitchCommand(opts *options, verb string, on bool) *cobra.Command {
	short := "Enable a rule"
	if !on {
		short = "Disable a rule and discard its unsent events"
	}
	return &cobra.Command{
		Use:     verb + " RULE",
		Short:   short,
		Example: fmt.Sprintf("  signalbox notifications rules %[1]s agents\n  signalbox notifications rules %[1]s agents --json", verb),
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := opts.theRule(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return opts.patchRule(cmd.Context(), s, r.V.ID, &shape.NotificationRulePatch{IsEnabled: &on}, enabledText(on))
		},
	}
}

func newRulesDeleteCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:     "delete RULE",
		Short:   "Delete a rule; its notifications stay listed",
		Example: "  signalbox notifications rules delete agents --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := opts.theRule(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return opts.deleteNamed(cmd.Context(), s, &confirm, "rule", "rules", r.V.ID, r.V.Name, "")
		},
	}
	confirm.add(cmd)
	return cmd
}
