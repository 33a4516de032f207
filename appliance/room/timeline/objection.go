package timeline

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// A program would hear an objection only after it has done the work, or would take it for an order. So while a sender has an open order,
// their objection does not run: it withdraws what has not started, and learns how to stop the rest.

// objectedNotice takes the names of the agent and of the sender.
const objectedNotice = "%s did not start on %s's order, because they objected. To run it, send it again with `@%[1]s`."

// objectedToManyNotice also takes the number of orders.
const objectedToManyNotice = "%s did not start on %s's %d orders, because they objected. To run them, send them again with `@%[1]s`."

// notPassedOn stands between the agent's name and the rest of a stop hint.
const notPassedOn = " did not get this reply, and"

// ObjectionPeriod is how long after an order was taken back its sender may still be objecting to it.
const ObjectionPeriod = 5 * time.Minute

// howToOrder takes the agent's name. Sending the same text again would be another objection.
const howToOrder = "If it is a new order, put another word first, as in `@%[1]s now stop nginx`."

// objectsTo reports whether a text of the scene's actor is an objection to the agent. In the thread of an order it need not be plain,
// unless the agent can act on a correction: a program that takes follow-ups, or another client that the text mentions.
func (s *scene) objectsTo(tx store.Reader, body string, m *room.Member, held map[int64]string, inOrdersThread bool) (bool, error) {
	objects, isPlain := room.ReadObjection(body, m.Agent.Name, m.Alias)
	if _, _, isCommand := room.ParseTyped(body); !objects || isCommand { // a command in a channel's history arrives as a text
		return false, nil
	}
	runner, needsMention, err := selectRunner(tx, m.Agent.No)
	if err != nil || !runner && room.IsSmallTalk(body, m.Agent.Name, m.Alias) {
		return false, err
	}
	meant, _, err := meantBy(tx, s.cast, body, held)
	if err != nil {
		return false, err
	}
	isMeant := slices.Contains(meant, m.Agent.No)
	takesCorrection := runner && !needsMention || !runner && isMeant
	if takesCorrection && (!isPlain || room.IsCorrection(body, m.Agent.Name, m.Alias)) {
		return false, nil
	}
	if len(meant) > 0 {
		return isMeant, nil
	}
	if inOrdersThread {
		intent, err := s.intentOf(tx, body, m)
		return intent != forOther, err
	}
	opening, _, _ := strings.Cut(body, ",") // a name in the reason, as in "never mind, @ben did it", addresses nobody
	intent, err := s.intentOf(tx, opening, m)
	return isPlain && intent == forAgent, err
}

// objectedOrders reports whether a text of the scene's actor is an objection to the agent, and lists the open orders that it takes
// back: those in its thread, or else all in the room. ownIsInThread says that its thread has an open order of the actor to any agent.
func (s *scene) objectedOrders(tx store.Reader, body string, m *room.Member, held map[int64]string,
	ownIsInThread bool) (orders []Run, objects bool, err error) {
	var inThread, others []Run
	if s.root.no != 0 {
		if inThread, others, err = s.ordersIn(tx, s.root.no, m.Agent.No); err != nil {
			return nil, false, err
		}
	}
	if objects, err = s.objectsTo(tx, body, m, held, len(inThread) > 0); err != nil || !objects {
		return nil, false, err
	}
	if len(inThread) > 0 {
		return inThread, true, nil
	}
	if ownIsInThread && !s.wouldRun(m.Agent.No) { // it is about the order to another agent
		return nil, false, nil
	}
	if answers, err := s.answersInThread(tx, body, m); err != nil || answers {
		return nil, false, err
	}
	orders, _, err = s.ordersIn(tx, 0, m.Agent.No)
	if err != nil || len(orders) == 0 || len(others) == 0 {
		return orders, true, err
	}
	// It is about the colleague's order in this thread. As an aside, it gets the notice of how to stop that.
	if s.wouldRun(m.Agent.No) {
		s.remarks[m.Agent.No] = aside
	}
	return nil, false, nil
}

// ordersIn lists the open orders to an agent in a thread, or in the room for 0: those of the scene's actor, and the others.
func (s *scene) ordersIn(tx store.Reader, threadNo, agentNo int64) (own, others []Run, err error) {
	runs, err := selectCoveredRuns(tx, s.cast.Room.No, threadNo)
	for _, r := range runs {
		switch {
		case r.agentNo != agentNo:
		case s.asked(r):
			own = append(own, r)
		default:
			others = append(others, r)
		}
	}
	return own, others, err
}

// answersInThread reports whether an objection in a thread without an order of its sender is about what was said there.
func (s *scene) answersInThread(tx store.Reader, body string, m *room.Member) (bool, error) {
	if s.root.no == 0 {
		return false, nil
	}
	isForAgent := userMessage{body: body}.mentions(m, "") || s.cast.Room.Channel == room.ChannelDirect
	if !isForAgent && (s.toColleague || room.IsDenial(body, m.Agent.Name, m.Alias)) {
		return true, nil
	}
	if !room.OpensAsAside(body, m.Agent.Name, m.Alias) {
		return false, nil
	}
	answer, err := selectLastAnswer(tx, s.cast, m.Agent.No, userMessage{itemNo: math.MaxInt64, threadNo: s.root.no})
	return room.AsksQuestion(answer), err
}

// markIfLate keeps an objection that finds no open order from running as one, if it may be about an order that is gone.
// A program that takes follow-ups gets it, since nothing is left that it could come too late for.
func (s *scene) markIfLate(tx *store.Tx, agentNo int64, d Delay) error {
	_, needsMention, err := selectRunner(tx, agentNo)
	if err != nil || !needsMention || !s.wouldRun(agentNo) {
		return err
	}
	isLate := d.FollowsDeletion
	if !isLate {
		isLate, err = hadOrderLately(tx, s, agentNo)
	}
	if isLate {
		s.remarks[agentNo] = lateObjection
	}
	return err
}

func (s *scene) wouldRun(agentNo int64) bool {
	r, isMeant := s.remarks[agentNo]
	return isMeant && r == noRemark
}

// correctionHint warns a sender whose message only begins like an objection that it waits behind the run that it may be about.
func (s *scene) correctionHint(tx store.Reader, a *room.Agent) ([]reply, error) {
	if !s.wouldRun(a.No) || s.coversAllThreads() {
		return nil, nil
	}
	runs, err := s.coveredRuns(tx, a.No)
	runs = slices.DeleteFunc(runs, func(r Run) bool { return !s.asked(r) || !r.mayHaveBegun() })
	if err != nil || len(runs) == 0 {
		return nil, err
	}
	hint, err := s.stopHint(tx, a.Name+" gets this reply only after its current run, and", runs)
	return []reply{hint}, err
}

// takeBack carries out a text that objects to orders to any of the members, and returns the notices.
func (t *Timeline) takeBack(tx *store.Tx, s *scene, body string, d Delay, members []room.Member, held map[int64]string) ([]reply, error) {
	if s.actor.Kind != room.KindPerson {
		return nil, nil
	}
	if objects, _ := room.ReadObjection(body, s.cast.Names()...); !objects {
		return nil, nil
	}
	open, err := t.readClientOrders(tx, s)
	if err != nil {
		return nil, err
	}
	var notices []reply
	for i := range members {
		m := &members[i]
		if len(open.byAgent[m.Agent.No]) > 0 {
			replies, err := t.takeBackFromClient(tx, s, body, m, held, open)
			if err != nil {
				return nil, err
			}
			notices = append(notices, replies...)
			continue
		}
		orders, objects, err := s.objectedOrders(tx, body, m, held, open.ownIsInThread)
		if err == nil && objects && len(orders) == 0 {
			err = s.markIfLate(tx, m.Agent.No, d)
		}
		if err != nil {
			return nil, err
		}
		if len(orders) == 0 {
			hint, err := s.correctionHint(tx, &m.Agent)
			if err != nil {
				return nil, err
			}
			notices = append(notices, hint...)
			continue
		}
		replies, err := t.takeBackOrders(tx, s, orders)
		if err != nil {
			return nil, err
		}
		notices = append(notices, replies...)
		s.remarks[m.Agent.No] = objection
		s.unclearFor = nil
	}
	return notices, nil
}

// takeBackByEdit is takeBack for the agents that an edit has added to a message. It removes those to which that is an objection.
func (t *Timeline) takeBackByEdit(tx *store.Tx, s *scene, body string, d Delay, added map[int64]bool, held map[int64]string) ([]reply, error) {
	members := slices.DeleteFunc(slices.Clone(s.cast.Members), func(m room.Member) bool { return !added[m.Agent.No] })
	s.remarks = map[int64]remark{}
	for no := range added {
		s.remarks[no] = noRemark
	}
	notices, err := t.takeBack(tx, s, body, d, members, held)
	if err != nil {
		return nil, err
	}
	late, err := s.withholdRemarks(tx, added)
	return append(notices, late...), err
}

// takeBackOrders withdraws those of the orders to one agent that cannot have begun, and says what became of each.
func (t *Timeline) takeBackOrders(tx *store.Tx, s *scene, orders []Run) (notices []reply, err error) {
	agentNo, name := orders[0].agentNo, orders[0].AgentName
	var open, withdrawn []Run
	for _, r := range orders {
		if r.mayHaveBegun() {
			open = append(open, r)
		} else {
			withdrawn = append(withdrawn, r)
		}
	}
	if len(withdrawn) > 0 {
		notice, err := t.withdrawOrders(tx, s, withdrawn)
		if err != nil {
			return nil, err
		}
		notices = append(notices, notice)
	}
	if len(open) == 0 && s.root.no != 0 { // a colleague's order may go on in the thread
		if open, err = selectStoppableRuns(tx, s.cast.Room.No, agentNo, s.root.no); err != nil {
			return nil, err
		}
	}
	if len(open) > 0 {
		hint, err := s.stopHint(tx, name+notPassedOn, open)
		if err != nil {
			return nil, err
		}
		notices = append(notices, hint)
	}
	if s.wouldRun(agentNo) {
		notices[len(notices)-1].body += fmt.Sprintf(" This message did not run. "+howToOrder, name)
	}
	return notices, nil
}

// withdrawOrders withdraws queued orders to one agent, and returns the notice.
func (t *Timeline) withdrawOrders(tx *store.Tx, s *scene, orders []Run) (reply, error) {
	for _, r := range orders {
		if err := t.withdrawOrder(tx, r, s.stopTime(tx)); err != nil {
			return reply{}, err
		}
	}
	var elsewhere []thread
	for _, r := range s.elsewhere(orders) {
		elsewhere = append(elsewhere, r.thread())
	}
	return s.announceObjected(orders[0].AgentName, len(orders), elsewhere), nil
}

// announceObjected returns the notice for n withdrawn orders to an agent. Those in other threads also get one there.
func (s *scene) announceObjected(agentName string, n int, elsewhere []thread) reply {
	body := fmt.Sprintf(objectedNotice, agentName, s.actor.Name)
	for _, root := range elsewhere {
		s.otherThreads = append(s.otherThreads, threadNotice{root, body})
	}
	if n > 1 {
		body = fmt.Sprintf(objectedToManyNotice, agentName, s.actor.Name, n)
	}
	return reply{body: body, short: "did not start"}
}

// withdrawOrder ends a queued run, which stays on record for markIfLate, and takes back its mention.
func (t *Timeline) withdrawOrder(tx *store.Tx, r Run, at time.Time) error {
	if err := stopRun(tx, r, at); err != nil {
		return err
	}
	mentions, err := selectMentionsOf(tx, room.Item{No: r.itemNo, RoomNo: r.roomNo}, r.agentNo)
	for i := 0; i < len(mentions) && err == nil; i++ {
		err = t.withdrawMention(tx, mentions[i])
	}
	return err
}

// dropIfObjected looks for an objection once more before an order runs, and reports whether it has withdrawn it. The objection may
// have come by an edit, or before the agent had a runner or was known to need a mention.
func (t *Timeline) dropIfObjected(tx *store.Tx, r Run) (bool, error) {
	if r.askedBy != room.KindPerson {
		return false, nil
	}
	order, err := selectItem(tx, r.MessageID)
	if err != nil {
		return false, err
	}
	replies, err := selectSendersReplies(tx, r)
	if err != nil {
		return false, err
	}
	cast, err := t.Cast(tx, r.roomNo)
	if err != nil {
		return false, err
	}
	s := scene{cast: cast, actor: room.Actor{Guest: r.senderNo <= 0}}
	for _, id := range replies {
		it, err := selectItem(tx, id)
		if err != nil {
			return false, err
		}
		objects, err := s.objectsTo(tx, it.Body, memberOf(cast, r.agentNo), t.presence.RoleHolders(r.roomNo), true)
		if err != nil {
			return false, err
		}
		if !objects {
			continue
		}
		if err := t.withdrawOrder(tx, r, tx.Now().Add(-channelSkew)); err != nil {
			return false, err
		}
		wasQueued, _, err := t.withdrawFrom(tx, it, r.agentNo)
		if err != nil {
			return false, err
		}
		body := fmt.Sprintf(objectedNotice, r.AgentName, order.SenderName)
		if wasQueued {
			body += " The objection did not run either."
		}
		return true, t.postInThread(tx, r.roomNo, r.thread(), NewItem{Body: body})
	}
	return false, nil
}
