package rooms

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// speaker says something in one room under one name.
type speaker struct {
	client *cli.Client
	room   string // id
	called string // the room as the user named it
	as     string // id of a person; "": the operator person
}

// newSpeaker finds the room and who is to speak.
func newSpeaker(ctx context.Context, o *cli.Options, room, as string) (s speaker, err error) {
	s.called = room
	if s.client, s.room, err = o.Find(ctx, cli.KindRoom, room); err != nil || as == "" {
		return s, err
	}
	s.as, err = s.client.Find(ctx, cli.KindPerson, as)
	return s, err
}

// say posts once. Under the same request id it can be repeated: the server answers what it stored.
func (s speaker) say(ctx context.Context, text, thread, requestID string) (cli.Record[shape.Posted], error) {
	body := shape.NewMessage{Body: text, RequestID: requestID, ThreadID: thread, As: s.as}
	var p cli.Record[shape.Posted]
	err := s.client.Post(ctx, cli.APIPath("rooms", s.room, "messages"), body, &p)
	return p, blameArchive(ctx, s.client, s.suggestAs(ctx, err), s.room, s.called)
}

// suggestAs adds the next step to the refusal of Operator, whom a user's room does not have.
func (s speaker) suggestAs(ctx context.Context, err error) error {
	var refused *cli.APIError
	if s.as != "" || !fault.Is(err, fault.Forbidden) || !errors.As(err, &refused) {
		return err
	}
	var who shape.Who
	if s.client.Get(ctx, "/whoami", nil, &who) != nil || who.Role != string(access.Admin) { // only admins have the flag
		return err
	}
	var detail shape.RoomDetail
	if s.client.Get(ctx, cli.APIPath("rooms", s.room), nil, &detail) != nil || detail.You.Member {
		return err
	}
	if operator, _ := s.client.Find(ctx, cli.KindPerson, identity.OperatorEmail); operator == detail.You.PersonID { // users speak only for themselves
		refused.Fault.Msg = "Operator is not a member of room " + cli.OneLine(s.called) + "; post as one of its users with --as EMAIL"
		refused.Hint = "`signalbox rooms show " + cli.ShellQuote(cli.OneLine(s.called)) + "` lists them"
	}
	return err
}

// blameArchive words the refusal of an archived room: named as the user named it, with the next step.
func blameArchive(ctx context.Context, c *cli.Client, err error, id, called string) error {
	var room shape.Room
	var refused *cli.APIError
	if fault.Is(err, fault.Conflict) && errors.As(err, &refused) && c.Get(ctx, cli.APIPath("rooms", id), nil, &room) == nil && room.ArchivedAt != nil {
		refused.Fault.Msg = "room " + cli.OneLine(called) + " is archived"
		refused.Hint = "open it again with `signalbox rooms unarchive " + cli.ShellQuote(cli.OneLine(called)) + "`"
	}
	return err
}

// unsure reports whether a post may have been stored though no answer says so.
func unsure(err error) bool {
	var unreachable *cli.UnreachableError
	return errors.As(err, &unreachable) || fault.Is(err, fault.OutcomeUnknown) || fault.Is(err, fault.Unavailable)
}

func newRoomsSayCommand(opts *cli.Options) *cobra.Command {
	var as, thread, requestID string
	cmd := &cobra.Command{
		Use:   "say ROOM TEXT",
		Short: "Post a message in a room",
		Long: `Post a message in a room, as the operator user or with --as as another user. The sender must be a member of the room.

TEXT "-" reads the message from stdin. Mention an agent with @NAME to address it; ! and a letter start a command
(!help lists them). A message that addresses no agent is still posted, with a note on stderr. If you retry with the same
--request-id, the message is stored only once.`,
		Example: `  signalbox rooms say plaza '@build-bot status?'
  signalbox rooms say plaza '!reset @build-bot' --as ben@example.com
  signalbox rooms say plaza 'thanks' --thread plaza:12 --json`,
		ValidArgsFunction: roomThen(opts, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := messageText(opts, args[1])
			if err != nil {
				return err
			}
			if strings.TrimSpace(text) == "" {
				return cli.Usagef("TEXT: is empty")
			}
			if requestID == "" {
				requestID = uuid.NewString()
			}
			s, err := newSpeaker(cmd.Context(), opts, args[0], as)
			if err != nil {
				return err
			}
			if thread != "" {
				if thread, err = FindItem(cmd.Context(), s.client, thread); err != nil {
					return err
				}
			}
			p, err := s.say(cmd.Context(), text, thread, requestID)
			if err != nil {
				if unsure(err) {
					opts.Out.Say("retry with --request-id %s to avoid a duplicate", requestID)
				}
				return err
			}
			return opts.Print(cli.Doc("posted", p), func() error {
				showPosted(opts, args[0], p.V)
				adviseAddressed(cmd.Context(), opts, s, p.V)
				return nil
			})
		},
	}
	cli.NameVar(cmd, &as, "as", "user to post as: email, name or id (admins only; default: the operator user)", opts.CompletePeople())
	cmd.Flags().StringVar(&thread, "thread", "", "reply in the thread of this message: id, or ROOM:POSITION")
	cmd.Flags().StringVar(&requestID, "request-id", "", "idempotency key, 1 to 200 characters (default: a new one)")
	return cmd
}

// showPosted says where it stands, who it was addressed to, and what the server answered.
func showPosted(o *cli.Options, room string, p shape.Posted) {
	repeated := ""
	if p.Repeated {
		repeated = "  (already stored)"
	}
	o.Out.Text("%s:%d  %s%s", cli.OneLine(room), p.Item.Position, p.Item.ID, repeated)
	for _, s := range p.Statuses {
		o.Out.Text("addressed %s: %s", cli.OneLine(s.Name), heardText(s))
	}
	for i := range p.Orders {
		o.Out.Text("%s", orderLine(&p.Orders[i]))
	}
	for i := range p.Answers {
		o.Out.Text("%s", itemLine(o, &p.Answers[i]))
	}
}

var itemPlace = regexp.MustCompile(`^(.+):([0-9]{1,18})$`)

// FindItem resolves a message: its id, or ROOM:POSITION as rooms tail shows it.
func FindItem(ctx context.Context, c *cli.Client, arg string) (string, error) {
	if err := c.Err(); err != nil {
		return "", err
	}
	if id, ok := cli.FullID(arg); ok {
		return id, nil
	}
	place := itemPlace.FindStringSubmatch(arg)
	if place == nil {
		return "", cli.Usagef("%q is not a message: give its id, or ROOM:POSITION as rooms tail shows it", arg)
	}
	room, err := c.Find(ctx, cli.KindRoom, place[1])
	if err != nil {
		return "", err
	}
	position, err := strconv.ParseInt(place[2], 10, 64)
	if err != nil || position < 1 {
		return "", cli.NotFound("no message %s: positions start at 1", arg)
	}
	var p shape.ItemPage
	query := bind.Values(shape.MessagesQuery{After: new(position - 1), Limit: 1})
	if err := c.Get(ctx, cli.APIPath("rooms", room, "messages"), query, &p); err != nil {
		return "", err
	}
	if len(p.Items) == 0 || p.Items[0].Position != position {
		return "", cli.NotFound("no message %s: the newest is %d", arg, p.Head)
	}
	return p.Items[0].ID, nil
}

// heardText words how a message stands with an agent that it addresses. An agent without a session in the room hears it all
// the same when one of its connections covers the room.
func heardText(s shape.AddressedAgent) string {
	if s.Status != string(room.StatusNoSession) || s.Covering == 0 {
		return cli.OneLine(s.Status)
	}
	if s.Covering == 1 {
		return "listening on 1 connection"
	}
	return fmt.Sprintf("listening on %d connections", s.Covering)
}
