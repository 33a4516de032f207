package queues

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func addAgentFilter(f *cli.Filters, cmd *cobra.Command, o *cli.Options) {
	cmd.Flags().StringVar(&f.Agent, "agent", "", "only this agent: name, id or unique id prefix")
	_ = cmd.RegisterFlagCompletionFunc("agent", completeAgents(o))
}

// namedAgent resolves --agent. Without it, the server chooses.
func namedAgent(ctx context.Context, s *cli.Scope, arg string) (string, error) {
	if arg == "" {
		return "", s.Err()
	}
	return s.Resolve(ctx, "agent", arg)
}

func completeAgents(o *cli.Options) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cli.ContextOf(cmd), cli.CompletionTimeout)
		defer cancel()
		s := o.Scope(ctx)
		var agents []cli.Record[shape.Agent]
		if err := s.Get(ctx, s.Path("agents"), nil, &agents); err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		var names []string
		for _, a := range agents {
			if strings.HasPrefix(a.V.Name, prefix) {
				names = append(names, cli.OneLine(a.V.Name)+"\t"+a.V.State)
			}
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}
