package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// maxSendWait is the longest that the server waits for a message.
const maxSendWait = shape.MaxWait * time.Second

func newNotificationsSendCommand(opts *cli.Options) *cobra.Command {
	var (
		subject string
		wait    bool
		timeout time.Duration
	)
	cmd := &cobra.Command{
		Use:   "send CHANNEL TEXT",
		Short: "Send a custom message through a channel",
		Long: `Queue a custom message for a channel; TEXT - is stdin. It is retried for a day, like any other.

Exit code 0 means that it is stored. With --wait it means that the receiver has confirmed it; 1 then means that delivery
failed, and 7 that it is still pending.`,
		Example: `  signalbox notifications send ops "The nightly backup is done"
  df -h | signalbox notifications send ops - --subject "Disks of nas" --wait`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if timeout < time.Second || timeout > maxSendWait {
				return cli.Usagef("--timeout: must be 1s to 2m")
			}
			body := shape.NewNotification{Subject: subject, Text: args[1]}
			if args[1] == "-" {
				if body.Text, err = opts.ReadText("TEXT", "-", cli.MaxTextFile); err != nil {
					return err
				}
			}
			s, c, err := ResolveChannel(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			patient, query := *s.Client, url.Values{}
			if wait {
				patient.Timeout += timeout
				query = bind.Values(shape.WaitQuery{Wait: shape.WaitSeconds(timeout / time.Second)})
			}
			var n cli.Record[shape.NotificationDetail]
			if err := patient.Do(cmd.Context(), http.MethodPost, s.Path("notifications", "channels", c.V.ID, "send"), query, body, &n); err != nil {
				return err
			}
			return showSent(opts, n, &c.V, wait)
		},
	}
	cmd.Flags().StringVar(&subject, "subject", "", "one line (default: the first line of the text)")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until it is delivered or has failed")
	cli.DurationVar(cmd.Flags(), &timeout, "timeout", time.Minute, "timeout for --wait, up to 2m; then exit code 7, and the message stays queued")
	return cmd
}

func showSent(o *cli.Options, n cli.Record[shape.NotificationDetail], channel *shape.MadeChannel, waited bool) error {
	if err := o.Print(cli.Doc("notification", n), o.Out.Line("notification %s is %s", n.V.ID, n.V.State)); err != nil {
		return err
	}
	switch {
	case n.V.State == "dead":
		return cli.Exitf(cli.ExitFailed, "the message could not be delivered: %s", cli.Text(n.V.LastError))
	case n.V.State == "pending" && waited:
		return cli.Exitf(cli.ExitTimeout, "the message is still pending: %s", whyPending(cli.Text(n.V.LastError), channel.Failures))
	}
	return nil
}

func whyPending(lastError string, channelFailures int) string {
	if lastError == "" && channelFailures > 0 {
		return "its channel is failing; `signalbox notifications list` shows the errors of earlier messages"
	}
	return cmp.Or(lastError, "no response yet")
}
