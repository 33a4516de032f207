package question

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// Wait returns a question once it is no longer pending, or when the time is over. Only one call gets it as Approved, and those that
// repeat its txnID. Later ones get it as Used, so that an approval permits one action.
func (s *Service) Wait(ctx context.Context, by room.Agent, id uuid.UUID, txnID string, limit time.Duration) (Question, error) {
	q, err := s.collect(ctx, by, id, txnID)
	if err != nil || q.State != Pending || limit == 0 {
		return q, err
	}
	defer s.waits.add(id)()
	changed := s.Hub.Watch(timeline.RoomKey{RoomNo: q.Room.No})
	defer changed.Stop()
	timer := s.Clock.NewTimer(limit)
	defer timer.Stop()
	for {
		if q, err = s.collect(ctx, by, id, txnID); err != nil || q.State != Pending {
			return q, err
		}
		select {
		case <-changed.C():
		case <-timer.C():
			return s.collect(ctx, by, id, txnID)
		case <-s.Stopping:
			return q, nil
		case <-ctx.Done():
			return q, ctx.Err()
		}
	}
}

// collect reads first, so that waiting costs the writer nothing.
func (s *Service) collect(ctx context.Context, by room.Agent, id uuid.UUID, txnID string) (q Question, err error) {
	err = s.Store.View(ctx, func(tx store.Reader) (err error) {
		q, err = selectQuestion(tx, id)
		return err
	})
	if fault.Is(err, fault.NotFound) || err == nil && !q.wasAskedBy(by) {
		return Question{}, fault.Field("question_id", "must be the id of a question that you have asked")
	}
	if err != nil || q.State == Pending && q.epoch == s.Epoch {
		return q, err
	}
	err = s.Store.Update(ctx, "collect approval", func(tx *store.Tx) (err error) {
		if q, err = selectQuestion(tx, id); err != nil {
			return err
		}
		if err := s.settle(ctx, tx, &q); err != nil {
			return err
		}
		if q.State == Approved {
			used := q
			used.State, used.usedBy = Used, txnID
			return updateQuestion(tx, &used)
		}
		if q.State != Used || txnID == "" || txnID != q.usedBy {
			return nil
		}
		lapse, _, err := s.lapse(tx, &q)
		if lapse == "" {
			q.State = Approved // the first response was lost
		}
		return err
	})
	return q, err
}

func (q *Question) wasAskedBy(a room.Agent) bool {
	if a.Run != nil {
		return q.inRun && q.orderID == a.Run.OrderID
	}
	return !q.inRun && q.agentNo == a.No
}

// waits has the question of each call that is waiting.
type waits struct {
	mu  sync.Mutex
	ids []uuid.UUID
}

func (w *waits) add(id uuid.UUID) (remove func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ids = append(w.ids, id)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		at := slices.Index(w.ids, id)
		w.ids = slices.Delete(w.ids, at, at+1)
	}
}

func (w *waits) has(id uuid.UUID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.ids, id)
}
