package bridge

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"time"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// An order has one quiet message in its thread, which is edited in place. The outbox holds only the order's id, and the text is read
// when it is sent, so changes that wait become one edit.

const (
	// statusDelay is how long a status waits, so that a quick answer needs none and an order has few edits.
	statusDelay = 2 * time.Second
	// longRun is when an order of a notification gets a status. Nobody waits for one, and they can come in hundreds.
	longRun = time.Minute
)

// OrderChanged queues an order's status for its room's channel. It is a hook of the timeline.
func (s *Service) OrderChanged(tx *store.Tx, o room.Order) error {
	p, err := selectPairOfRoom(tx, o.RoomNo)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	status, err := selectStatus(tx, p, o.ID)
	if err != nil {
		return err
	}
	queued, attempted, err := selectStatusEntries(tx, o.ID)
	if err != nil || queued || status.deleted || status.id == "" && !attempted && !deservesStatus(o, tx.Now()) {
		return err
	}
	return s.enqueue(tx, p, entry{action: actionStatus, orderID: o.ID})
}

func deservesStatus(o room.Order, now time.Time) bool {
	ranLong := o.State == room.OrderRunning && now.Sub(o.StartedAt) >= longRun
	return !o.Merged && (o.Requester.Kind != room.KindPlatform || o.Hold != room.HoldNone || ranLong)
}

// isRedundant reports whether an order's first status would tell its thread nothing.
func isRedundant(tx store.Reader, o room.Order) (bool, error) {
	if o.Open() {
		return o.Merged, nil
	}
	if o.Merged || o.State == room.OrderDone || o.Reason == room.ReasonDeleted {
		return true, nil
	}
	return hasNoticeSince(tx, o.ThreadNo, o.EndedAt)
}

// locateStatus finds the order and its status message. It leaves the order zero if nothing is to be sent.
func (d *delivery) locateStatus(tx store.Reader) error {
	o, err := timeline.OrderByID(tx, d.orderID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	if d.status, err = selectStatus(tx, d.pair, o.ID); err != nil || d.status.deleted {
		return err
	}
	d.out.Quiet = true
	if d.status.id != "" {
		d.order = o
		return nil
	}
	if err := d.locateThread(tx, o.ThreadNo); err != nil || d.out.ThreadID == "" {
		return err
	}
	redundant, err := isRedundant(tx, o)
	if !redundant || !d.firstAttempt.IsZero() { // an earlier attempt may have arrived, and would stay as it was
		d.order, d.out.Key = o, o.ID // a reaction finds the order by this key
	}
	return err
}

// sendStatus returns the id of the message if it has posted or changed one.
func (c *connection) sendStatus(ctx context.Context, d *delivery) (id string, err error) {
	if d.order.No == 0 {
		return "", nil
	}
	offline, err := c.readOffline(ctx, d.order.RoomNo)
	if err != nil {
		return "", err
	}
	d.out.Text = statusText(d.order, offline)
	switch {
	case d.status.id == "":
		return c.send(ctx, d)
	case d.status.statusDigest == digest(d.out.Text) && d.firstAttempt.IsZero():
		return "", nil
	}
	return d.status.id, c.service.Edit(ctx, d.status.id, d.out)
}

// settleStatus records what the channel shows. After a repeated attempt that may be the earlier text, so it queues an edit.
func (c *connection) settleStatus(tx *store.Tx, d *delivery, id string) error {
	m := message{id: id, rootID: cmp.Or(d.out.ThreadID, id), orderID: d.orderID, statusDigest: digest(d.out.Text)}
	if d.firstAttempt.IsZero() {
		return putMessage(tx, d.pair, m)
	}
	m.statusDigest = ""
	if err := putMessage(tx, d.pair, m); err != nil {
		return err
	}
	return c.OrderChanged(tx, d.order)
}

// digest stands for a status text, which may quote what is erased later.
func digest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

func statusText(o room.Order, offline offlineAgents) string {
	text := o.Status()
	if o.State == room.OrderQueued && offline[o.AgentNo] != "" {
		text += " " + offline[o.AgentNo]
	}
	if step := o.NextStep(); step != "" {
		text += " " + step
	}
	return text
}

// staleStatuses lists the open orders whose status is out of date, as when an agent has gone offline or a run has become long.
func staleStatuses(tx store.Reader, p Pair, offline offlineAgents, now time.Time) (stale []room.Order, err error) {
	ids, err := selectWatchedOrders(tx, p)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		o, err := timeline.OrderByID(tx, id)
		if err != nil {
			return nil, err
		}
		status, err := selectStatus(tx, p, id)
		if err != nil {
			return nil, err
		}
		isShown := status.id != "" || deservesStatus(o, now)
		if isShown && !status.deleted && status.statusDigest != digest(statusText(o, offline)) {
			stale = append(stale, o)
		}
	}
	return stale, nil
}
