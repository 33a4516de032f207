package matrix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room/bridge/chat"
)

const (
	pollTime  = 25 * time.Second // below the idle timeouts of common proxies
	syncLimit = 20
	pageLimit = "100"
)

type syncResponse struct {
	Next  string `json:"next_batch"`
	Rooms struct {
		Join, Leave map[string]*roomUpdate
		Invite      map[string]invitation
	}
}

type roomUpdate struct {
	Timeline struct {
		Events  []event
		Limited bool
	}
}

func (r *syncResponse) room(id string) *roomUpdate {
	return cmp.Or(r.Rooms.Join[id], r.Rooms.Leave[id])
}

// nothing is a filter that no event passes.
var nothing = object{"not_types": []string{"*"}}

func (s *Service) sync(ctx context.Context, rooms []string, since string, wait time.Duration) (*syncResponse, error) {
	return s.syncRooms(ctx, object{"rooms": rooms, "include_leave": true, "ephemeral": nothing, "account_data": nothing,
		"state": object{"lazy_load_members": true}, "timeline": object{"limit": syncLimit}}, since, wait)
}

func (s *Service) syncRooms(ctx context.Context, roomFilter object, since string, wait time.Duration) (*syncResponse, error) {
	// The random type matches nothing. It defeats Synapse's cache, which repeats a response for two minutes.
	filter := object{"presence": nothing, "account_data": object{"types": []string{uuid.NewString()}}, "room": roomFilter}
	query := url.Values{"filter": {string(encode(filter))}, "timeout": {fmt.Sprint(wait.Milliseconds())}}
	if since != "" {
		query.Set("since", since)
	}
	var resp syncResponse
	err := s.get(ctx, api+"/sync?"+query.Encode(), &resp)
	if err == nil && resp.Next == "" {
		err = errNotMatrix
	}
	return &resp, err
}

// pages visits a list of events until it ends, or visit returns false or an error. It waits out rate limits, because a long
// list that started again after each would never end.
func (s *Service) pages(ctx context.Context, path string, query url.Values, visit func([]event) (more bool, err error)) error {
	query.Set("limit", pageLimit)
	for {
		var page struct {
			Chunk []event
			End   string
			Next  string `json:"next_batch"`
		}
		err := waitOutRateLimits(ctx, func() error { return s.get(ctx, path+"?"+query.Encode(), &page) })
		if err != nil {
			return err
		}
		more, err := visit(page.Chunk)
		next := cmp.Or(page.End, page.Next)
		if err != nil || !more || next == "" || next == query.Get("from") {
			return err
		}
		query.Set("from", next)
	}
}

func waitOutRateLimits(ctx context.Context, try func() error) error {
	for {
		err := try()
		limit, ok := errors.AsType[*chat.RateLimitError](err)
		if !ok || !loop.Sleep(ctx, clock.System(), limit.RetryAfter) {
			return err
		}
	}
}

type receiver struct {
	*Service
	inbox     chat.Inbox
	accountID string
}

// Receive implements chat.Service. Each room catches up from its own cursor. Then one long poll serves them all, from the
// earliest position that any of them reached.
func (s *Service) Receive(ctx context.Context, subscriptions []chat.Subscription, inbox chat.Inbox) error {
	self, err := s.Identify(ctx)
	if err != nil {
		return err
	}
	r := receiver{s, inbox, self.ID}
	rooms, since := []string{}, ""
	for _, sub := range subscriptions {
		reached, err := r.catchUp(ctx, sub)
		if err != nil {
			return err
		}
		rooms = append(rooms, sub.ChannelID)
		since = cmp.Or(since, reached)
	}
	inbox.Connected()
	var invitations sync.WaitGroup
	defer invitations.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	invitations.Go(func() { r.declineDirectChats(ctx, rooms) })
	for {
		resp, confirm, err := r.poll(ctx, rooms, since)
		if confirm != nil || err == nil && len(resp.Rooms.Join) > 0 {
			// The response may have waited in the network or for a paused server, and a correction may have followed it.
			resp, err = s.sync(ctx, rooms, since, 0)
		}
		if err != nil {
			return err
		}
		for _, id := range rooms {
			update := resp.room(id)
			if update == nil {
				continue // its old cursor stays valid, so an idle bridge writes nothing
			}
			if err := r.deliver(ctx, chat.Batch{ChannelID: id, Cursor: resp.Next}, since, update); err != nil {
				return err
			}
		}
		since = resp.Next
		if confirm != nil {
			confirm()
		}
	}
}

// poll waits for news. A check ends the wait, which on a stalled link would last until the request times out, and is returned as confirm.
func (r receiver) poll(ctx context.Context, rooms []string, since string) (resp *syncResponse, confirm func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case confirm = <-r.inbox.Checks():
			cancel()
		case <-ctx.Done():
		}
	})
	resp, err = r.sync(ctx, rooms, since, pollTime)
	cancel()
	watcher.Wait()
	return resp, confirm, err
}

func (r receiver) catchUp(ctx context.Context, sub chat.Subscription) (reached string, err error) {
	rooms := []string{sub.ChannelID}
	batch := chat.Batch{ChannelID: sub.ChannelID}
	resp, err := r.sync(ctx, rooms, sub.Cursor, 0)
	if refused(err, http.StatusBadRequest) {
		batch.Gap = "The homeserver no longer knows where the bridge stopped reading, so messages from Matrix may be missing."
		sub.Cursor = ""
		resp, err = r.sync(ctx, rooms, "", 0)
	}
	if err != nil {
		return "", err
	}
	update := resp.room(sub.ChannelID)
	if update == nil || sub.Cursor == "" {
		update = new(roomUpdate)
	}
	batch.Cursor = resp.Next
	return resp.Next, r.deliver(ctx, batch, sub.Cursor, update)
}

// deliver stores a room's news as one batch.
func (r receiver) deliver(ctx context.Context, batch chat.Batch, since string, update *roomUpdate) (err error) {
	events := update.Timeline.Events
	// After a join, a timeline can reach back before the cursor. So a limited one is not used at all.
	if update.Timeline.Limited {
		// Servers differ on whether they include the event at "to", so this reads to the end. What follows the cursor comes twice.
		query := url.Values{"dir": {"f"}, "from": {since}}
		err = r.pages(ctx, api+roomPath(batch.ChannelID, "messages"), query, func(page []event) (bool, error) {
			return true, r.add(ctx, &batch, page)
		})
		switch {
		case refused(err, http.StatusForbidden):
			batch.Gap = "The homeserver refused to show the room's history, so messages from Matrix may be missing."
		case err != nil:
			return err
		default:
			events = nil
		}
	}
	onlyMessages := len(events) > 0 && !slices.ContainsFunc(events, func(e event) bool { return e.StateKey != nil })
	if !onlyMessages || batch.Gap != "" {
		if batch.Broken, err = r.whyBroken(ctx, batch.ChannelID); err != nil {
			return err
		}
	}
	if err := r.add(ctx, &batch, events); err != nil {
		return err
	}
	return r.inbox.Store(ctx, batch)
}

func (r receiver) add(ctx context.Context, b *chat.Batch, events []event) error {
	names := map[string]string{}
	for _, raw := range events {
		b.Gap = cmp.Or(b.Gap, raw.gap(r.accountID))
		e, ok := raw.convert()
		own := e.Sender.ID == r.accountID
		if !ok || own && e.Kind != chat.Deleted {
			continue
		}
		if e.Kind == chat.Deleted && !own {
			if err := r.redactOwnEdits(ctx, b.ChannelID, e.MessageID); err != nil {
				return err
			}
		}
		if e.Kind == chat.StopReaction {
			if err := r.readTarget(ctx, b.ChannelID, &e); err != nil {
				return err
			}
		}
		if names[e.Sender.ID] == "" {
			name, err := r.state(ctx, b.ChannelID, "m.room.member", e.Sender.ID, "displayname")
			if err != nil && !refused(err, http.StatusForbidden) {
				return err
			}
			names[e.Sender.ID] = cmp.Or(name, localpart(e.Sender.ID))
		}
		e.Sender.Name = names[e.Sender.ID]
		b.Events = append(b.Events, e)
	}
	return nil
}

// readTarget completes a reaction with what only its message shows. The reaction counts even if that cannot be read.
func (r receiver) readTarget(ctx context.Context, roomID string, e *chat.Event) error {
	target, err := r.event(ctx, roomID, e.MessageID)
	if refused(err, http.StatusForbidden) || refused(err, http.StatusBadRequest) {
		return nil
	}
	if target.Sender == r.accountID {
		e.Key, _ = uuid.Parse(target.Content.Key) // a deleted message has none
	}
	return err
}

// Current implements chat.EditDeleter.
func (s *Service) Current(ctx context.Context, channelID, id string) (chat.Event, error) {
	current, err := s.current(ctx, channelID, id)
	if refused(err, http.StatusForbidden) || refused(err, http.StatusBadRequest) || refused(err, http.StatusNotFound) {
		err = rejected(err) // no retry would help, and the room must go on
	}
	return current, err
}

func (s *Service) current(ctx context.Context, roomID, id string) (chat.Event, error) {
	original, err := s.event(ctx, roomID, id)
	if err != nil {
		return chat.Event{}, err
	}
	current, ok := original.convert()
	if !ok || current.Kind != chat.Posted || current.Unreadable != "" {
		return chat.Event{}, rejected(errors.New("the message cannot be read in Matrix"))
	}
	edits, err := s.edits(ctx, roomID, original)
	if err != nil {
		return chat.Event{}, err
	}
	// Clients show the latest edit, and among equals the one with the greatest id.
	slices.SortFunc(edits, func(a, b event) int { return cmp.Or(cmp.Compare(a.Timestamp, b.Timestamp), cmp.Compare(a.ID, b.ID)) })
	for _, raw := range edits {
		if edit, ok := raw.convert(); ok {
			current = edit
		}
	}
	current.Kind = chat.Edited
	return current, nil
}

// redactOwnEdits completes a moderator's deletion of the account's message: clients redact only the first version.
func (r receiver) redactOwnEdits(ctx context.Context, roomID, id string) error {
	original, err := r.event(ctx, roomID, id)
	if err == nil && original.Sender == r.accountID && original.Unsigned.Redacted != nil {
		err = waitOutRateLimits(ctx, func() error { return r.redact(ctx, roomID, original) })
	}
	if errors.Is(err, chat.ErrRejected) || refused(err, http.StatusForbidden) || refused(err, http.StatusBadRequest) {
		return nil // no retry would help, and the room must go on
	}
	return err
}
