package rule

import (
	"signalbox/appliance/held"
	"signalbox/store"
)

// holdDueRuns includes a run whose retry was refused: its next step may be a second retry, with the recorded arguments.
func holdDueRuns(tx *store.Tx) error {
	if err := tx.Do(`UPDATE automation_runs SET released = 0 WHERE due_at IS NOT NULL`); err != nil {
		return err
	}
	if err := tx.Do(held.SQLHoldRuleRetries); err != nil {
		return err
	}
	return tx.Do(`UPDATE automation_runs SET on_hold = 1, outcome = ? WHERE due_at <= ? AND action <> ? AND (state = 'waiting'
OR action = ? AND 'failed' = (SELECT c.status FROM automation_commands uc JOIN commands c USING (command_no)
WHERE uc.run_no = automation_runs.run_no ORDER BY uc.command_no DESC LIMIT 1))`, held.RunOutcome, tx.Now(), Tell, Retry)
}

func holdRun(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE automation_runs SET on_hold = 1, outcome = ? WHERE run_no = ?`, held.RunOutcome, no)
}

func releaseRun(tx *store.Tx, no int64) error {
	return tx.Do(`UPDATE automation_runs SET on_hold = 0, released = 1, outcome = 'a user chose to run it after a restore', due_at = ?
WHERE run_no = ?`, tx.Now(), no)
}

func wasReleased(tx store.Reader, no int64) (released bool, err error) {
	return store.Scalar[bool](tx, `SELECT released FROM automation_runs WHERE run_no = ?`, no)
}

func heldRun(tx store.Reader, no int64) (Run, bool, error) {
	return oneRun(tx, sqlRuns+` WHERE u.run_no = ? AND u.on_hold AND u.due_at IS NOT NULL`, no)
}

func selectHeld(tx store.Reader) ([]held.Item, error) {
	return store.All(tx, func(row *store.Row) (held.Item, error) {
		it := held.Item{Kind: held.RuleRun}
		err := row.Scan(&it.No, &it.ID, &it.ProjectNo, &it.Name, &it.Detail, &it.DueAt)
		return it, err
	}, `SELECT run_no, id, project_no, rule_name, trim(action || ' ' || subject || ' ' || target), due_at
FROM automation_runs INDEXED BY automation_runs_due WHERE due_at IS NOT NULL AND on_hold`)
}
