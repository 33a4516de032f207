package revision

import "signalbox/store"

type erasure struct {
	no     int64
	digest []byte // of a file; nil for a text
}

func insertErasure(tx *store.Tx, digest []byte) error {
	_, err := tx.Exec(`INSERT INTO room_erasures (sha256) VALUES (nullif(?, x''))`, digest)
	return err
}

func selectErasures(tx store.Reader) ([]erasure, error) {
	return store.All(tx, func(row *store.Row) (e erasure, err error) {
		err = row.Scan(&e.no, &e.digest)
		return e, err
	}, `SELECT erasure_no, sha256 FROM room_erasures ORDER BY erasure_no`)
}

func deleteErasures(tx *store.Tx, through int64) error {
	_, err := tx.Exec(`DELETE FROM room_erasures WHERE erasure_no <= ?`, through)
	return err
}
