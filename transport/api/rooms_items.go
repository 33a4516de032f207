package api

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/explain"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/reading"
	"signalbox/appliance/room/timeline"
	"signalbox/transport/api/shape"
)

// allRooms selects every room.
var allRooms = directory.Filter{IncludeArchived: true}

// maxItemPage is the most items of one page.
const maxItemPage = 200

func (a *API) listItems(c *call, query deferred[shape.MessagesQuery]) (out shape.ItemPage, err error) {
	q, checks := query.decode()
	want := reading.Range{Thread: q.Thread.ID(), Forward: checks.Has("after"), From: max(optional.Value(q.After), optional.Value(q.Before)),
		Limit: int(min(cmp.Or(q.Limit, int64(a.opts.DefaultPage)), maxItemPage)), RevisedAfter: q.RevisedAfter, Folded: q.Folded}
	if c.isConsole() {
		want.SkipCardNotices = true
		want.MaxReplies = 1000 // it shows "999+", and asks after every message
	}
	wait := shape.WaitSeconds(q.Wait)
	if err := wait.Check(); err != nil { // the binder would zero it, which hides "needs after"
		checks.Bad("wait", "%v", err)
	}
	if want.Forward && checks.Has("before") {
		checks.Bad("before", "excludes after")
	}
	if wait > 0 && !want.Forward {
		checks.Bad("wait", "needs after")
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return out, err
	}
	want.ReaderNo = by.No
	var p reading.Page
	err = a.awaitNews(c, wait.Duration(), func(watch func(any)) (news bool, err error) {
		watch(timeline.RoomKey{RoomNo: r.No})
		if p, err = a.Rooms.Reading.Page(ctx, r.No, want); err != nil && !fault.Is(err, fault.NotFound) {
			return false, err
		}
		_, refused := a.hearing(c) // first, so that an outsider learns nothing of the room's threads
		return len(p.Items) > 0 || len(p.Revised) > 0 || p.Head < want.From, cmp.Or(refused, err)
	})
	if err != nil {
		return out, err
	}
	proposals, err := a.Proposals.Among(ctx, slices.Concat(p.Items, p.Revised))
	if err != nil {
		return out, err
	}
	orders, err := a.ordersOf(ctx, by, r.No, slices.Concat(p.Items, p.Revised)...)
	if err != nil {
		return out, err
	}
	questions, err := a.Rooms.Questions.Among(ctx, by.ID, slices.Concat(p.Items, p.Revised))
	if err != nil {
		return out, err
	}
	show := func(i *room.Item) shape.Item {
		out := showItem(r.ID, i)
		out.Orders = orders[i.No]
		out.Proposal = a.showProposal(c, proposals[i.ID])
		out.Question = showQuestion(c, questions[i.ID])
		if i.SenderKind == room.KindPerson && i.SenderNo == by.No {
			out.RequestID = i.RequestID
		}
		return out
	}
	return shape.ItemPage{Head: p.Head, More: p.More, Epoch: a.epoch, Items: each(p.Items, show),
		Revision: p.Revision, Revised: each(p.Revised, show),
		Threads: each(p.Threads, showThread), Waiting: each(p.Waiting, showThread)}, nil
}

func showThread(t *reading.Thread) shape.Thread {
	out := shape.Thread{ID: t.ID.String(), Position: t.Position, SenderName: t.SenderName, Excerpt: t.Excerpt, Replies: t.Replies,
		LastSenderName: t.LastSenderName, LastExcerpt: t.LastExcerpt, Read: t.Read, Unread: t.Unread, Proposals: t.Proposals}
	if t.Answer.Position > 0 {
		out.Answer = new(shape.ThreadAnswer(t.Answer))
	}
	return out
}

// say posts as the caller, or for an admin key as somebody else.
func (a *API) say(c *call, in shape.NewMessage) (out shape.Posted, err error) {
	id := c.id("id")
	d := timeline.Draft{RoomID: id, Body: in.Body, ThreadID: in.ThreadID, RequestID: in.RequestID}
	if in.As == "" {
		d.Via = c.via()
	}
	ctx, by, err := a.speaker(c, in.As)
	if err != nil {
		return out, err
	}
	if d.Actor = by; len(in.UploadIDs) > 0 {
		if d.Attachments, d.RefuseNew, err = a.Rooms.Media.Attachments(ctx, by, id, in.UploadIDs); err != nil {
			return out, inOurWords(err, "uploadIds", "upload_ids")
		}
		d.RefuseNew = inOurWords(d.RefuseNew, "uploadIds", "upload_ids")
	}
	if in.As != "" && !c.who.Personal() { // the item itself does not say who spoke for its sender
		ctx = a.opts.Acts.WithAct(ctx, func(item string) (audit.Entry, error) {
			return c.auditEntry("room_message.said_for", "person", by.ID.String(), map[string]any{"room_id": id.String(), "item_id": item})
		})
	}
	p, err := a.Rooms.Timeline.Post(ctx, d)
	if err != nil {
		return out, err
	}
	show := func(i *room.Item) shape.Item { return showItem(id, i) }
	out = shape.Posted{Item: show(&p.Item), Repeated: p.Repeated, Statuses: []shape.AddressedAgent{}, Answers: each(p.Answers, show)}
	for _, changed := range p.Orders {
		o, err := a.Rooms.Timeline.Order(ctx, by, changed.RoomNo, changed.ID)
		if err != nil { // the post is stored: its answer must not fail for this
			a.logTrouble(c.Request, err, "cannot read the order of a message")
			o = timeline.Order{Order: changed}
		}
		out.Orders = append(out.Orders, showOrder(&o))
	}
	for no, s := range p.Statuses {
		ag, err := a.Rooms.Identity.AgentByNo(ctx, no)
		switch {
		case fault.Is(err, fault.NotFound): // deleted since
			continue
		case err != nil: // the post is stored: its answer must not fail for this
			a.logTrouble(c.Request, err, "cannot report the status of an addressed agent")
			continue
		}
		out.Statuses = append(out.Statuses, shape.AddressedAgent{AgentID: ag.ID.String(), Name: ag.Name, Status: string(s),
			Covering: hearers(covering(a.Rooms.Connections, no, p.Item.RoomNo))})
	}
	sortBy(out.Statuses, func(s *shape.AddressedAgent) string { return s.Name })
	if p.Repeated {
		c.status = http.StatusOK
	}
	return out, nil
}

// hearers counts the connections that pass on what is said.
func hearers(conns []explain.Connection) (n int) {
	for i := range conns {
		if conns[i].Hears() {
			n++
		}
	}
	return n
}

// speaker is who posts.
func (a *API) speaker(c *call, as string) (context.Context, room.Actor, error) {
	ctx, by, err := a.actor(c)
	if err != nil || as == "" {
		return ctx, by, err
	}
	if c.who.Personal() {
		if as == by.ID.String() { // so that one command line works on the server and with one's own key
			return ctx, by, nil
		}
		return ctx, by, fault.New(fault.Forbidden, "people and their keys speak only for themselves").At("as")
	}
	if err := mayInRooms(c.who, true, access.Admin); err != nil {
		return ctx, by, fault.Wrap(fault.Forbidden, err, "only an admin speaks for others: %s", fault.Message(err)).At("as")
	}
	p, err := a.personNamed(ctx, as)
	if err == nil && p.DisabledAt != nil {
		err = fault.New(fault.Conflict, "%s is disabled", p.Email).At("as")
	}
	return ctx, p.Actor(), err
}

// personFolded finds the only person whose name is the text, without regard to case.
func (a *API) personFolded(ctx context.Context, text string) (found room.Person, err error) {
	people, err := a.Rooms.Identity.People(ctx)
	if err != nil {
		return found, err
	}
	n := 0
	for i := range people {
		if strings.EqualFold(people[i].Name, text) {
			found = people[i]
			n++
		}
	}
	switch n {
	case 0:
		return found, fault.New(fault.NotFound, "no person %q", text)
	case 1:
		return found, nil
	}
	return room.Person{}, fault.New(fault.Conflict, "several people are called %q: use the email address or the id", text)
}

func (a *API) streamItems(c *call, q shape.MessageStreamQuery) (out written[none], err error) {
	r, err := a.hearing(c)
	if err != nil {
		return out, err
	}
	at := a.positionOf(q.Cursor)
	if q.Last > 0 && at.head {
		at = position{seq: max(0, r.LastPosition-q.Last)}
	}
	return out, a.serveStream(c.w, c, at, q.Follows(), logReader{
		key: timeline.RoomKey{RoomNo: r.No},
		head: func(ctx context.Context) (int64, error) {
			_, head, err := a.Rooms.Timeline.Since(ctx, r.No, math.MaxInt64, 1)
			return head, err
		},
		read: func(ctx context.Context, after int64) (logPage, error) {
			items, head, err := a.Rooms.Timeline.Since(ctx, r.No, after, streamPage)
			if _, err := a.hearing(c); err != nil {
				return logPage{}, err
			}
			p := logPage{next: after, resumed: min(after, head), head: head}
			if len(items) > 0 {
				p.next = items[len(items)-1].Position
			}
			p.more = p.next < head
			p.records = each(items, func(i *room.Item) any {
				return shape.ItemRecord{Type: "item", Cursor: a.streamCursor(i.Position), Item: showItem(r.ID, i)}
			})
			return p, err
		},
	})
}

// eachRoomAgent calls fn for every agent that the actor may know of, by name.
func (a *API) eachRoomAgent(ctx context.Context, by room.Actor, fn func(*room.Agent) error) error {
	var after string
	for {
		agents, more, err := a.Rooms.Identity.Agents(ctx, identity.AgentFilter{SeenBy: by, After: after, Limit: identity.MaxAgentPage})
		if err != nil {
			return err
		}
		for i := range agents {
			if err := fn(&agents[i]); err != nil {
				return err
			}
		}
		if !more || len(agents) == 0 {
			return nil
		}
		after = agents[len(agents)-1].Name
	}
}

// roomOfItem finds the room that an item is in, by its number.
func (a *API) roomOfItem(ctx context.Context, by room.Actor, itemID uuid.UUID) (room.Item, room.Room, error) {
	item, err := a.Rooms.Timeline.Item(ctx, itemID)
	if err != nil {
		return item, room.Room{}, err
	}
	missing := fault.New(fault.NotFound, "message not found: its room was deleted")
	if !seesAllRooms(by) { // word for word as for an id that names nothing
		missing = fault.New(fault.NotFound, "message %s does not exist", itemID)
	}
	r, err := a.readableRoom(ctx, by, item.RoomNo, missing)
	return item, r, err
}

// readableRoom finds a room whose messages the actor may read. For one that they may not know of, it returns missing.
func (a *API) readableRoom(ctx context.Context, by room.Actor, roomNo int64, missing error) (room.Room, error) {
	rooms, err := a.Rooms.Directory.Rooms(ctx, by, allRooms)
	if err != nil {
		return room.Room{}, err
	}
	for i := range rooms {
		if rooms[i].No == roomNo {
			return rooms[i], a.mayHear(ctx, by, rooms[i])
		}
	}
	return room.Room{}, missing
}
