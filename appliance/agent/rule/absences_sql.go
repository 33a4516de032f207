package rule

import (
	"time"

	"signalbox/store"
)

// span is a time in which an agent was away, or the server down.
type span struct {
	name         string // of the agent
	since, until time.Time
}

// The absence of a revoked agent ends with that.
const sqlAbsences = `SELECT name, offline_since, coalesce(revoked_at, ?3) FROM agents
WHERE project_no = ?1 AND state = 'offline' AND coalesce(revoked_at, ?3) >= ?2
UNION ALL SELECT a.name, x.since, x.until FROM agents a CROSS JOIN agent_absences x ON x.agent_no = a.agent_no
WHERE a.project_no = ?1 AND x.until >= ?2 AND x.until - x.since >= ?4 LIMIT ?5`

// absencesSince lists the present absences, and those that have ended since the time and were long enough.
func absencesSince(tx store.Reader, projectNo int64, since time.Time, least time.Duration, limit int) ([]span, error) {
	return store.All(tx, scanSpan, sqlAbsences, projectNo, since, tx.Now(), least.Microseconds(), limit)
}

// downtimes lists them from the oldest on.
func downtimes(tx store.Reader) ([]span, error) {
	return store.All(tx, scanSpan, `SELECT '', since, until FROM server_downtimes WHERE until IS NOT NULL ORDER BY since`)
}

func scanSpan(row *store.Row) (s span, err error) {
	err = row.Scan(&s.name, &s.since, &s.until)
	return s, err
}

// downtimeMatters reports whether an agent is away, or was when the server stopped.
func downtimeMatters(tx store.Reader) (matters bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM agents WHERE state = 'offline' AND revoked_at IS NULL)
OR EXISTS (SELECT 1 FROM server_downtimes WHERE until IS NULL)`)
}

func beginDowntime(tx *store.Tx) error {
	return tx.Do(`REPLACE INTO server_downtimes (since) VALUES (?)`, tx.Now())
}

// endDowntime takes a server that was killed to have been down since the last thing that it noted of an agent.
func endDowntime(tx *store.Tx) error {
	res, err := tx.Exec(`UPDATE server_downtimes SET until = ? WHERE until IS NULL`, tx.Now())
	if err == nil && res.RowsAffected() == 0 {
		err = tx.Do(`REPLACE INTO server_downtimes (since, until) SELECT min(max(at), ?1), ?1 FROM (SELECT last_seen_at AS at FROM agents
UNION ALL SELECT offline_since FROM agents UNION ALL SELECT until FROM server_downtimes)`, tx.Now())
	}
	return err
}

const (
	sqlOldAbsences  = `SELECT x.agent_no, x.until FROM agents a CROSS JOIN agent_absences x ON x.agent_no = a.agent_no WHERE x.until < ?1 LIMIT ?2`
	sqlOldDowntimes = ` FROM server_downtimes WHERE until < ?1`
)

func anyAbsenceBefore(tx store.Reader, before time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (`+sqlOldAbsences+`) OR EXISTS (SELECT 1`+sqlOldDowntimes+`)`, before, 1)
}

func deleteAbsencesBefore(tx *store.Tx, before time.Time, limit int) (int, error) {
	if err := tx.Do(`DELETE`+sqlOldDowntimes, before); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`DELETE FROM agent_absences WHERE (agent_no, until) IN (`+sqlOldAbsences+`)`, before, limit)
	return int(res.RowsAffected()), err
}
