package admin

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/trigger"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

var notificationTriggers = trigger.Names()

func notificationRules(ctx context.Context, s *cli.Scope) (rows []cli.Record[shape.Rule], err error) {
	err = s.Get(ctx, s.Path("notifications", "rules"), nil, &rows)
	return rows, err
}

func theRule(ctx context.Context, o *cli.Options, arg string) (*cli.Scope, cli.Record[shape.Rule], error) {
	s := o.Scope(ctx)
	rows, err := notificationRules(ctx, s)
	if err != nil {
		return nil, cli.Record[shape.Rule]{}, err
	}
	r, err := cli.Pick("notification rule", arg, rows, func(r shape.Rule) (string, string) { return r.ID, r.Name })
	return s, r, err
}

func newRulesCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "rules",
		Short:   "Manage notification rules: which events go to which channels",
		Example: "  signalbox notifications rules list",
	}
	cmd.AddCommand(newRulesCreateCommand(opts), newRulesListCommand(opts), newRulesUpdateCommand(opts),
		newRulesSwitchCommand(opts, "enable", true), newRulesSwitchCommand(opts, "disable", false), newRulesDeleteCommand(opts))
	return cmd
}

func newRulesListCommand(opts *cli.Options) *cobra.Command {
	names := map[string]string{} // of channels
	return &cobra.Command{
		Use:   "list",
		Short: "List rules",
		Example: `  signalbox notifications rules list
  signalbox notifications rules list --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Rule]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Rule], error) {
				s := opts.Scope(cmd.Context())
				rows, err := notificationRules(cmd.Context(), s)
				if err != nil || opts.JSON {
					return cli.OnePage(rows, err)
				}
				channels, err := fetchChannels(cmd.Context(), s)
				for _, c := range channels {
					names[c.V.ID] = c.V.Name
				}
				return cli.OnePage(rows, err)
			},
			WhenEmpty: func(context.Context) string {
				return "To be notified of problems, add a channel with `signalbox notifications channels create NAME --kind webhook --url URL`.\n" +
					"If you have one, run `signalbox notifications rules create attention --trigger needs_attention --channel NAME`."
			},
			Header: []string{"NAME", "TRIGGER", "PATTERN", "GROUP", "CHANNELS", "STATE", "ID"},
			Row: func(r shape.Rule) []string {
				to := make([]string, 0, len(r.Channels))
				for _, id := range r.Channels {
					to = append(to, names[id])
				}
				covers := cli.Text(r.Pattern)
				if len(r.ExcludedProjects) > 0 { // such a rule has no pattern
					covers = "not in " + strings.Join(r.ExcludedProjects, ", ")
				}
				return []string{r.Name, r.Trigger, cli.Dash(covers), human.Elapsed(time.Duration(r.GroupSeconds) * time.Second),
					cli.Dash(strings.Join(to, ", ")), onOff(r.IsEnabled), r.ID}
			},
		}),
	}
}

// ruleFlags are the fields of a rule.
type ruleFlags struct {
	trigger, pattern string
	group            time.Duration
	channels         []string
	excluded         []string
}

func (f *ruleFlags) add(cmd *cobra.Command) {
	cli.OneOfVar(cmd, &f.trigger, "trigger", notificationTriggers, strings.Join(notificationTriggers, ", "))
	cmd.Flags().StringVar(&f.pattern, "pattern", "", "only matching names, with * and ?: of tasks, agents, schedules, actions, or for system_trouble "+
		strings.Join(condition.Patterns(), ", "))
	cli.DurationVar(cmd.Flags(), &f.group, "group", 5*time.Minute, "group repeats into one message per this interval, 10s to 24h")
	cmd.Flags().StringSliceVar(&f.channels, "channel", nil, "channel to notify: name, id or unique id prefix; repeatable")
	cmd.Flags().StringSliceVar(&f.excluded, "exclude-project", nil, "project that a needs_attention rule leaves out; repeatable, '' for none")
}

// body is what was given.
func (f *ruleFlags) body(ctx context.Context, cmd *cobra.Command, s *cli.Scope) (*shape.NotificationRulePatch, error) {
	body := &shape.NotificationRulePatch{Trigger: optional.Of(f.trigger)}
	if cmd.Flags().Changed("pattern") {
		body.Pattern = bind.Set(&f.pattern)
	}
	if cmd.Flags().Changed("group") {
		if f.group < time.Second || f.group%time.Second != 0 {
			return nil, cli.Usagef("--group: must be whole seconds, from 10s to 24h, got %s", human.Duration(f.group))
		}
		body.GroupSeconds = new(int(f.group / time.Second))
	}
	if cmd.Flags().Changed("exclude-project") {
		body.ExcludedProjects = append([]string{}, f.excluded...)
	}
	if len(f.channels) > 0 {
		all, err := fetchChannels(ctx, s)
		if err != nil {
			return nil, err
		}
		ids := make([]string, 0, len(f.channels))
		for _, arg := range f.channels {
			c, err := cli.Pick("notification channel", arg, all, func(c shape.MadeChannel) (string, string) { return c.ID, c.Name })
			if err != nil {
				return nil, err
			}
			ids = append(ids, c.V.ID)
		}
		body.Channels = shape.UUIDs(ids)
	}
	return body, nil
}

func showRule(o *cli.Options, r cli.Record[shape.SavedNotificationRule], what string) error {
	return o.Print(cli.Doc("rule", r), func() error {
		o.Out.Text("rule %s %s", cli.OneLine(r.V.Name), what)
		if r.V.ReplacedRule != "" {
			o.Out.Say("it replaces the rule %s", r.V.ReplacedRule)
		}
		reportCoverage(o, &r.V.Rule)
		return nil
	})
}

func reportCoverage(o *cli.Options, r *shape.Rule) {
	if r.CoversServer != nil && !*r.CoversServer {
		o.Out.Say("beyond this project, it reports only what the owners of both the rule and its channel may read")
	}
}

// reportDefaultRule asks nothing, because a question would stop a setup script that runs in a terminal.
func reportDefaultRule(o *cli.Options, cmd *cobra.Command, s *cli.Scope, r *shape.Rule) {
	if o.JSON {
		return
	}
	undo := fmt.Sprintf("signalbox notifications rules delete %s --project %s", r.Name, s.Slug)
	for _, target := range []string{"config", "data-dir", "server", "api-key-file", "ca-file"} {
		f := cmd.Root().PersistentFlags().Lookup(target)
		if f != nil && f.Changed {
			undo += " --" + target + " " + cli.ShellQuote(f.Value.String())
		}
	}
	o.Out.Say("rule %s sends this channel everything that needs attention, in all projects that you can see", r.Name)
	reportCoverage(o, r)
	o.Out.Say("--no-default-rule leaves the rule out; to remove it now, run: %s", undo)
}

func newRulesCreateCommand(opts *cli.Options) *cobra.Command {
	var (
		f   ruleFlags
		off bool
	)
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a rule",
		Long: `Create a rule. The first occurrence is sent at once; those of the same kind that follow within --group are counted and sent
in one message. Failures of tasks are of one kind when they have the same cause, as ` + "`signalbox failures`" + ` shows them.

The trigger needs_attention covers everything that needs a person, in all projects and planes that you can see. Such a rule
replaces default-alerts, which a project's first channel starts with, if it sends to that channel.`,
		Example: `  signalbox notifications rules create attention --trigger needs_attention --channel phone
  signalbox notifications rules create mail-failures --trigger task_failed --pattern 'mail.*' --group 15m --channel ops
  signalbox notifications rules create agents --trigger agent_offline --channel ops --channel phone
  signalbox notifications rules create trouble --trigger system_trouble --channel phone`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.trigger == "" {
				return cli.Usagef("--trigger: is required: %s", strings.Join(notificationTriggers, ", "))
			}
			if len(f.channels) == 0 {
				return cli.Usagef("--channel: is required")
			}
			s := opts.Scope(cmd.Context())
			if err := s.Err(); err != nil {
				return err
			}
			body, err := f.body(cmd.Context(), cmd, s)
			if err != nil {
				return err
			}
			body.Name, body.IsEnabled = &args[0], new(!off)
			var r cli.Record[shape.SavedNotificationRule]
			if err := s.Post(cmd.Context(), s.Path("notifications", "rules"), body.AsNew(), &r); err != nil {
				return err
			}
			return showRule(opts, r, "created")
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&off, "disabled", false, "create it disabled")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return notificationRuleTarget(opts, args[0]) })
	return cmd
}

func newRulesUpdateCommand(opts *cli.Options) *cobra.Command {
	var (
		f        ruleFlags
		name     string
		takeOver bool
	)
	cmd := &cobra.Command{
		Use:   "update RULE",
		Short: "Update a rule",
		Example: `  signalbox notifications rules update mail-failures --group 1h
  signalbox notifications rules update default-alerts --exclude-project staging
  signalbox notifications rules update mail-failures --pattern '' --channel ops --channel phone`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, r, err := theRule(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			body, err := f.body(cmd.Context(), cmd, s)
			if err != nil {
				return err
			}
			body.Name = optional.Of(name)
			body.TakeOver = optional.Of(takeOver)
			if reflect.ValueOf(*body).IsZero() {
				return cli.Usagef("nothing to change: give at least one flag")
			}
			return patchRule(cmd.Context(), opts, s, r.V.ID, body, "changed")
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&name, "name", "", "new name")
	cmd.Flags().BoolVar(&takeOver, "take-over", false, "become the owner of the rule, and of its channels that have lost theirs (except e-mail)")
	return cmd
}

func patchRule(ctx context.Context, o *cli.Options, s *cli.Scope, id string, body *shape.NotificationRulePatch, what string) error {
	var out cli.Record[shape.SavedNotificationRule]
	if err := s.Do(ctx, http.MethodPatch, s.Path("notifications", "rules", id), nil, body, &out); err != nil {
		return err
	}
	return showRule(o, out, what)
}

func newRulesSwitchCommand(opts *cli.Options, verb string, on bool) *cobra.Command {
	short := "Enable a rule"
	if !on {
		short = "Disable a rule and discard its unsent events"
	}
	return &cobra.Command{
		Use:     verb + " RULE",
		Short:   short,
		Example: fmt.Sprintf("  signalbox notifications rules %[1]s agents\n  signalbox notifications rules %[1]s agents --json", verb),
		RunE: cli.RunOn(opts, theRule, func(ctx context.Context, s *cli.Scope, r cli.Record[shape.Rule], _ []string) error {
			return patchRule(ctx, opts, s, r.V.ID, &shape.NotificationRulePatch{IsEnabled: &on}, cli.EnabledText(on))
		}),
	}
}

func newRulesDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:     "delete RULE",
		Short:   "Delete a rule; its notifications stay listed",
		Example: "  signalbox notifications rules delete agents --yes",
		RunE: cli.RunOn(opts, theRule, func(ctx context.Context, s *cli.Scope, r cli.Record[shape.Rule], _ []string) error {
			return deleteNamed(ctx, opts, s, &confirm, "rule", "rules", r.V.ID, r.V.Name, "")
		}),
	}
	confirm.Add(cmd)
	return cmd
}
