package timeline

import (
	"fmt"
	"slices"

	"signalbox/appliance/room"
	"signalbox/store"
)

// An objection also takes back orders to an agent without a runner, which are mentions instead of runs. Its client gets no reply
// without a mention, so otherwise it would get the order and never the objection.

// notAgainNotice takes the names of the agent and of the sender, and what the sender did.
const notAgainNotice = "%s has already received %s's order, and may have acted on it or still do so. " +
	"It will not get it again, because they %s."

// clientOrders are the open orders that an objection may be about.
type clientOrders struct {
	byAgent       map[int64][]queuedMention // in the whole room
	ownIsInThread bool                      // its sender has an open order in its thread, to an agent of any kind
}

// readClientOrders must be called before the objection has withdrawn anything.
func (t *Timeline) readClientOrders(tx store.Reader, s *scene) (open clientOrders, err error) {
	wholeRoom := scene{cast: s.cast}
	if open.byAgent, err = t.coveredMentions(tx, &wholeRoom); err != nil || s.root.no == 0 {
		return open, err
	}
	runs, err := selectCoveredRuns(tx, s.cast.Room.No, s.root.no)
	open.ownIsInThread = slices.ContainsFunc(runs, s.asked)
	for _, mentions := range open.byAgent {
		if slices.ContainsFunc(mentions, s.sentInThread) {
			open.ownIsInThread = true
		}
	}
	return open, err
}

func (s *scene) sent(m queuedMention) bool {
	return m.senderKind == s.actor.Kind && m.senderNo == s.actor.No
}

func (s *scene) sentInThread(m queuedMention) bool { return s.sent(m) && m.thread.no == s.root.no }

// objectedMentions is objectedOrders for an agent without a runner. Outside its thread, an objection covers only the mentions that
// can still be delivered, because nothing shows when a client has finished with the others.
func (s *scene) objectedMentions(tx store.Reader, body string, m *room.Member, held map[int64]string,
	open clientOrders) ([]queuedMention, error) {
	var inThread, elsewhere []queuedMention
	isThreadTaken := open.ownIsInThread && !s.wouldRun(m.Agent.No)
	for _, q := range open.byAgent[m.Agent.No] {
		switch {
		case s.sentInThread(q):
			inThread = append(inThread, q)
		case !q.isDeliverable():
		case s.sent(q):
			elsewhere = append(elsewhere, q)
		case q.thread.no == s.root.no: // the objection is about this order of a colleague
			isThreadTaken = true
		}
	}
	if len(inThread) == 0 && (len(elsewhere) == 0 || isThreadTaken) {
		return nil, nil
	}
	if objects, err := s.objectsTo(tx, body, m, held, len(inThread) > 0); err != nil || !objects {
		return nil, err
	}
	if len(inThread) > 0 {
		return inThread, nil
	}
	if answers, err := s.answersInThread(tx, body, m); err != nil || answers {
		return nil, err
	}
	return elsewhere, nil
}

// takeBackFromClient carries out a text that may object to orders to an agent without a runner. A client that may be at work on one
// of them still gets the text, since only a message can reach it.
func (t *Timeline) takeBackFromClient(tx *store.Tx, s *scene, body string, m *room.Member, held map[int64]string,
	open clientOrders) ([]reply, error) {
	orders, err := s.objectedMentions(tx, body, m, held, open)
	if err != nil || len(orders) == 0 {
		return nil, err
	}
	notices, err := t.takeBackMentions(tx, s, &m.Agent, orders)
	if err != nil || !s.wouldRun(m.Agent.No) || slices.ContainsFunc(orders, queuedMention.wasReceived) {
		return notices, err
	}
	notices[len(notices)-1].body += fmt.Sprintf(" This message did not run. "+howToOrder, m.Agent.Name)
	s.remarks[m.Agent.No] = objection
	return notices, nil
}

// takeBackMentions keeps orders to one agent from being delivered, for the first time or again, and says what became of them.
func (t *Timeline) takeBackMentions(tx *store.Tx, s *scene, a *room.Agent, orders []queuedMention) (notices []reply, err error) {
	var withdrawnIn []thread
	var received, unconfirmed bool
	for _, q := range orders {
		if q.wasReceived() {
			received, unconfirmed = true, unconfirmed || q.unconfirmed
			err = closeDelivered(tx, q)
		} else {
			withdrawnIn = append(withdrawnIn, q.thread)
			err = t.withdrawMention(tx, q)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(withdrawnIn) > 0 {
		notices = append(notices, s.announceObjected(a.Name, len(withdrawnIn), s.otherThreadsOf(withdrawnIn)))
	}
	switch {
	case unconfirmed:
		notice := receivedReply(a)
		notice.body = fmt.Sprintf(notAgainNotice, a.Name, s.actor.Name, "objected")
		notices = append(notices, notice)
	case received && !s.wouldRun(a.No):
		notices = append(notices, receivedReply(a))
	}
	return notices, nil
}

// otherThreadsOf is scene.elsewhere for threads.
func (s *scene) otherThreadsOf(threads []thread) []thread {
	if s.cast.Room.Channel == room.ChannelDirect {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(threads), func(root thread) bool { return root.no == s.root.no })
}

// takeBackByNewText carries out an edit that turns a reply into an objection to the orders before it in its thread. For a runner,
// dropIfObjected does that.
func (t *Timeline) takeBackByNewText(tx *store.Tx, it room.Item, oldBody string) error {
	if it.SenderKind != room.KindPerson || it.ThreadNo == 0 {
		return nil
	}
	cast, err := t.Cast(tx, it.RoomNo)
	if err != nil {
		return err
	}
	objected, _ := room.ReadObjection(oldBody, cast.Names()...)
	if objects, _ := room.ReadObjection(it.Body, cast.Names()...); !objects || objected {
		return nil
	}
	s := &scene{cast: cast, actor: senderOf(cast, it), root: rootOf(it)}
	covered, err := t.coveredMentions(tx, s)
	if err != nil {
		return err
	}
	held := t.presence.RoleHolders(it.RoomNo)
	for i := range cast.Members {
		m := &cast.Members[i]
		covered[m.Agent.No] = slices.DeleteFunc(covered[m.Agent.No], func(q queuedMention) bool {
			return !s.sentInThread(q) || q.orderNo >= it.No || !q.isDeliverable()
		})
		notices, err := t.takeBackFromClient(tx, s, it.Body, m, held, clientOrders{byAgent: covered})
		for j := 0; j < len(notices) && err == nil; j++ {
			err = t.postInThread(tx, it.RoomNo, s.root, NewItem{Body: notices[j].body})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
