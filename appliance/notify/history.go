package notify

import (
	"context"
	"encoding/json"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	hiddenText  = "hidden: not posted in a room that you can read"
	hiddenAlert = "hidden: about something that you have no permission to read"
)

// Redact prepares stored messages for a reader, in place. It masks secrets as sending does, and hides the text of custom
// messages whose destination the reader cannot read, and of alerts whose source they cannot read.
func (s *Service) Redact(ctx context.Context, who access.Principal, messages []Notification) error {
	return s.st.View(ctx, func(tx store.Reader) error {
		for i := range messages {
			if err := s.redactOne(tx, who, &messages[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *Service) redactOne(tx store.Reader, who access.Principal, n *Notification) error {
	readable, err := s.mayReadText(tx, who, n)
	if err != nil {
		return err
	}
	if !readable {
		return n.hide(hiddenText)
	}
	if err := n.restrict(tx, who); err != nil {
		return err
	}
	n.Subject = s.opts.Redactor.Text(n.Subject)
	n.Body, err = s.opts.Redactor.EnvelopeBytes(n.Body)
	return err
}

func (s *Service) mayReadText(tx store.Reader, who access.Principal, n *Notification) (bool, error) {
	if n.Trigger != Custom { // the text comes from the project or the server, whatever its destination
		return true, nil
	}
	c, err := selectChannel(tx, n.ProjectNo, n.ChannelID)
	if err != nil {
		return store.Found(err)
	}
	kind, _ := s.Kind(c.Kind)
	if kind == nil || kind.Guard == nil {
		return true, nil
	}
	settings, ok := kind.open(s.box, &c)
	if !ok {
		return false, nil
	}
	return kind.Guard.MayRead(tx, who, settings, n)
}

func (n *Notification) hide(text string) (err error) {
	n.Subject, n.Body, err = encodeBody(text, &body{SchemaVersion: 1, ID: n.ID.String(), Type: string(n.Trigger),
		Subject: text, Text: text, Collected: n.Collected, Timestamp: n.CreatedAt, FirstAt: n.CreatedAt, LastAt: n.CreatedAt})
	return err
}

// restrict leaves of a message what somebody may know.
func (n *Notification) restrict(tx store.Reader, who access.Principal) error {
	if len(n.restriction) == 0 {
		return nil
	}
	var limits restriction
	if err := json.Unmarshal(n.restriction, &limits); err != nil {
		return fault.Wrap(fault.Internal, err, "decode who may read a notification")
	}
	if limits.Audience != nil {
		limits.Others = append(limits.Others, *limits.Audience)
	}
	for _, readers := range limits.Others {
		allowed, err := readers.includes(tx, who)
		if err != nil {
			return err
		}
		if !allowed {
			n.Trigger = NeedsAttention
			return n.hide(hiddenAlert)
		}
	}
	named, err := archiveReaders.includes(tx, who)
	if err != nil || named || limits.Unnamed == nil {
		return err
	}
	n.Subject, n.Body, err = encodeBody(limits.Unnamed.Subject, limits.Unnamed)
	return err
}

// restrict applies the restriction for whoever chose the channel's destination, who may be new since the message was queued.
func (o *Outgoing) restrict(tx store.Reader) error {
	if len(o.restriction) == 0 || o.Channel.SettingsBy == "" {
		return nil
	}
	owner, err := access.PrincipalByID(tx, o.Channel.SettingsBy)
	if isGone(err) {
		owner, err = access.Principal{}, nil
	}
	if err != nil {
		return err
	}
	n := Notification{ID: o.ID, Subject: o.Subject, Body: o.Body, Collected: 1, CreatedAt: o.CreatedAt, restriction: o.restriction}
	err = n.restrict(tx, owner)
	o.Subject, o.Body = n.Subject, n.Body
	return err
}
