package queues

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

// FindCommand turns the id prefix of a command into its full id.
var FindCommand = cli.InProject("command")

var (
	findAgent    = cli.InProject("agent")
	findFailure  = cli.InProject("failure")
	findFire     = cli.InProject("fire")
	findSchedule = cli.InProject("schedule")
)

func addAgentFilter(f *cli.Filters, cmd *cobra.Command, o *cli.Options) {
	cli.NameVar(cmd, &f.Agent, "agent", "only this agent: name, id or unique id prefix", completeAgents(o))
}

func completeAgents(o *cli.Options) cobra.CompletionFunc {
	return o.CompleteInProject("agents", func(r cli.Completable) (string, string) { return r.Name, r.State })
}
