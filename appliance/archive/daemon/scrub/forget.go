package scrub

import (
	"context"
	"slices"

	"signalbox/store"
)

// Forget drops the records of the folders in a root that a backup has. Their files change without jobs, and the backup scrubs them
// itself. A scrub that a user has asked for still ends.
func (s *Scrubber) Forget(ctx context.Context, rootID string, has func(place string) bool) error {
	folders, err := view(ctx, s, selectFolders, rootID)
	if err != nil {
		return err
	}
	folders = slices.DeleteFunc(folders, func(f placed) bool { return !has(f.place) })
	if len(folders) == 0 {
		return nil
	}
	return s.o.Store.Update(ctx, "scrub.forget", func(tx *store.Tx) error {
		for _, f := range folders {
			if err := forget(tx, f.id); err != nil {
				return err
			}
			s.changed(tx, f.id)
		}
		return nil
	})
}
