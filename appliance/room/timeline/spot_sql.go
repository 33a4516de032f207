package timeline

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// selectSpot finds the end of the log of a room by the room's id; NotFound when there is no such room.
func selectSpot(tx store.Reader, id uuid.UUID) (Spot, error) {
	return scanSpot(tx.QueryRow(`SELECT r.room_no, r.cast_revision, r.last_position, i.created_at, r.turns, r.turn_limit FROM rooms r
		LEFT JOIN room_items i ON i.room_no = r.room_no AND i.position = r.last_position
		WHERE r.id = ? AND r.deleted_at IS NULL`, id))
}

// spotOf is selectSpot by the room's number.
func spotOf(tx store.Reader, roomNo int64) (Spot, error) {
	return scanSpot(tx.QueryRow(`SELECT r.room_no, r.cast_revision, r.last_position, i.created_at, r.turns, r.turn_limit FROM rooms r
		LEFT JOIN room_items i ON i.room_no = r.room_no AND i.position = r.last_position
		WHERE r.room_no = ? AND r.deleted_at IS NULL`, roomNo))
}

func scanSpot(row *store.Row) (Spot, error) {
	var s Spot
	err := row.Scan(&s.RoomNo, &s.CastRevision, &s.Position, &s.At, &s.turns, &s.turnLimit)
	return s, err
}

func storeTurns(tx *store.Tx, roomNo int64, turns int) error {
	if turns == 1 { // apart, so that later turns do not rewrite the index
		if err := tx.Do(`UPDATE rooms SET turns_since = ? WHERE room_no = ?`, tx.Now(), roomNo); err != nil {
			return err
		}
	}
	return tx.Do(`UPDATE rooms SET turns = ?, last_turn_at = ? WHERE room_no = ?`, turns, tx.Now(), roomNo)
}

func pauseTurns(tx *store.Tx, roomNo int64) (first bool, err error) {
	res, err := tx.Exec(`UPDATE rooms SET turns_paused = 1 WHERE room_no = ? AND NOT turns_paused`, roomNo)
	return res.RowsAffected() == 1, err
}

func resetTurns(tx *store.Tx, roomNo int64) error {
	return tx.Do(`UPDATE rooms SET turns = 0, turns_since = NULL, last_turn_at = NULL, turns_paused = 0 WHERE room_no = ?`, roomNo)
}
