package commands

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// item decodes the room item that a record carries.
func (r *streamRecord) item() (shape.Item, error) {
	var i shape.Item
	if err := json.Unmarshal(r.Item, &i); err != nil {
		return i, fmt.Errorf("read item of stream record: %w", err)
	}
	return i, nil
}

// itemLine is an item as people read it: time, position, who, what.
func (o *options) itemLine(i *shape.Item) string {
	line := o.out.stamp(&i.At) + "  " + pad(itoa(i.Position), 4) + "  "
	who := oneLine(i.Sender.Name)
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
	// Lines after the first are set off, so that no body can pass for the lines of others.
	body := strings.ReplaceAll(printable(i.Body), "\n", "\n    | ")
	var attachments []struct {
		Filename string `json:"filename"`
		Size     int64  `json:"size"`
	}
	_ = json.Unmarshal(i.Attachments, &attachments) // an item may have none
	for _, a := range attachments {
		body += fmt.Sprintf(" [%s, %s]", oneLine(a.Filename), bytesText(a.Size))
	}
	return line + who + ": " + strings.TrimSpace(body)
}

func newRoomsTailCommand(opts *options) *cobra.Command {
	var (
		w    streamFlags
		last int
	)
	cmd := &cobra.Command{
		Use:   "tail ROOM",
		Short: "Follow a room's messages",
		Long: `Follow a room's messages in order. The number after the time is the message's position; other commands accept it as
ROOM:POSITION.` + streamLong,
		Example: `  signalbox rooms tail plaza
  signalbox rooms tail plaza --last 20
  signalbox rooms tail plaza --cursor 0 --follow=false --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: opts.roomThen(nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			if last < 0 {
				return usagef("--last: must not be negative, got %d", last)
			}
			if last > 0 && w.cursor != "" {
				return usagef("--last and --cursor exclude each other: both say where to begin")
			}
			c, id, err := opts.clientAnd(cmd.Context(), kindRoom, args[0])
			if err != nil {
				return err
			}
			st, err := roomStream(c, id, &w, last)
			if err != nil {
				return err
			}
			return opts.follow(cmd.Context(), st, w.limit, opts.showItem)
		},
	}
	w.add(cmd)
	cmd.Flags().IntVar(&last, "last", 0, "start with this many of the newest messages")
	return cmd
}

// roomStream is the stream of a room's log.
func roomStream(c *client, room string, w *streamFlags, last int) (*stream, error) {
	if w.limit < 0 {
		return nil, usagef("--limit: must not be negative, got %d", w.limit)
	}
	s := &stream{client: c, path: apiPath("rooms", room, "messages", "stream"), cursor: w.cursor, follow: w.follow}
	switch {
	case last > 0:
		s.query = bind.Values(shape.MessageStreamQuery{Last: int64(last)})
	case s.cursor == "" && !s.follow:
		s.cursor = "0"
	}
	return s, nil
}

func (o *options) showItem(rec *streamRecord) error {
	if o.json {
		return o.out.ndjson(rec)
	}
	if rec.Type == "gap" {
		o.out.say("gap: %s", gapText(rec.Reason))
		return nil
	}
	i, err := rec.item()
	if err != nil {
		return err
	}
	o.out.text("%s", o.itemLine(&i))
	return nil
}
