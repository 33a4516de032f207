package command

import (
	"signalbox/appliance/held"
	"signalbox/store"
)

func holdCommands(tx *store.Tx) error {
	return tx.Do(`UPDATE commands INDEXED BY commands_deadline SET on_hold = 1 WHERE ` + OpenCommands)
}

func releaseCommand(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE commands SET on_hold = 0 WHERE command_no = ?`, no)
}

// selectHeld leaves out the parents and children of bulk retries that are still open.
func selectHeld(tx store.Reader) ([]held.Item, error) {
	return store.All(tx, func(row *store.Row) (held.Item, error) {
		it, sent := held.Item{Kind: held.Command}, false
		err := row.Scan(&it.No, &it.ID, &it.ProjectNo, &it.Action, &it.Detail, &sent, &it.DueAt)
		if it.Name = it.Action; sent {
			it.Detail += " (sent before the backup)"
		}
		return it, err
	}, `SELECT command_no, id, project_no, action, `+held.SQLCommandSubject+`, status = 'dispatched', issued_at
		FROM commands c INDEXED BY commands_deadline WHERE `+OpenCommands+` AND on_hold AND agent_no IS NOT NULL
		AND NOT EXISTS (SELECT 1 FROM bulk_retries b WHERE b.command_no = c.parent_no AND b.is_open)`)
}
