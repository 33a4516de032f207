package timeline

import (
	"context"
	"fmt"
	"slices"
	"strings"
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
		stopped, err := selectStoppableRuns(tx, roomNo, r.agentNo, r.conversationNo())
		if err != nil {
			return err
		}
		if err := stopRuns(tx, stopped, tx.Now()); err != nil || r.archived {
			return err
		}
		return t.announceStops(tx, by, stopped)
	})
}

func stopRuns(tx *store.Tx, runs []Run, at time.Time) (err error) {
	for i := 0; i < len(runs) && err == nil; i++ {
		err = stopRun(tx, runs[i], at)
	}
	return err
}

// coveredRuns lists by thread the runs of an agent that a stop in the scene would end.
func (s *scene) coveredRuns(tx store.Reader, agentNo int64) ([]Run, error) {
	runs, err := selectCoveredRuns(tx, s.cast.Room.No, s.conversationNo())
	return slices.DeleteFunc(runs, func(r Run) bool { return r.agentNo != agentNo }), err
}

// elsewhere returns those of the runs in whose conversation the replies to the scene's draft do not appear.
func (s *scene) elsewhere(runs []Run) []Run {
	return slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return r.direct || r.threadNo == s.root.no })
}

// sendersOf names the senders of runs.
func sendersOf(tx store.Reader, runs []Run) (string, error) {
	var senders []string
	for _, r := range runs {
		order, err := selectItem(tx, r.MessageID)
		if err != nil {
			return "", err
		}
		if !slices.Contains(senders, order.SenderName) {
			senders = append(senders, order.SenderName)
		}
	}
	return strings.Join(senders, ", "), nil
}

// warnOfOthers is the sentence to add to a hint whose command would end those open runs of the room that fit. It is "" unless
// some of them are for other senders.
func (s *scene) warnOfOthers(tx store.Reader, fits func(Run) bool) (string, error) {
	open, err := selectCoveredRuns(tx, s.cast.Room.No, 0)
	others := slices.DeleteFunc(open, func(r Run) bool { return s.asked(r) || !fits(r) || !mayStop(s.cast, s.actor, r.agentNo) })
	if err != nil || len(others) == 0 {
		return "", err
	}
	senders, err := sendersOf(tx, others)
	return " That would also stop the orders of " + senders + ".", err
}

// stopHint tells how to stop runs of one agent. It names their senders, unless that is only the reader.
func (s *scene) stopHint(tx store.Reader, opening string, runs []Run) (reply, error) {
	senders, err := sendersOf(tx, runs)
	if err != nil {
		return reply{}, err
	}
	hint := reply{body: opening + " **is still running or queued**", short: "are still running or queued"}
	if slices.ContainsFunc(runs, func(r Run) bool { return !s.asked(r) }) {
		hint.body += " for " + senders
	}
	if !mayStop(s.cast, s.actor, runs[0].agentNo) {
		hint.body += ". Only users who may address it, its owner and admins can stop it."
		return hint, nil
	}
	warning, err := s.warnOfOthers(tx, func(r Run) bool {
		isNamed := slices.ContainsFunc(runs, func(named Run) bool { return named.itemNo == r.itemNo && named.agentNo == r.agentNo })
		return !isNamed && (r.threadNo == s.root.no || slices.ContainsFunc(runs, r.sharesConversation))
	})
	hint.body += ". To stop it, reply `!stop`." + warning
	hint.stops = s.elsewhere(runs)
	return hint, err
}

func (r Run) sharesConversation(other Run) bool {
	return r.agentNo == other.agentNo && r.conversationNo() == other.conversationNo()
}

func (r Run) mayHaveBegun() bool { return r.running || r.restored || r.unreachable }

// asked reports whether the run is for an order of the scene's actor.
func (s *scene) asked(r Run) bool { return r.askedBy == s.actor.Kind && r.senderNo == s.actor.No }

// ownOrAll narrows runs to those that the scene's actor has asked for, if there are any.
func (s *scene) ownOrAll(runs []Run) []Run {
	if !slices.ContainsFunc(runs, s.asked) {
		return runs
	}
	return slices.DeleteFunc(runs, func(r Run) bool { return !s.asked(r) })
}

// stopRun ends a run for a stop that was given at a time.
func stopRun(tx *store.Tx, r Run, at time.Time) error {
	if err := finishRun(tx, r, "ended"); err != nil {
		return err
	}
	return markAborted(tx, r, at)
}

// stopTime is the time before which a typed stop covers the messages that a bridge has yet to deliver. A stop from a channel is dated
// back, so that the channel's order decides, which is more exact than the times of its messages.
func (s *scene) stopTime(tx *store.Tx) time.Time {
	if !s.writtenAt.IsZero() {
		return s.writtenAt.Add(-channelSkew)
	}
	return tx.Now()
}

// channelSkew is more than the times of two bridged messages can be off against each other.
const channelSkew = time.Minute

var longAgo = time.Unix(1, 0)

// stopsToAnnounce narrows the runs that a command has stopped in other threads to those that need a notice there. In a bridge's channel
// it would notify every phone of the reply again. The thread of the sender's own run can wait for the runner's report instead.
func (s *scene) stopsToAnnounce(stopped []Run) []Run {
	if s.writtenAt.IsZero() {
		return stopped
	}
	return slices.DeleteFunc(slices.Clone(stopped), func(r Run) bool {
		return slices.ContainsFunc(stopped, func(own Run) bool {
			return own.sharesConversation(r) && s.asked(own) && own.running && !own.unreachable
		})
	})
}

// announceStops posts one notice for each agent and conversation, whose runs must be adjacent.
func (t *Timeline) announceStops(tx *store.Tx, by room.Actor, runs []Run) error {
	for len(runs) > 0 {
		first := runs[0]
		n := slices.IndexFunc(runs, func(r Run) bool { return !r.sharesConversation(first) })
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
	runs, err := s.coveredRuns(tx, agentNo)
	if err != nil || len(runs) == 0 {
		return true, false, err
	}
	if err := stopRuns(tx, runs, s.stopTime(tx)); err != nil {
		return true, false, err
	}
	// The platform replies, because an agent gets no event of its own message and its runner would not wake up.
	o.replies = append(o.replies, reply{body: stopNotice(s.actor, runs), short: "were asked to stop"})
	o.stoppedElsewhere = append(o.stoppedElsewhere, s.elsewhere(runs)...)
	return true, true, nil
}

// interruptOwn carries out an !interrupt that neither names an agent nor finds work in its thread. It withdraws all of the sender's
// orders that have not begun. It stops one that has only if it is bare and there is nothing else that it could mean.
func (o *outcome) interruptOwn(tx *store.Tx, s *scene, isBare bool) error {
	runs, err := selectRunsAskedBy(tx, s.cast.Room.No, s.actor)
	if err != nil || len(runs) == 0 {
		return err
	}
	first := runs[0]
	ambiguous := slices.ContainsFunc(runs, func(r Run) bool { return !r.sharesConversation(first) })
	if isBare && !ambiguous && mayStop(s.cast, s.actor, first.agentNo) {
		o.replies = append(o.replies, reply{body: stopNotice(s.actor, runs)})
		o.stoppedElsewhere = runs
		return stopRuns(tx, runs, s.stopTime(tx))
	}
	for i := 0; i < len(s.cast.Members) && err == nil; i++ {
		a := &s.cast.Members[i].Agent
		err = o.withdrawWaiting(tx, s, a, slices.DeleteFunc(slices.Clone(runs), func(r Run) bool { return r.agentNo != a.No }))
	}
	return err
}

// withdrawWaiting ends those of an agent's runs that have not begun, and tells how to stop the others.
func (o *outcome) withdrawWaiting(tx *store.Tx, s *scene, a *room.Agent, runs []Run) error {
	var begun []Run
	var threads []thread
	counts := map[thread]int{}
	for _, r := range runs {
		if r.mayHaveBegun() {
			begun = append(begun, r)
			continue
		}
		if err := stopRun(tx, r, s.stopTime(tx)); err != nil {
			return err
		}
		if counts[r.thread()] == 0 {
			threads = append(threads, r.thread())
		}
		counts[r.thread()]++
	}
	for _, root := range threads {
		o.elsewhere = append(o.elsewhere, threadNotice{root, withdrawnNotice(s.actor, a, counts[root])})
	}
	if n := len(runs) - len(begun); n > 0 {
		o.replies = append(o.replies, reply{body: withdrawnNotice(s.actor, a, n), short: "had queued messages withdrawn"})
	}
	if len(begun) == 0 {
		return nil
	}
	hint, err := s.stopHint(tx, a.Name, begun)
	o.replies = append(o.replies, hint)
	return err
}
