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
func (g *gate) admits(r Run, now time.Time) bool {
	return !r.bridged || g.caughtUp[r.roomNo] || now.Sub(r.askedAt).Abs() <= freshFor
}

// needsCheck reports whether the next run must wait for a check. One that has expired only gets its notice.
func (g *gate) needsCheck(r Run, now time.Time) bool {
	return !g.admits(r, now) && !r.askedAt.Before(g.expiry(now))
}

func (t *Timeline) checkChannel(ctx context.Context, g *gate, r Run) error {
	caughtUp, err := t.caughtUp(ctx, r.agentNo, r.roomNo)
	if caughtUp {
		g.caughtUp[r.roomNo] = true
	} else {
		g.behind = append(g.behind, r.roomNo)
	}
	return err
}

// DropBridgedRuns ends the queued runs for a room's bridged messages, whose channel will not be read again, and withdraws
// those that wait for agents without a runner. The cause is a clause for the notices, such as "the room was unpaired".
func (t *Timeline) DropBridgedRuns(tx *store.Tx, roomNo int64, cause string) error {
	reason := cause + " while a correction or a stop may have been waiting in the channel. Mention it again to retry."
	runs, err := selectBridgedRuns(tx, roomNo)
	for i := 0; i < len(runs) && err == nil; i++ {
		if !runs[i].running {
			err = t.endRun(tx, runs[i], "did not start on this message: "+reason)
		}
	}
	if err != nil {
		return err
	}
	mentions, err := selectBridgedMentionsIn(tx, roomNo)
	if err != nil {
		return err
	}
	return t.withdrawUndelivered(tx, mentions, notDeliveredNotice(reason))
}

// StopBridgedRuns applies a stop from a channel's history, typed in the thread or with threadNo 0 outside any. History commands no
// agent, but the runs and undelivered mentions that came from the channel earlier must not outlast it.
func (t *Timeline) StopBridgedRuns(tx *store.Tx, cast *room.Cast, threadNo int64, stop *Stop) error {
	covered, err := selectCoveredRuns(tx, cast.Room.No, threadNo)
	if err != nil {
		return err
	}
	covers := func(sender room.Actor, agentNo, inThreadNo int64) bool {
		isCovered := func(r Run) bool { return r.agentNo == agentNo && r.threadNo == inThreadNo }
		inScope := !stop.InThread || inThreadNo == threadNo || threadNo != 0 && slices.ContainsFunc(covered, isCovered)
		return inScope && mayStop(cast, stop.By, agentNo) && stop.covers(cast, sender, memberOf(cast, agentNo), "")
	}
	runs, err := selectBridgedRuns(tx, cast.Room.No)
	if err != nil {
		return err
	}
	var stopped []Run
	for _, r := range runs {
		if !covers(room.Actor{Kind: r.askedBy, No: r.senderNo}, r.agentNo, r.threadNo) {
			continue
		}
		if err := stopRun(tx, r, longAgo); err != nil {
			return err
		}
		stopped = append(stopped, r)
	}
	if err := t.announceStops(tx, stop.By, stopped); err != nil {
		return err
	}
	mentions, err := selectBridgedMentionsIn(tx, cast.Room.No)
	if err != nil {
		return err
	}
	mentions = slices.DeleteFunc(mentions, func(m queuedMention) bool {
		return !covers(room.Actor{Kind: m.senderKind, No: m.senderNo}, m.agentNo, m.thread.no)
	})
	return t.withdrawUndelivered(tx, mentions, func(m queuedMention, n int) string {
		return withdrawnNotice(stop.By, &memberOf(cast, m.agentNo).Agent, n)
	})
}
