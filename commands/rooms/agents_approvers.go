package rooms

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newRoomAgentsApproversCommand(opts *cli.Options) *cobra.Command {
	var reset bool
	cmd := &cobra.Command{
		Use:   "approvers AGENT [USER...]",
		Short: "Show or set who may answer an agent's questions",
		Long: `Show or set who may answer an agent's questions. The users that you name replace the list, also for open questions. Any one
of them can answer, in the rooms that they can read. The default is the agent's owner, or the admins if the owner is Operator.`,
		Example: `  signalbox roomagents approvers coder ada@example.com ben@example.com
  signalbox roomagents approvers coder --default`,
		ValidArgsFunction: cli.CompleteEach(completeRoomAgents(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if reset && len(args) > 1 {
				return cli.Usagef("--default excludes USER")
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoomAgent, args[0])
			if err != nil {
				return err
			}
			users, err := c.FindAll(cmd.Context(), cli.KindPerson, args[1:])
			if err != nil {
				return err
			}
			path := cli.APIPath("room-agents", id, "approvers")
			var now cli.Record[shape.Approvers]
			if reset || len(users) > 0 {
				body := shape.SetApprovers{PersonIDs: append([]shape.UUID{}, shape.UUIDs(users)...)}
				err = c.Do(cmd.Context(), http.MethodPut, path, nil, body, &now)
			} else {
				err = c.Get(cmd.Context(), path, nil, &now)
			}
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("approvers", now), func() error {
				showApprovers(opts, args[0], now.V)
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&reset, "default", false, "restore the default")
	return cmd
}

func showApprovers(o *cli.Options, agent string, a shape.Approvers) {
	var names []string
	for _, u := range a.Users {
		names = append(names, cli.OneLine(u.Name))
	}
	list := strings.Join(names, ", ")
	if !a.Named {
		list += " (the default)"
	}
	o.Out.Text("approvers of %s: %s", cli.OneLine(agent), list)
}
