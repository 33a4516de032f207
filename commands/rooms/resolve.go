package rooms

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

var (
	findRoom       = cli.ByName(cli.KindRoom)
	findAgent      = cli.ByName(cli.KindRoomAgent)
	findConnection = cli.ByName(cli.KindConnection)
)

func completeRoomAgents(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteFrom("/room-agents", func(r cli.Completable) (string, string) { return r.Name, r.Status })
}

func completeConnections(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteFrom("/connections", func(r cli.Completable) (string, string) { return r.ConnectionID, r.Agent.Name })
}

// roomThen completes a room first, then something else.
func roomThen(o *cli.Options, rest cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return o.CompleteRooms()(cmd, args, prefix)
		}
		if rest == nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return rest(cmd, args, prefix)
	}
}
