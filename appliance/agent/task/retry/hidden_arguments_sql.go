package retry

import (
	"cmp"
	"fmt"

	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/store"
)

// reportKind is a condition in SQL on a JSON document and a path in it. The type of the value tells the sources of arguments apart.
type reportKind string

const (
	celerysText reportKind = `json_type(%[1]s, %[2]s) = 'text'`
	anyReport   reportKind = `json_type(%[1]s, %[2]s) IN ('array', 'object', 'text')`
)

func (k reportKind) at(document, path string) string { return fmt.Sprintf(string(k), document, path) }

// replaceArguments overwrites the field, which is args or kwargs, in a task and in its events, where it is of the kind.
func replaceArguments(tx *store.Tx, taskNo int64, field string, value []byte, kind reportKind) error {
	_, err := tx.Exec(`UPDATE tasks SET `+field+` = ?, sealed = NULL WHERE task_no = ?
AND iif(json_valid(`+field+`, 2), `+kind.at(field, `'$'`)+`, 1)`, string(value), taskNo)
	if err != nil {
		return err
	}
	return replaceInEvents(tx, taskNo, field, value, kind)
}

// replaceInEvents covers rows and blocks.
func replaceInEvents(tx *store.Tx, taskNo int64, field string, value []byte, kind reportKind) error {
	const replaced = `json_set(payload, ?1, json(?2))`
	applies := `iif(json_valid(payload, 2) AND json_valid(?2, 2), ` + kind.at("payload", "?1") + `, 0)`
	path := "$." + field
	if _, err := tx.Exec(`UPDATE events SET payload = `+replaced+` WHERE task_no = ?3 AND `+applies, path, string(value), taskNo); err != nil {
		return err
	}
	return packed.EditTasks(tx, []int64{taskNo}, func(e *eventblock.Event) error {
		return tx.QueryRow(`SELECT iif(`+applies+`, `+replaced+`, payload) FROM (SELECT ?3 AS payload)`, path, string(value), string(e.Payload)).Scan(&e.Payload)
	})
}

const sqlUnnamed = `SELECT x.state = 'unconfirmed' AND coalesce(c.completed_at, c.issued_at) < ?2, coalesce(t.name, ''), t.args, t.kwargs
FROM task_retries x INDEXED BY task_retries_unnamed CROSS JOIN commands c ON c.command_no = x.command_no
LEFT JOIN tasks t ON ` + SQLRetryOfTask + ` AND c.dispatched_at IS NOT NULL AND c.payload ->> '$.override_args' IS NULL
WHERE x.project_no = ?1 AND x.engine = 'celery' AND NOT x.is_exact AND x.state IN ('in_progress', 'unconfirmed') ORDER BY x.command_no DESC`

// SelectUnnamed reads the project's. It runs for each commit of events, so it stops at the first retry that is given up for lost.
func SelectUnnamed(tx store.Reader, projectNo int64) (Unnamed, error) {
	unnamed := Unnamed{}
	return unnamed, store.Each(tx, func(row *store.Row) error {
		var isOld bool
		var name string
		var a Arguments
		if err := row.Scan(&isOld, &name, &a.Args, &a.Kwargs); err != nil || isOld {
			return cmp.Or(err, store.ErrStop)
		}
		unnamed.add(name, a)
		return nil
	}, sqlUnnamed, projectNo, tx.Now().Add(-retryReportedWithin))
}
