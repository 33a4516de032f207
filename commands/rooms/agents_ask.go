package rooms

import (
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room/question"
	"signalbox/commands/cli"
	"signalbox/transport/roomrunner"
	"signalbox/transport/sim/roomclient"
)

func newRoomAgentsAskCommand(opts *cli.Options) *cobra.Command {
	var q roomrunner.Question
	var detailFile string
	cmd := &cobra.Command{
		Use:   "ask QUESTION",
		Short: "Ask for approval from a runner's program, and wait for the answer",
		Long: `Ask the agent's approvers a yes-or-no question in the thread of the run, and wait for the answer. It is for a program that
roomagents run has started. The exit code is 0 only if the question is approved. No answer means no.

Waiting does not count towards the run's --timeout, and outlasts a restart of the server. If the runner restarts, an approval starts
the program again from its beginning, and the same question is then approved at once. So ask before you change anything.`,
		Example: `  signalbox roomagents ask "Deploy 2.4 to production?"
  signalbox roomagents ask "Apply this plan?" --detail plan.txt --expires 1h`,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			q.Text = args[0]
			if q.Lifetime < time.Second || q.Lifetime > question.MaxLifetime {
				return cli.Usagef("--expires: must be from 1s to 7d")
			}
			client, err := newRunClient(opts)
			if err != nil {
				return err
			}
			defer client.HTTP.CloseIdleConnections()
			if cmd.Flags().Changed("detail") {
				if q.Detail, err = opts.ReadText("--detail", detailFile, cli.MaxTextFile); err != nil {
					return err
				}
			}
			answer, err := roomrunner.Ask(cmd.Context(), client, q, func(note string) { opts.Out.Say("%s", cli.OneLine(note)) })
			if err != nil {
				return err
			}
			if !answer.Approved {
				return cli.Exitf(cli.ExitFailed, "not approved: %s", answer.Outcome)
			}
			opts.Out.Say("%s", cli.OneLine(answer.Outcome)) // on stderr, since stdout becomes the agent's reply
			return nil
		},
	}
	cmd.Flags().StringVar(&detailFile, "detail", "", "text file to show with the question, such as a diff; - is stdin")
	cli.DurationVar(cmd.Flags(), &q.Lifetime, "expires", question.DefaultLifetime, "after this time the answer is no")
	return cmd
}

// newRunClient has the operations of the run as its endpoint.
func newRunClient(o *cli.Options) (c roomclient.Config, err error) {
	c.Endpoint, c.Token = o.Stdio.Getenv("ROOM_OPS_URL"), secret.NewText(o.Stdio.Getenv("ROOM_TOKEN"))
	if c.Endpoint == "" || c.Token.Reveal() == "" {
		return c, cli.Usagef("ROOM_OPS_URL and ROOM_TOKEN are not set; only a runner's program can ask")
	}
	err = setUpHTTP(o, o.Stdio, &c)
	return c, err
}
