package notify

import (
	"context"

	"signalbox/appliance/access"
	"signalbox/store"
)

const hiddenText = "hidden: not posted in a room that you can read"

// Redact prepares stored messages for a reader, in place. It masks secrets as sending does, and hides the text of custom
// messages whose destination the reader cannot read.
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
		n.Subject, n.Body, err = encodeBody(hiddenText, &body{SchemaVersion: 1, ID: n.ID.String(), Type: string(n.Trigger),
			Subject: hiddenText, Text: hiddenText, Collected: n.Collected, Timestamp: n.CreatedAt, FirstAt: n.CreatedAt, LastAt: n.CreatedAt})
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
