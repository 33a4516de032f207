package rooms

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newRoomsRolesCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "roles",
		Short: "Manage the roles of a room",
		Long: `Manage the roles of a room. Agents take and release roles themselves; while one holds a role, a
mention of the role addresses it.`,
		Example: `  signalbox rooms roles define plaza reviewer --instructions 'Review each change before it is merged.'
  signalbox rooms roles list plaza`,
	}
	cmd.AddCommand(newRolesListCommand(opts), newRolesDefineCommand(opts), newRolesEditCommand(opts), newRolesDeleteCommand(opts))
	return cmd
}

func newRolesListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list ROOM",
		Short: "List the roles of a room and who holds them now",
		Example: `  signalbox rooms roles list plaza
  signalbox rooms roles list plaza --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunList(opts, cli.Listing[shape.Role]{
			Fetch: func(cmd *cobra.Command, args []string) (*cli.Page[shape.Role], error) {
				c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
				if err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.Role](cmd.Context(), c, cli.APIPath("rooms", id, "roles"), nil)
			},
			Show: func(roles []shape.Role) error { return showRoles(opts, roles) },
		}),
	}
}

func showRoles(o *cli.Options, roles []shape.Role) error {
	rows := make([][]string, 0, len(roles))
	for _, r := range roles {
		var holders []string
		for _, h := range r.HeldBy {
			holders = append(holders, h.Name)
		}
		rows = append(rows, []string{r.Name, cli.YesNo(r.Exclusive), cli.Dash(strings.Join(holders, ", ")),
			cli.Dash(truncate.FitRunes(r.Instructions, 80))})
	}
	return o.Out.Table([]string{"ROLE", "EXCLUSIVE", "HELD BY", "INSTRUCTIONS"}, rows)
}

func newRolesDefineCommand(opts *cli.Options) *cobra.Command {
	var (
		instructions string
		exclusive    bool
	)
	cmd := &cobra.Command{
		Use:   "define ROOM ROLE",
		Short: "Define a role that agents of the room can take",
		Example: `  signalbox rooms roles define plaza reviewer --instructions 'Review each change before it is merged.'
  signalbox rooms roles define plaza lead --exclusive --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			words, err := cli.TextOrFile("--instructions", instructions)
			if err != nil {
				return err
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
			if err != nil {
				return err
			}
			body := shape.NewRoomRole{Name: args[1], Instructions: words, Exclusive: exclusive}
			var r cli.Record[shape.Role]
			if err := c.Post(cmd.Context(), cli.APIPath("rooms", id, "roles"), body, &r); err != nil {
				return err
			}
			return showRole(opts, r)
		},
	}
	cmd.Flags().StringVar(&instructions, "instructions", "", "instructions for the agent that takes the role; @FILE reads a file")
	cmd.Flags().BoolVar(&exclusive, "exclusive", false, "one agent at a time may hold it")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return roleTarget(opts, args[0], args[1]) })
	return cmd
}

func showRole(o *cli.Options, r cli.Record[shape.Role]) error {
	return o.Print(cli.Doc("role", r), func() error { return showRoles(o, []shape.Role{r.V}) })
}

func newRolesEditCommand(opts *cli.Options) *cobra.Command {
	var (
		name, instructions string
		exclusive          bool
	)
	cmd := &cobra.Command{
		Use:   "edit ROOM ROLE",
		Short: "Change a role",
		Example: `  signalbox rooms roles edit plaza reviewer --instructions @reviewer.md
  signalbox rooms roles edit plaza lead --exclusive=false --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			words, err := cli.TextOrFile("--instructions", instructions)
			if err != nil {
				return err
			}
			body := shape.RoomRolePatch{Name: cli.IfChanged(cmd, "name", name), Instructions: cli.IfChanged(cmd, "instructions", words),
				Exclusive: cli.IfChanged(cmd, "exclusive", exclusive)}
			if body == (shape.RoomRolePatch{}) {
				return cli.Usagef("nothing to change: give at least one of the flags")
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
			if err != nil {
				return err
			}
			var r cli.Record[shape.Role]
			if err := c.Do(cmd.Context(), http.MethodPatch, cli.APIPath("rooms", id, "roles", args[1]), nil, body, &r); err != nil {
				return err
			}
			return showRole(opts, r)
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "new name")
	cmd.Flags().StringVar(&instructions, "instructions", "", "new instructions; @FILE reads a file")
	cmd.Flags().BoolVar(&exclusive, "exclusive", false, "one agent at a time may hold it")
	return cmd
}

func newRolesDeleteCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "delete ROOM ROLE",
		Short: "Delete a role; whoever holds it loses it",
		Example: `  signalbox rooms roles delete plaza reviewer
  signalbox rooms roles delete plaza reviewer --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunOn(opts, findRoom, func(ctx context.Context, c *cli.Client, id string, args []string) error {
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("rooms", id, "roles", args[1]), nil, nil, nil); err != nil {
				return err
			}
			doc := cli.Doc("room_id", id).With("role", args[1]).With("deleted", true)
			return opts.Print(doc, opts.Out.Line("role %s deleted", cli.OneLine(args[1])))
		}),
	}
}
