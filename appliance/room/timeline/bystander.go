package timeline

import (
	"signalbox/appliance/room"
	"signalbox/store"
)

// In a bridged channel, colleagues talk to each other in an agent's thread, and each run notifies all their phones. So a reply from
// there without a mention is a follow-up only for somebody who talks to the agent, and only until a colleague joins in. The others
// are bystanders.

// isBystander judges the sender of a reply without a mention in the agent's thread.
func (s *scene) isBystander(tx store.Reader, d Draft, agentNo int64) (bool, error) {
	if s.writtenAt.IsZero() || d.Relay.ToAgentNo == agentNo {
		return false, nil
	}
	asked, err := hasAskedInThread(tx, s.threadNo(), agentNo, s.actor)
	if err != nil {
		return false, err
	}
	if room.DecidesOnAlert(d.Body) {
		decides, err := s.mayDecideOnAlert(tx, agentNo, asked)
		if err != nil || decides {
			return false, err
		}
	}
	if !asked {
		return true, nil
	}
	s.interruptedNo, err = selectInterruption(tx, s.threadNo(), agentNo, s.actor)
	return s.interruptedNo != 0, err
}

// mayDecideOnAlert reports whether the thread has an alert about which the agent was asked, by the alert itself or by the sender.
func (s *scene) mayDecideOnAlert(tx store.Reader, agentNo int64, senderAsked bool) (bool, error) {
	alertAsked, err := hasAskedInThread(tx, s.threadNo(), agentNo, room.Platform())
	if err != nil || alertAsked || !senderAsked {
		return alertAsked, err
	}
	root, err := selectItem(tx, s.root.id)
	return root.SenderKind == room.KindPlatform, err
}

// readObjectionToOrder makes a bystander of somebody who objects in reply to a colleague's order, so that they learn that it stands.
func (s *scene) readObjectionToOrder(tx store.Reader, d Draft) error {
	if objects, _ := room.ReadObjection(d.Body, s.cast.Names()...); !objects {
		return nil
	}
	no, err := selectOrderedAgent(tx, d.Relay.ToItemNo)
	s.bypassed = memberOf(s.cast, no)
	return err
}

// bystanderNotices keep a bystander's reply from vanishing if it was meant for the agent. Only an objection to an open run is worth
// a notice in the room; the bridge answers the rest.
func (s *scene) bystanderNotices(tx *store.Tx, d Draft) ([]reply, error) {
	m := s.bypassed
	if m == nil || d.Relay.ignores(s, m) || s.remarks[m.Agent.No] == objection {
		return nil, nil
	}
	open, err := s.coveredRuns(tx, m.Agent.No)
	if err != nil {
		return nil, err
	}
	if _, isPlain := room.ReadObjection(d.Body, m.Agent.Name, m.Alias); isPlain && len(open) > 0 {
		hint, err := s.stopHint(tx, m.Agent.Name+notPassedOn, open)
		return []reply{hint}, err
	}
	phrase, _ := room.ReadPhrase(d.Body, m.Agent.Name, m.Alias)
	mayBeGoAhead := phrase == room.PhraseOK || phrase == room.PhrasePraise && s.interruptedNo != 0
	isCourtesy := phrase != room.PhraseNone && phrase != room.PhraseStop && !mayBeGoAhead && len(d.Attachments) == 0
	if isCourtesy || d.Relay.Bypassed == nil {
		return nil, nil
	}
	return nil, d.Relay.Bypassed(tx, m.Agent.Name, s.interruptedNo)
}
