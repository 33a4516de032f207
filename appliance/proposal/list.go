package proposal

import (
	"context"

	"github.com/google/uuid"

	"signalbox/store"
)

// Page lists a room's proposals, newest first. before and state may be zero. The caller checks that the room may be read.
func (s *Service) Page(ctx context.Context, roomNo int64, before uuid.UUID, state State, limit int) (page []Proposal, err error) {
	err = s.Store.View(ctx, func(tx store.Reader) error {
		page, err = selectPageOf(tx, roomNo, before, state, limit)
		return err
	})
	return page, err
}
