package fire

import (
	"github.com/google/uuid"

	"signalbox/appliance/agent/command"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// unreceivedRuns returns the schedule's runs that are buffered, or whose command has never been sent.
func unreceivedRuns(tx store.Reader, scheduleNo int64) ([]Fire, error) {
	nos, err := store.Column[int64](tx, `SELECT fire_no FROM pending_fires WHERE schedule_no = ?1
		UNION ALL SELECT f.fire_no FROM (SELECT command_no FROM commands INDEXED BY commands_open WHERE `+command.OpenCommands+`
			AND action = ?2 AND acked_at IS NULL) c CROSS JOIN fires f INDEXED BY fires_of_command ON f.command_no = c.command_no
		WHERE f.schedule_no = ?1 AND NOT EXISTS (SELECT 1 FROM deliveries d WHERE d.command_no = c.command_no)`, scheduleNo, actionFire)
	runs := make([]Fire, len(nos))
	for i := 0; err == nil && i < len(nos); i++ {
		runs[i], err = fireByNo(tx, nos[i])
	}
	return runs, err
}

func rewritePending(tx *store.Tx, no int64, engine string, payload, sealed []byte) error {
	return tx.Do(`UPDATE pending_fires SET engine = ?, payload = ?, sealed = ? WHERE pending_fire_no = ?`,
		engine, string(payload), sealed, no)
}

// unfinishedRun returns the schedule's newest run that was or may have been submitted, if its task has not finished. A missing report
// is ignored for a recurring schedule whose workers have never reported, because they may not report at all.
func unfinishedRun(tx store.Reader, s *schedule.Schedule) (id uuid.UUID, err error) {
	var state *string
	var unconfirmed bool
	err = tx.QueryRow(`SELECT f.fire_id, `+sqlUnconfirmed+`,
		(SELECT t.state FROM tasks t WHERE t.project_no = f.project_no AND t.engine = ? AND t.task_id = f.task_id)
		FROM fires f INDEXED BY fires_of_schedule WHERE f.schedule_no = ? AND f.fired_at >= ?
		AND (f.status = 'acked_success' OR `+sqlUnconfirmed+`)`+newestFirst+` LIMIT 1`,
		s.Engine, s.No, tx.Now().Add(-longestWait)).Scan(&id, &unconfirmed, &state)
	switch {
	case err != nil:
		return uuid.Nil, store.NoRowIsZero(err)
	case state != nil && task.Terminal(*state):
		return uuid.Nil, nil
	case state == nil && !unconfirmed && s.Kind != schedule.Clocked && s.SeenAt == nil:
		return uuid.Nil, nil
	}
	return id, nil
}
