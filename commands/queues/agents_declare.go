package queues

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newAgentsDeclareCommand(opts *cli.Options) *cobra.Command {
	var drop bool
	cmd := &cobra.Command{
		Use:   "declare-engines AGENT [ENGINE[,ENGINE]...]",
		Short: "Declare the engines of an agent that reports none, so that fires are routed to it",
		Long: `Declare the engines of an agent that reports none, so that scheduled runs are routed to it.

An agent reports its engines when it connects over WebSocket. One that connects over long-poll alone never does, and no run is
routed to it unless its engines are declared. Declared engines count only while the agent reports none, and an online
agent that reports the engine is always preferred. Without engines the command shows what is declared.`,
		Example: `  signalbox agents declare-engines web-1 celery,rq
  signalbox agents declare-engines web-1 --clear
  signalbox agents declare-engines web-1 --json`,
		Args:              cobra.RangeArgs(1, 2),
		ValidArgsFunction: cli.CompleteEach(completeAgents(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if drop && len(args) == 2 {
				return cli.Usagef("--clear: takes no engines")
			}
			s, id, err := findAgent(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			path := s.Path("agents", id, "declared-engines")
			if drop {
				if err := s.Do(cmd.Context(), http.MethodDelete, path, nil, nil, nil); err != nil {
					return err
				}
			} else if len(args) == 2 {
				engines := strings.FieldsFunc(args[1], func(r rune) bool { return r == ',' })
				if err := s.Do(cmd.Context(), http.MethodPut, path, nil, shape.EngineDeclaration{Engines: engines}, nil); err != nil {
					return err
				}
			}
			var d cli.Record[shape.DeclaredEngines]
			if err := s.Get(cmd.Context(), path, nil, &d); err != nil {
				return err
			}
			return opts.Print(cli.Doc("declared_engines", d), func() error { return showDeclared(opts, d.V) })
		},
	}
	cmd.Flags().BoolVar(&drop, "clear", false, "take back what is declared")
	return cmd
}

func showDeclared(o *cli.Options, d shape.DeclaredEngines) error {
	if len(d.Engines) == 0 {
		o.Out.Text("nothing is declared")
		return nil
	}
	used := "yes, while no online agent reports the engine"
	if !d.InUse {
		used = "no: the agent reports its own engines, or is revoked"
	}
	return o.Out.Facts([2]string{"declared engines", strings.Join(d.Engines, ", ")}, [2]string{"by", cli.Text(d.DeclaredBy)},
		[2]string{"at", o.Out.When(d.DeclaredAt)}, [2]string{"in use", used})
}
