package task

import (
	"time"

	"signalbox/store"
)

// QuerySequence returns the highest number that an AUTOINCREMENT table ever gave.
func QuerySequence(tx store.Reader, table string) (n int64, err error) {
	err = tx.QueryRow(`SELECT seq FROM sqlite_sequence WHERE name = ?`, table).Scan(&n)
	return n, store.NoRowIsZero(err)
}

const sqlFirstEventAt = `SELECT min(at) FROM (SELECT min(occurred_at) AS at FROM events WHERE project_no = ?1
UNION ALL SELECT min(second) * 1000000 FROM event_block_seconds WHERE project_no = ?1)`

// FirstEventAt is the time of the project's oldest event; zero when it has none.
func FirstEventAt(tx store.Reader, projectNo int64) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, sqlFirstEventAt, projectNo)
}

const sqlRetention = `SELECT project_no, iif(retention_follows_server, 0, retention_days) FROM projects ORDER BY project_no`

// SelectRetention lists the projects with how long they keep their records, archived ones included.
func SelectRetention(tx store.Reader) ([]ProjectRetention, error) {
	return store.All(tx, func(row *store.Row) (p ProjectRetention, err error) {
		err = row.Scan(&p.ProjectNo, &p.Days)
		return p, err
	}, sqlRetention)
}
