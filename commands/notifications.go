package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
	"signalbox/transport/notifysend"
)

func newNotificationsCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "notifications",
		Short: "Manage notification channels, rules and deliveries",
		Long: `Send notifications. A channel is a destination: a signed webhook, e-mail, or a chat or push service. A rule of a
project says which events go to which channels. Each notification is pending, delivered or dead (failed for good).

The first occurrence of a kind is sent at once; repeats within the rule's group time are counted and sent in one
message. A message is sent at least once, and keeps its id across attempts.`,
		Example: `  signalbox notifications channels create ops --kind webhook --url https://hooks.example.com/signalbox
  signalbox notifications test ops
  signalbox notifications rules create attention --trigger needs_attention --channel ops
  signalbox notifications list --state dead`,
	}
	cmd.AddCommand(newChannelsCommand(opts), newRulesCommand(opts), newNotificationsListCommand(opts), newNotificationsShowCommand(opts),
		newNotificationsRetryCommand(opts), newNotificationsTestCommand(opts), newNotificationsSendCommand(opts))
	return cmd
}

func newNotificationsListCommand(opts *options) *cobra.Command {
	var (
		f       filters
		channel string
	)
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List notifications, newest first",
		Example: `  signalbox notifications list
  signalbox notifications list --state dead --channel ops --json`,
		RunE: runList(opts, listing[shape.Notification]{
			filters: &f,
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Notification], error) {
				s := opts.newScope(cmd.Context())
				query := shape.NotificationsQuery{State: f.state}
				if channel != "" {
					c, err := s.channel(cmd.Context(), channel)
					if err != nil {
						return nil, err
					}
					query.ChannelID = shape.UUID(c.V.ID)
				}
				return fetchPages[shape.Notification](cmd.Context(), s, s.path("notifications"), bind.Values(query), &f)
			},
			header: []string{"ID", "STATE", "CHANNEL", "TRIGGER", "SUBJECT", "ATTEMPTS", "CREATED", "LAST ERROR"},
			row: func(n shape.Notification) []string {
				return []string{shortID(n.ID), n.State, n.ChannelName, n.Trigger, truncate.FitRunes(n.Subject, 70), itoa(n.Attempts),
					opts.out.when(&n.CreatedAt), dash(truncate.FitRunes(text(n.LastError), 60))}
			},
		}),
	}
	f.addState(cmd, "pending", "delivered", "dead")
	cmd.Flags().StringVar(&channel, "channel", "", "only this channel: name, id or unique id prefix")
	f.addLimit(cmd)
	f.addCursor(cmd, "next_cursor of an earlier page")
	return cmd
}

func newNotificationsShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show NOTIFICATION",
		Short: "Show one notification with its text",
		Long:  "Show one notification, named by its id or a unique id prefix.",
		Example: `  signalbox notifications show 4f1c
  signalbox notifications show 4f1c --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.notification(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var n record[shape.NotificationDetail]
			if err := s.get(cmd.Context(), s.path("notifications", id), nil, &n); err != nil {
				return err
			}
			return opts.showNotification(n)
		},
	}
}

func (o *options) showNotification(n record[shape.NotificationDetail]) error {
	return o.print(newDoc("notification", n), func() error {
		v := n.V
		err := o.out.facts([2]string{"id", v.ID}, [2]string{"state", v.State}, [2]string{"channel", v.ChannelName}, [2]string{"rule", v.RuleName},
			[2]string{"trigger", v.Trigger}, [2]string{"subject", v.Subject}, [2]string{"occurrences", itoa(v.Collected)},
			[2]string{"attempts", itoa(v.Attempts)}, [2]string{"next attempt", o.out.when(v.NextAttemptAt)},
			[2]string{"last error", text(v.LastError)}, [2]string{"created", o.out.when(&v.CreatedAt)}, [2]string{"ended", o.out.when(v.EndedAt)})
		var body *struct {
			Text string `json:"text"`
		}
		if err == nil && json.Unmarshal(v.Body.Raw, &body) == nil && body != nil {
			o.out.text("\n%s", strings.TrimRight(printable(body.Text), "\n"))
		}
		return err
	})
}

func newNotificationsRetryCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "retry NOTIFICATION",
		Short: "Send a dead notification again",
		Long:  `Send a dead notification again, with a fresh set of attempts. It keeps its id, so a receiver can detect duplicates.`,
		Example: `  signalbox notifications retry 4f1c
  signalbox notifications retry 4f1c --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, id, err := opts.notification(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var n record[shape.NotificationDetail]
			if err := s.post(cmd.Context(), s.path("notifications", id, "retry"), nil, &n); err != nil {
				return err
			}
			return opts.showNotification(n)
		},
	}
}

func newNotificationsTestCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "test CHANNEL",
		Short: "Send a test message through a channel",
		Long: `Send a test message through a channel, without retries, and print the result. The channel may be disabled.
It exits with 1 when the message was not accepted.`,
		Example: `  signalbox notifications test ops
  signalbox notifications test ops --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, c, err := opts.theChannel(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var n record[shape.NotificationDetail]
			patient := *s.client
			patient.timeout += notifysend.MaxExtraTime // the server ends the attempt, and says why
			if err := patient.post(cmd.Context(), s.path("notifications", "channels", c.V.ID, "test"), nil, &n); err != nil {
				return err
			}
			err = opts.print(newDoc("notification", n), func() error {
				if n.V.State == "delivered" {
					opts.out.text("the message was accepted by %s", oneLine(c.V.Target))
				}
				return nil
			})
			if err != nil {
				return err
			}
			if n.V.State != "delivered" {
				return exitf(ExitFailed, "the message was not accepted: %s", text(n.V.LastError))
			}
			return nil
		},
	}
}

// notification finds the id of a notification by a beginning of it, among the newest.
func (o *options) notification(ctx context.Context, arg string) (*scope, string, error) {
	s := o.newScope(ctx)
	if err := s.Err(); err != nil {
		return nil, "", err
	}
	if id, ok := fullID(arg); ok {
		return s, id, nil
	}
	prefix := strings.ToLower(strings.ReplaceAll(arg, "-", ""))
	if !hexPrefix.MatchString(prefix) {
		return nil, "", usagef("%q is not an id: give a UUID or at least its first four hex digits", arg)
	}
	const newest = 5000
	rows, _, err := list[shape.Notification](ctx, s, s.path("notifications"), bind.Values(shape.NotificationsQuery{}), newest)
	if err != nil {
		return nil, "", err
	}
	var ids, candidates []string
	for _, r := range rows {
		if strings.HasPrefix(strings.ReplaceAll(r.V.ID, "-", ""), prefix) {
			ids = append(ids, r.V.ID)
			candidates = append(candidates, r.V.ID+" "+r.V.Subject)
		}
	}
	switch len(ids) {
	case 0:
		return nil, "", notFound("no notification %q among the newest %d", arg, newest)
	case 1:
		return s, ids[0], nil
	}
	return nil, "", ambiguous("notification", arg, candidates)
}

// pick finds one of a list by its name, its id or a unique beginning of its id.
func pick[T any](what, arg string, rows []record[T], of func(T) (id, name string)) (record[T], error) {
	var found []record[T]
	var candidates []string
	prefix := strings.ToLower(strings.ReplaceAll(arg, "-", ""))
	for _, r := range rows {
		id, name := of(r.V)
		if name == arg || id == strings.ToLower(arg) {
			return r, nil
		}
		if hexPrefix.MatchString(prefix) && strings.HasPrefix(strings.ReplaceAll(id, "-", ""), prefix) {
			found = append(found, r)
			candidates = append(candidates, id+" "+name)
		}
	}
	switch len(found) {
	case 0:
		return record[T]{}, notFound("no notification %s %q", what, arg)
	case 1:
		return found[0], nil
	}
	return record[T]{}, ambiguous("notification "+what, arg, candidates)
}

// deleteNamed asks, deletes and tells.
func (o *options) deleteNamed(ctx context.Context, s *scope, confirm *confirmation, what, plural, id, name, warning string) error {
	if err := confirm.ask(o, fmt.Sprintf("Delete notification %s %s?%s", what, name, warning)); err != nil {
		return err
	}
	if err := s.do(ctx, http.MethodDelete, s.path("notifications", plural, id), nil, nil, nil); err != nil {
		return err
	}
	return o.print(newDoc(what+"_id", id).with("deleted", true), o.out.line("notification %s %s deleted", what, oneLine(name)))
}
