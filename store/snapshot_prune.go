package store

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"
)

const (
	// snapshotLife is how long after its upgrade a snapshot stays at least.
	snapshotLife = 30 * 24 * time.Hour
	// keptSnapshots is how many stay for as long as no backup takes their place.
	keptSnapshots = 3
	// firstPlausibleYear tells a time from that of a machine whose clock was not set yet.
	firstPlausibleYear = 2020
)

// PruneSnapshots removes each snapshot whose upgrade is 30 days past and was followed by a good backup, or by three newer
// snapshots. proven is the last time that such a backup is known to follow; zero when there is none. Nothing goes while an
// upgrade is under way.
func (db *DB) PruneSnapshots(ctx context.Context, proven time.Time) (removed int, err error) {
	found, err := snapshotsOf(db.path)
	if err != nil || len(found) == 0 {
		return 0, err
	}
	var upgrading bool
	if err := db.View(ctx, func(tx Reader) error {
		return tx.QueryRow("SELECT EXISTS (SELECT 1 FROM meta WHERE key = ?)", metaSnapshot).Scan(&upgrading)
	}); err != nil || upgrading {
		return 0, err
	}
	now := db.clock.Now()
	ended := make(map[string]time.Time, len(found))
	for _, s := range found {
		if ended[s.Path], err = upgradeEnded(s, now); err != nil {
			return 0, err
		}
	}
	slices.SortStableFunc(found, func(a, b Snapshot) int { return ended[b.Path].Compare(ended[a.Path]) })
	for newer, s := range found {
		replaced := proven.After(ended[s.Path]) || newer >= keptSnapshots
		if !replaced || now.Sub(ended[s.Path]) < snapshotLife {
			continue
		}
		if e := os.Remove(s.Path); e != nil {
			err = errors.Join(err, e)
			continue
		}
		db.log.Info().Str("file", s.Path).Msg("snapshot of an earlier upgrade removed")
		removed++
	}
	return removed, err
}

// upgradeEnded reads the time that Started gave the file. If the clock was not set then, the age counts from now.
func upgradeEnded(s Snapshot, now time.Time) (time.Time, error) {
	info, err := os.Stat(s.Path)
	if err != nil {
		return time.Time{}, err
	}
	if info.ModTime().Year() < firstPlausibleYear {
		return now, os.Chtimes(s.Path, time.Time{}, now)
	}
	return info.ModTime(), nil
}
