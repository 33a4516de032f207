package timeline

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/room"
	"signalbox/store"
)

// replyIntent is whom a user's reply is for, if it mentions no agent and its thread has one.
type replyIntent int

const (
	forAgent      replyIntent = iota // it names nobody else
	forOther                         // it opens with somebody else's name, or strikes out the agent's
	unclearIntent                    // it mentions somebody else further on, as an order and a remark to a colleague both may
)

// noticePause is how long a user is spared the same notice about their replies.
const noticePause = 10 * time.Minute

// readFollowUp finds the agent that a user's reply may mean without a mention: the last whose runner answered in the thread, or
// still may. Replies of agents never count, or two runners would answer each other.
func (s *scene) readFollowUp(tx store.Reader, d Draft) error {
	if s.threadNo() == 0 || s.actor.Kind != room.KindPerson {
		return nil
	}
	no, err := selectThreadAgent(tx, s.threadNo(), s.writtenAt)
	m := memberOf(s.cast, no)
	if err != nil || m == nil {
		return err
	}
	intent, err := s.intentOf(tx, d.Body, m)
	if err != nil || intent == forOther {
		return err
	}
	isBystander, err := s.isBystander(tx, d, no)
	switch {
	case err != nil:
		return err
	case isBystander:
		s.bypassed = m
	case intent == forAgent:
		s.follower = no
	default:
		s.unclearFor = m
	}
	return nil
}

// intentOf reads whom a reply in the thread of agent m is for.
func (s *scene) intentOf(tx store.Reader, body string, m *room.Member) (replyIntent, error) {
	names, err := selectPeople(tx, s.cast.Room.No)
	if err != nil {
		return unclearIntent, err
	}
	others := room.Mentionable{Users: names, VacantRoles: s.cast.Roles}
	for _, other := range s.cast.Members {
		if other.Agent.No != m.Agent.No {
			others.Agents = append(others.Agents, other.Agent.Name, other.Alias)
		}
	}
	if others.OpensToOther(body, m) || room.StrikesOut(body, m, "") {
		return forOther, nil
	}
	if others.LikelyMeant(body) {
		return unclearIntent, nil
	}
	mentions := room.ReadMentions(room.WithoutCode(body))
	if !mentions.Nobody() && !s.actor.Guest { // a guest must not learn who exists outside the room
		names, err = selectNamesExcept(tx, m.Agent.No)
	}
	if err != nil || slices.ContainsFunc(names, mentions.Person) {
		return unclearIntent, err
	}
	return forAgent, nil
}

// unclearNotice says that the thread's agent did not get a reply that may have been an order. A user who has just read that is
// spared it while others write too, because they are then most likely talking to each other.
func (s *scene) unclearNotice(tx *store.Tx, relay Relay) ([]reply, error) {
	if s.unclearFor == nil || relay.ignores(s, s.unclearFor) {
		return nil, nil
	}
	a := &s.unclearFor.Agent
	body := fmt.Sprintf("%s did not get %s's message", a.Name, s.actor.Name)
	if a.Policy.Admits(&s.cast.Room, s.actor, a) {
		body += fmt.Sprintf(", because it mentions somebody else. If it is for %s, send it again with `@%s`.", a.Name, a.Name)
	} else {
		body += ". " + refusal(s.unclearFor, s.actor).body
	}
	notified, err := hasNoticeSinceLastRun(tx, s.root.no, body, tx.Now().Add(-noticePause))
	if err != nil {
		return nil, err
	}
	chatting, err := hasOtherWriterSinceLastRun(tx, s.root.no, s.actor)
	if err != nil || notified && chatting {
		return nil, err
	}
	return []reply{{body: body, short: "did not get the message"}}, nil
}
