package console

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/transport/api/shape"
)

// roomPane is a log with its composer: that of the room, or of the thread beside it.
type roomPane struct {
	shape.RoomDetail
	Prefix       string // of its elements' ids
	Log          roomLog
	MembersOnly  bool // and the visitor is none
	Read         int64
	Older, Newer string // URLs
	Visitor      string
	RequestID    string
	MaySay       bool
	Join         []action
	Commands     []room.TypedCommand
}

// foldsThreads is false for a direct chat, which reads as one conversation.
func foldsThreads(r shape.RoomDetail) bool {
	return !r.Chat && r.ChannelType != string(room.ChannelDirect)
}

// readThreads finds the threads that wait for the visitor, whose first messages may be far out of view.
func (r *roomView) readThreads(v *visit) error {
	if !foldsThreads(r.RoomDetail) {
		return nil
	}
	var p shape.ItemPage
	if err := v.getIfAllowed(apiQuery(v.roomAPI("messages"), shape.MessagesQuery{Folded: true, Limit: 1}), &p); err != nil {
		return err
	}
	r.Thread = v.value("thread")
	r.Waiting = slices.DeleteFunc(p.Waiting, func(t shape.Thread) bool { return t.ID == r.Thread })
	slices.SortFunc(r.Waiting, func(a, b shape.Thread) int {
		return cmp.Or(cmp.Compare(b.Proposals, a.Proposals), cmp.Compare(b.Position, a.Position))
	})
	r.HasUnread = v.maySay(r.RoomDetail) && slices.ContainsFunc(r.Waiting, func(t shape.Thread) bool { return t.Unread > 0 })
	return nil
}

// readPanes reads the room and the open thread. The address's "before" and "after" apply to the last of them.
func (r *roomView) readPanes(v *visit, read int64) error {
	queries := []shape.MessagesQuery{{Limit: messagesShown, Folded: foldsThreads(r.RoomDetail)}}
	if r.Thread != "" {
		queries = append(queries, shape.MessagesQuery{Limit: messagesShown, Thread: shape.UUID(r.Thread)})
	}
	if err := v.readQuery(&queries[len(queries)-1], "before", "after"); err != nil {
		return err
	}
	for _, q := range queries {
		pane, err := v.roomPane(r.RoomDetail, q, read)
		if err != nil {
			return err
		}
		r.Panes = append(r.Panes, pane)
		if pane.MembersOnly {
			break
		}
	}
	return nil
}

func (v *visit) roomPane(r shape.RoomDetail, q shape.MessagesQuery, read int64) (p roomPane, err error) {
	p = roomPane{RoomDetail: r, Read: read, Visitor: v.who.ID, RequestID: uuid.NewString(), Commands: room.TypedCommands, MaySay: v.maySay(r)}
	p.Log, err = v.roomLog(r, q)
	p.MembersOnly = fault.Is(err, fault.Forbidden)
	if err != nil && !p.MembersOnly {
		return p, err
	}
	if p.Log.Thread != "" {
		p.Prefix = "thread-"
		p.Read = cmp.Or(p.Log.Root.Read, read)
	}
	if len(p.Log.Messages) > 0 && p.Log.Earlier {
		p.Older = query(v.here(), "thread", p.Log.Thread, "before", p.Log.Messages[0].Position)
	}
	if p.Log.Through < p.Log.Head {
		p.Newer = query(v.here(), "thread", p.Log.Thread, "after", p.Log.Through)
	}
	if !r.You.Member && v.mayInvite(r) {
		p.Join = []action{{Label: "Join this room", URL: v.roomURL("join"), Post: true, Tone: "primary"}}
	}
	return p, nil
}
