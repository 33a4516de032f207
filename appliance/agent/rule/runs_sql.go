package rule

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const (
	sqlRuns = `SELECT u.run_no, u.id, u.project_no, coalesce(u.rule_no, 0), (SELECT id FROM automation_rules WHERE rule_no = u.rule_no),
u.failure_id, u.rule_name, u.action, u.engine, u.subject, u.target, coalesce(u.agent_no, 0), u.failed_at, u.last_retry_no, u.depth, u.step, u.repeats, u.reason, u.state,
u.outcome, u.created_at, u.due_at, u.acted_at, u.ended_at,
(SELECT id FROM commands WHERE command_no = (SELECT max(command_no) FROM automation_commands WHERE run_no = u.run_no))
FROM automation_runs u`
	sqlDueRun   = sqlRuns + ` WHERE u.due_at <= ? AND NOT u.on_hold ORDER BY u.due_at, u.run_no LIMIT 1`
	sqlOpenRuns = sqlRuns + ` INDEXED BY automation_runs_due WHERE u.due_at IS NOT NULL AND u.rule_no = ?`
	sqlBeyond   = sqlRuns + ` WHERE u.rule_no = ? AND u.created_at > ? AND u.repeats > 0 LIMIT 1`
	sqlAdmitted = `SELECT count(*), count(*) FILTER (WHERE state = 'skipped') FROM automation_runs WHERE rule_no = ? AND created_at > ?`
	sqlActed    = `SELECT count(*) FROM automation_runs WHERE rule_no = ? AND acted_at > ?`
)

func scanRun(row *store.Row) (u Run, err error) {
	err = row.Scan(&u.No, &u.ID, &u.ProjectNo, &u.RuleNo, &u.RuleID, &u.failureID, &u.RuleName, &u.Action, &u.Engine, &u.Subject, &u.Target,
		&u.agentNo, &u.failedAt, &u.lastRetryNo, &u.depth, &u.step, &u.repeats, &u.Reason, &u.State, &u.Outcome, &u.CreatedAt, &u.DueAt,
		&u.ActedAt, &u.EndedAt, &u.CommandID)
	return u, err
}

func oneRun(tx store.Reader, query string, args ...any) (u Run, found bool, err error) {
	u, err = scanRun(tx.QueryRow(query, args...))
	found, err = store.Found(err)
	return u, found, err
}

func dueRun(tx store.Reader) (Run, bool, error) { return oneRun(tx, sqlDueRun, tx.Now()) }

func runBeyondBudget(tx store.Reader, ruleNo int64, since time.Time) (Run, bool, error) {
	return oneRun(tx, sqlBeyond, ruleNo, since)
}

func openRuns(tx store.Reader, ruleNo int64) ([]Run, error) {
	return store.All(tx, scanRun, sqlOpenRuns, ruleNo)
}

func openRetriesOf(tx store.Reader, projectNo int64, engine, taskID string) ([]Run, error) {
	return store.All(tx, scanRun, sqlRuns+` INDEXED BY automation_runs_of_target WHERE u.project_no = ? AND u.engine = ? AND u.target = ?
AND u.action = 'retry' AND u.due_at IS NOT NULL`, projectNo, engine, taskID)
}

// listRuns lists the runs of a rule, or with 0 of the project.
func listRuns(tx store.Reader, projectNo, ruleNo int64, state string, page agent.Page) ([]Run, error) {
	query, args := runsQuery(projectNo, ruleNo, state, page)
	return store.List(tx, scanRun, query, args...)
}

func runsQuery(projectNo, ruleNo int64, state string, page agent.Page) (string, []any) {
	where, args := ` WHERE u.project_no = ?`, []any{projectNo}
	if ruleNo != 0 {
		where, args = ` WHERE u.rule_no = ?`, []any{ruleNo}
	}
	if state == Waiting || state == Acting { // the few that are open, and not all that have ended
		where = ` INDEXED BY automation_runs_due` + where + ` AND u.due_at IS NOT NULL`
	}
	if state != "" {
		where, args = where+` AND u.state = ?`, append(args, state)
	}
	if !page.After.IsZero() {
		where, args = where+` AND (u.created_at, u.id) `+page.Below()+` (?, ?)`, append(args, page.After.At, page.After.ID)
	}
	return sqlRuns + where + ` ORDER BY u.created_at DESC, u.id DESC LIMIT ?`, append(args, page.Limit)
}

func nextDue(tx store.Reader) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(due_at) FROM automation_runs WHERE due_at IS NOT NULL AND NOT on_hold`)
}

func lastRunAt(tx store.Reader, ruleNo int64) (at time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT max(created_at) FROM automation_runs WHERE rule_no = ?`, ruleNo)
}

// freeSkips is how many skipped runs an hour cost no budget. Without a bound, a flood of failures that need no retry would make a run
// and an audit row each, and every batch of events would count them all.
const freeSkips = 1000

// admittedSince counts the runs that have acted or still may, and the skipped ones beyond freeSkips.
func admittedSince(tx store.Reader, ruleNo int64, since time.Time) (n int, err error) {
	var skipped int
	err = tx.QueryRow(sqlAdmitted, ruleNo, since).Scan(&n, &skipped)
	return n - min(skipped, freeSkips), err
}

// waitingBefore counts the runs from before the time that have yet to act.
func waitingBefore(tx store.Reader, ruleNo int64, before time.Time) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM automation_runs INDEXED BY automation_runs_due
WHERE due_at IS NOT NULL AND rule_no = ? AND state = 'waiting' AND created_at <= ?`, ruleNo, before)
}

func actedSince(tx store.Reader, ruleNo int64, since time.Time) (n int, err error) {
	return store.Scalar[int](tx, sqlActed, ruleNo, since)
}

// budgetFreeAt is since or from when the rule's budget has room for an action.
func budgetFreeAt(tx store.Reader, r *Rule) (time.Time, error) {
	var actedAt time.Time
	err := tx.QueryRow(`SELECT acted_at FROM automation_runs WHERE rule_no = ? AND acted_at IS NOT NULL ORDER BY acted_at DESC LIMIT 1 OFFSET ?`,
		r.No, r.BudgetPerHour-1).Scan(&actedAt)
	return actedAt.Add(time.Hour), store.NoRowIsZero(err)
}

// insertRun adds nothing for a failure that has a retry run.
func insertRun(tx *store.Tx, u *Run) (added bool, err error) {
	res, err := tx.Exec(`INSERT INTO automation_runs (id, project_no, rule_no, rule_name, action, engine, subject, target, agent_no, failed_at,
depth, step, repeats, reason, state, outcome, created_at, due_at, failure_id, last_retry_no)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, 0, 0, ?12, ?13, '', ?14, ?15, ?16,
(SELECT coalesce(max(command_no), 0) FROM task_retries WHERE project_no = ?2 AND engine = ?6 AND task_id = ?8))
ON CONFLICT DO NOTHING`, u.ID, u.ProjectNo, u.RuleNo, u.RuleName, u.Action, u.Engine, u.Subject, u.Target, store.OrNull(u.agentNo),
		u.failedAt, u.depth, u.Reason, u.State, u.CreatedAt, u.DueAt, u.failureID)
	if err != nil || res.RowsAffected() == 0 {
		return false, err
	}
	u.No = res.LastInsertID()
	return true, holdIfBeforeRestore(tx, u)
}

func updateRun(tx *store.Tx, u *Run) error {
	return tx.Do(`UPDATE automation_runs SET target = ?, depth = ?, step = ?, repeats = ?, state = ?, outcome = ?, due_at = ?, acted_at = ?,
ended_at = ? WHERE run_no = ?`, u.Target, u.depth, u.step, u.repeats, u.State, u.Outcome, u.DueAt, u.ActedAt, u.EndedAt, u.No)
}

// countEndedAlike counts the rule's runs for the same subject that have ended since then, with an outcome that ends in the text.
func countEndedAlike(tx store.Reader, u *Run, text string, since time.Time) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM automation_runs WHERE rule_no = ?1 AND subject = ?2 AND ended_at >= ?3
AND substr(outcome, -length(?4)) = ?4`, u.RuleNo, u.Subject, since, text)
}

func linkCommand(tx *store.Tx, runNo, commandNo int64) error {
	return tx.Do(`INSERT INTO automation_commands (command_no, run_no) VALUES (?, ?)`, commandNo, runNo)
}

func commandsOf(tx store.Reader, runNo int64, action string) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM automation_commands CROSS JOIN commands USING (command_no) WHERE run_no = ? AND action = ?`,
		runNo, action)
}

// makeDue brings the open run of a command forward.
func makeDue(tx *store.Tx, commandNo int64) (bool, error) {
	res, err := tx.Exec(`UPDATE automation_runs SET due_at = ? WHERE due_at IS NOT NULL
AND run_no = (SELECT run_no FROM automation_commands WHERE command_no = ?)`, tx.Now(), commandNo)
	return err == nil && res.RowsAffected() > 0, err
}

const (
	// Runs are numbered in the order of their times, so the old ones are among the first.
	sqlOldRuns = `SELECT run_no FROM (SELECT run_no, ended_at FROM automation_runs ORDER BY run_no LIMIT ?2) WHERE ended_at < ?1`
	// The watch of an agent stays, or the rule would fire again for one absence.
	sqlOldWatches = ` FROM automation_watches WHERE last_at < ?1 AND engine <> ''`
)

func anythingBefore(tx store.Reader, before time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (`+sqlOldRuns+`) OR EXISTS (SELECT 1`+sqlOldWatches+`)`, before, pruneBatch)
}

func deleteBefore(tx *store.Tx, before time.Time, limit int) (int, error) {
	if err := tx.Do(`DELETE`+sqlOldWatches, before); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`DELETE FROM automation_runs WHERE run_no IN (`+sqlOldRuns+`)`, before, limit)
	return int(res.RowsAffected()), err
}

func selectCounts(tx store.Reader) (n Counts, err error) {
	err = tx.QueryRow(`SELECT (SELECT count(*) FROM automation_rules r JOIN projects p ON p.project_no = r.project_no
WHERE p.is_active AND r.is_enabled AND r.stopped_at IS NOT NULL), (SELECT count(*) FROM automation_runs WHERE due_at IS NOT NULL)`).
		Scan(&n.Stopped, &n.Open)
	return n, err
}
