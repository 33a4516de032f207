package agent

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// sqlSlotLastSeen is SQLLastSeen for slot w. While a slot is online, that is also when it was last updated.
const sqlSlotLastSeen = `latest('agent_workers.last_seen_at', w.agent_worker_no, w.last_seen_at)`

const selectSlots = `SELECT w.id, a.id, p.id, nullif(w.worker_id, ''), w.role, w.framework, w.pid, w.started_at, w.state,
	` + sqlSlotLastSeen + `, w.last_connect_at, w.created_at, iif(w.state = 'online', ` + sqlSlotLastSeen + `, w.updated_at), w.agent_worker_no
	FROM agent_workers w JOIN agents a ON a.agent_no = w.agent_no JOIN projects p ON p.project_no = a.project_no`

// agentSlots returns the worker slots of one agent, or of every live agent of the project when agentNo is 0: at most
// limit of them, those online first and then the latest connected.
func agentSlots(tx store.Reader, projectNo, agentNo int64, after SlotKey, limit int) ([]AgentWorker, error) {
	query, key := selectSlots+` WHERE a.project_no = ? AND a.revoked_at IS NULL`, projectNo
	if agentNo != 0 {
		query, key = selectSlots+` WHERE w.agent_no = ?`, agentNo
	}
	return store.List(tx, func(row *store.Row) (w AgentWorker, err error) {
		var started time.Time
		err = row.Scan(&w.ID, &w.AgentID, &w.ProjectID, &w.WorkerID, &w.Role, &w.Framework, &w.PID, &started,
			&w.State, &w.LastSeenAt, &w.LastConnectAt, &w.CreatedAt, &w.UpdatedAt, &w.no)
		w.StartedAt = store.TimeOrNil(started)
		return w, err
	}, query+` AND (? OR (w.state = 'online', w.last_connect_at, w.agent_worker_no) < (?, ?, ?))
		ORDER BY w.state = 'online' DESC, w.last_connect_at DESC, w.agent_worker_no DESC LIMIT ?`,
		key, after.No == 0, after.Online, after.ConnectedAt, after.No, limit)
}

// SetSlotOnline inserts or updates the worker slot of a hello. id is used when the slot is new.
func SetSlotOnline(tx *store.Tx, agentNo int64, id uuid.UUID, h Hello) error {
	var role *string
	if h.WorkerRole != "" {
		role = &h.WorkerRole
	}
	now := tx.Now()
	return tx.Do(`INSERT INTO agent_workers (id, agent_no, worker_id, role, framework, pid, started_at, state,
		last_seen_at, last_connect_at, created_at, updated_at) VALUES (?,?,?,?,?,?,?,'online',?,?,?,?)
		ON CONFLICT (agent_no, worker_id) DO UPDATE SET role = excluded.role, framework = excluded.framework,
		pid = excluded.pid, started_at = excluded.started_at, state = 'online', end_reason = NULL, last_seen_at = excluded.last_seen_at,
		last_connect_at = excluded.last_connect_at, updated_at = excluded.updated_at`,
		id, agentNo, h.WorkerID, role, h.Framework, h.WorkerPID, store.TimeOrNull(h.WorkerStartedAt), now, now, now, now)
}

// setSlotOffline ends a slot unless another connection than that of connectedAt has it.
func setSlotOffline(tx *store.Tx, agentNo int64, worker string, connectedAt time.Time, why EndReason) error {
	return tx.Do(`UPDATE agent_workers SET state = 'offline', end_reason = ?, updated_at = ?
		WHERE agent_no = ? AND worker_id = ? AND state = 'online' AND last_connect_at = ?`,
		string(why), tx.Now(), agentNo, worker, connectedAt)
}

// setAllSlotsOffline ends every slot and returns how many were online. The time to reconnect starts now, also for the slots that
// the last run ended itself.
func setAllSlotsOffline(tx *store.Tx) (int, error) {
	const restart = `UPDATE agent_workers SET state = 'offline', end_reason = 'server_restart', updated_at = ? WHERE `
	if err := tx.Do(restart+`end_reason = 'server_restart'`, tx.Now()); err != nil {
		return 0, err
	}
	res, err := tx.Exec(restart+`state = 'online'`, tx.Now())
	return int(res.RowsAffected()), err
}

// A time after ?3, which is now, means that the clock was set back.
const (
	silentSlots  = `state = 'online' AND ` + sqlSlotLastSeen + ` NOT BETWEEN ?1 AND ?3`
	overdueSlots = `end_reason = 'server_restart' AND updated_at NOT BETWEEN ?2 AND ?3`
)

func anySlotExpired(tx store.Reader, heardBefore, restartedBefore time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM agent_workers w WHERE `+silentSlots+` OR `+overdueSlots+`)`,
		heardBefore, restartedBefore, tx.Now())
}

// expireSlots ends the slots that have missed their heartbeats or their time to reconnect, and returns how many.
func expireSlots(tx *store.Tx, heardBefore, restartedBefore time.Time) (int, error) {
	err := tx.Do(`UPDATE agent_workers SET last_seen_at = ?1 WHERE state = 'online' AND last_seen_at > ?1`, tx.Now())
	if err != nil {
		return 0, err
	}
	res, err := tx.Exec(`UPDATE agent_workers AS w SET state = 'offline', updated_at = ?3,
		end_reason = iif(state = 'online', 'missed_heartbeats', 'not_reconnected') WHERE `+silentSlots+` OR `+overdueSlots,
		heardBefore, restartedBefore, tx.Now())
	return int(res.RowsAffected()), err
}

// deleteSlots removes at most limit offline slots last seen before the time.
func deleteSlots(tx *store.Tx, before time.Time, limit int) (int, error) {
	res, err := tx.Exec(`DELETE FROM agent_workers WHERE agent_worker_no IN
		(SELECT agent_worker_no FROM agent_workers WHERE state = 'offline' AND last_seen_at < ? LIMIT ?)`, before, limit)
	return int(res.RowsAffected()), err
}
