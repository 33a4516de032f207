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
	"signalbox/store"
)

// Bounds of a run's context. Nobody chose to send what other threads said, so it must stay cheap for a model.
const (
	runReplies      = 100 // of its own thread, beside MaxReadBytes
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

func (t *Timeline) readContext(tx store.Reader, r Run) (c runContext, err error) {
	if c.cast, err = t.Cast(tx, r.roomNo); err != nil {
		return c, err
	}
	c.member = memberOf(c.cast, r.agentNo) // runs are deleted with the membership
	if c.root, err = selectItem(tx, r.ThreadID); err != nil {
		return c, err
	}
	if c.reset, err = selectReset(tx, r); err != nil {
		return c, err
	}
	before, limit, budget := c.root.Position, roomMessages, roomBytes
	if r.direct {
		before, limit, budget = math.MaxInt64, chatMessages, chatBytes
	}
	items, more, err := selectOtherThreads(tx, r, c.reset.position, before, limit)
	c.othersCut = more
	role := t.presence.RoleHolders(r.roomNo)[r.agentNo]
	for _, it := range items {
		if !it.IsNotice() && !c.trusts(it) && room.Addressed(c.cast.Room.Channel, room.ReadMentions(it.Body), c.member, role) {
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
func (c *runContext) trusts(it room.Item) bool {
	a := &c.member.Agent
	return !it.IsNotice() && (it.SentBy(a.Actor()) || a.Policy.Admits(&c.cast.Room, senderOf(c.cast, it), a))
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
		out[i] = room.RunMessage{ID: it.ID, Sender: it.SenderName, SenderID: it.SenderID, SenderKind: it.SenderKind, Body: it.Body,
			At: it.At, Attachments: []room.RunFile{}, Untrusted: !c.trusts(it)}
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
func (c *runContext) readQuestion(tx store.Reader, r Run, in *room.RunInput) error {
	items, err := selectQuestion(tx, r)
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
	return err
}

func (t *Timeline) runInput(tx store.Reader, r Run) (*room.RunInput, error) {
	c, err := t.readContext(tx, r)
	if err != nil {
		return nil, err
	}
	in := &room.RunInput{ID: r.ID, Agent: r.AgentName, ThreadID: r.ThreadID, Withheld: c.withheld, MaxReplyBytes: t.maxBody}
	if err := selectRunRoom(tx, r.roomNo, in); err != nil {
		return nil, err
	}
	if err := c.readQuestion(tx, r, in); err != nil {
		return nil, err
	}
	var own, earlier []room.Item
	if own, in.Truncated, err = selectRunReplies(tx, r, c.reset.position); err != nil {
		return nil, err
	}
	if c.root.Position > c.reset.position && !slices.Contains(in.MessageIDs, c.root.ID) {
		own = append(own, c.root)
	}
	scope := r.ThreadID
	if r.direct {
		scope = in.RoomID
		own = append(own, c.others...)
		in.Truncated = in.Truncated || c.othersCut
	} else {
		earlier, in.EarlierTruncated = c.others, c.othersCut
	}
	in.ConversationID = uuid.NewSHA1(r.AgentID, slices.Concat(scope[:], c.reset.id[:]))
	if in.Thread, err = c.messages(tx, own); err != nil {
		return nil, err
	}
	in.Earlier, err = c.messages(tx, earlier)
	return in, err
}
