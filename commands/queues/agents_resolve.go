package queues

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func addAgentFilter(f *cli.Filters, cmd *cobra.Command, o *cli.Options) {
	cmd.Flags().StringVar(&f.Agent, "agent", "", "only this agent: name, id or unique id prefix")
	_ = cmd.RegisterFlagCompletionFunc("agent", completeAgents(o))
}

// theAgent resolves --agent. Without it, the only agent of the project is meant.
func theAgent(ctx context.Context, s *cli.Scope, arg string) (string, error) {
	if arg != "" {
		return s.Resolve(ctx, "agent", arg)
	}
	var agents []cli.Record[shape.Agent]
	if err := s.Get(ctx, s.Path("agents"), nil, &agents); err != nil {
		return "", err
	}
	switch len(agents) {
	case 0:
		return "", cli.NotFound("project %s has no agent, which commands such as retry and cancel need; create one with"+
			" `signalbox agents create NAME`", s.Slug)
	case 1:
		return agents[0].V.ID, nil
	}
	names := make([]string, 0, len(agents))
	for _, a := range agents {
		names = append(names, fmt.Sprintf("%s (%s)", a.V.Name, a.V.State))
	}
	return "", cli.Usagef("--agent: the project has %d agents, name one of\n  %s", len(agents), strings.Join(names, "\n  "))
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
