package timeline

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room"
	"signalbox/store"
)

func mayStop(cast *room.Cast, by room.Actor, agentNo int64) bool {
	m := memberOf(cast, agentNo)
	return m != nil && (by.Admin || m.Agent.OwnerNo == by.No || m.Agent.Policy.Admits(&cast.Room, by, &m.Agent))
}

// StopRun ends a run, and drops those queued behind it in its conversation, for a user who may read the room. The notice's event makes
// the runner poll and kill the command. A run may answer just before the button is pressed, so Stop then reaches its successors,
// but a repeated request does not reach what was asked since.
func (t *Timeline) StopRun(ctx context.Context, by room.Actor, roomNo int64, id uuid.UUID) error {
	return t.store.Update(ctx, "room_run_end", func(tx *store.Tx) error {
		r, err := selectRun(tx, id)
		if fault.Is(err, fault.NotFound) || err == nil && r.roomNo != roomNo {
			return fault.New(fault.NotFound, "this room has no run %s", id)
		}
		if err != nil {
			return err
		}
		if !r.running {
			ended, err := hasEndedRunSince(tx, r)
			if err != nil || ended {
				return err
			}
		}
		cast, err := t.Cast(tx, roomNo)
		if err != nil {
			return err
		}
		if !mayStop(cast, by, r.agentNo) {
			return fault.New(fault.Forbidden, "only users who may address %s, its owner and admins can stop it", r.AgentName)
		}
		stopped, err := stopRuns(tx, roomNo, r.agentNo, r.conversationNo(), tx.Now())
		if err != nil || r.archived {
			return err
		}
		return t.announceStops(tx, by, stopped)
	})
}

// stopRuns ends an agent's running and queued runs in a thread, or with threadNo 0 in the whole room. It returns them as they
// were, ordered by thread.
func stopRuns(tx *store.Tx, roomNo, agentNo, threadNo int64, at time.Time) ([]Run, error) {
	runs, err := selectStoppableRuns(tx, roomNo, agentNo, threadNo)
	for i := 0; i < len(runs) && err == nil; i++ {
		err = stopRun(tx, runs[i], at)
	}
	return runs, err
}

// stopRun ends a run for a stop that was given at a time.
func stopRun(tx *store.Tx, r Run, at time.Time) error {
	if err := finishRun(tx, r, "ended"); err != nil {
		return err
	}
	return markAborted(tx, r, at)
}

// stopTime is the time before which a typed stop covers the messages that a bridge has yet to deliver. A stop from a channel covers
// none that way: the channel's order decides, which is more exact than the times of its messages.
func (s *scene) stopTime(tx *store.Tx) time.Time {
	if !s.writtenAt.IsZero() {
		return longAgo
	}
	return tx.Now()
}

var longAgo = time.Unix(1, 0)

// announceStops posts one notice for each agent and conversation, whose runs must be adjacent.
func (t *Timeline) announceStops(tx *store.Tx, by room.Actor, runs []Run) error {
	for len(runs) > 0 {
		first := runs[0]
		n := slices.IndexFunc(runs, func(r Run) bool { return r.agentNo != first.agentNo || r.conversationNo() != first.conversationNo() })
		if n < 0 {
			n = len(runs)
		}
		if err := t.postInThread(tx, first.roomNo, first.thread(), NewItem{Body: stopNotice(by, runs[:n])}); err != nil {
			return err
		}
		runs = runs[n:]
	}
	return nil
}

// stopNotice describes the stopped runs of one agent. It calls them stopped only if none can have begun.
func stopNotice(by room.Actor, runs []Run) string {
	queued := 0
	for _, r := range runs {
		if !r.running && !r.unreachable {
			queued++
		}
	}
	notice := fmt.Sprintf("%s was stopped by %s.", runs[0].AgentName, by.Name)
	if slices.ContainsFunc(runs, func(r Run) bool { return r.running || r.restored }) {
		notice = fmt.Sprintf("%s was asked to stop by %s. %s", runs[0].AgentName, by.Name, unconfirmedNotice)
	}
	if slices.ContainsFunc(runs, func(r Run) bool { return r.unreachable }) {
		notice = fmt.Sprintf("%s was asked to stop by %s, but its runner cannot be reached. The program may still be running, or may "+
			"have finished already. The runner gets the request when it is back.", runs[0].AgentName, by.Name)
	}
	if queued > 0 {
		notice += " " + human.Plural(queued, "queued message was", "queued messages were") + " dropped. Mention it again to continue."
	}
	return notice
}

// interruptRunner carries out !interrupt for an agent with a runner, in the thread where it was typed or else in the whole room.
// It reports whether the agent has a runner that the user may stop, and whether that had any work.
func (o *outcome) interruptRunner(tx *store.Tx, s *scene, agentNo int64) (runner, stopped bool, err error) {
	if !mayStop(s.cast, s.actor, agentNo) {
		return false, false, nil
	}
	runner, err = hasRunner(tx, agentNo)
	if err != nil || !runner {
		return false, false, err
	}
	runs, err := stopRuns(tx, s.cast.Room.No, agentNo, s.conversationNo(), s.stopTime(tx))
	if err != nil || len(runs) == 0 {
		return true, false, err
	}
	// The platform replies, because an agent gets no event of its own message and its runner would not wake up.
	o.replies = append(o.replies, reply{body: stopNotice(s.actor, runs), short: "were asked to stop"})
	if s.coversAllThreads() {
		o.stoppedElsewhere = append(o.stoppedElsewhere, runs...)
	}
	return true, true, nil
}

// interruptOwn carries out a bare !interrupt outside a thread, if the sender waits for just one agent in one thread. The runs of
// other senders go on.
func (o *outcome) interruptOwn(tx *store.Tx, s *scene) error {
	runs, err := selectRunsAskedBy(tx, s.cast.Room.No, s.actor)
	if err != nil || len(runs) == 0 {
		return err
	}
	first := runs[0]
	ambiguous := slices.ContainsFunc(runs, func(r Run) bool { return r.agentNo != first.agentNo || r.threadNo != first.threadNo })
	if ambiguous || !mayStop(s.cast, s.actor, first.agentNo) {
		o.needsTarget = true
		return nil
	}
	for _, r := range runs {
		if err := stopRun(tx, r, s.stopTime(tx)); err != nil {
			return err
		}
	}
	o.replies = append(o.replies, reply{body: stopNotice(s.actor, runs)})
	o.stoppedElsewhere = runs
	return nil
}
