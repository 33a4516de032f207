package argument

import "signalbox/store"

// table says how to read the arguments of one table as a command's payload.
type table struct {
	name, key         string
	payload, reported string // expressions

	// onlyKeys is for tasks. They are too many to read or wipe at each change of the settings. records.MaskHistory masks them.
	onlyKeys bool
}

const sqlColumnsAsPayload = `'{"args":' || args || ',"kwargs":' || kwargs || '}'`

// tables are in the order in which arguments pass through them, so that none slips past the passes.
var tables = []table{
	{name: "schedules", key: "schedule_no", payload: sqlColumnsAsPayload, reported: `reported_by IS NOT NULL`},
	{name: "pending_fires", key: "pending_fire_no", payload: `payload`, reported: `0`},
	{name: "commands", key: "command_no", payload: `payload`, reported: `0`},
	{name: "tasks", key: "task_no", payload: sqlColumnsAsPayload, reported: `0`, onlyKeys: true},
}

func (t table) selectBefore(tx store.Reader, before int64, limit int) ([]storedRow, error) {
	where := `t.` + t.key + ` < ?`
	if t.onlyKeys {
		where += ` AND t.sealed IS NOT NULL`
	}
	return store.All(tx, func(row *store.Row) (r storedRow, err error) {
		err = row.Scan(&r.no, &r.project, &r.payload, &r.sealed, &r.reported)
		return r, err
	}, `SELECT t.`+t.key+`, (SELECT id FROM projects WHERE project_no = t.project_no), `+t.payload+`, t.sealed, `+t.reported+`
		FROM `+t.name+` t WHERE `+where+` ORDER BY t.`+t.key+` DESC LIMIT ?`, before, limit)
}

func (t table) update(tx *store.Tx, r storedRow) error {
	if t.onlyKeys {
		return tx.Do(`UPDATE `+t.name+` SET sealed = ? WHERE `+t.key+` = ?`, r.sealed, r.no)
	}
	if t.name == "schedules" {
		shown := In(r.payload)
		return tx.Do(`UPDATE schedules SET args = ?, kwargs = ?, sealed = ? WHERE schedule_no = ?`,
			string(shown["args"]), string(shown["kwargs"]), r.sealed, r.no)
	}
	return tx.Do(`UPDATE `+t.name+` SET payload = ?, sealed = ? WHERE `+t.key+` = ?`, string(r.payload), r.sealed, r.no)
}
