package audit

import (
	"time"

	"signalbox/store"
)

const (
	metaAuditAnchor = "audit_anchor" // the mark of what retention removed; absent when nothing was
	metaAuditHead   = "audit_head"   // the mark of the last row ever appended; absent when none was
)

const auditColumns = `l.audit_no, l.event_id, coalesce(l.project_no, 0), l.user_id, l.action, l.target_type, l.target_id,
	l.result, l.outcome, l.metadata, l.source_ip, l.user_agent, l.occurred_at, l.key_id, l.mac`

func auditDest(r *Row) []any {
	return []any{&r.No, &r.EventID, &r.ProjectNo, &r.UserID, &r.Action, &r.TargetType, &r.TargetID,
		&r.Result, &r.Outcome, &r.Metadata, &r.SourceIP, &r.UserAgent, &r.At, &r.KeyID, &r.Mac}
}

// lastAudit returns number and mac of the last audit row; 0 and nil when there is none.
func lastAudit(tx store.Reader) (no int64, mac []byte, err error) {
	err = tx.QueryRow(`SELECT audit_no, mac FROM audit_log ORDER BY audit_no DESC LIMIT 1`).Scan(&no, &mac)
	return no, mac, store.NoRowIsZero(err)
}

// actedOnSince reports whether a row after the number records an act on the same target.
func actedOnSince(tx store.Reader, r *Row, after int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM audit_log WHERE audit_no > ? AND target_type = ? AND target_id IS ? AND outcome = 'allow')`,
		after, r.TargetType, r.TargetID)
}

// insertAudit appends a row under the number it has.
func insertAudit(tx *store.Tx, r *Row) error {
	return tx.Do(`INSERT INTO audit_log (audit_no, event_id, project_no, user_id, action, target_type, target_id, result,
		outcome, metadata, source_ip, user_agent, occurred_at, key_id, mac) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)`,
		r.No, r.EventID, store.OrNull(r.ProjectNo), r.UserID, r.Action, r.TargetType, r.TargetID, r.Result,
		r.Outcome, string(r.Metadata), r.SourceIP, r.UserAgent, r.At, r.KeyID, r.Mac)
}

// SelectRows returns up to limit rows above number after, oldest first.
func SelectRows(tx store.Reader, after int64, limit int) ([]Row, error) {
	return store.All(tx, func(row *store.Row) (r Row, err error) {
		err = row.Scan(auditDest(&r)...)
		return r, err
	}, `SELECT `+auditColumns+` FROM audit_log l WHERE l.audit_no > ? ORDER BY l.audit_no LIMIT ?`,
		after, limit)
}

// auditRecords returns up to limit rows that match, with low <= number < high, newest first.
func auditRecords(tx store.Reader, f Filter, low, high int64, limit int) ([]Record, error) {
	var where store.Where
	where.And(`l.audit_no >= ? AND l.audit_no < ?`, low, high)
	if f.ProjectNo != 0 {
		where.And(`l.project_no = ?`, f.ProjectNo)
	}
	if f.ActionPrefix != "" {
		where.And(`substr(l.action, 1, length(?)) = ?`, f.ActionPrefix, f.ActionPrefix)
	}
	where.Equal(`l.outcome`, f.Outcome)
	where.Equal(`l.user_id`, f.UserID)
	if !f.Since.IsZero() {
		where.And(`l.occurred_at >= ?`, f.Since)
	}
	query := where.Text(`SELECT ` + auditColumns + `, p.id FROM audit_log l LEFT JOIN projects p ON p.project_no = l.project_no`)
	return store.All(tx, func(row *store.Row) (rec Record, err error) {
		err = row.Scan(append(auditDest(&rec.Row), &rec.ProjectID)...)
		return rec, err
	}, query+` ORDER BY l.audit_no DESC LIMIT ?`, append(where.Args, limit)...)
}

// auditAt returns number and time of the lowest row numbered no or above; 0 and the zero time when there is none.
func auditAt(tx store.Reader, no int64) (found int64, at time.Time, err error) {
	err = tx.QueryRow(`SELECT audit_no, occurred_at FROM audit_log WHERE audit_no >= ? ORDER BY audit_no LIMIT 1`, no).
		Scan(&found, &at)
	return found, at, store.NoRowIsZero(err)
}

// oldestAudits returns the last of the oldest limit rows that lies before the first of them written at or after the
// time; 0 when there is none.
func oldestAudits(tx store.Reader, before time.Time, limit int) (no int64, mac []byte, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var n int64
		var at time.Time
		var m []byte
		if err := row.Scan(&n, &at, &m); err != nil {
			return err
		}
		if !at.Before(before) {
			return store.ErrStop
		}
		no, mac = n, m
		return nil
	}, `SELECT audit_no, occurred_at, mac FROM audit_log ORDER BY audit_no LIMIT ?`, limit)
	return no, mac, err
}

// deleteAudits removes every audit row up to and including number no, and says how many there were.
func deleteAudits(tx *store.Tx, no int64) (int64, error) {
	res, err := tx.Exec(`DELETE FROM audit_log WHERE audit_no <= ?`, no)
	return res.RowsAffected(), err
}
