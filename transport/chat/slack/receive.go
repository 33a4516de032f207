package slack

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/gorilla/websocket"

	"signalbox/appliance/room/bridge/chat"
)

// receiver is the state of one call of Receive.
type receiver struct {
	*Service
	inbox   chat.Inbox
	self    account
	cursors map[string]*cursor // by channel
	fetched map[string]bool    // channel and id of the recent posts, reactions and deleted files that were read from the history
	socket  *websocket.Conn    // the newest
	frames  chan frame
	waiting []*frame // taken from frames and not handled yet, or being handled
	readers sync.WaitGroup
	checks  map[string]func() // by the payload of their pings
}

// Receive implements chat.Service. It outlasts Slack's rotations of the socket.
func (s *Service) Receive(ctx context.Context, subscriptions []chat.Subscription, inbox chat.Inbox) error {
	// The buffer lets a reader go on responding to pings during a catch-up.
	r := &receiver{Service: s, inbox: inbox, cursors: map[string]*cursor{}, fetched: map[string]bool{}, frames: make(chan frame, 256)}
	r.checks = map[string]func(){}
	for _, sub := range subscriptions {
		c := &cursor{}
		if err := json.Unmarshal([]byte(sub.Cursor), c); err != nil {
			return errors.New("the cursor of channel " + sub.ChannelID + " is invalid; pair its room again")
		}
		r.cursors[sub.ChannelID] = c
	}
	defer r.readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err := r.run(ctx)
	return cmp.Or(ctx.Err(), err)
}

func (r *receiver) run(ctx context.Context) error {
	if err := r.connect(ctx); err != nil {
		return err
	}
	r.inbox.Connected()
	ticker := time.NewTicker(catchUpInterval)
	defer ticker.Stop()
	for {
		err := r.handleWaiting(ctx)
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-ticker.C:
			err = r.catchUp(ctx, false)
		case confirm := <-r.inbox.Checks():
			err = r.ping(confirm)
		case f := <-r.frames:
			r.waiting = append(r.waiting, &f)
		}
		if err != nil {
			return err
		}
	}
}

// connect opens a socket before it reads the history, so that nothing falls between them. An earlier socket is read until
// Slack closes it.
func (r *receiver) connect(ctx context.Context) error {
	socket, err := r.dial(ctx)
	if err != nil {
		return err
	}
	wasOffline := r.socket == nil
	r.socket = socket
	r.readers.Go(func() { readFrames(ctx, socket, r.frames) })
	if err := r.catchUp(ctx, wasOffline); err != nil {
		return err
	}
	for id := range r.checks { // the old socket may close before its pongs
		r.confirm(id)
	}
	return nil
}

// ping begins a check. Its pong follows all that Slack has sent on the socket, and unlike the history it has no rate limit.
func (r *receiver) ping(confirm func()) error {
	id := uuid.NewString()
	r.checks[id] = confirm
	if r.socket.WriteControl(websocket.PingMessage, []byte(id), time.Now().Add(callTimeout)) != nil {
		return errLost
	}
	return nil
}

func (r *receiver) confirm(id string) {
	if done := r.checks[id]; done != nil {
		delete(r.checks, id)
		done()
	}
}

func (r *receiver) handleWaiting(ctx context.Context) error {
	for ; len(r.waiting) > 0; r.waiting = slices.Delete(r.waiting, 0, 1) {
		if err := r.handle(ctx, r.waiting[0]); err != nil {
			return err
		}
	}
	return nil
}

func (r *receiver) handle(ctx context.Context, f *frame) error {
	switch {
	case f.err != nil && f.socket == r.socket:
		return f.err
	case f.Type == "disconnect" && f.socket == r.socket:
		return r.connect(ctx)
	case f.pong != "":
		r.confirm(f.pong)
	case f.EnvelopeID != "":
		if err := r.handleEvent(ctx, f); err != nil {
			return err
		}
		f.acknowledge()
		r.forgetPostponed(f.EnvelopeID)
	}
	return nil
}

func (r *receiver) handleEvent(ctx context.Context, f *frame) error {
	e := &f.Payload.Event
	if c := r.cursors[e.Channel]; c != nil {
		switch {
		case slices.Contains(channelEvents, e.Type):
			return r.catchUp(ctx, false) // finds out what became of the channel
		case e.Type == "message" && r.isOwnPost(e):
			c.noteSent(e)
			return r.saveCursor(ctx, chat.Batch{ChannelID: e.Channel})
		}
	}
	for _, c := range r.changesIn(e) {
		var err error
		switch {
		case c.hasContent():
			err = r.deliverContent(ctx, c, f.Retry > 0)
		case c.Kind == chat.StopReaction:
			err = r.deliverReaction(ctx, c)
		default:
			err = r.store(ctx, c.channelID, r.bareEvent(c))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deliverContent stores a post or an edit.
func (r *receiver) deliverContent(ctx context.Context, c change, retried bool) error {
	kind, m := c.Kind, c.message
	late := retried || r.self.age(timeOf(c.At)) > overlap
	if late && kind == chat.Posted && !r.fetched[c.channelID+c.ID] {
		// It must arrive together with what followed it, such as a stop.
		var from reading
		from.include(c)
		if err := r.catchUpChannel(ctx, c.channelID, from); err != nil && !hasCode(err, channelCodes...) {
			return err
		}
	}
	if late && kind == chat.Posted && r.fetched[c.channelID+c.ID] {
		return nil
	}
	if late {
		// It must not undo a later edit or deletion.
		current, err := r.message(ctx, c.channelID, c.ID)
		switch {
		case errors.Is(err, errNoThreads): // the event is all there is
		case hasCode(err, channelCodes...):
			return nil
		case err != nil:
			return err
		case current != nil:
			m = current
		case r.self.now.Sub(timeOf(c.ID)) > minRetention:
			return nil
		default:
			kind = chat.Deleted
		}
	}
	event, err := r.event(ctx, kind, m, c.At)
	if err != nil {
		return err
	}
	return r.store(ctx, c.channelID, event)
}

func (r *receiver) store(ctx context.Context, channelID string, e chat.Event) error {
	if err := r.deliver(ctx, channelID, []chat.Event{e}); err != nil {
		return err
	}
	return r.saveCursor(ctx, chat.Batch{ChannelID: channelID})
}

// deliver stores events, and notes them in the cursor without saving it.
func (r *receiver) deliver(ctx context.Context, channelID string, events []chat.Event) error {
	store := r.inbox.Store
	if slices.ContainsFunc(events, func(e chat.Event) bool { return len(e.Files) > 0 }) {
		store = r.storeSlowly
	}
	if err := store(ctx, chat.Batch{ChannelID: channelID, Events: events}); err != nil {
		return err
	}
	for _, e := range events {
		r.cursors[channelID].note(e)
	}
	return nil
}

// saveCursor stores a batch without events.
func (r *receiver) saveCursor(ctx context.Context, b chat.Batch) error {
	b.Cursor = r.cursors[b.ChannelID].String()
	return r.inbox.Store(ctx, b)
}

func (r *receiver) event(ctx context.Context, kind chat.EventKind, m *message, at string) (chat.Event, error) {
	e := chat.Event{Kind: kind, MessageID: m.Timestamp, ThreadID: m.threadID(), At: timeOf(at), Age: r.self.age(timeOf(at))}
	e.WasEdited = kind == chat.Posted && m.Edited != nil
	if kind == chat.Edited {
		e.At = e.At.Truncate(time.Second) // as in the history, so that edits from both sources compare
	}
	var err error
	lookUp := func(id string) (user chat.User) {
		if err == nil {
			user, err = r.user(ctx, id)
		}
		return user
	}
	e.Sender = chat.User{ID: m.BotID, Name: cmp.Or(m.Username, m.BotID), Bot: m.BotID != ""}
	if m.User != "" {
		e.Sender = lookUp(m.User)
	}
	if kind == chat.Deleted {
		return e, err
	}
	content := contentOf(m)
	e.Text, e.Mentions = content.markdown(lookUp)
	for _, f := range content.files {
		if kind == chat.Posted && f.Mode != tombstone {
			e.Files = append(e.Files, chat.File{ID: f.ID, Handle: f.ID, Name: cmp.Or(f.Name, f.ID), MediaType: f.Mimetype, Size: f.Size})
		}
	}
	if e.Sender.ID == "" {
		e.Sender = chat.User{ID: "unknown", Name: m.Username, Bot: true}
	}
	if kind == chat.Posted && e.Text == "" && len(content.files) == 0 {
		e.Unreadable = "it has no text or file that the bridge can read"
	}
	return e, err
}
