package timeline

import "signalbox/store"

func storeTurns(tx *store.Tx, roomNo int64, turns int) error {
	if turns == 1 { // apart, so that later turns do not rewrite the index
		if _, err := tx.Exec(`UPDATE rooms SET turns_since = ? WHERE room_no = ?`, tx.Now(), roomNo); err != nil {
			return err
		}
	}
	_, err := tx.Exec(`UPDATE rooms SET turns = ?, last_turn_at = ? WHERE room_no = ?`, turns, tx.Now(), roomNo)
	return err
}

func pauseTurns(tx *store.Tx, roomNo int64) (first bool, err error) {
	res, err := tx.Exec(`UPDATE rooms SET turns_paused = 1 WHERE room_no = ? AND NOT turns_paused`, roomNo)
	return res.RowsAffected() == 1, err
}

func resetTurns(tx *store.Tx, roomNo int64) error {
	_, err := tx.Exec(`UPDATE rooms SET turns = 0, turns_since = NULL, last_turn_at = NULL, turns_paused = 0 WHERE room_no = ?`, roomNo)
	return err
}
