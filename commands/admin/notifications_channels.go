package admin

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func fetchChannels(ctx context.Context, s *cli.Scope) (rows []cli.Record[shape.MadeChannel], err error) {
	err = s.Get(ctx, s.Path("notifications", "channels"), nil, &rows)
	return rows, err
}

func findChannel(ctx context.Context, s *cli.Scope, arg string) (cli.Record[shape.MadeChannel], error) {
	rows, err := fetchChannels(ctx, s)
	if err != nil {
		return cli.Record[shape.MadeChannel]{}, err
	}
	return cli.Pick("notification channel", arg, rows, func(c shape.MadeChannel) (string, string) { return c.ID, c.Name })
}

// ResolveChannel finds a notification channel by name or id.
func ResolveChannel(ctx context.Context, o *cli.Options, arg string) (*cli.Scope, cli.Record[shape.MadeChannel], error) {
	s := o.Scope(ctx)
	c, err := findChannel(ctx, s, arg)
	return s, c, err
}

func newChannelsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "channels",
		Short:   "Manage notification channels",
		Example: "  signalbox notifications channels list",
	}
	cmd.AddCommand(newChannelsCreateCommand(opts), newChannelsListCommand(opts), newChannelsUpdateCommand(opts),
		newChannelsSwitchCommand(opts, "enable", true), newChannelsSwitchCommand(opts, "disable", false), newChannelsDeleteCommand(opts))
	return cmd
}

func newChannelsListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List channels; their settings are never shown",
		Example: `  signalbox notifications channels list
  signalbox notifications channels list --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.MadeChannel]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.MadeChannel], error) {
				s := opts.Scope(cmd.Context())
				return cli.OnePage(fetchChannels(cmd.Context(), s))
			},
			Header: []string{"NAME", "KIND", "TARGET", "STATE", "CREATED", "ID"},
			Row: func(r shape.MadeChannel) []string {
				return []string{r.Name, r.Kind, r.Target, channelState(&r), opts.Out.When(&r.CreatedAt), r.ID}
			},
		}),
	}
}

// channelState is on, off, or failing while messages do not get through.
func channelState(c *shape.MadeChannel) string {
	if c.IsFailing {
		return "failing"
	}
	return onOff(c.IsEnabled)
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

func newChannelsCreateCommand(opts *cli.Options) *cobra.Command {
	var (
		f         channelFlags
		kind, out string
		off       bool
		noRule    bool
	)
	channelKinds := channelKindNames()
	getsSecret := func() bool { return kind == "webhook" && f.set.Lookup("secret-file").Value.String() == "" }
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a channel",
		Long: `Create a channel. Its settings are stored encrypted and never shown again. A webhook gets a signing secret, which is printed
only once; docs/reference/notifications.md shows how a receiver checks the signature. The URL of a chat or push service names it:
slack://…, discord://…, telegram://…, ntfy://…, gotify://…, pushover://…, teams+https://… and others.

A room channel posts with your permissions: you must be in the room, and allowed to address the agent that it mentions.

A project's first channel gets everything that needs attention, in all projects and planes that you can see, unless you pass
--no-default-rule. The rule for that is named default-alerts. A needs_attention rule that you give the channel replaces it.`,
		Example: `  signalbox notifications channels create ops --kind webhook --url https://hooks.example.com/signalbox --out ops.secret
  signalbox notifications channels create mail --kind email --host mail.example.com --username bot --password-file bot.password \
    --from signalbox@example.com --to ops@example.com
  signalbox notifications channels create phone --kind service --url-file ntfy.url
  signalbox notifications channels create team --kind room --room plaza --mention build-bot`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if kind == "" {
				return cli.Usagef("--kind: is required: %s", strings.Join(channelKinds, ", "))
			}
			if out != "" && !getsSecret() {
				return cli.Usagef("--out: only a webhook without --secret-file gets a signing secret")
			}
			settings, err := f.settings(opts, kind)
			if err != nil {
				return err
			}
			s := opts.Scope(cmd.Context())
			var c cli.Record[shape.MadeChannel]
			body := shape.NewChannel{Name: args[0], Kind: kind, Settings: settings, IsEnabled: new(!off), AddDefaultRule: !noRule}
			err = cli.SaveSecret(out, func() (string, error) {
				err := s.Post(cmd.Context(), s.Path("notifications", "channels"), body, &c)
				return cli.Text(c.V.SigningSecret), err
			})
			if err != nil {
				return err
			}
			if out == "" {
				err = showChannel(opts, c, "created")
			} else {
				opts.Warn(c.V.Warnings)
				c.V.SigningSecret = nil
				err = opts.Print(cli.Doc("channel", c.V).With("path", out), opts.Out.Line("%s", out))
			}
			if c.V.DefaultRule != nil {
				reportDefaultRule(opts, cmd, s, c.V.DefaultRule)
			}
			return err
		},
	}
	cli.OneOfVar(cmd, &kind, "kind", channelKinds, strings.Join(channelKinds, ", "))
	cmd.Flags().BoolVar(&off, "disabled", false, "create it disabled")
	cmd.Flags().BoolVar(&noRule, "no-default-rule", false, "do not send a project's first channel everything that needs attention")
	f.add(cmd)
	cmd.Flags().StringVar(&out, "out", "", "new file for a webhook's signing secret, readable by its owner only; never overwrites")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return channelTarget(opts, args[0], getsSecret(), out) })
	return cmd
}

// showChannel tells of a channel that was made or changed. A minted secret alone goes to stdout.
func showChannel(o *cli.Options, c cli.Record[shape.MadeChannel], what string) error {
	o.Warn(c.V.Warnings)
	return o.Print(cli.Doc("channel", c), func() error {
		if secret := cli.Text(c.V.SigningSecret); secret != "" {
			o.Out.Text("%s", secret)
			o.Out.Say("channel %s (%s) %s; its signing secret is not shown again", c.V.Name, c.V.Target, what)
			return nil
		}
		o.Out.Text("channel %s (%s) %s", cli.OneLine(c.V.Name), cli.OneLine(c.V.Target), what)
		return nil
	})
}

func newChannelsUpdateCommand(opts *cli.Options) *cobra.Command {
	var (
		f    channelFlags
		name string
	)
	cmd := &cobra.Command{
		Use:   "update CHANNEL",
		Short: "Rename a channel or change its settings",
		Long: `Rename a channel or change its settings. Give those that change; an empty value removes one. A mail server's password must
be given again with a new host, port, security or CA.

--url, --room, or --host with --from and --to describe the whole channel. Other settings that you omit are then removed, with a
warning, and a webhook without --secret-file gets a new signing secret. The CA stays as long as the host does.`,
		Example: `  signalbox notifications channels update ops --name operations
  signalbox notifications channels update phone --url-file ntfy.url
  signalbox notifications channels update mail --password-file bot.password`,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := shape.ChannelPatch{Name: optional.Of(name)}
			if name == "" && !f.changed() {
				return cli.Usagef("nothing to change: give --name or settings")
			}
			s, c, err := ResolveChannel(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			if f.changed() {
				if body.Settings, err = f.settings(opts, c.V.Kind); err != nil {
					return err
				}
				body.KeepSettings = f.toKeep(c.V.Kind)
			}
			var out cli.Record[shape.MadeChannel]
			if err := s.Do(cmd.Context(), http.MethodPatch, s.Path("notifications", "channels", c.V.ID), nil, body, &out); err != nil {
				return err
			}
			return showChannel(opts, out, "changed")
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "new name")
	f.add(cmd)
	return cmd
}

func newChannelsSwitchCommand(opts *cli.Options, verb string, on bool) *cobra.Command {
	short := "Enable a channel"
	if !on {
		short = "Disable a channel and drop its pending notifications"
	}
	return &cobra.Command{
		Use:   verb + " CHANNEL",
		Short: short,
		Example: fmt.Sprintf("  signalbox notifications channels %[1]s ops\n  signalbox notifications channels %[1]s ops --json",
			verb),
		RunE: cli.RunOn(opts, ResolveChannel, func(ctx context.Context, s *cli.Scope, c cli.Record[shape.MadeChannel], _ []string) error {
			var out cli.Record[shape.MadeChannel]
			if err := s.Do(ctx, http.MethodPatch, s.Path("notifications", "channels", c.V.ID), nil,
				shape.ChannelPatch{IsEnabled: &on}, &out); err != nil {
				return err
			}
			return showChannel(opts, out, cli.EnabledText(on))
		}),
	}
}

func newChannelsDeleteCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:     "delete CHANNEL",
		Short:   "Delete a channel with its notifications and its default rule",
		Example: "  signalbox notifications channels delete ops --yes",
		RunE: cli.RunOn(opts, ResolveChannel, func(ctx context.Context, s *cli.Scope, c cli.Record[shape.MadeChannel], _ []string) error {
			return deleteNamed(ctx, opts, s, &confirm, "channel", "channels", c.V.ID, c.V.Name,
				" Its sent and pending notifications are deleted too.")
		}),
	}
	confirm.Add(cmd)
	return cmd
}
