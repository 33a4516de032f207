package timeline

import (
	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/store"
)

// A conversation is a thread, or a whole direct chat. An agent has one run at a time in each.

// Bounds of the messages that go into one run.
const (
	maxMerged      = 20
	maxMergedBytes = 256 << 10
)

// reset is where a conversation last started afresh.
type reset struct {
	position int64
	id       uuid.UUID
}

// conversationNo is the run's thread, or 0 for the whole room.
func (r Run) conversationNo() int64 {
	if r.direct {
		return 0
	}
	return r.threadNo
}

// conversationNo is the thread to which a typed command applies, or 0 for the whole room.
func (s *scene) conversationNo() int64 {
	if s.cast.Room.Channel == room.ChannelDirect {
		return 0
	}
	return s.root.no
}

// coversAllThreads reports whether a typed command applies to threads in which its replies do not appear.
func (s *scene) coversAllThreads() bool {
	return s.root.no == 0 && s.cast.Room.Channel != room.ChannelDirect
}

// mergeWaiting joins a run with those of the same sender that wait right behind it, and returns the one that answers them all.
func mergeWaiting(tx *store.Tx, first Run, g *gate) (Run, error) {
	waiting, err := selectQueuedBehind(tx, first, maxMerged-1)
	if err != nil || len(waiting) == 0 {
		return first, err
	}
	opening, err := selectItem(tx, first.MessageID)
	if err != nil {
		return first, err
	}
	last, size := first, len(opening.Body)
	for _, next := range waiting {
		if !g.admits(next, tx.Now()) {
			break
		}
		it, err := selectItem(tx, next.MessageID)
		if err != nil {
			return first, err
		}
		size += len(it.Body) + len(it.Attachments)
		samePlace := next.threadNo == first.threadNo || it.ThreadNo == 0 && opening.ThreadNo == 0
		if it.SenderID != opening.SenderID || it.OnBehalfOf != opening.OnBehalfOf || !samePlace || next.restored || size > maxMergedBytes {
			break
		}
		last = next
	}
	return last, mergeRuns(tx, first, last)
}

// impliedRunners lists the agents that a command without a target means.
func (s *scene) impliedRunners(tx store.Reader, command string) ([]int64, error) {
	switch {
	case command == room.CommandCompact:
		return nil, nil
	case s.cast.Room.Channel == room.ChannelDirect:
		return selectRoomRunners(tx, s.cast.Room.No)
	case command == room.CommandReset:
		return selectThreadRunners(tx, s.root.no)
	case s.coversAllThreads():
		return nil, nil
	}
	runs, err := selectCoveredRuns(tx, s.cast.Room.No, s.root.no)
	var agents []int64
	for _, r := range runs {
		agents = append(agents, r.agentNo)
	}
	return agents, err
}

// resetRunner carries out !reset for an agent with a runner that the user may stop, and reports whether it is one. Open runs
// are stopped, since their replies would carry the old conversation into the new one.
func (o *outcome) resetRunner(tx *store.Tx, s *scene, m *room.Member) (bool, error) {
	runner, _, err := o.interruptRunner(tx, s, m.Agent.No)
	if err != nil || !runner {
		return false, err
	}
	where := "thread"
	if s.conversationNo() == 0 {
		where = "room"
	}
	o.replies = append(o.replies, reply{body: m.Agent.Name + " starts a new conversation in this " + where + ", without the earlier messages.",
		short: "start a new conversation"})
	return true, storeReset(tx, s.spot, m.Agent.No, s.conversationNo())
}
