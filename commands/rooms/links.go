package rooms

import (
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newRoomsLinksCommand(opts *cli.Options) *cobra.Command {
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

func newLinksListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list ROOM",
		Short: "List the rooms that a room links to",
		Example: `  signalbox rooms links list plaza
  signalbox rooms links list plaza --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: cli.RunList(opts, cli.Listing[shape.Link]{
			Fetch: func(cmd *cobra.Command, args []string) (*cli.Page[shape.Link], error) {
				c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
				if err != nil {
					return nil, err
				}
				return cli.FetchAll[shape.Link](cmd.Context(), c, cli.APIPath("rooms", id, "links"), nil)
			},
			Show: func(links []shape.Link) error { return showLinks(opts, links) },
		}),
	}
}

func showLinks(o *cli.Options, links []shape.Link) error {
	rows := make([][]string, 0, len(links))
	for _, l := range links {
		rows = append(rows, []string{l.TargetRoomName, cli.Dash(l.Label), l.TargetRoomID})
	}
	return o.Out.Table([]string{"LINKS TO", "LABEL", "ID"}, rows)
}

func newLinksAddCommand(opts *cli.Options) *cobra.Command {
	var label string
	cmd := &cobra.Command{
		Use:   "add ROOM TARGET",
		Short: "Link a room to another",
		Example: `  signalbox rooms links add plaza archive-room --label 'older discussions'
  signalbox rooms links add plaza archive-room --json`,
		ValidArgsFunction: roomThen(opts, opts.CompleteRooms()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.Client()
			ids, err := c.FindAll(cmd.Context(), cli.KindRoom, args)
			if err != nil {
				return err
			}
			body := shape.NewRoomLink{TargetRoomID: shape.UUID(ids[1]), Label: label}
			var l cli.Record[shape.Link]
			if err := c.Post(cmd.Context(), cli.APIPath("rooms", ids[0], "links"), body, &l); err != nil {
				return err
			}
			return opts.Print(cli.Doc("link", l), func() error { return showLinks(opts, []shape.Link{l.V}) })
		},
	}
	cmd.Flags().StringVar(&label, "label", "", "description of the link")
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return linkTarget(opts, args[0], args[1]) })
	return cmd
}

func newLinksRemoveCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "remove ROOM TARGET",
		Short: "Remove a link",
		Example: `  signalbox rooms links remove plaza archive-room
  signalbox rooms links remove plaza archive-room --json`,
		ValidArgsFunction: roomThen(opts, opts.CompleteRooms()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.Client()
			ids, err := c.FindAll(cmd.Context(), cli.KindRoom, args)
			if err != nil {
				return err
			}
			if err := c.Do(cmd.Context(), http.MethodDelete, cli.APIPath("rooms", ids[0], "links", ids[1]), nil, nil, nil); err != nil {
				return err
			}
			doc := cli.Doc("room_id", ids[0]).With("target_room_id", ids[1]).With("deleted", true)
			return opts.Print(doc, opts.Out.Line("link removed"))
		},
	}
}
