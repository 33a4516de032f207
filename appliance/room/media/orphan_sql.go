package media

import (
	"time"

	"signalbox/store"
)

func selectOrphan(tx store.Reader, digest [32]byte) (found, due bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT keep_until <= ? FROM room_media_orphans WHERE sha256 = ?`, tx.Now(), digest[:]).Scan(&due))
	return found, due, err
}

func insertOrphan(tx *store.Tx, digest [32]byte, keepUntil time.Time) error {
	return tx.Do(`INSERT OR IGNORE INTO room_media_orphans VALUES (?, ?)`, digest[:], keepUntil)
}

func deleteOrphan(tx *store.Tx, digest [32]byte) error {
	return tx.Do(`DELETE FROM room_media_orphans WHERE sha256 = ?`, digest[:])
}
