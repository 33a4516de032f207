package fire

import (
	"time"

	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// insertFire stores a new fire and returns its number.
func insertFire(tx *store.Tx, f Fire) (int64, error) {
	res, err := tx.Exec(`INSERT INTO fires (id, fire_id, schedule_no, project_no, origin, slot_at, command_id, command_no, status,
		scheduled_for, fired_at, acked_at, latency_ms, finished_at, error_code, error_message)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		f.ID, f.FireID, f.ScheduleNo, f.ProjectNo, string(f.Origin), store.TimeOrNull(f.SlotAt), store.IDOrNull(optional.Value(f.CommandID)),
		store.OrNull(f.CommandNo), string(f.Status), f.ScheduledFor, f.FiredAt, store.TimeOrNull(f.AckedAt), f.LatencyMS, store.TimeOrNull(f.FinishedAt),
		f.ErrorCode, f.ErrorMessage)
	return res.LastInsertID(), err
}

// updateFire stores what changes of a fire, guarded by the status it had, and reports whether the guard held.
func updateFire(tx *store.Tx, before Status, f Fire) (bool, error) {
	res, err := tx.Exec(`UPDATE fires SET status = ?, command_id = ?, command_no = ?, acked_at = ?, latency_ms = ?, finished_at = ?,
		error_code = ?, error_message = ?, task_id = ? WHERE fire_no = ? AND status = ?`,
		string(f.Status), store.IDOrNull(optional.Value(f.CommandID)), store.OrNull(f.CommandNo), store.TimeOrNull(f.AckedAt), f.LatencyMS, store.TimeOrNull(f.FinishedAt),
		f.ErrorCode, f.ErrorMessage, f.TaskID, f.No, string(before))
	return res.RowsAffected() == 1, err
}

// insertPending puts a fire into the buffer.
func insertPending(tx *store.Tx, p Pending) error {
	return tx.Do(`INSERT INTO pending_fires (id, fire_no, schedule_no, project_no, engine, payload, scheduled_for, enqueued_at,
		expires_at, held, sealed) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, p.ID, p.FireNo, p.ScheduleNo, p.ProjectNo, p.Engine, string(p.Payload),
		p.ScheduledFor, p.EnqueuedAt, p.ExpiresAt, p.Held, p.Sealed)
}

// deletePending takes a fire out of the buffer.
func deletePending(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM pending_fires WHERE pending_fire_no = ?`, no)
}

// releasePending ends the hold of a fire.
func releasePending(tx *store.Tx, fireNo int64) error {
	return tx.Do(`UPDATE pending_fires SET held = 0 WHERE fire_no = ?`, fireNo)
}

// boundPendingExpiry brings every expires_at after the time forward to it.
func boundPendingExpiry(tx *store.Tx, latest time.Time) error {
	return tx.Do(`UPDATE pending_fires SET expires_at = ? WHERE expires_at > ?`, latest, latest)
}

// pruneFires removes fires that were fired before the cutoff and are not buffered among the next scan rows. Numbers grow with
// time, so that one older than the cutoff tells of those before it, also where a clock that was ahead has dated them. next is
// where to go on; 0 when nothing is left.
func pruneFires(tx *store.Tx, afterNo int64, cutoff time.Time, scan int) (removed int, next int64, err error) {
	seen, upTo, last, more := 0, afterNo, afterNo, true
	err = store.Each(tx, func(row *store.Row) error {
		var no int64
		var fired time.Time
		if err := row.Scan(&no, &fired); err != nil {
			return err
		}
		switch {
		case fired.Before(cutoff):
			upTo = no
		case !fired.After(tx.Now()): // the later ones are younger
			more = false
			return store.ErrStop
		}
		seen, last = seen+1, no
		return nil
	}, `SELECT fire_no, fired_at FROM fires WHERE fire_no > ? ORDER BY fire_no LIMIT ?`, afterNo, scan)
	if err != nil {
		return 0, 0, err
	}
	if more && seen == scan {
		if next = upTo; next == afterNo {
			next = last
		}
	}
	if upTo == afterNo {
		return 0, next, nil
	}
	res, err := tx.Exec(`DELETE FROM fires WHERE fire_no > ? AND fire_no <= ? AND status <> 'buffered'`, afterNo, upTo)
	return int(res.RowsAffected()), next, err
}

// setDeclaredEngines replaces what was declared of an agent.
func setDeclaredEngines(tx *store.Tx, agentNo int64, by string, engines []string) error {
	if err := tx.Do(`DELETE FROM declared_engines WHERE agent_no = ?`, agentNo); err != nil {
		return err
	}
	for _, e := range engines {
		if err := tx.Do(`INSERT INTO declared_engines (agent_no, engine, declared_by, declared_at) VALUES (?, ?, ?, ?)`,
			agentNo, e, store.OrNull(by), tx.Now()); err != nil {
			return err
		}
	}
	return nil
}
