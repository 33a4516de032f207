package commands

import (
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoomsSearchCommand(opts *options) *cobra.Command {
	var f filters
	var room string
	cmd := &cobra.Command{
		Use:   "search WORD...",
		Short: "Search messages",
		Long:  "Search the messages of all rooms that you can read, newest first. Every word must occur in the text or a file name, in any case.",
		Example: `  signalbox rooms search deploy failed
  signalbox rooms search timeout --room plaza --json`,
		Args: cobra.MinimumNArgs(1),
		RunE: runList(opts, listing[shape.MessageHit]{
			filters: &f,
			fetch: func(cmd *cobra.Command, args []string) (*page[shape.MessageHit], error) {
				c := opts.newClient()
				query := shape.MessageSearchQuery{Q: strings.Join(args, " ")}
				var err error
				if query.Room, err = c.findOptional(cmd.Context(), kindRoom, room); err != nil {
					return nil, err
				}
				return fetchPages[shape.MessageHit](cmd.Context(), c, "/room-messages", bind.Values(query), &f)
			},
			header: []string{"MESSAGE", "POSTED", "SENDER", "TEXT"},
			row: func(h shape.MessageHit) []string {
				return []string{h.Room.Name + ":" + itoa(h.Position), opts.out.when(&h.At), h.SenderName, h.Excerpt}
			},
		}),
	}
	f.addLimit(cmd)
	f.addCursor(cmd, "continue from this cursor of an earlier search")
	cmd.Flags().StringVar(&room, "room", "", "only this room: name, id or unique id prefix")
	_ = cmd.RegisterFlagCompletionFunc("room", opts.completeRooms())
	return cmd
}
