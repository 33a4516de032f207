package question

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Changed is woken when Settle may have work.
type Changed struct{}

// Settle closes the questions that have lapsed, and reports whether any was open. Answers and waits check for themselves, so nothing
// depends on how soon it runs.
func (s *Service) Settle(ctx context.Context) (anyOpen bool, err error) {
	var due []uuid.UUID
	err = s.Store.View(ctx, func(tx store.Reader) error {
		open, err := selectOpen(tx)
		anyOpen = len(open) > 0
		for i := 0; i < len(open) && err == nil; i++ {
			var lapse State
			if lapse, _, err = s.lapse(tx, &open[i]); lapse != "" {
				due = append(due, open[i].ID)
			}
		}
		return err
	})
	for _, id := range due { // one that fails must not hold up the others
		err = errors.Join(err, s.Store.Update(ctx, "close question", func(tx *store.Tx) error {
			q, err := selectQuestion(tx, id)
			if err != nil {
				return store.NoRowIsZero(err)
			}
			return s.settle(ctx, tx, &q)
		}))
	}
	return anyOpen, err
}

// lapse says how a question ends if it can no longer be answered, or its approval no longer be used. Otherwise the state is "".
func (s *Service) lapse(tx store.Reader, q *Question) (_ State, why string, err error) {
	switch {
	case q.epoch != s.Epoch:
		return Withdrawn, "the database was restored", nil
	case q.deleted:
		return Withdrawn, "its card was deleted", nil
	case q.archived:
		return Withdrawn, "the room was archived", nil
	case q.agentLeft:
		return Withdrawn, "the agent left the room", nil
	case tx.Now().Before(q.ExpiresAt):
		return lapseOfOrder(tx, q)
	case q.State == Pending:
		return Expired, "nobody answered in time, which means no", nil
	}
	return Expired, "the agent did not use the approval in time", nil
}

// settle closes a question if it has lapsed.
func (s *Service) settle(ctx context.Context, tx *store.Tx, q *Question) error {
	if !q.isOpen() {
		return nil
	}
	state, why, err := s.lapse(tx, q)
	if err != nil || state == "" {
		return err
	}
	q.State, q.Outcome = state, string(state)+", because "+why+"."
	if err := s.record(ctx, tx, q, uuid.Nil, "question."+string(state), map[string]any{"reason": why}); err != nil {
		return err
	}
	if state == Expired || q.Decider != "" { // the cause of a withdrawal has a notice of its own, which is enough while nobody has said yes
		s.announce(tx, q)
	}
	return s.save(tx, q)
}

// lapseOfOrder is the part of lapse that depends on the order. That of an MCP host may be done while the host still waits.
func lapseOfOrder(tx store.Reader, q *Question) (_ State, why string, err error) {
	if q.orderID == uuid.Nil {
		return "", "", nil
	}
	o, err := timeline.OrderByID(tx, q.orderID)
	found, err := store.Found(err)
	switch {
	case err != nil:
		return "", "", err
	case !found, o.Stopping(), o.State == room.OrderCancelled:
		return Withdrawn, "its order was cancelled", nil
	case q.inRun && !o.Open():
		return Withdrawn, "its run has ended", nil
	}
	return "", "", nil
}
