package copies

import (
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Deletions are in the table meta, each with its last summary. The time comes first in their keys, so the old ones are a range.
const (
	deletionPrefix = "archive_deleted:"
	afterDeletions = "archive_deleted;"
)

func deletionsFrom(t time.Time) string { return fmt.Sprintf("%s%020d", deletionPrefix, t.UnixMicro()) }

func (d Deletion) key() string {
	return fmt.Sprintf("%s:%d:%s", deletionsFrom(d.At), d.DaemonNo, d.ResourceID())
}

// insertDeletion also removes those that are too old.
func insertDeletion(tx *store.Tx, d Deletion) error {
	was, err := archive.Stored(d.Was)
	if err != nil {
		return err
	}
	err = exec(tx, `DELETE FROM meta WHERE key > ? AND key < ?`, deletionPrefix, deletionsFrom(tx.Now().Add(-DeletionKept)))
	if err != nil {
		return err
	}
	return exec(tx, `INSERT OR REPLACE INTO meta (key, value) VALUES (?, ?)`, d.key(), was)
}

// deleteDeletions forgets those of one folder.
func deleteDeletions(tx *store.Tx, at place) error {
	suffix := fmt.Sprintf(":%d:%s", at.daemonNo, at.resource)
	return exec(tx, `DELETE FROM meta WHERE key > ? AND key < ? AND substr(key, -length(?3)) = ?3`, deletionPrefix, afterDeletions, suffix)
}

// Deletions reads the latest of each folder, the newest first.
func Deletions(tx store.Reader) ([]Deletion, error) {
	list, err := selectDeletions(tx)
	seen := map[place]bool{}
	return slices.DeleteFunc(list, func(d Deletion) bool {
		at := place{d.DaemonNo, d.ResourceID()}
		isEarlier := seen[at]
		seen[at] = true
		return isEarlier
	}), err
}

func selectDeletions(tx store.Reader) ([]Deletion, error) {
	return store.All(tx, func(row *store.Row) (d Deletion, err error) {
		var was []byte
		if err := row.Scan(&d.At, &d.DaemonNo, &was); err != nil {
			return d, err
		}
		d.Was, err = readSummary(was)
		return d, err
	}, `SELECT CAST(substr(key, ?1 + 1, 20) AS INTEGER), CAST(substr(key, ?1 + 22) AS INTEGER), value FROM meta
		WHERE key > ?2 AND key < ?3 ORDER BY key DESC`, len(deletionPrefix), deletionsFrom(tx.Now().Add(-DeletionKept)), afterDeletions)
}

// DismissDeletions forgets those of the folders with these names at a daemon.
func DismissDeletions(tx *store.Tx, daemonNo int64, names map[string]bool) error {
	list, err := selectDeletions(tx)
	for _, d := range list {
		if err == nil && d.DaemonNo == daemonNo && names[d.Name()] {
			err = exec(tx, `DELETE FROM meta WHERE key = ?`, d.key())
		}
	}
	return err
}

func isListedAfter(tx store.Reader, daemonNo int64, t time.Time) (is bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM daemon_views WHERE daemon_no = ? AND scope = ? AND committed_at > ?)`,
		daemonNo, int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES), t).Scan(&is)
	return is, err
}
