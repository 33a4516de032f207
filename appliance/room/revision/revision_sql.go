package revision

import "signalbox/store"

type erasure struct {
	no, itemNo int64
	digest     []byte // of a file; nil for a text
}

func insertFileErasure(tx *store.Tx, itemNo int64, digest []byte) error {
	return tx.Do(`INSERT INTO room_erasures (item_no, sha256) VALUES (?, ?)`, itemNo, digest)
}

// selectLastErasure is 0 if none is due.
func selectLastErasure(tx store.Reader) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(max(erasure_no), 0) FROM room_erasures`)
}

func selectErasures(tx store.Reader, through int64) ([]erasure, error) {
	return store.All(tx, func(row *store.Row) (e erasure, err error) {
		err = row.Scan(&e.no, &e.itemNo, &e.digest)
		return e, err
	}, `SELECT erasure_no, item_no, sha256 FROM room_erasures WHERE erasure_no <= ? ORDER BY erasure_no`, through)
}

func countWait(tx *store.Tx) error {
	return tx.Do(`UPDATE room_erasures SET waits = waits + 1 WHERE erasure_no = (SELECT min(erasure_no) FROM room_erasures)`)
}

func deleteErasure(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM room_erasures WHERE erasure_no = ?`, no)
}
