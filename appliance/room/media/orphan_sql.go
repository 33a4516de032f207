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
	_, err := tx.Exec(`INSERT OR IGNORE INTO room_media_orphans VALUES (?, ?)`, digest[:], keepUntil)
	return err
}

func deleteOrphan(tx *store.Tx, digest [32]byte) error {
	_, err := tx.Exec(`DELETE FROM room_media_orphans WHERE sha256 = ?`, digest[:])
	return err
}
