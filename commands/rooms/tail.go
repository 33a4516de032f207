package rooms

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// decodeItem decodes the room item that a record carries.
func decodeItem(r *cli.StreamRecord) (shape.Item, error) {
	var i shape.Item
	if err := json.Unmarshal(r.Item, &i); err != nil {
		return i, fmt.Errorf("read item of stream record: %w", err)
	}
	return i, nil
}

// itemLine is an item as people read it: time, position, who, what.
func itemLine(o *cli.Options, i *shape.Item) string {
	line := o.Out.Stamp(&i.At) + "  " + cli.Pad(cli.Itoa(i.Position), 4) + "  "
	who := cli.OneLine(i.Sender.Name)
	if i.Kind == "room_join" {
		return line + "* " + who + " joined"
	}
	if i.ThreadID != nil {
		who += " (in a thread)"
	}
	if i.Automatic {
		who += " (automatic)"
	}
	if i.EditedAt != nil {
		who += " (edited)"
	}
	if i.Erasing {
		who += " (erasing)"
	}
	// Lines after the first are set off, so that no body can pass for the lines of others.
	body := strings.ReplaceAll(cli.Printable(i.Body), "\n", "\n    | ")
	var attachments []struct {
		Filename string `json:"filename"`
		Size     int64  `json:"size"`
	}
	_ = json.Unmarshal(i.Attachments, &attachments) // an item may have none
	for _, a := range attachments {
		body += fmt.Sprintf(" [%s, %s]", cli.OneLine(a.Filename), cli.BytesText(a.Size))
	}
	return line + who + ": " + strings.TrimSpace(body)
}

func newRoomsTailCommand(opts *cli.Options) *cobra.Command {
	var (
		w    cli.StreamFlags
		last int
	)
	cmd := &cobra.Command{
		Use:   "tail ROOM",
		Short: "Follow a room's messages",
		Long: `Follow a room's messages in order. The number after the time is the message's position; other commands accept it as
ROOM:POSITION.` + cli.StreamHelp,
		Example: `  signalbox rooms tail plaza
  signalbox rooms tail plaza --last 20
  signalbox rooms tail plaza --cursor 0 --follow=false --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			if last < 0 {
				return cli.Usagef("--last: must not be negative, got %d", last)
			}
			if last > 0 && w.Cursor != "" {
				return cli.Usagef("--last and --cursor exclude each other: both say where to begin")
			}
			c, id, err := opts.Find(cmd.Context(), cli.KindRoom, args[0])
			if err != nil {
				return err
			}
			st, err := roomStream(c, id, &w, last)
			if err != nil {
				return err
			}
			return opts.Follow(cmd.Context(), st, w.Limit, func(rec *cli.StreamRecord) error { return opts.PrintRecord(rec, showItem) })
		},
	}
	w.Add(cmd)
	cmd.Flags().IntVar(&last, "last", 0, "start with this many of the newest messages")
	return cmd
}

// roomStream is the stream of a room's log.
func roomStream(c *cli.Client, room string, w *cli.StreamFlags, last int) (*cli.Stream, error) {
	if w.Limit < 0 {
		return nil, cli.Usagef("--limit: must not be negative, got %d", w.Limit)
	}
	s := &cli.Stream{Client: c, Path: cli.APIPath("rooms", room, "messages", "stream"), Cursor: w.Cursor, Follow: w.Follow}
	switch {
	case last > 0:
		s.Query = bind.Values(shape.MessageStreamQuery{Last: int64(last)})
	case s.Cursor == "" && !s.Follow:
		s.Cursor = "0"
	}
	return s, nil
}

func showItem(o *cli.Options, rec *cli.StreamRecord) error {
	i, err := decodeItem(rec)
	if err != nil {
		return err
	}
	o.Out.Text("%s", itemLine(o, &i))
	return nil
}
