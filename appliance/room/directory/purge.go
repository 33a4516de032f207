package directory

import (
	"context"

	"signalbox/store"
)

// purgeSlice is how many rows one transaction of PurgeDeleted removes.
const purgeSlice = 300

// PurgeDeleted removes what deleted rooms left, in slices of the upkeep lane, and returns how many rows went. Files whose
// rows go are the media sweep's to remove. It stops between slices when ctx ends.
func (d *Directory) PurgeDeleted(ctx context.Context) (removed int, err error) {
	for {
		rooms, err := store.Get(ctx, d.p.Upkeep, func(tx store.Reader) ([]int64, error) { return selectDeleted(tx, 1) })
		if err != nil || len(rooms) == 0 {
			return removed, err
		}
		for done := false; !done; {
			var n int
			err := d.p.Upkeep.Update(ctx, "purge deleted room", func(tx *store.Tx) (err error) {
				n, done, err = purgeRoom(tx, rooms[0], purgeSlice)
				return err
			})
			if err != nil {
				return removed, err
			}
			removed += n
		}
	}
}
