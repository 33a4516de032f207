package copies

import (
	"encoding/json"
	"fmt"
	"time"

	"signalbox/store"
)

// Changed copies are in the table meta, as JSON.
const (
	changedCopyPrefix  = "archive_changed:"
	afterChangedCopies = "archive_changed;"
)

// repairKept is longer than versions are usually kept.
const repairKept = 400 * 24 * time.Hour

func changedCopyKey(w Wish) string {
	return fmt.Sprintf("%s%d:%d:%s:%s", changedCopyPrefix, w.PolicyNo, w.CopyDaemonNo, w.CopyResourceID, w.ResourceID)
}

func putChangedCopy(tx *store.Tx, x ChangedCopy) error {
	value, err := json.Marshal(x)
	if err != nil {
		return err
	}
	return exec(tx, `INSERT OR REPLACE INTO meta (key, value) VALUES (?, ?)`, changedCopyKey(x.Wish), value)
}

// selectChangedCopy is zero if there is none.
func selectChangedCopy(tx store.Reader, w Wish) (x ChangedCopy, err error) {
	var value []byte
	found, err := store.Found(tx.QueryRow(`SELECT value FROM meta WHERE key = ?`, changedCopyKey(w)).Scan(&value))
	if !found {
		return x, err
	}
	err = json.Unmarshal(value, &x)
	return x, err
}

func selectChangedCopies(tx store.Reader) ([]ChangedCopy, error) {
	list, err := store.All(tx, func(row *store.Row) (x ChangedCopy, err error) {
		var value []byte
		if err := row.Scan(&value); err != nil {
			return x, err
		}
		err = json.Unmarshal(value, &x)
		return x, err
	}, `SELECT value FROM meta WHERE key > ? AND key < ? ORDER BY key`, changedCopyPrefix, afterChangedCopies)
	for i := 0; i < len(list) && err == nil; i++ {
		if !list[i].RepairedAt.IsZero() {
			continue
		}
		err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_comparisons WHERE `+isWish+`)
				AND EXISTS (SELECT 1 FROM daemon_resources WHERE daemon_no = ?1 AND resource_id = ?2 AND absent = 0)
				AND EXISTS (SELECT 1 FROM daemon_resources WHERE daemon_no = ?3 AND resource_id = ?4 AND absent = 0)`,
			list[i].args()...).Scan(&list[i].IsListed)
	}
	return list, err
}

// pruneChangedCopies deletes those that began over a day ago and are no longer reported. A repaired one lasts, for checkPast.
func pruneChangedCopies(tx *store.Tx) error {
	before := tx.Now().Add(-24 * time.Hour)
	list, err := selectChangedCopies(tx)
	for _, x := range list {
		isNeeded := x.IsCurrent(tx.Now()) || !x.RepairedAt.IsZero() && tx.Now().Sub(x.RepairedAt) < repairKept
		if err == nil && x.Since.Before(before) && !isNeeded {
			err = exec(tx, `DELETE FROM meta WHERE key = ?`, changedCopyKey(x.Wish))
		}
	}
	return err
}
