package rooms

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomsExplainCommand(opts *cli.Options) *cobra.Command {
	var agent string
	cmd := &cobra.Command{
		Use:   "explain MESSAGE",
		Short: "Explain whether a message reached an agent, and if not, why",
		Long: `Explain whether a message reached an agent: its sequence number in the agent's queue, the rule that addressed it, and when
and over which connection it was delivered. If it was not, the reason is shown: the agent had not joined yet or sent it itself,
or the message was filtered, not covered by a connection, still pending, dropped by retention or denied by the agent's policy.

For a runner or an MCP host it shows the state of the order: queued, running, done, failed or cancelled.

In a bridged room it also shows whether the message reached the channel, and --agent is optional.

MESSAGE is its id, or ROOM:POSITION as rooms tail shows it. Only recent deliveries are recorded, in memory.`,
		Example: `  signalbox rooms explain plaza:12 --agent build-bot
  signalbox rooms explain 01932d1f-0000-7000-8000-000000000001 --agent build-bot --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.Client()
			id, err := FindItem(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			agentID, err := c.FindOptional(cmd.Context(), cli.KindRoomAgent, agent)
			if err != nil {
				return err
			}
			query := bind.Values(shape.ExplainMessageQuery{Agent: agentID})
			var e cli.Record[shape.ItemExplanation]
			if err := c.Get(cmd.Context(), cli.APIPath("rooms", "messages", id, "explain"), query, &e); err != nil {
				return err
			}
			return opts.Print(cli.Doc("explanation", e), func() error {
				opts.SaySentences(e.V.Summary, e.V.Sentences)
				return nil
			})
		},
	}
	cli.NameVar(cmd, &agent, "agent", "agent to check: name, id or unique id prefix", completeRoomAgents(opts))
	return cmd
}
