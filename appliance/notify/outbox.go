package notify

import (
	"cmp"
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/sliced"
	"signalbox/store"
)

// List returns a page of the messages of a project, newest first.
func (s *Service) List(ctx context.Context, projectNo int64, f Filter, page agent.Page) ([]Notification, error) {
	return store.Get(ctx, s.st, func(tx store.Reader) ([]Notification, error) {
		return listNotifications(tx, projectNo, f, page)
	})
}

// Get finds a message.
func (s *Service) Get(ctx context.Context, projectNo int64, id uuid.UUID) (Notification, error) {
	n, err := store.Get(ctx, s.st, func(tx store.Reader) (Notification, error) { return notificationByID(tx, projectNo, id) })
	return n, fault.Named(err, "notification")
}

// Retry has a dead message sent again, under its id and with all its time, and ends the pause of its channel. Conflict when
// it is not dead.
func (s *Service) Retry(ctx context.Context, who access.Principal, projectNo int64, id uuid.UUID) (n Notification, err error) {
	err = s.st.Update(ctx, "retry notification", func(tx *store.Tx) error {
		var err error
		if n, err = notificationByID(tx, projectNo, id); err != nil {
			return fault.Named(err, "notification")
		}
		c, err := selectChannel(tx, projectNo, n.ChannelID)
		if err != nil {
			return err
		}
		if !c.IsEnabled {
			return fault.New(fault.Conflict, "channel %s is disabled", c.Name)
		}
		if err := s.maySend(tx, who, &c, n.Trigger); err != nil {
			return err
		}
		isOutdated, err := hasLater(tx, n.No)
		if err != nil {
			return err
		}
		if isOutdated && n.State == Dead {
			return fault.New(fault.Conflict, "this notification is out of date: %s", outdated)
		}
		ok, err := reviveNotification(tx, n.No, tx.Now().Add(maxWait))
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.Conflict, "only a dead notification can be sent again; this one is %s", n.State)
		}
		if err := unmarkLost(tx, c.No, n.No); err != nil {
			return err
		}
		tx.Hint(s.ledger.changed)
		if err := resumeChannel(tx, c.No, true); err != nil { // who asks for it does not want to wait for the next probe
			return err
		}
		tx.Hint(s.wakeDue)
		if n, err = notificationByID(tx, projectNo, id); err != nil {
			return err
		}
		return s.record(tx, who, "notification.retried", projectNo, "notification", id, map[string]any{"channel": n.ChannelName})
	})
	return n, err
}

// SendTest sends a real message through a channel, at once and one time, whether the channel is turned on or not. The
// message and what became of it are kept in the outbox. That the receiver refuses is no error of SendTest: State and
// LastError tell.
func (s *Service) SendTest(ctx context.Context, who access.Principal, p access.Project, channel uuid.UUID) (Notification, error) {
	c, err := s.Channel(ctx, p.No, channel)
	if err == nil {
		err = s.st.View(ctx, func(tx store.Reader) error { return s.maySend(tx, who, &c, Test) })
	}
	if err != nil {
		return Notification{}, err
	}
	b := projectBody(Test, p, "test of channel "+c.Name, s.opts.Clock.Now())
	b.URL = s.link(deliveryPage(p.Slug, b.ID))
	return s.sendTest(ctx, who, c, b)
}

// sendTest completes the body, sends it and records the outcome.
func (s *Service) sendTest(ctx context.Context, who access.Principal, c Channel, b *body) (n Notification, err error) {
	b.Name, b.Text = c.Name, b.withData("This is a test of the notification channel "+c.Name+".")
	if n, err = b.notification(c.ProjectNo); err != nil {
		return n, err
	}
	n.ChannelID, n.ChannelName, n.Attempts = c.ID, c.Name, 1
	err = s.send(ctx, &c, message(n.ID, b.Timestamp, n.Subject, n.Body))
	if err != nil && ctx.Err() != nil {
		return Notification{}, fault.Wrap(fault.Canceled, ctx.Err(), "the test was cancelled by its caller")
	}
	n.State = Delivered
	name := OutcomeSent
	if err != nil {
		msg := describe(err)
		n.State, n.LastError, name = Dead, &msg, OutcomeDead
		n.Reached = reached(nil, err)
	}
	s.opts.Observer.NotificationTried(c.Kind, name)
	err = s.st.Update(context.WithoutCancel(ctx), "notification test", func(tx *store.Tx) error {
		now := tx.Now()
		n.CreatedAt, n.EndedAt = now, &now
		n.ExpiresAt = now
		if err := insertNotification(tx, &n, 0, c.No); err != nil {
			return err
		}
		if n.State == Delivered { // the receiver is well
			if err := s.resume(tx, c.No); err != nil {
				return err
			}
		}
		return s.record(tx, who, "notification.channel.tested", c.ProjectNo, "notification_channel", c.ID,
			map[string]any{"name": c.Name, "state": n.State})
	})
	return n, err
}

// pruneBatch is how many messages one transaction of Prune removes.
const pruneBatch = 500

// Prune removes messages that ended before the time, and returns how many. It also brings forward what a clock that was
// set back would have waited for too long.
func (s *Service) Prune(ctx context.Context, before time.Time) (n int, err error) {
	bounded := false
	return sliced.Update(ctx, s.upkeep, "prune notifications", pruneBatch, func(tx *store.Tx) (int, error) {
		if !bounded {
			if err := boundWaits(tx, tx.Now().Add(2*maxBackoff)); err != nil {
				return 0, err
			}
			tx.AfterCommit(func() { bounded = true })
		}
		return pruneNotifications(tx, before, pruneBatch)
	})
}

// Waiting counts the messages that wait, of all projects.
func (s *Service) Waiting(ctx context.Context) (n int64, err error) {
	return store.Get(ctx, s.st, pendingCount)
}

// resume ends all pauses of a channel that may work again, and repeats what it has missed.
func (s *Service) resume(tx *store.Tx, channelNo int64) error {
	tx.Hint(s.wakeDue)
	return cmp.Or(resumeChannel(tx, channelNo, true), s.resendLost(tx, channelNo))
}
