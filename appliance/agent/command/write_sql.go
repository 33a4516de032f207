package command

import (
	"strconv"
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/retry"
	"signalbox/store"
)

// insertCommand stores a new command and returns its number.
func insertCommand(tx *store.Tx, c Command) (int64, error) {
	skipped, err := encodeSkipped(c.Skipped)
	if err != nil {
		return 0, err
	}
	res, err := tx.Exec(`INSERT INTO commands (id, project_no, agent_no, issued_by, action, target_type, target_id, payload,
		retry_engine, idempotency_key, status, issued_at, timeout_at, source_ip, parent_no, timeout_seconds, skipped, sealed)
		VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16, ?17, ?18)`,
		c.ID, c.ProjectNo, store.OrNull(c.AgentNo), c.IssuedBy, c.Action, c.TargetType, c.TargetID, string(c.Payload),
		store.OrNull(c.RetryEngine), c.IdempotencyKey, string(c.Status), c.IssuedAt, c.TimeoutAt, c.SourceIP,
		store.OrNull(c.ParentNo), store.OrNull(int64(c.Timeout/time.Second)), skipped, c.Sealed)
	return res.LastInsertID(), err
}

// updateCommand stores every changeable field of c, guarded by the status and hand-over that before had. It
// reports whether the guard held; when it did not, nothing changed.
func updateCommand(tx *store.Tx, before, c Command) (bool, error) {
	res, err := tx.Exec(`UPDATE commands SET status = ?, agent_no = ?, result = ?, error = ?, dispatched_at = ?,
		acked_at = ?, completed_at = ?, timeout_at = ?, timeout_seconds = ?
		WHERE command_no = ? AND status = ? AND dispatched_at IS ?`,
		string(c.Status), store.OrNull(c.AgentNo), task.JSONOrNull(c.Result), c.Error, store.TimeOrNull(c.DispatchedAt), store.TimeOrNull(c.AckedAt),
		store.TimeOrNull(c.CompletedAt), c.TimeoutAt, store.OrNull(int64(c.Timeout/time.Second)),
		c.No, string(before.Status), store.TimeOrNull(before.DispatchedAt))
	return res.RowsAffected() == 1, err
}

func encodeSkipped(s retry.Skipped) (any, error) {
	if len(s) == 0 {
		return nil, nil
	}
	return store.JSONText(s)
}

func updateSkipped(tx *store.Tx, c *Command) error {
	skipped, err := encodeSkipped(c.Skipped)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE commands SET skipped = ? WHERE command_no = ?`, skipped, c.No)
}

// insertTransition appends to the timeline.
func insertTransition(tx *store.Tx, projectNo int64, t Transition) error {
	return tx.Do(`INSERT INTO command_transitions (command_no, project_no, at, event, status, detail)
		VALUES (?, ?, ?, ?, ?, ?)`, t.CommandNo, projectNo, t.At, t.Event, string(t.Status), t.Detail)
}

// metaTransitionsPruned names a project's watermark: the highest transition that retention removed.
const metaTransitionsPruned = "transitions_pruned:"

func prunedKey(projectNo int64) string {
	return metaTransitionsPruned + strconv.FormatInt(projectNo, 10)
}

// pruneCommands removes terminal commands that ended before the cutoff among the scan rows after afterNo, with
// their ledger and timeline, and raises the projects' watermarks. next is where to go on; 0 when nothing is left.
func pruneCommands(tx *store.Tx, afterNo int64, cutoff time.Time, scan int) (removed int, next int64, err error) {
	type old struct{ no, project int64 }
	var doomed []old
	seen := 0
	err = store.Each(tx, func(row *store.Row) error {
		var o old
		var issued, completed time.Time
		if err := row.Scan(&o.no, &o.project, &issued, &completed); err != nil {
			return err
		}
		if !issued.Before(cutoff) { // a command cannot end before it was issued, nor can the later ones
			next = 0
			return store.ErrStop
		}
		if seen++; seen == scan {
			next = o.no
		}
		if !completed.IsZero() && completed.Before(cutoff) {
			doomed = append(doomed, o)
		}
		return nil
	}, `SELECT command_no, project_no, issued_at, completed_at FROM commands WHERE command_no > ?
		ORDER BY command_no LIMIT ?`, afterNo, scan)
	if err != nil {
		return 0, 0, err
	}
	pruned := map[int64]int64{}
	for _, o := range doomed {
		var highest int64
		err := tx.QueryRow(`SELECT coalesce(max(transition_no), 0) FROM command_transitions WHERE command_no = ?`, o.no).Scan(&highest)
		if err != nil {
			return 0, 0, err
		}
		pruned[o.project] = max(pruned[o.project], highest)
		if err := tx.Do(`DELETE FROM commands WHERE command_no = ?`, o.no); err != nil {
			return 0, 0, err
		}
	}
	for project, no := range pruned {
		if err := raisePruned(tx, project, no); err != nil {
			return 0, 0, err
		}
	}
	return len(doomed), next, nil
}

func raisePruned(tx *store.Tx, projectNo, no int64) error {
	old, err := prunedTransitions(tx, projectNo)
	if err != nil || old >= no {
		return err
	}
	return store.SetMetaNumber(tx, prunedKey(projectNo), no)
}

// prunedTransitions is the project's watermark, 0 when retention has removed nothing.
func prunedTransitions(tx store.Reader, projectNo int64) (int64, error) {
	no, _, err := store.MetaNumber(tx, prunedKey(projectNo))
	return no, err
}
