package fire

import (
	"time"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/schedule"
	"signalbox/store"
)

// dropBuffered ends all buffered fires of a schedule, and returns how many.
func dropBuffered(tx *store.Tx, scheduleNo int64, why Trouble) (int64, error) {
	res, err := tx.Exec(`UPDATE fires SET status = ?, finished_at = ?, error_code = ?, error_message = ?
		WHERE fire_no IN (SELECT fire_no FROM pending_fires WHERE schedule_no = ?)`, string(BufferExpired), tx.Now(), why.Code, why.Message, scheduleNo)
	if err != nil {
		return 0, err
	}
	n := res.RowsAffected()
	err = tx.Do(`DELETE FROM pending_fires WHERE schedule_no = ?`, scheduleNo)
	return n, err
}

// TakeBack implements schedule.Starter.
func (*Fires) TakeBack(tx *store.Tx, scheduleNo int64, after time.Time) ([]time.Time, error) {
	return store.Column[time.Time](tx, `DELETE FROM fires WHERE command_no IS NULL AND slot_at > ?2
		AND fire_no IN (SELECT fire_no FROM pending_fires WHERE schedule_no = ?1) RETURNING slot_at`, scheduleNo, after)
}

// unacknowledgedCommands starts from the open commands, which are few beside a schedule's history.
func unacknowledgedCommands(tx store.Reader, scheduleNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT command_no FROM commands c INDEXED BY commands_open WHERE `+command.OpenCommands+`
		AND action = ? AND acked_at IS NULL
		AND EXISTS (SELECT 1 FROM fires f INDEXED BY fires_of_command WHERE f.command_no = c.command_no AND f.schedule_no = ?)`, actionFire, scheduleNo)
}

func countOpenRuns(tx store.Reader, scheduleNo int64) (n schedule.OpenRuns, err error) {
	err = tx.QueryRow(`SELECT count(*) FILTER (WHERE NOT sent) + (SELECT count(*) FROM pending_fires WHERE schedule_no = ?2), count(*) FILTER (WHERE sent)
		FROM (SELECT EXISTS (SELECT 1 FROM deliveries d WHERE d.command_no = c.command_no) AS sent
		FROM commands c INDEXED BY commands_open WHERE `+command.OpenCommands+` AND action = ?1
		AND EXISTS (SELECT 1 FROM fires f INDEXED BY fires_of_command WHERE f.command_no = c.command_no AND f.schedule_no = ?2))`,
		actionFire, scheduleNo).Scan(&n.Waiting, &n.Sent)
	return n, err
}
