package matrix

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room/bridge/chat"
)

// clockSlack allows for a clock that was set between two attempts.
const clockSlack = time.Hour

// Send implements chat.Service.
func (s *Service) Send(ctx context.Context, m chat.Outgoing) (string, error) {
	id, err := s.prepare(ctx, m)
	if id != "" || err != nil {
		return id, err
	}
	thread, err := s.thread(ctx, m)
	if err != nil {
		return "", err
	}
	c := textContent(m)
	if m.Upload != nil {
		if c, err = s.fileContent(ctx, m); err != nil {
			return "", err
		}
	}
	c.Relation = thread
	return s.put(ctx, m, c)
}

// Edit implements chat.Service.
func (s *Service) Edit(ctx context.Context, id string, m chat.Outgoing) error {
	sent, err := s.prepare(ctx, m)
	if sent != "" || err != nil {
		return err
	}
	original, err := s.event(ctx, m.ChannelID, id)
	if err != nil {
		return err
	}
	if original.ID == "" || original.Unsigned.Redacted != nil {
		return rejected(errors.New("the message was deleted in Matrix")) // an edit would make its text readable again
	}
	c := textContent(m)
	_, err = s.put(ctx, m, content{MsgType: c.MsgType, Body: "* " + truncate.FitBytes(c.Body, 1000), New: &c,
		Relation: relation{Type: relReplace, ID: id}})
	return err
}

// prepare returns the id of an earlier attempt that arrived. A transaction id covers a request that is still under way, but
// holds only for one device and a day, so the key is also looked for in the history.
func (s *Service) prepare(ctx context.Context, m chat.Outgoing) (id string, err error) {
	if m.Farewell {
		return "", nil
	}
	// A homeserver accepts plain text in an encrypted room, and Receive may not have noticed the change yet.
	if err := s.checkRoom(ctx, m.ChannelID); err != nil || m.FirstAttempt.IsZero() {
		return "", err
	}
	self, err := s.userID(ctx)
	if err != nil {
		return "", err
	}
	err = s.pages(ctx, api+roomPath(m.ChannelID, "messages"), newestOf(self), func(page []event) (bool, error) {
		more := true
		for _, e := range page {
			if e.Sender == self && e.Content.Key == m.Key.String() {
				id = e.ID
				return false, nil
			}
			// Ages can be compared even if the two machines disagree about the time.
			more = e.Unsigned.Age <= (time.Since(m.FirstAttempt) + clockSlack).Milliseconds()
		}
		return more, nil
	})
	return id, err
}

// event returns the zero event if the homeserver has purged it, or hides it.
func (s *Service) event(ctx context.Context, roomID, id string) (e event, err error) {
	err = s.get(ctx, api+roomPath(roomID, "event", id), &e)
	if refused(err, http.StatusNotFound) {
		err = nil
	}
	return e, err
}

// thread finds where a reply can go: threads do not nest, and need a root that exists.
func (s *Service) thread(ctx context.Context, m chat.Outgoing) (r relation, err error) {
	if m.ThreadID == "" {
		return r, nil
	}
	parent, err := s.event(ctx, m.ChannelID, m.ThreadID)
	if err != nil || parent.ID == "" {
		return r, err
	}
	switch parent.Content.Relation.Type {
	case "":
		r = relation{Type: relThread, ID: parent.ID, FallingBack: true}
	case relThread:
		r = relation{Type: relThread, ID: parent.Content.Relation.ID, FallingBack: true}
	}
	if m.InChannel { // a message in a thread cannot be in the main timeline too, but a plain reply quotes the root
		r = relation{}
	}
	r.ReplyTo.ID = parent.ID
	return r, nil
}

func (s *Service) put(ctx context.Context, m chat.Outgoing, c content) (string, error) {
	c.Key = m.Key.String()
	var sent event
	err := s.call(ctx, "PUT", api+roomPath(m.ChannelID, "send", "m.room.message", c.Key), c, &sent)
	switch {
	case refused(err, http.StatusBadRequest), refused(err, http.StatusRequestEntityTooLarge):
		return "", rejected(err)
	case refused(err, http.StatusForbidden):
		return "", fmt.Errorf("%w; allow the account to send messages in the Matrix room", err)
	case err == nil && sent.ID == "":
		return "", errNotMatrix
	}
	return sent.ID, err
}

// Delete implements chat.Service.
func (s *Service) Delete(ctx context.Context, channelID, id string) error {
	// To an account that was removed, a message only seems to be gone.
	if err := s.checkRoom(ctx, channelID); err != nil && !errors.Is(err, errEncrypted) {
		return err
	}
	original, err := s.event(ctx, channelID, id)
	if err != nil || original.ID == "" {
		return err
	}
	return s.redact(ctx, channelID, original)
}

// redact also removes the edits, each of which has its own copy of the text. They go first, while they are cheap to find.
func (s *Service) redact(ctx context.Context, channelID string, original event) error {
	edits, err := s.edits(ctx, channelID, original)
	if err != nil {
		return err
	}
	for _, v := range append(edits, original) {
		if v.Unsigned.Redacted != nil {
			continue
		}
		err := s.call(ctx, "PUT", api+roomPath(channelID, "redact", v.ID, "redact-"+v.ID), object{}, new(event))
		if refused(err, http.StatusForbidden) {
			return rejected(errors.New("the account must be a moderator of the Matrix room to delete this message"))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) edits(ctx context.Context, roomID string, original event) (edits []event, err error) {
	path, query := "/client/v1"+roomPath(roomID, "relations", original.ID, relReplace), url.Values{}
	if original.Unsigned.Redacted != nil { // its edits are no longer listed, but still readable
		path, query = api+roomPath(roomID, "messages"), newestOf(original.Sender)
	}
	err = s.pages(ctx, path, query, func(page []event) (bool, error) {
		for _, e := range page {
			if e.ID == original.ID {
				return false, nil
			}
			if e.Sender == original.Sender && e.Content.Relation.Type == relReplace && e.Content.Relation.ID == original.ID {
				edits = append(edits, e)
			}
		}
		return true, nil
	})
	return edits, err
}

// newestOf asks /messages for one account's events, newest first.
func newestOf(sender string) url.Values {
	return url.Values{"dir": {"b"}, "filter": {string(encode(object{"senders": []string{sender}}))}}
}
