package capacity

import (
	"signalbox/appliance/config"
	"signalbox/store"
)

func selectLimit(tx store.Reader) (limit config.SizeLimit, isNew bool, err error) {
	var text string
	err = tx.QueryRow(`SELECT coalesce((SELECT CAST(value AS TEXT) FROM meta WHERE key = 'history_limit'), ''),
NOT EXISTS (SELECT 1 FROM projects)`).Scan(&text, &isNew)
	return config.SizeLimit(text), isNew, err
}

func putLimit(tx *store.Tx, limit config.SizeLimit) error {
	return store.SetMeta(tx, "history_limit", []byte(limit))
}

// selectIntake returns how many tasks there have ever been, and for how many days the newest finished ones are kept on average.
func selectIntake(tx store.Reader, days, successDays int) (tasks int64, keptDays float64, err error) {
	err = tx.QueryRow(`SELECT coalesce((SELECT seq FROM sqlite_sequence WHERE name = 'tasks'), 0),
coalesce(avg(min(iif(p.retention_follows_server, ?1, p.retention_days), ?1, iif(t.state = 'success' AND ?2 > 0, ?2, ?1))), 1.0 * ?1)
FROM (SELECT project_no, state FROM tasks ORDER BY task_no DESC LIMIT 5000) t CROSS JOIN projects p ON p.project_no = t.project_no
WHERE t.state IN ('success', 'failure', 'revoked')`, days, successDays).Scan(&tasks, &keptDays)
	return tasks, keptDays, err
}

// btree is a table or one of its indexes.
type btree struct {
	name, table string
	root        int64
}

func selectBtrees(tx store.Reader) ([]btree, error) {
	return store.All(tx, func(row *store.Row) (b btree, err error) {
		err = row.Scan(&b.name, &b.table, &b.root)
		return b, err
	}, `SELECT name, tbl_name, rootpage FROM sqlite_schema WHERE rootpage > 1`)
}

// selectPage returns nil beyond the end of the file.
func selectPage(tx store.Reader, no int64) (page []byte, err error) {
	return store.Scalar[[]byte](tx, `SELECT (SELECT data FROM sqlite_dbpage WHERE pgno = ?)`, no)
}
