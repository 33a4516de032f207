package command

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// maxEvidenceCommands is how many of a project's newest commands are searched for retries.
const maxEvidenceCommands = 2000

// lookedUp is a Celery task whose arguments an agent looks up.
type lookedUp struct {
	taskKind
	at           time.Time
	neverStarted bool
}

const sqlLookedUp = `t.name, t.state IN ('success', 'failure', 'revoked'), ` + task.SQLActiveAt + `,
t.started_at IS NULL AND (t.state IN ('pending', 'received', 'unknown') OR t.state = 'failure' AND t.exception IS '` + task.NotRegistered + `')`

func (t *lookedUp) columns(more ...any) []any {
	return append([]any{&t.name, &t.hasEnded, &t.at, &t.neverStarted}, more...)
}

// selectLookedUp returns zero for a task that is not stored.
func selectLookedUp(tx store.Reader, projectNo int64, taskID string) (t lookedUp, err error) {
	err = tx.QueryRow(`SELECT `+sqlLookedUp+` FROM tasks t WHERE t.project_no = ? AND t.engine = 'celery' AND t.task_id = ?`, projectNo, taskID).
		Scan(t.columns()...)
	return t, store.NoRowIsZero(err)
}

// selectArgumentEvidence reads the retries that left it to the agent to find the arguments.
func selectArgumentEvidence(tx store.Reader, projectNo int64) (map[taskKind]argumentEvidence, error) {
	evidence := map[taskKind]argumentEvidence{}
	return evidence, store.Each(tx, func(row *store.Row) error {
		var t lookedUp
		var wasFound bool
		var errText string
		if err := row.Scan(t.columns(&wasFound, &errText)...); err != nil || t.neverStarted {
			return err
		}
		e := evidence[t.taskKind]
		switch {
		case wasFound && (e.oldestFound.IsZero() || t.at.Before(e.oldestFound)):
			e.oldestFound = t.at
		case LacksArguments(errText) && t.at.After(e.newestMissing):
			e.newestMissing = t.at
		}
		evidence[t.taskKind] = e
		return nil
	}, `SELECT `+sqlLookedUp+`, c.status = 'completed', coalesce(c.error, '')
FROM (SELECT command_no FROM commands WHERE project_no = ?1 ORDER BY command_no DESC LIMIT ?2) newest CROSS JOIN commands c USING (command_no)
CROSS JOIN tasks t ON t.project_no = ?1 AND t.engine = 'celery' AND t.task_id = iif(json_valid(c.payload), c.payload ->> 'task_id', NULL)
WHERE c.action = 'retry_task' AND c.retry_engine = 'celery' AND c.status IN ('completed', 'failed')
AND iif(json_valid(c.payload), c.payload ->> 'override_args', NULL) IS NULL`, projectNo, maxEvidenceCommands)
}
