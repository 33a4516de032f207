package commands

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func (s *scope) channels(ctx context.Context) (rows []record[shape.MadeChannel], err error) {
	err = s.get(ctx, s.path("notifications", "channels"), nil, &rows)
	return rows, err
}

func (s *scope) channel(ctx context.Context, arg string) (record[shape.MadeChannel], error) {
	rows, err := s.channels(ctx)
	if err != nil {
		return record[shape.MadeChannel]{}, err
	}
	return pick("channel", arg, rows, func(c shape.MadeChannel) (string, string) { return c.ID, c.Name })
}

func (o *options) theChannel(ctx context.Context, arg string) (*scope, record[shape.MadeChannel], error) {
	s := o.newScope(ctx)
	c, err := s.channel(ctx, arg)
	return s, c, err
}

func newChannelsCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "channels",
		Short:   "Manage notification channels",
		Example: "  signalbox notifications channels list",
	}
	cmd.AddCommand(newChannelsCreateCommand(opts), newChannelsListCommand(opts), newChannelsUpdateCommand(opts),
		newChannelsSwitchCommand(opts, "enable", true), newChannelsSwitchCommand(opts, "disable", false), newChannelsDeleteCommand(opts))
	return cmd
}

func newChannelsListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List channels; their settings are never shown",
		Example: `  signalbox notifications channels list
  signalbox notifications channels list --json`,
		RunE: runList(opts, listing[shape.MadeChannel]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.MadeChannel], error) {
				s := opts.newScope(cmd.Context())
				return onePage(s.channels(cmd.Context()))
			},
			header: []string{"NAME", "KIND", "TARGET", "STATE", "CREATED", "ID"},
			row: func(r shape.MadeChannel) []string {
				return []string{r.Name, r.Kind, r.Target, channelState(&r), opts.out.when(&r.CreatedAt), r.ID}
			},
		}),
	}
}

// channelState is on, off, or failing while attempts fail.
func channelState(c *shape.MadeChannel) string {
	if c.IsEnabled && c.Failures > 0 {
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

func newChannelsCreateCommand(opts *options) *cobra.Command {
	var (
		f    channelFlags
		kind string
		off  bool
	)
	channelKinds := channelKindNames()
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a channel",
		Long: `Create a channel. Its settings are stored encrypted and never shown again. A webhook gets a signing secret, which is printed
only once; docs/reference/notifications.md shows how a receiver checks the signature. The URL of a chat or push service names it:
slack://…, discord://…, telegram://…, ntfy://…, gotify://…, pushover://…, teams+https://… and others.

A room channel posts with your permissions: you must be in the room, and allowed to address the agent that it mentions.

With a project's first channel, the command offers one rule for everything that needs attention.`,
		Example: `  signalbox notifications channels create ops --kind webhook --url https://hooks.example.com/signalbox > ops.secret
  signalbox notifications channels create mail --kind email --host mail.example.com --username bot --password-file bot.password \
    --from signalbox@example.com --to ops@example.com
  signalbox notifications channels create phone --kind service --url-file ntfy.url
  signalbox notifications channels create team --kind room --room plaza --mention build-bot`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if kind == "" {
				return usagef("--kind: is required: %s", strings.Join(channelKinds, ", "))
			}
			settings, err := f.settings(opts, kind)
			if err != nil {
				return err
			}
			s := opts.newScope(cmd.Context())
			var c record[shape.MadeChannel]
			body := shape.NewChannel{Name: args[0], Kind: kind, Settings: settings, IsEnabled: new(!off)}
			if err := s.post(cmd.Context(), s.path("notifications", "channels"), body, &c); err != nil {
				return err
			}
			if err := opts.showChannel(c, "created"); err != nil {
				return err
			}
			return opts.offerCatchAll(cmd, s, c.V.Channel)
		},
	}
	cmd.Flags().Var(&oneOf{into: &kind, words: channelKinds}, "kind", strings.Join(channelKinds, ", "))
	_ = cmd.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions(channelKinds, cobra.ShellCompDirectiveNoFileComp))
	cmd.Flags().BoolVar(&off, "disabled", false, "create it disabled")
	f.add(cmd)
	return cmd
}

// showChannel tells of a channel that was made or changed. A minted secret alone goes to stdout.
func (o *options) showChannel(c record[shape.MadeChannel], what string) error {
	for _, w := range c.V.Warnings {
		o.out.say("warning: %s", w)
	}
	return o.print(newDoc("channel", c), func() error {
		if secret := text(c.V.SigningSecret); secret != "" {
			o.out.text("%s", secret)
			o.out.say("channel %s (%s) %s; its signing secret is not shown again", c.V.Name, c.V.Target, what)
			return nil
		}
		o.out.text("channel %s (%s) %s", oneLine(c.V.Name), oneLine(c.V.Target), what)
		return nil
	})
}

func newChannelsUpdateCommand(opts *options) *cobra.Command {
	var (
		f    channelFlags
		name string
	)
	cmd := &cobra.Command{
		Use:   "update CHANNEL",
		Short: "Rename a channel or replace its settings",
		Long: `Rename a channel or replace its settings. Settings are replaced as a whole: what is stored is not shown and so cannot be
changed in parts. A webhook without --secret-file gets a new signing secret.`,
		Example: `  signalbox notifications channels update ops --name operations
  signalbox notifications channels update phone --url-file ntfy.url`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			body := shape.ChannelPatch{Name: optional.Of(name)}
			if name == "" && !f.changed() {
				return usagef("nothing to change: give --name or settings")
			}
			s, c, err := opts.theChannel(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if f.changed() {
				if body.Settings, err = f.settings(opts, c.V.Kind); err != nil {
					return err
				}
			}
			var out record[shape.MadeChannel]
			if err := s.do(cmd.Context(), http.MethodPatch, s.path("notifications", "channels", c.V.ID), nil, body, &out); err != nil {
				return err
			}
			return opts.showChannel(out, "changed")
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "new name")
	f.add(cmd)
	return cmd
}

func newChannelsSwitchCommand(opts *options, verb string, on bool) *cobra.Command {
	short := "Enable a channel"
	if !on {
		short = "Disable a channel and drop its pending notifications"
	}
	return &cobra.Command{
		Use:   verb + " CHANNEL",
		Short: short,
		Example: fmt.Sprintf("  signalbox notifications channels %[1]s ops\n  signalbox notifications channels %[1]s ops --json",
			verb),
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, c, err := opts.theChannel(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var out record[shape.MadeChannel]
			if err := s.do(cmd.Context(), http.MethodPatch, s.path("notifications", "channels", c.V.ID), nil,
				shape.ChannelPatch{IsEnabled: &on}, &out); err != nil {
				return err
			}
			return opts.showChannel(out, enabledText(on))
		},
	}
}

func newChannelsDeleteCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:     "delete CHANNEL",
		Short:   "Delete a channel with its notifications",
		Example: "  signalbox notifications channels delete ops --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, c, err := opts.theChannel(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return opts.deleteNamed(cmd.Context(), s, &confirm, "channel", "channels", c.V.ID, c.V.Name,
				" Its sent and pending notifications are deleted too.")
		},
	}
	confirm.add(cmd)
	return cmd
}
