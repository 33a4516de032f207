package timeline

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room"
	"signalbox/appliance/room/item"
	"signalbox/store"
)

// Bounds of a run's context. Nobody chose to send what other threads said, so it must stay cheap for a model.
const (
	runReplies      = 100 // of its own thread, beside item.MaxReadBytes
	chatMessages    = 50
	chatBytes       = 64 << 10
	roomMessages    = 20
	roomBytes       = 16 << 10
	maxExcerptBytes = 8 << 10
)

// runContext is what a run gets beside its question. It all comes from the run's room, whose whole history a member may read.
type runContext struct {
	cast   *room.Cast
	member *room.Member
	root   room.Item
	reset  reset

	others    []room.Item // from other threads, newest first
	othersCut bool
	withheld  int
}

func (t *Timeline) readContext(tx store.Reader, o *order) (c runContext, err error) {
	if c.cast, err = t.Cast(tx, o.RoomNo); err != nil {
		return c, err
	}
	if c.member = c.cast.Member(o.AgentNo); c.member == nil {
		return c, errRunEnded
	}
	if c.root, err = item.ByID(tx, o.ThreadID); err != nil {
		return c, err
	}
	if c.reset, err = selectReset(tx, o); err != nil {
		return c, err
	}
	before, limit, budget := c.root.Position, roomMessages, roomBytes
	if o.direct {
		before, limit, budget = math.MaxInt64, chatMessages, chatBytes
	}
	items, more, err := selectOtherThreads(tx, o, c.reset.position, before, limit)
	c.othersCut = more
	role := t.presence.RoleHolders(o.RoomNo)[o.AgentNo]
	for _, it := range items {
		trusted, err := c.trusts(tx, it)
		if err != nil {
			return c, err
		}
		if !it.IsNotice() && !trusted && room.Addressed(c.cast.Room.Channel, room.ReadMentions(it.Body), c.member, role) {
			c.withheld++
			continue
		}
		it.Body = cutMiddle(it.Body)
		budget -= len(it.Body) + len(it.Attachments)
		if budget < 0 {
			c.othersCut = true
			break
		}
		c.others = append(c.others, it)
	}
	return c, err
}

// cutMiddle keeps both ends of a long text, since a pasted log has its error last.
func cutMiddle(body string) string {
	if len(body) <= maxExcerptBytes {
		return body
	}
	head := truncate.Bytes(body, maxExcerptBytes/2)
	tail := strings.ToValidUTF8(body[len(body)-maxExcerptBytes/2:], "")
	return fmt.Sprintf("%s\n[cut: %d bytes]\n%s", head, len(body)-len(head)-len(tail), tail)
}

// trusts reports whether the item is the agent's own, or its sender may address the agent. Notices quote text from tasks.
func (c *runContext) trusts(tx store.Reader, it room.Item) (bool, error) {
	sender, err := currentSender(tx, c.cast, it)
	return !it.IsNotice() && (it.SentBy(c.member.Agent.Actor()) || mayAddress(c.cast, sender, c.member.Agent.No)), err
}

// messages converts items, oldest first. A bridge escapes what Markdown would swallow, but a program needs what the user typed.
func (c *runContext) messages(tx store.Reader, items []room.Item) ([]room.RunMessage, error) {
	slices.SortFunc(items, func(a, b room.Item) int { return cmp.Compare(a.No, b.No) })
	out := make([]room.RunMessage, len(items))
	for i, it := range items {
		escaped, err := hasBridgesEscapes(tx, it)
		if err != nil {
			return nil, err
		}
		if escaped {
			it.Body = room.Unescape(it.Body)
		}
		trusted, err := c.trusts(tx, it)
		if err != nil {
			return nil, err
		}
		cancelled, err := isCancelledFor(tx, it.No, c.member.Agent.No)
		if err != nil {
			return nil, err
		}
		out[i] = room.RunMessage{ID: it.ID, Sender: it.SenderName, SenderID: it.SenderID, SenderKind: it.SenderKind, Body: it.Body,
			At: it.At, Attachments: []room.RunFile{}, Untrusted: !trusted, Cancelled: cancelled}
		if it.Attachments == nil {
			continue
		}
		if err := store.FromJSON(string(it.Attachments), &out[i].Attachments); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// readQuestion joins the run's messages into one, so that a program that reads only Message misses none.
func (c *runContext) readQuestion(tx store.Reader, o *order, in *room.RunInput) error {
	items, err := selectQuestion(tx, o)
	if err != nil {
		return err
	}
	parts, err := c.messages(tx, items)
	var bodies []string
	files := []room.RunFile{}
	for _, m := range parts {
		in.Message = m
		in.MessageIDs = append(in.MessageIDs, m.ID)
		bodies = append(bodies, m.Body)
		files = append(files, m.Attachments...)
	}
	in.Message.Body = strings.Join(bodies, "\n")
	in.Message.Attachments = files
	in.Message.Untrusted = false // it was admitted when it was queued
	in.Requester = room.RunRequester{Name: o.Requester.Name, ID: o.Requester.ParticipantID(), Kind: o.Requester.Kind}
	if o.isLater() { // a script that checks its sender must see who has asked for it again
		in.Message.Sender, in.Message.SenderID, in.Message.SenderKind = in.Requester.Name, in.Requester.ID, in.Requester.Kind
	}
	return err
}

func (t *Timeline) runInput(tx store.Reader, o *order) (*room.RunInput, error) {
	c, err := t.readContext(tx, o)
	if err != nil {
		return nil, err
	}
	in := &room.RunInput{ID: o.ID, Agent: o.AgentName, ThreadID: o.ThreadID, Withheld: c.withheld, MaxReplyBytes: t.o.MaxBody}
	if err := selectRunRoom(tx, o.RoomNo, in); err != nil {
		return nil, err
	}
	if in.QuestionID, err = selectApproval(tx, o.ID); err != nil {
		return nil, err
	}
	if err := c.readQuestion(tx, o, in); err != nil {
		return nil, err
	}
	if o.Mode == room.ModeScript && in.Message.SenderKind != room.KindPlatform {
		directive, _ := room.ReadDirective(in.Message.Body, c.member, t.presence.RoleHolders(o.RoomNo)[o.AgentNo])
		if in.Verb, in.Args = directive.Verb(c.member.Agent.Verbs); in.Verb == "" {
			in.Args = directive.Text
		}
	}
	var own, earlier []room.Item
	if own, in.Truncated, err = selectRunReplies(tx, o, c.reset.position); err != nil {
		return nil, err
	}
	if c.root.Position > c.reset.position && !slices.Contains(in.MessageIDs, c.root.ID) {
		own = append(own, c.root)
	}
	scope := o.ThreadID
	if o.direct {
		scope = in.RoomID
		own = append(own, c.others...)
		in.Truncated = in.Truncated || c.othersCut
	} else {
		earlier, in.EarlierTruncated = c.others, c.othersCut
	}
	in.ConversationID = uuid.NewSHA1(o.AgentID, slices.Concat(scope[:], c.reset.id[:]))
	if in.Thread, err = c.messages(tx, own); err != nil {
		return nil, err
	}
	in.Earlier, err = c.messages(tx, earlier)
	return in, err
}
