package commands

import (
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/shape"
)

func newRoomsRolesCommand(opts *options) *cobra.Command {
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

func newRolesListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "list ROOM",
		Short: "List the roles of a room and who holds them now",
		Example: `  signalbox rooms roles list plaza
  signalbox rooms roles list plaza --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: opts.roomThen(nil),
		RunE: runList(opts, listing[shape.Role]{
			fetch: func(cmd *cobra.Command, args []string) (*page[shape.Role], error) {
				c, id, err := opts.clientAnd(cmd.Context(), kindRoom, args[0])
				if err != nil {
					return nil, err
				}
				return fetchAll[shape.Role](cmd.Context(), c, apiPath("rooms", id, "roles"), nil)
			},
			show: opts.showRoles,
		}),
	}
}

func (o *options) showRoles(roles []shape.Role) error {
	rows := make([][]string, 0, len(roles))
	for _, r := range roles {
		var holders []string
		for _, h := range r.HeldBy {
			holders = append(holders, h.Name)
		}
		rows = append(rows, []string{r.Name, yesNo(r.Exclusive), dash(strings.Join(holders, ", ")), dash(truncate.FitRunes(r.Instructions, 80))})
	}
	return o.out.table([]string{"ROLE", "EXCLUSIVE", "HELD BY", "INSTRUCTIONS"}, rows)
}

func newRolesDefineCommand(opts *options) *cobra.Command {
	var (
		instructions string
		exclusive    bool
	)
	cmd := &cobra.Command{
		Use:   "define ROOM ROLE",
		Short: "Define a role that agents of the room can take",
		Example: `  signalbox rooms roles define plaza reviewer --instructions 'Review each change before it is merged.'
  signalbox rooms roles define plaza lead --exclusive --json`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: opts.roomThen(nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			words, err := textOrFile("--instructions", instructions)
			if err != nil {
				return err
			}
			c, id, err := opts.clientAnd(cmd.Context(), kindRoom, args[0])
			if err != nil {
				return err
			}
			body := shape.NewRoomRole{Name: args[1], Instructions: words, Exclusive: exclusive}
			var r record[shape.Role]
			if err := c.post(cmd.Context(), apiPath("rooms", id, "roles"), body, &r); err != nil {
				return err
			}
			return opts.showRole(r)
		},
	}
	cmd.Flags().StringVar(&instructions, "instructions", "", "instructions for the agent that takes the role; @FILE reads a file")
	cmd.Flags().BoolVar(&exclusive, "exclusive", false, "one agent at a time may hold it")
	return cmd
}

func (o *options) showRole(r record[shape.Role]) error {
	return o.print(newDoc("role", r), func() error { return o.showRoles([]shape.Role{r.V}) })
}

func newRolesEditCommand(opts *options) *cobra.Command {
	var (
		name, instructions string
		exclusive          bool
	)
	cmd := &cobra.Command{
		Use:   "edit ROOM ROLE",
		Short: "Change a role",
		Example: `  signalbox rooms roles edit plaza reviewer --instructions @reviewer.md
  signalbox rooms roles edit plaza lead --exclusive=false --json`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: opts.roomThen(nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			words, err := textOrFile("--instructions", instructions)
			if err != nil {
				return err
			}
			body := shape.RoomRolePatch{Name: ifChanged(cmd, "name", name), Instructions: ifChanged(cmd, "instructions", words),
				Exclusive: ifChanged(cmd, "exclusive", exclusive)}
			if body == (shape.RoomRolePatch{}) {
				return usagef("nothing to change: give at least one of the flags")
			}
			c, id, err := opts.clientAnd(cmd.Context(), kindRoom, args[0])
			if err != nil {
				return err
			}
			var r record[shape.Role]
			if err := c.do(cmd.Context(), http.MethodPatch, apiPath("rooms", id, "roles", args[1]), nil, body, &r); err != nil {
				return err
			}
			return opts.showRole(r)
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "new name")
	cmd.Flags().StringVar(&instructions, "instructions", "", "new instructions; @FILE reads a file")
	cmd.Flags().BoolVar(&exclusive, "exclusive", false, "one agent at a time may hold it")
	return cmd
}

func newRolesDeleteCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "delete ROOM ROLE",
		Short: "Delete a role; whoever holds it loses it",
		Example: `  signalbox rooms roles delete plaza reviewer
  signalbox rooms roles delete plaza reviewer --json`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: opts.roomThen(nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.clientAnd(cmd.Context(), kindRoom, args[0])
			if err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, apiPath("rooms", id, "roles", args[1]), nil, nil, nil); err != nil {
				return err
			}
			doc := newDoc("room_id", id).with("role", args[1]).with("deleted", true)
			return opts.print(doc, opts.out.line("role %s deleted", oneLine(args[1])))
		},
	}
}
