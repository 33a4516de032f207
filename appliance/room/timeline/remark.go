package timeline

import (
	"fmt"
	"math"
	"slices"

	"signalbox/appliance/room"
	"signalbox/store"
)

// A run can do anything, so a user's message starts one only if it can be meant as the program's input. The others are remarks.

// remark is why a message that reaches an agent with a runner starts no run.
type remark int

const (
	noRemark      remark = iota // it starts one
	courtesy                    // nobody expects a response
	praise                      // it answers no question, but the sender may have meant it as a go-ahead
	idleStop                    // it says "stop", and there is nothing to stop
	aside                       // it begins with an objection or thanks, which the program would take for an order
	objection                   // it takes back an order, and takeBack has answered it
	lateObjection               // it would take back an order, which is gone already
	unmentioned                 // it is a follow-up, and the program takes none
	withoutOrder                // it is a follow-up, and the message that it follows did not run
)

// remarkNotices take the agent's name.
var remarkNotices = map[remark]string{
	praise:        "%s did not run for this remark. If you want it to go on, say what it should do.",
	idleStop:      "%s has nothing running or queued here.",
	aside:         "%s did not run, because this message does not begin like an order. To run it, begin with `@%[1]s` and what it should do.",
	lateObjection: "%s did not run this message, because it reads like taking back an order, and you have none open any more. " + howToOrder,
	unmentioned:   "%s does not act on replies without a mention. To run it again, mention `@%[1]s`.",
	withoutOrder: "%s did not start on this reply, because it follows up on a message that did not run to its end. " +
		"If you still want it done, mention `@%[1]s`.",
}

// userMessage is what a user wrote, whether or not it is stored yet.
type userMessage struct {
	body             string
	itemNo, threadNo int64 // threadNo is 0 outside a thread
	hasFiles         bool
}

func (u userMessage) mentions(m *room.Member, role string) bool {
	return room.Addressed(room.ChannelPublic, room.ReadMentions(room.OwnWords(u.body)), m, role)
}

// remarkTo judges a message that reaches the member.
func (u userMessage) remarkTo(tx store.Reader, cast *room.Cast, m *room.Member, role string) (remark, error) {
	runner, needsMention, err := selectRunner(tx, m.Agent.No)
	if err != nil || !runner {
		return noRemark, err
	}
	phrase := room.PhraseNone
	if !u.hasFiles {
		phrase, _ = room.ReadPhrase(u.body, m.Agent.Name, m.Alias)
	}
	mentioned := u.mentions(m, role)
	// With a mention, "ok" is a go-ahead. A follow-up to a program that takes none has a notice of its own.
	if phrase == room.PhraseOK && (mentioned || needsMention && u.threadNo != 0) {
		phrase = room.PhraseNone
	}
	isAside := needsMention && phrase == room.PhraseNone && (mentioned || u.threadNo == 0) && room.OpensAsAside(u.body, m.Agent.Name, m.Alias)
	if isAside || phrase == room.PhraseOK || !needsMention && (phrase == room.PhraseStop || phrase == room.PhrasePraise) {
		answer, err := selectLastAnswer(tx, cast, m.Agent.No, u)
		if err != nil || room.AsksQuestion(answer) {
			return noRemark, err
		}
	}
	_, opensWithStop := room.ReadStop(u.body, m.Agent.Name, m.Alias)
	switch {
	case phrase == room.PhraseStop, opensWithStop && needsMention && !u.hasFiles:
		return idleStop, nil
	case phrase == room.PhraseThanks || room.StrikesOut(u.body, m, role):
		return courtesy, nil
	case isAside:
		return aside, nil
	case mentioned && u.threadNo == 0: // even "@bot 🚀" is an order
		return noRemark, nil
	case phrase == room.PhraseEmoji || phrase == room.PhrasePraise && needsMention:
		return courtesy, nil
	case phrase == room.PhrasePraise || phrase == room.PhraseOK:
		return praise, nil
	case needsMention && !mentioned && u.threadNo != 0:
		return unmentioned, nil
	}
	return noRemark, nil
}

// notice returns "" for none. A stop, an aside or an objection gets one each time. Other remarks get one that names their sender, who is spared
// the same again for a while if it is praise, or if others write too: they are then most likely talking to each other.
func (r remark) notice(tx *store.Tx, threadNo int64, sender room.Actor, text string) (string, error) {
	if r == idleStop || r == aside || r == lateObjection {
		return text, nil
	}
	body := sender.Name + ", " + text
	notified, err := hasNoticeSinceLastRun(tx, threadNo, body, tx.Now().Add(-noticePause))
	if err != nil {
		return "", err
	}
	chatting, err := hasOtherWriterSinceLastRun(tx, threadNo, sender)
	if err != nil || notified && (chatting || r == praise) {
		return "", err
	}
	return body, nil
}

// readRemarks finds the agents to which a draft is a remark, among those that it means or may follow up with.
func (s *scene) readRemarks(tx store.Reader, d Draft, meant []int64, held map[int64]string) error {
	if s.actor.Kind != room.KindPerson {
		return nil
	}
	if s.follower != 0 {
		meant = []int64{s.follower}
	} else if s.unclearFor != nil {
		meant = []int64{s.unclearFor.Agent.No}
	}
	u := userMessage{body: d.Body, itemNo: math.MaxInt64, threadNo: s.threadNo(), hasFiles: len(d.Attachments) > 0}
	s.remarks = map[int64]remark{}
	for _, no := range meant {
		r, err := u.remarkTo(tx, s.cast, memberOf(s.cast, no), held[no])
		if err != nil {
			return err
		}
		if r == courtesy && room.IsThumbsDown(d.Body, s.cast.Names()...) {
			open, err := s.coveredRuns(tx, no)
			if err != nil {
				return err
			}
			if slices.ContainsFunc(open, s.asked) { // it may only be a comment, so it withdraws nothing, but learns how to stop them
				r = aside
			}
		}
		s.remarks[no] = r
		if r == courtesy { // it must not even get a refusal
			s.quoted = append(s.quoted, no)
			s.follower = 0
			s.unclearFor = nil
		}
	}
	return nil
}

// withholdRemarks removes the agents to which a draft is a remark, and returns the notices.
func (s *scene) withholdRemarks(tx *store.Tx, addressed map[int64]bool) (notices []reply, err error) {
	for i := range s.cast.Members {
		a := &s.cast.Members[i].Agent
		r := s.remarks[a.No]
		if r == noRemark || !addressed[a.No] {
			continue
		}
		delete(addressed, a.No)
		if r == courtesy || r == objection {
			continue
		}
		open, err := s.coveredRuns(tx, a.No)
		if err != nil {
			return nil, err
		}
		notice := reply{body: fmt.Sprintf(remarkNotices[r], a.Name), short: "did not run"}
		if len(open) > 0 && r != lateObjection { // the remark may be an objection in other words, or a colleague's
			if notice, err = s.stopHint(tx, a.Name+notPassedOn, s.ownOrAll(open)); err != nil {
				return nil, err
			}
		}
		if notice.body, err = r.notice(tx, s.root.no, s.actor, notice.body); err != nil {
			return nil, err
		}
		if notice.body != "" {
			notices = append(notices, notice)
		}
	}
	return notices, nil
}

// dropIfRemark judges a queued message again before it runs, and reports whether it has withdrawn it. It may have been edited, and
// only the run before it may have shown that the program takes no follow-ups.
func (t *Timeline) dropIfRemark(tx *store.Tx, run Run) (bool, error) {
	if run.askedBy != room.KindPerson {
		return false, nil
	}
	cast, err := t.Cast(tx, run.roomNo)
	if err != nil {
		return false, err
	}
	it, err := selectItem(tx, run.MessageID)
	if err != nil {
		return false, err
	}
	m := memberOf(cast, run.agentNo)
	role := t.presence.RoleHolders(run.roomNo)[run.agentNo]
	u := userMessage{body: it.Body, itemNo: it.No, threadNo: it.ThreadNo, hasFiles: it.Attachments != nil}
	r, err := u.remarkTo(tx, cast, m, role)
	if err != nil {
		return false, err
	}
	if r == noRemark && !run.direct && it.ThreadNo != 0 && !u.mentions(m, role) {
		r = withoutOrder
		if followsRun, err := hasCompletedRunBefore(tx, run); err != nil || followsRun {
			return false, err
		}
	}
	if r == noRemark {
		return false, nil
	}
	if _, _, err := t.withdrawFrom(tx, it, run.agentNo); err != nil {
		return false, err
	}
	// So that an edit can add the mention.
	if err := deleteRecipient(tx, it.No, run.agentNo); err != nil {
		return false, err
	}
	if r == courtesy {
		return true, nil
	}
	body, err := r.notice(tx, run.threadNo, senderOf(cast, it), fmt.Sprintf(remarkNotices[r], m.Agent.Name))
	if err != nil || body == "" {
		return true, err
	}
	return true, t.postInThread(tx, run.roomNo, run.thread(), NewItem{Body: body})
}

// stopsWork reports whether a stop in plain words, with the given arguments, has something to stop.
func (t *Timeline) stopsWork(tx store.Reader, s *scene, args string, held map[int64]string) (bool, error) {
	target := s.cast.TargetIn(args)
	covered, err := t.coveredMentions(tx, s)
	if err != nil {
		return false, err
	}
	if target.Nobody() && s.coversAllThreads() {
		return s.hasOwnOrder(tx, covered)
	}
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		no := m.Agent.No
		if !target.Nobody() && !target.Is(m, held[no]) || !mayStop(s.cast, s.actor, no) {
			continue
		}
		runs, err := s.coveredRuns(tx, no)
		if err != nil {
			return false, err
		}
		// A client that has its mention and takes no commands can be reached only by a message.
		obeys := m.Agent.Profile.Commands.Of(room.CommandInterrupt) != room.CapabilityUnsupported
		if len(runs) > 0 || slices.ContainsFunc(covered[no], func(q queuedMention) bool { return obeys || !q.delivered }) {
			return true, nil
		}
	}
	return false, nil
}

// hasOwnOrder reports whether the sender has an order that can still be stopped. Outside a thread, a stop without a name means no other.
func (s *scene) hasOwnOrder(tx store.Reader, covered map[int64][]queuedMention) (bool, error) {
	isOwn := func(m queuedMention) bool {
		return !m.delivered && m.senderKind == s.actor.Kind && m.senderNo == s.actor.No
	}
	for _, mentions := range covered {
		if slices.ContainsFunc(mentions, isOwn) {
			return true, nil
		}
	}
	runs, err := selectRunsAskedBy(tx, s.cast.Room.No, s.actor)
	return len(runs) > 0, err
}

// othersOrderNotices tell a user whose plain stop outside a thread has stopped nothing that the orders of others go on.
func (s *scene) othersOrderNotices(tx store.Reader, d Draft) (notices []reply, err error) {
	if s.actor.Kind != room.KindPerson || !s.coversAllThreads() || !room.HasStopWord(d.Body) {
		return nil, nil
	}
	if mentions, isStop := room.ReadStop(d.Body, s.cast.Names()...); !isStop || len(mentions) > 0 {
		return nil, nil
	}
	for i := range s.cast.Members {
		m := &s.cast.Members[i]
		if _, isMeant := s.remarks[m.Agent.No]; isMeant || d.Relay.ignores(s, m) {
			continue
		}
		runs, err := s.coveredRuns(tx, m.Agent.No)
		if err != nil {
			return nil, err
		}
		if len(runs) == 0 {
			continue
		}
		hint, err := s.stopHint(tx, m.Agent.Name, runs)
		if err != nil {
			return nil, err
		}
		notices = append(notices, hint)
	}
	return notices, nil
}
