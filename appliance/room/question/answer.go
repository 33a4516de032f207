package question

import (
	"context"
	"fmt"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/text/width"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// approversIn lists who can answer a question now: its agent's approvers who are enabled and can read the room.
func approversIn(tx store.Reader, q *Question) (able []room.Person, err error) {
	approvers, err := identity.ApproversOf(tx, q.agentNo)
	if err != nil {
		return nil, err
	}
	for _, p := range approvers.Users {
		reader := p.Actor()
		reader.Admin = reader.Admin || p.Kind == room.PersonOperator // as in a session from `console link`
		reads, err := timeline.MessagesReadable(tx, reader, q.Room.ID)
		if err != nil {
			return nil, err
		}
		if reads && p.DisabledAt == nil {
			able = append(able, p)
		}
	}
	return able, nil
}

// Answer decides a question for a user who is signed in to the console. The card of one that is closed says why.
func (s *Service) Answer(ctx context.Context, by room.Actor, roomID, id uuid.UUID, approve bool) error {
	return s.Store.Update(ctx, "answer question", func(tx *store.Tx) error {
		q, err := selectQuestion(tx, id)
		if fault.Is(err, fault.NotFound) || err == nil && q.Room.ID != roomID {
			return fault.New(fault.NotFound, "question not found")
		}
		if err != nil {
			return err
		}
		approvers, err := approversIn(tx, &q)
		if err != nil {
			return err
		}
		if !isAmong(approvers, by.ID) {
			return fault.New(fault.Forbidden, "you are not an approver of %s", q.AgentName)
		}
		if err := s.settle(ctx, tx, &q); err != nil || !q.takes(approve) {
			return err
		}
		err = s.decide(ctx, tx, &q, by, room.ViaConsole, approve)
		s.announce(tx, &q)
		return err
	})
}

// AnswerTyped implements timeline.Questions.
func (s *Service) AnswerTyped(ctx context.Context, tx *store.Tx, roomNo int64, d timeline.Draft, approve bool, args string) (string, error) {
	words := strings.Fields(width.Fold.String(args))
	switch {
	case d.Via == "":
		return "That decided nothing. Answer in the console, or in a new message from your linked chat account.", nil
	case len(words) == 0, approve && len(words) > 1: // more could be a condition, or a second code
		return "That decided nothing. Type `!approve` or `!reject` and only the code on the question's card. " +
			"A proposal has no code: decide it in the console.", nil
	}
	q, err := selectByCode(tx, roomNo, strings.Trim(words[0], ".,:!`"))
	if found, err := store.Found(err); !found {
		return "That decided nothing: no question in this room has that code. A proposal has no code: decide it in the console.", err
	}
	switch err := s.settle(ctx, tx, &q); {
	case err != nil:
		return "", err
	case q.State == Used && !approve:
		return "That came too late, because the agent has the approval. To stop it, reply `!stop` in its thread. " + q.summary(), nil
	case !q.takes(approve):
		return "That changed nothing. " + q.summary(), nil
	}
	approvers, err := approversIn(tx, &q)
	if err != nil || !isAmong(approvers, d.Actor.ID) {
		return fmt.Sprintf("That decided nothing: you are not an approver of %s.", q.AgentName), err
	}
	err = s.decide(ctx, tx, &q, d.Actor, d.Via, approve)
	return q.summary(), err
}

// takes reports whether an answer still counts. An approval can be taken back until the agent has collected it.
func (q *Question) takes(approve bool) bool {
	return q.State == Pending || q.State == Approved && !approve
}

func (s *Service) decide(ctx context.Context, tx *store.Tx, q *Question, by room.Actor, via room.Via, approve bool) error {
	q.State, q.Decider, q.deciderNo = Rejected, by.Name, by.No
	if approve {
		q.State = Approved
	}
	q.Outcome = fmt.Sprintf("%s by %s.", q.State, codeSpan(by.Name))
	if err := s.record(ctx, tx, q, by.ID, "question."+string(q.State), map[string]any{"decided_by": by.Name, "via": via}); err != nil {
		return err
	}
	s.callBack(tx, *q)
	return s.save(tx, q)
}

func (q *Question) summary() string {
	return fmt.Sprintf("Question %s of %s: %s", q.Code, q.AgentName, q.Outcome)
}

// save stores a new state, and shows it on the card and in the order's status.
func (s *Service) save(tx *store.Tx, q *Question) error {
	if err := updateQuestion(tx, q); err != nil {
		return err
	}
	if err := s.Timeline.RetitleCard(tx, q.ID, q.summary()); err != nil {
		return err
	}
	return s.Timeline.QuestionChanged(tx, q.orderID)
}

// announce posts the outcome in the card's thread, because an edit notifies nobody.
func (s *Service) announce(tx *store.Tx, q *Question) {
	id, text := q.ID, q.summary()
	tx.AtEnd(func() error { return s.Timeline.PostCardNotice(tx, id, text, true) })
}

// callBack tells an agent without a runner of an approval that none of its calls is waiting for, as after a restart of its host.
func (s *Service) callBack(tx *store.Tx, q Question) {
	if q.State != Approved || q.inRun || s.waits.has(q.ID) {
		return
	}
	text := fmt.Sprintf("%s can collect the answer to question %s with `wait_for_approval` and the id `%s`.", q.AgentName, q.Code, q.ID)
	tx.AtEnd(func() error { return s.Timeline.CallBack(tx, q.agentNo, q.ID, q.orderID, text) })
}

// Card is a question as one reader sees it.
type Card struct {
	Question
	MayAnswer bool
}

// Among returns the questions whose cards are among the items, by id.
func (s *Service) Among(ctx context.Context, reader uuid.UUID, items []room.Item) (map[uuid.UUID]*Card, error) {
	var nos []int64
	for i := range items {
		if items[i].SenderKind == room.KindPlatform && !items[i].Automatic && !items[i].Deleted() {
			nos = append(nos, items[i].No)
		}
	}
	if len(nos) == 0 {
		return nil, nil
	}
	cards := map[uuid.UUID]*Card{}
	return cards, s.Store.View(ctx, func(tx store.Reader) error {
		found, err := selectAmong(tx, nos)
		for i := 0; i < len(found) && err == nil; i++ {
			var approvers []room.Person
			if found[i].State == Pending {
				approvers, err = approversIn(tx, &found[i])
			}
			cards[found[i].ID] = &Card{found[i], isAmong(approvers, reader)}
		}
		return err
	})
}
