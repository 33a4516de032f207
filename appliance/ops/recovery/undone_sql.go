package recovery

import (
	"context"
	"slices"
	"time"

	"signalbox/store"
)

// Undone compares a restored database with those that may hold later changes. The one that it has replaced is not enough: after a
// restore that went too far back, the changes are in the one that the earlier restore has kept.
type Undone struct {
	restored string
	last     time.Time // of the restored audit log
	former   []string  // oldest first
	// Continued says that one of the former databases goes on from the restored one. Otherwise changes may be missing.
	Continued bool
}

// UndoneBy finds the former databases of a restore.
func UndoneBy(ctx context.Context, r store.Restored) (u Undone, err error) {
	u.restored = r.Path
	err = store.ReadCopy(ctx, r.Path, func(tx store.Reader) error {
		return store.NoRowIsZero(tx.QueryRow(`SELECT occurred_at FROM audit_log ORDER BY occurred_at DESC LIMIT 1`).Scan(&u.last))
	})
	if err != nil {
		return u, err
	}
	kept, err := store.KeptSince(r.Path, u.last)
	if err != nil {
		return u, err
	}
	if r.Kept != "" && !slices.Contains(kept, r.Kept) { // the clock is behind
		kept = append(kept, r.Kept)
	}
	for _, path := range kept {
		var continues bool
		unreadable := store.ReadCopy(ctx, path, func(tx store.Reader) error {
			return tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM audit_log WHERE occurred_at = ?)`, u.last).Scan(&continues)
		})
		if unreadable != nil {
			err = unreadable
			continue
		}
		u.former = append(u.former, path)
		u.Continued = u.Continued || continues || u.last.IsZero()
	}
	return u, err
}

// fromFormer joins what each former database returns, without repeats.
func fromFormer[T comparable](ctx context.Context, u Undone, read func(store.Reader) ([]T, error)) (all []T, err error) {
	seen := map[T]bool{}
	for _, path := range u.former {
		err := store.ReadCopy(ctx, path, func(tx store.Reader) error {
			list, err := read(tx)
			for _, one := range list {
				if !seen[one] {
					seen[one] = true
					all = append(all, one)
				}
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}
