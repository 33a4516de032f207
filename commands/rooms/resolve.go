package rooms

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

func completeRoomAgents(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteFrom("/room-agents", func(r cli.Record[cli.Completable]) (string, string) { return r.V.Name, r.V.Status })
}

func completeConnections(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteFrom("/connections", func(r cli.Record[cli.Completable]) (string, string) { return r.V.ConnectionID, r.V.Agent.Name })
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
