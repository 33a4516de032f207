package roommcp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/wake"
	"signalbox/appliance/room"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/timeline"
)

// Bounds of one answer and of one read.
const (
	maxEvents = 50
	readBatch = 200
)

// gapNotice is a loss, as told to the model.
type gapNotice struct {
	Rooms    []uuid.UUID `json:"room_ids"`
	AllRooms bool        `json:"all_rooms"`
	Reason   string      `json:"reason"`
}

// delivery is the answer of wait_for_messages.
type delivery struct {
	Rooms  []uuid.UUID          `json:"connected_room_ids"`
	Events []json.RawMessage    `json:"events"`               // frames of rooms D.1
	Names  map[uuid.UUID]string `json:"room_names,omitempty"` // of the rooms of the events
	Unread int                  `json:"unaddressed"`          // messages passed over because they are not addressed to the agent
	Gap    *gapNotice           `json:"gap,omitempty"`        // events were lost: read_context has the messages
	Notice string               `json:"notice,omitempty"`     // what the model should know
	More   bool                 `json:"more"`                 // more is waiting
	Cursor int64                `json:"cursor"`

	Cancelled   []uuid.UUID `json:"cancelled,omitempty"`   // orders that the host had received
	Redelivered []int64     `json:"redelivered,omitempty"` // ids of events that an earlier answer had
	Part        *eventPart  `json:"part,omitempty"`        // the only event is a piece of a larger one

	orders []uuid.UUID // that it returns to their end
}

// empty tells that there is nothing worth an answer yet.
func (d *delivery) empty() bool { return len(d.Events) == 0 && d.Gap == nil && d.Notice == "" }

func (d *delivery) addNotice(text string) {
	if d.Notice != "" {
		d.Notice += "; "
	}
	d.Notice += text
}

// waitQuery is what a wait asks for.
type waitQuery struct {
	after      int64 // the cursor of the last answer that arrived; negative: not given
	everything bool  // also messages that are not addressed to the agent
	budget     int   // bytes of the answer
}

// meet notes a gap for the next answer. The lock is held.
func (c *session) meet(g *feed.Gap) {
	c.srv.opts.Metrics.Gap(g.Reset)
	n := &gapNotice{Rooms: g.Rooms, AllRooms: g.AllRooms,
		Reason: "events are older than what the server keeps; read_context still has the messages"}
	if g.Reset {
		n.Reason = "the server's numbering of events was reset, as after a restored database; read_context has what there is"
		c.srv.svc.Connections.ResetBaselines(c.agentNo)
	}
	if n.Rooms == nil {
		n.Rooms = []uuid.UUID{}
	}
	if c.gap == nil || n.AllRooms && !c.gap.AllRooms { // the wider one says all
		c.gap = n
	}
	for _, id := range g.Rooms {
		if !slices.Contains(c.gap.Rooms, id) {
			c.gap.Rooms = append(c.gap.Rooms, id)
		}
	}
}

// rewinds reports whether after says that an answer was lost. The lock is held.
func (c *session) rewinds(after int64) bool { return after >= 0 && after < c.cursor && after != c.told }

// take reads what is there for the agent, and moves on behind it.
func (c *session) take(ctx context.Context, held *right.Right, q waitQuery) (*delivery, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if cause := context.Cause(c.ctx); cause != nil {
		return nil, cause
	}
	if c.stream == nil {
		return nil, fault.New(fault.Unavailable, "not connected any more: try again")
	}
	p := c.stream.Pass()
	if p.End != nil {
		reason := p.End.Reason
		c.lost()
		return nil, fault.New(fault.Conflict, "the connection of this session was ended: %s", reason)
	}
	d := &delivery{Rooms: c.stream.Info().Rooms, Events: []json.RawMessage{}, Names: map[uuid.UUID]string{}}
	if d.Rooms == nil {
		d.Rooms = []uuid.UUID{}
	}
	c.rooms = d.Rooms
	if len(p.Released) > 0 && len(d.Rooms) == 0 {
		d.Notice = "another connection of this agent took the room; call connect_to_room to be in one again"
	}
	cursor := c.cursor
	if c.rewinds(q.after) {
		cursor = q.after
	} else if c.handed { // the host asks for what follows, so a crash need not bring those events again
		c.stream.Arrived()
		c.stream.Keep(c.memo)
	}
	w := walk{delivery: d, from: cursor, everything: q.everything, space: q.budget - envelopeBytes, knows: c.knows.clone()}
	if err := c.tellCancelled(ctx, &w); err != nil {
		return nil, err
	}
	w.resumed, w.partCursor = c.resumePoint(q.after)
	if err := c.stream.Offer(func(free func(feed.Mention) bool) error { return c.offer(ctx, held, &w, free) }); err != nil {
		return nil, err
	}
	if len(d.Redelivered) > 0 {
		d.addNotice(redeliveryNotice)
	}
	c.knows, c.more = w.knows, d.More
	d.Gap, c.gap = c.gap, nil
	c.cursor, c.told, c.handed = max(cursor, d.Cursor), d.Cursor, len(d.Events) > 0
	c.stream.SetCursor(c.cursor)
	if d.Part.unfinished() != 0 {
		c.told, d.Cursor = d.Part.sequence, d.Part.cursor
	}
	if d.Gap != nil && len(encoded(d)) > q.budget { // too many rooms to name
		d.Gap.Rooms, d.Gap.AllRooms = []uuid.UUID{}, true
	}
	return d, nil
}

// errOutdated says that a mention has changed while an answer was made of it.
var errOutdated = errors.New("the answer is out of date")

// offer fills the answer, and records its mentions before the host has them, so that no crash can start an order twice.
func (c *session) offer(ctx context.Context, held *right.Right, w *walk, free func(feed.Mention) bool) error {
	mode, err := c.srv.svc.Orders.EnrolHost(ctx, c.agentNo)
	if err != nil {
		return err
	}
	unhandled, head, err := c.srv.svc.Feed.Unhandled(ctx, c.agentNo)
	if err != nil {
		return err
	}
	if mode.HasRunner() {
		unhandled = nil
		w.tellOfRunner()
	}
	w.head = head
	dropped := w.plan(unhandled, free)
	if err := c.fill(ctx, held, w); err != nil {
		return err
	}
	if ctx.Err() != nil { // the host has hung up
		return fault.Wrap(fault.Canceled, context.Cause(ctx), "the call was given up")
	}
	if delivered, err := c.srv.svc.Orders.Deliver(context.WithoutCancel(ctx), c.host(), w.mentions); err != nil || !delivered {
		return cmp.Or(err, errOutdated)
	}
	for _, m := range dropped {
		c.srv.svc.Connections.Handled(c.agentNo, m.Sequence)
		c.meet(&feed.Gap{Rooms: []uuid.UUID{m.Room.ID}})
	}
	for _, sequence := range w.complete {
		c.stream.Delivered(sequence, sequence, 1)
		c.srv.opts.Metrics.Delivered(Transport)
	}
	if w.Part != nil || w.Cursor >= w.resumed { // else earlier events came first, and the parts are still to come
		c.part = w.Part
	}
	c.stream.SetSending(c.part.unfinished())
	return nil
}

// walk is one pass over the agent's events that fills an answer, whose cursor is how far it has come.
type walk struct {
	*delivery
	from       int64          // the session has been past the events up to here
	head       int64          // where it ends: due says nothing about later mentions
	due        map[int64]bool // mentions to hand over, wherever they lie
	everything bool
	space      int   // bytes left for events
	resumed    int64 // the event whose parts the session has begun; 0: none
	partCursor int64 // where a large event goes on, if it points into that

	knows    hostMemory          // once the host has this answer
	mentions []timeline.Delivery // that no host has had
	complete []int64             // the events that it returns to their end
}

// plan picks the mentions that are due and starts before the first. It returns those that retention dropped.
func (w *walk) plan(unhandled []feed.Mention, free func(feed.Mention) bool) (dropped []feed.Mention) {
	w.Cursor, w.due = w.from, maps.Clone(w.knows.lost)
	if w.resumed != 0 {
		w.Cursor = min(w.Cursor, w.resumed-1)
	}
	for _, m := range unhandled {
		switch {
		case !free(m):
		case m.Dropped:
			dropped = append(dropped, m)
		default:
			w.due[m.Sequence] = true
		}
	}
	for sequence := range w.due {
		w.Cursor = min(w.Cursor, sequence-1)
	}
	return dropped
}

// fill reads page after page until the answer is full or nothing is left.
func (c *session) fill(ctx context.Context, held *right.Right, w *walk) error {
	for {
		page, err := c.reader.Next(ctx, w.Cursor, readBatch)
		if err == nil {
			err = held.Check() // before the cursor moves: the events wait for whoever has the new key
		}
		if err != nil {
			return err
		}
		if page.Gap != nil {
			if w.Cursor = page.Gap.ResumedAt; w.Cursor > w.from && !c.stream.Held() {
				c.meet(page.Gap)
			}
		}
		if len(page.Events) == 0 {
			if !page.Held {
				w.Cursor = max(w.Cursor, w.head)
			}
			return nil
		}
		for i := range page.Events {
			e := &page.Events[i]
			if e.Sequence > w.head {
				return nil
			}
			if err := c.visit(ctx, w, e); err != nil || w.More {
				return err
			}
		}
	}
}

// visit adds an event to the answer or passes over it. If the answer cannot take all of it, visit sets More and leaves the cursor
// before the event.
func (c *session) visit(ctx context.Context, w *walk, e *feed.Event) error {
	wanted, err := c.wants(ctx, w, e)
	if err != nil || !wanted {
		w.Cursor = e.Sequence
		return err
	}
	frame, err := c.frame(ctx, e)
	if err != nil {
		return err
	}
	var brief *timeline.Brief
	if e.IsMention() {
		if brief, err = c.srv.svc.Orders.Brief(ctx, c.agentNo, e.ItemNo); err == nil && brief != nil {
			frame, err = w.knows.withOrder(frame, brief)
		}
		if err != nil {
			return err
		}
	}
	if _, named := w.Names[e.Room.ID]; !named {
		w.space -= len(encoded(map[uuid.UUID]string{e.Room.ID: e.Room.Name}))
	}
	fits := len(frame) <= w.space
	if len(w.Events) == maxEvents || w.Part != nil || !fits && len(w.Events) > 0 {
		w.More = true
		return nil
	}
	if !fits {
		if frame, w.Part, err = cutEvent(e, frame, w.partCursor, w.space); err != nil {
			return err
		}
	}
	w.add(e, frame)
	w.More = w.Part.unfinished() != 0
	if w.due[e.Sequence] && e.IsMention() {
		w.addMention(e, brief)
	}
	if !w.More {
		w.Cursor, w.complete = e.Sequence, append(w.complete, e.Sequence)
	}
	return nil
}

func (w *walk) add(e *feed.Event, frame json.RawMessage) {
	w.Events, w.Names[e.Room.ID] = append(w.Events, frame), e.Room.Name
	w.space -= len(frame) + 1
	if w.Notice == "" && !slices.Contains(w.Rooms, e.Room.ID) {
		w.Notice = "you are not connected to the room of every event: give the event's room_id when you answer"
	}
	if w.Part != nil {
		w.addNotice(w.Part.notice())
	}
}

// wants reports whether the event belongs in the answer: a mention that is due, or something new in the session's room to react
// to (rooms J.7). It counts what it passes over there.
func (c *session) wants(ctx context.Context, w *walk, e *feed.Event) (bool, error) {
	due := w.due[e.Sequence] && e.IsMention() // it may have been withdrawn since the walk was planned
	if due || e.Sequence == w.resumed && !e.IsMention() {
		return true, nil
	}
	if e.Sequence <= w.from || e.IsMention() {
		return false, nil
	}
	switch covered, err := c.stream.CoversQueued(ctx, e.Room.No); {
	case err != nil:
		return false, err
	case !covered:
		c.stream.Skipped(e.Sequence, e.Sequence, connection.SkipNotCovered)
	case w.everything || worth(e):
		return true, nil
	default:
		c.stream.Skipped(e.Sequence, e.Sequence, connection.SkipFiltered)
		if e.Kind == room.EventMessage {
			w.Unread++
		}
	}
	return false, nil
}

// frame is the event as it is handed over.
func (c *session) frame(ctx context.Context, e *feed.Event) (_ json.RawMessage, err error) {
	var m *feed.Missed
	if e.Notifiable() {
		if m, err = c.missed(ctx, e); err != nil {
			return nil, err
		}
	}
	return e.AppendFrame(make([]byte, 0, e.Size()+96), m), nil
}

// worth tells what a host reacts to: addressed messages, joins it listens to, and commands (rooms J.7).
func worth(e *feed.Event) bool { return e.Notifiable() || e.Kind == room.EventCommand }

// missed counts what the agent has not caught up on (rooms D.10).
func (c *session) missed(ctx context.Context, e *feed.Event) (*feed.Missed, error) {
	base, known := c.stream.Baseline(e.Room.No)
	if !known && c.stream.Covers(e.Room.No) { // of another room it has read nothing
		return &feed.Missed{Reason: "the numbering was reset"}, nil
	}
	n, floor, err := c.srv.svc.Feed.CountMissed(ctx, c.agentNo, e.Room.No, base, e.Sequence)
	if err != nil {
		return nil, err
	}
	m := &feed.Missed{Count: n, Known: true}
	if floor {
		m.Reason = "at least: older messages are past retention"
	}
	return m, nil
}

// wait is take that lasts until there is something, or the time is over.
func (c *session) wait(ctx context.Context, held *right.Right, q waitQuery, limit time.Duration) (*delivery, error) {
	select {
	case c.waiting <- struct{}{}:
		defer func() {
			<-c.waiting
			wake.Hint(c.news) // for another wait of a shared session
		}()
	default:
		return nil, fault.New(fault.Conflict, "another wait_for_messages of this session is under way")
	}
	defer c.listen()()
	if err := c.settle(ctx, q.after); err != nil {
		return nil, err
	}
	unread := 0
	timer := c.srv.opts.Clock.NewTimer(limit)
	defer timer.Stop()
	for {
		d, err := c.take(ctx, held, q)
		if errors.Is(err, errOutdated) {
			continue
		}
		if err != nil {
			return nil, cmp.Or(held.Check(), err) // reading for a deleted agent only says "not found"
		}
		unread += d.Unread
		d.Unread, q.after = unread, -1
		if !d.empty() {
			return d, nil
		}
		select {
		case <-c.news:
		case <-timer.C():
			return d, nil
		case <-ctx.Done():
			return nil, fault.Wrap(fault.Canceled, context.Cause(ctx), "the call was given up")
		case <-c.ctx.Done():
			return nil, context.Cause(c.ctx)
		}
	}
}

// startNotifying begins to tell events as log notifications, from now on: the client has set a log level. It moves no
// cursor: a wait hands over the same events.
func (c *session) startNotifying(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.notifying || c.ctx.Err() != nil {
		return nil
	}
	news := make(chan struct{}, 1)
	r := c.srv.svc.Feed.NewReader(c.agentNo, func() { wake.Hint(news) })
	o, err := r.Open(ctx, feed.Start{Head: true})
	if err != nil {
		r.Close()
		return err
	}
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	if c.srv.sessions[c.key] != c { // over by now
		r.Close()
		return nil
	}
	c.notifying = true
	c.srv.running.Go(func() {
		defer r.Close()
		for cursor := o.Cursor; ; {
			select {
			case <-c.ctx.Done():
				return
			case <-news:
				cursor = c.tell(r, cursor)
			}
		}
	})
	return nil
}

// tell sends what is new as log notifications, and returns how far it came. A host that does not read its stream delays
// only this.
func (c *session) tell(r *feed.Reader, cursor int64) int64 {
	for c.ctx.Err() == nil {
		page, err := r.Next(c.ctx, cursor, readBatch)
		if err != nil {
			c.srv.log(err).Int64("agent_no", c.agentNo).Msg("events not read for notifications")
			return cursor
		}
		if page.Gap != nil {
			cursor = page.Gap.ResumedAt
		}
		if len(page.Events) == 0 {
			return max(cursor, page.Head)
		}
		for i := range page.Events {
			e := &page.Events[i]
			cursor = e.Sequence
			if !worth(e) || !e.IsMention() && !c.covers(e.Room.No) {
				continue
			}
			// Without an open stream it goes nowhere; a wait has it all.
			//lint:ignore SA1019 the versions of the protocol that have sessions have logging too
			_ = c.mcp.Log(c.ctx, &mcp.LoggingMessageParams{Logger: "signalbox.rooms", Level: "notice",
				Data: json.RawMessage(e.AppendFrame(nil, nil))})
		}
	}
	return cursor
}

// covers reports whether the session is in the room now.
func (c *session) covers(roomNo int64) bool {
	c.mu.Lock()
	stream := c.stream
	c.mu.Unlock()
	return stream != nil && stream.Covers(roomNo)
}
