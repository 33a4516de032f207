package timeline

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// freshFor is how long after its writing a bridged message starts a run without a check of its channel.
const freshFor = 3 * time.Second

// gate keeps, for one poll, which bridged rooms were checked. A link can stall without failing, so a bridge that reports no error
// may still be missing a stop.
type gate struct {
	caughtUp map[int64]bool // by room
	behind   []int64
	maxAge   time.Duration
}

func newGate(p room.RunPoll) *gate {
	const century = 100 * 365 * 24 * 3600 // more would overflow
	return &gate{caughtUp: map[int64]bool{}, maxAge: time.Duration(min(p.MaxAgeSeconds, century)) * time.Second}
}

// expiry is the time before which a message is too old to run.
func (g *gate) expiry(now time.Time) time.Time { return now.Add(-g.maxAge) }

// admits reports whether the run may start without a further check.
func (g *gate) admits(o *order, now time.Time) bool {
	return o.writtenAt.IsZero() || g.caughtUp[o.RoomNo] || now.Sub(o.askedAt).Abs() <= freshFor
}

// needsCheck reports whether the next run must wait for a check. One that has expired only gets its notice.
func (g *gate) needsCheck(o *order, now time.Time) bool {
	return !g.admits(o, now) && !o.restored && !o.askedAt.Before(g.expiry(now))
}

func (t *Timeline) checkChannel(ctx context.Context, g *gate, o *order) error {
	caughtUp, err := t.o.CaughtUp(ctx, o.AgentNo, o.RoomNo)
	if caughtUp {
		g.caughtUp[o.RoomNo] = true
	} else {
		g.behind = append(g.behind, o.RoomNo)
	}
	return err
}

// DropBridgedRuns ends the queued orders from a room's channel, which will not be read again, and withdraws the mentions that wait
// for clients. The cause is a clause for the notices of those, such as "the room was unpaired".
func (t *Timeline) DropBridgedRuns(tx *store.Tx, roomNo int64, cause string) error {
	orders, err := selectOpenOrders(tx, roomNo, 0, 0)
	for i := 0; i < len(orders) && err == nil; i++ {
		if o := &orders[i]; o.State == room.OrderQueued && !o.writtenAt.IsZero() {
			err = t.end(tx, o, room.OrderCancelled, room.ReasonChannelGone)
		}
	}
	if err != nil {
		return err
	}
	mentions, err := selectBridgedMentionsIn(tx, roomNo)
	if err != nil {
		return err
	}
	reason := cause + " while a correction or a stop may have been waiting in the channel. Mention it again to retry."
	return t.withdrawUndelivered(tx, mentions, notDeliveredNotice(reason))
}

// StopBridgedRuns applies a stop from a channel's history, typed in the thread or with threadNo 0 outside any. History commands no
// agent, but the orders and undelivered mentions that came from the channel earlier must not outlast it.
func (t *Timeline) StopBridgedRuns(tx *store.Tx, cast *room.Cast, threadNo int64, stop *Stop) error {
	covers := func(sender room.Actor, agentNo, inThreadNo int64) bool {
		inScope := !stop.InThread || inThreadNo == threadNo
		return inScope && mayStop(cast, stop.By, agentNo) && stop.covers(cast, sender, cast.Member(agentNo), "")
	}
	orders, err := selectOpenOrders(tx, cast.Room.No, 0, 0)
	if err != nil {
		return err
	}
	orders = slices.DeleteFunc(orders, func(o order) bool { return o.writtenAt.IsZero() || !covers(o.Requester, o.AgentNo, o.ThreadNo) })
	c := stopBy(stop.By, time.Time{})
	if err := t.cancel(tx, c, orders...); err != nil {
		return err
	}
	if err := t.announceBegun(tx, c); err != nil {
		return err
	}
	mentions, err := selectBridgedMentionsIn(tx, cast.Room.No)
	if err != nil {
		return err
	}
	mentions = slices.DeleteFunc(mentions, func(m queuedMention) bool {
		return !covers(room.Actor{Kind: m.senderKind, No: m.senderNo}, m.agentNo, m.thread.no)
	})
	return t.withdrawUndelivered(tx, mentions, func(w withdrawal) string { return w.notice(stop.By) })
}
