package rooms

import (
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomsSearchCommand(opts *cli.Options) *cobra.Command {
	var f cli.Filters
	var room string
	cmd := &cobra.Command{
		Use:   "search WORD...",
		Short: "Search messages",
		Long:  "Search the messages of all rooms that you can read, newest first. Every word must occur in the text or a file name, in any case.",
		Example: `  signalbox rooms search deploy failed
  signalbox rooms search timeout --room plaza --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.MessageHit]{
			Filters: &f,
			Fetch: func(cmd *cobra.Command, args []string) (*cli.Page[shape.MessageHit], error) {
				c := opts.Client()
				query := shape.MessageSearchQuery{Q: strings.Join(args, " ")}
				var err error
				if query.Room, err = c.FindOptional(cmd.Context(), cli.KindRoom, room); err != nil {
					return nil, err
				}
				return cli.FetchPages[shape.MessageHit](cmd.Context(), c, "/room-messages", bind.Values(query), &f)
			},
			Header: []string{"MESSAGE", "POSTED", "SENDER", "TEXT"},
			Row: func(h shape.MessageHit) []string {
				return []string{h.Room.Name + ":" + cli.Itoa(h.Position), opts.Out.When(&h.At), h.SenderName, h.Excerpt}
			},
		}),
	}
	f.AddLimit(cmd)
	f.AddCursor(cmd, "continue from this cursor of an earlier search")
	cli.NameVar(cmd, &room, "room", "only this room: name, id or unique id prefix", opts.CompleteRooms())
	return cmd
}
