package copies

import (
	"context"

	"signalbox/store"
)

// watchPastEvictions has policies check the files that users evicted under release 0.4.0, whose copy is their only one. It runs
// once, so that it does not undo a later `policies forget`.
func (s *Service) watchPastEvictions(ctx context.Context) error {
	var due bool
	err := s.store.View(ctx, func(tx store.Reader) (err error) {
		due, err = selectPastEvictionsDue(tx)
		return err
	})
	if err != nil || !due {
		return err
	}
	return s.store.Update(ctx, "watch earlier evictions", func(tx *store.Tx) error {
		definitions, err := selectEvictionsByHand(tx)
		if err != nil {
			return err
		}
		for jobNo, def := range definitions {
			if err := watchEviction(tx, jobNo, def); err != nil {
				return err
			}
		}
		return finishPastEvictions(tx)
	})
}
