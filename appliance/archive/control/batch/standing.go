package batch

import (
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/store"
)

// NewStanding makes the batch of a policy, at the end of the queue.
func NewStanding(tx *store.Tx, by string) (Batch, error) {
	b := Batch{ID: uuid.New(), Operation: OfPolicy, State: Started, CreatedBy: by, CreatedAt: tx.Now()}
	if err := insertBatch(tx, &b, Wish{Operation: OfPolicy}); err != nil {
		return b, err
	}
	return b, place(tx, &b, Place{})
}

// ResetStanding gives the batch of a policy the title and hours of its new rule.
func ResetStanding(tx *store.Tx, batchNo int64, title, hours string) error {
	return changeStanding(tx, batchNo, func(b *Batch) { b.Title, b.Hours = title, hours })
}

// RunAs has a policy's next jobs made in the name of the principal, as those of a batch are in the name of whoever started it.
func RunAs(tx *store.Tx, batchNo int64, by string) error {
	return changeStanding(tx, batchNo, func(b *Batch) { b.StartedBy = by })
}

// EndStanding ends the batch of a policy that is removed.
func EndStanding(tx *store.Tx, batchNo int64) error {
	return changeStanding(tx, batchNo, func(b *Batch) { b.State, b.EndedAt = Withdrawn, tx.Now() })
}

func changeStanding(tx *store.Tx, batchNo int64, change func(*Batch)) error {
	b, err := ByNo(tx, batchNo)
	if err != nil {
		return err
	}
	change(&b)
	return updateBatch(tx, &b)
}

// Add queues an item of a policy.
func Add(tx *store.Tx, it Item) error {
	it.State = Queued
	return insertItem(tx, &it)
}

// Refusal is why the preview of a policy's step would fail now; nil if it would pass.
func (q *Queue) Refusal(ctx context.Context, req job.Request) (*pb.ErrorDetail, error) {
	p, err := q.o.Previews.Try(ctx, req)
	return p.Error, err
}
