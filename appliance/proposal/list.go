package proposal

import (
	"context"

	"github.com/google/uuid"

	"signalbox/store"
)

// Page lists a room's proposals, newest first. before and state may be zero. The caller checks that the room may be read.
func (s *Service) Page(ctx context.Context, roomNo int64, before uuid.UUID, state State, limit int) ([]Proposal, error) {
	return store.Get(ctx, s.Store, func(tx store.Reader) ([]Proposal, error) {
		return selectPageOf(tx, roomNo, before, state, limit)
	})
}
