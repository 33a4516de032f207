package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
	"signalbox/transport/notifysend"
)

// NewNotificationsCommand builds `signalbox notifications`.
func NewNotificationsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "notifications",
		Short: "Manage notification channels, rules and deliveries",
		Long: `Send notifications. A channel is a destination: a signed webhook, e-mail, or a chat or push service. A rule of a
project says which events go to which channels; its first channel gets everything that needs attention. Each notification
is pending, delivered or dead (failed for good).

The first occurrence of a kind is sent at once; repeats within the rule's group time are counted and sent in one
message. A message is sent at least once, and keeps its id across attempts.`,
		Example: `  signalbox notifications channels create ops --kind webhook --url https://hooks.example.com/signalbox
  signalbox notifications test ops
  signalbox notifications list --state dead`,
	}
	cmd.AddCommand(newChannelsCommand(opts), newRulesCommand(opts), newNotificationsListCommand(opts), newNotificationsShowCommand(opts),
		newNotificationsRetryCommand(opts), newNotificationsTestCommand(opts), newNotificationsSendCommand(opts))
	return cmd
}

func newNotificationsListCommand(opts *cli.Options) *cobra.Command {
	var (
		f       cli.Filters
		channel string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List notifications, newest first",
		Example: `  signalbox notifications list
  signalbox notifications list --state dead --channel ops --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Notification]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Notification], error) {
				s := opts.Scope(cmd.Context())
				query := shape.NotificationsQuery{State: f.State}
				if channel != "" {
					c, err := findChannel(cmd.Context(), s, channel)
					if err != nil {
						return nil, err
					}
					query.ChannelID = shape.UUID(c.V.ID)
				}
				return cli.FetchPages[shape.Notification](cmd.Context(), s, s.Path("notifications"), bind.Values(query), &f)
			},
			Header: []string{"ID", "STATE", "CHANNEL", "TRIGGER", "SUBJECT", "ATTEMPTS", "CREATED", "LAST ERROR"},
			Row: func(n shape.Notification) []string {
				return []string{cli.ShortID(n.ID), n.State, n.ChannelName, n.Trigger, truncate.FitRunes(n.Subject, 70), cli.Itoa(n.Attempts),
					opts.Out.When(&n.CreatedAt), cli.Dash(truncate.FitRunes(cli.Text(n.LastError), 60))}
			},
		}),
	}
	f.AddState(cmd, "pending", "delivered", "dead")
	cmd.Flags().StringVar(&channel, "channel", "", "only this channel: name, id or unique id prefix")
	f.AddLimit(cmd)
	f.AddCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

func newNotificationsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show NOTIFICATION",
		Short: "Show one notification with its text",
		Long:  "Show one notification, named by its id or a unique id prefix.",
		Example: `  signalbox notifications show 4f1c
  signalbox notifications show 4f1c --json`,
		RunE: cli.RunOn(opts, ResolveNotification, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var n cli.Record[shape.NotificationDetail]
			if err := s.Get(ctx, s.Path("notifications", id), nil, &n); err != nil {
				return err
			}
			return showNotification(opts, n)
		}),
	}
}

func showNotification(o *cli.Options, n cli.Record[shape.NotificationDetail]) error {
	return o.Print(cli.Doc("notification", n), func() error {
		v := n.V
		err := o.Out.Facts([2]string{"id", v.ID}, [2]string{"state", v.State}, [2]string{"channel", v.ChannelName}, [2]string{"rule", v.RuleName},
			[2]string{"trigger", v.Trigger}, [2]string{"subject", v.Subject}, [2]string{"occurrences", cli.Itoa(v.Collected)},
			[2]string{"attempts", cli.Itoa(v.Attempts)}, [2]string{"next attempt", o.Out.When(v.NextAttemptAt)},
			[2]string{"last error", cli.Text(v.LastError)}, [2]string{"created", o.Out.When(&v.CreatedAt)}, [2]string{"ended", o.Out.When(v.EndedAt)})
		var body *struct {
			Text string `json:"text"`
		}
		if err == nil && json.Unmarshal(v.Body.Raw, &body) == nil && body != nil {
			o.Out.Text("\n%s", strings.TrimRight(cli.Printable(body.Text), "\n"))
		}
		return err
	})
}

func newNotificationsRetryCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "retry NOTIFICATION",
		Short: "Send a dead notification again",
		Long:  `Send a dead notification again, with a fresh set of attempts. It keeps its id, so a receiver can detect duplicates.`,
		Example: `  signalbox notifications retry 4f1c
  signalbox notifications retry 4f1c --json`,
		RunE: cli.RunOn(opts, ResolveNotification, func(ctx context.Context, s *cli.Scope, id string, _ []string) error {
			var n cli.Record[shape.NotificationDetail]
			if err := s.Post(ctx, s.Path("notifications", id, "retry"), nil, &n); err != nil {
				return err
			}
			return showNotification(opts, n)
		}),
	}
}

func newNotificationsTestCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "test CHANNEL",
		Short: "Send a test message through a channel",
		Long: `Send a test message through a channel, without retries, and print the result. The channel may be disabled.
It exits with 1 when the message was not accepted.`,
		Example: `  signalbox notifications test ops
  signalbox notifications test ops --json`,
		RunE: cli.RunOn(opts, ResolveChannel, func(ctx context.Context, s *cli.Scope, c cli.Record[shape.MadeChannel], _ []string) error {
			var n cli.Record[shape.NotificationDetail]
			patient := *s.Client
			patient.Timeout += notifysend.MaxExtraTime // the server ends the attempt, and says why
			if err := patient.Post(ctx, s.Path("notifications", "channels", c.V.ID, "test"), nil, &n); err != nil {
				return err
			}
			err := opts.Print(cli.Doc("notification", n), func() error {
				if n.V.State == "delivered" {
					opts.Out.Text("the message was accepted by %s", cli.OneLine(c.V.Target))
				}
				return nil
			})
			if err != nil {
				return err
			}
			if n.V.State != "delivered" {
				return cli.Exitf(cli.ExitFailed, "the message was not accepted: %s", cli.Text(n.V.LastError))
			}
			return nil
		}),
	}
}

// ResolveNotification finds the id of a notification by a beginning of it, among the newest.
func ResolveNotification(ctx context.Context, o *cli.Options, arg string) (*cli.Scope, string, error) {
	s := o.Scope(ctx)
	if err := s.Err(); err != nil {
		return nil, "", err
	}
	if id, ok := cli.FullID(arg); ok {
		return s, id, nil
	}
	if !cli.HexPrefix.MatchString(strings.ReplaceAll(arg, "-", "")) {
		return nil, "", cli.Usagef("%q is not an id: give a UUID or at least its first four hex digits", arg)
	}
	const newest = 5000
	rows, _, err := cli.List[shape.Notification](ctx, s, s.Path("notifications"), bind.Values(shape.NotificationsQuery{}), newest)
	if err != nil {
		return nil, "", err
	}
	none := cli.NotFound("no notification %q among the newest %d", arg, newest)
	n, err := cli.Only("notification", arg, rows, none, func(r cli.Record[shape.Notification]) (string, bool) {
		return r.V.ID + " " + r.V.Subject, cli.BeginsID(r.V.ID, arg)
	})
	return s, n.V.ID, err
}

// deleteNamed asks, deletes and tells.
func deleteNamed(ctx context.Context, o *cli.Options, s *cli.Scope, confirm *cli.Confirmation, what, plural, id, name, warning string) error {
	if err := confirm.Ask(o, fmt.Sprintf("Delete notification %s %s?%s", what, name, warning)); err != nil {
		return err
	}
	if err := s.Do(ctx, http.MethodDelete, s.Path("notifications", plural, id), nil, nil, nil); err != nil {
		return err
	}
	return o.Print(cli.Doc(what+"_id", id).With("deleted", true), o.Out.Line("notification %s %s deleted", what, cli.OneLine(name)))
}
