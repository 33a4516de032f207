package commands

import (
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newRoomsLinksCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "links",
		Short: "Manage links between rooms",
		Long: `Manage links between rooms. An agent that connects to a room is shown its links, with a note on
rooms that it is not a member of.`,
		Example: `  signalbox rooms links add plaza archive-room --label 'older discussions'
  signalbox rooms links list plaza`,
	}
	cmd.AddCommand(newLinksListCommand(opts), newLinksAddCommand(opts), newLinksRemoveCommand(opts))
	return cmd
}

func newLinksListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "list ROOM",
		Short: "List the rooms that a room links to",
		Example: `  signalbox rooms links list plaza
  signalbox rooms links list plaza --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: opts.roomThen(nil),
		RunE: runList(opts, listing[shape.Link]{
			fetch: func(cmd *cobra.Command, args []string) (*page[shape.Link], error) {
				c, id, err := opts.clientAnd(cmd.Context(), kindRoom, args[0])
				if err != nil {
					return nil, err
				}
				return fetchAll[shape.Link](cmd.Context(), c, apiPath("rooms", id, "links"), nil)
			},
			show: opts.showLinks,
		}),
	}
}

func (o *options) showLinks(links []shape.Link) error {
	rows := make([][]string, 0, len(links))
	for _, l := range links {
		rows = append(rows, []string{l.TargetRoomName, dash(l.Label), l.TargetRoomID})
	}
	return o.out.table([]string{"LINKS TO", "LABEL", "ID"}, rows)
}

func newLinksAddCommand(opts *options) *cobra.Command {
	var label string
	cmd := &cobra.Command{
		Use:   "add ROOM TARGET",
		Short: "Link a room to another",
		Example: `  signalbox rooms links add plaza archive-room --label 'older discussions'
  signalbox rooms links add plaza archive-room --json`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: opts.roomThen(opts.completeRooms()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.newClient()
			ids, err := c.findAll(cmd.Context(), kindRoom, args)
			if err != nil {
				return err
			}
			body := shape.NewRoomLink{TargetRoomID: shape.UUID(ids[1]), Label: label}
			var l record[shape.Link]
			if err := c.post(cmd.Context(), apiPath("rooms", ids[0], "links"), body, &l); err != nil {
				return err
			}
			return opts.print(newDoc("link", l), func() error { return opts.showLinks([]shape.Link{l.V}) })
		},
	}
	cmd.Flags().StringVar(&label, "label", "", "description of the link")
	return cmd
}

func newLinksRemoveCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "remove ROOM TARGET",
		Short: "Remove a link",
		Example: `  signalbox rooms links remove plaza archive-room
  signalbox rooms links remove plaza archive-room --json`,
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: opts.roomThen(opts.completeRooms()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.newClient()
			ids, err := c.findAll(cmd.Context(), kindRoom, args)
			if err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, apiPath("rooms", ids[0], "links", ids[1]), nil, nil, nil); err != nil {
				return err
			}
			doc := newDoc("room_id", ids[0]).with("target_room_id", ids[1]).with("deleted", true)
			return opts.print(doc, opts.out.line("link removed"))
		},
	}
}
