package held

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// A backup may have any released schema, and the server that will start on it may be an older one. So this file uses neither the
// sources nor a column that came later than its table. NOW in a statement stands for the time.

// inBackup is work that a backup has open.
type inBackup struct {
	kind  Kind
	table string // that the schema must have
	list  string // selects name, detail and due time
	// stop keeps a version that cannot hold work from doing it again, and outcome says with what result.
	stop    []string
	outcome string
}

const (
	sqlOpen       = ` status IN ('pending', 'dispatched')`
	sqlDueRuns    = ` state = 'waiting' AND action <> 'tell' AND (due_at <= NOW OR action = 'retry')`
	sqlEvicting   = ` enabled AND rule ->> 'give_up' IS NOT NULL`
	sqlDuePurges  = ` retain_until <= NOW AND ` + jobsql.Evict + ` AND ` + jobsql.Open
	rollbackWords = `'skipped by a rollback: it may have run already'`
)

// SQLHoldRuleRetries holds the retries that wait for their backoff, which 0.4.0 would send after a rollback.
const SQLHoldRuleRetries = `UPDATE automation_runs SET on_hold = 1, outcome = '` + RunOutcome + `' WHERE state = 'waiting' AND action = 'retry'`

// RunOutcome is what a held run of a rule shows.
const RunOutcome = "held after a restore, until a user runs or skips it"

var backupWork = []inBackup{
	{ScheduledRun, "schedules", `SELECT name, task_name || ', and its runs until the start', next_run_at FROM schedules WHERE next_run_at <= NOW`,
		[]string{`UPDATE schedules SET decided_at = NOW WHERE next_run_at <= NOW`}, "skipped"},
	{ScheduledRun, "pending_fires", `SELECT s.name, s.task_name || ', runs waiting for an agent: ' || count(*), min(p.scheduled_for)
		FROM pending_fires p JOIN schedules s USING (schedule_no) WHERE s.deleted_at IS NULL GROUP BY schedule_no`,
		[]string{`UPDATE fires SET status = 'buffer_expired', finished_at = NOW, error_code = 'skipped', error_message = ` + rollbackWords + `
			WHERE fire_no IN (SELECT fire_no FROM pending_fires)`, `DELETE FROM pending_fires`}, "skipped"},
	// No version hands over a command that is past its deadline.
	{Command, "commands", `SELECT action, ` + SQLCommandSubject + `, issued_at
		FROM commands c WHERE` + sqlOpen + ` AND agent_no IS NOT NULL AND parent_no IS NULL`,
		[]string{`UPDATE commands SET timeout_at = min(timeout_at, issued_at, NOW - 1) WHERE` + sqlOpen}, "times out"},
	{BulkRetry, "bulk_retries", `SELECT ` + SQLBulkRetryName + `,
		'tasks left: ' || (total - completed - failed - timed_out - refused - cancelled), created_at FROM bulk_retries b WHERE is_open`,
		[]string{`UPDATE commands SET status = 'cancelled', completed_at = NOW, error = ` + rollbackWords + `
			WHERE` + sqlOpen + ` AND command_no IN (SELECT command_no FROM bulk_retries WHERE is_open)`,
			`UPDATE bulk_retries AS b SET cancelled = cancelled + (SELECT count(*) FROM bulk_retry_tasks t
				WHERE t.bulk_retry_no = b.bulk_retry_no AND t.status = 'waiting') WHERE is_open`,
			`UPDATE bulk_retry_tasks SET status = 'cancelled', error = ` + rollbackWords + `
				WHERE status = 'waiting' AND bulk_retry_no IN (SELECT bulk_retry_no FROM bulk_retries WHERE is_open)`,
			`UPDATE bulk_retries SET is_open = 0, ended_at = NOW, wait_reason = NULL WHERE is_open`}, "cancelled"},
	{RuleRun, "automation_runs", `SELECT rule_name, action || ' ' || subject, due_at FROM automation_runs WHERE` + sqlDueRuns,
		[]string{`UPDATE automation_runs SET state = 'skipped', outcome = ` + rollbackWords + `, due_at = NULL, ended_at = NOW WHERE` + sqlDueRuns},
		"skipped"},
	{Eviction, "archive_policies", `SELECT 'policy ' || name, 'all evictions that are due', NOW FROM archive_policies WHERE` + sqlEvicting,
		[]string{`DELETE FROM archive_batch_items WHERE state = 'queued' AND batch_no IN (SELECT batch_no FROM archive_policies WHERE` + sqlEvicting + `)`,
			`UPDATE archive_policies SET enabled = 0, unmet = 0, unmet_why = '', unmet_since = NULL WHERE` + sqlEvicting}, "the policy is disabled"},
	{Eviction, "archive_jobs", `SELECT title, 'its job had begun', created_at FROM archive_jobs
		WHERE ` + jobsql.Evict + ` AND ` + jobsql.Open + ` AND committed = 0 AND outcome = 0`, nil, "NOT STOPPED: the job goes on"},
	// A job that waits for the end of its retention is due at exactly that time.
	{Purge, "archive_jobs", `SELECT title, 'its retention is over', retain_until FROM archive_jobs WHERE` + sqlDuePurges + ` AND retry_at IS retain_until`,
		[]string{`UPDATE archive_jobs SET retain_until = NOW + 86400000000, retry_at = NOW + 86400000000 WHERE` + sqlDuePurges + ` AND retry_at IS retain_until`},
		"postponed by a day, or by its retention if that is shorter"},
	{Purge, "archive_jobs", `SELECT title, 'its purge had begun', retain_until FROM archive_jobs WHERE` + sqlDuePurges + ` AND retry_at IS NOT retain_until`,
		nil, "NOT STOPPED: the job goes on"},
}

// Due is work of a backup that may have been done since.
type Due struct {
	Kind         Kind
	Name, Detail string
	At           time.Time
	// Rollback is what becomes of it under Forecast.Stop.
	Rollback string
}

// Forecast is what a start on a backup would find due.
type Forecast struct {
	Due []Due
	// HasFailures says that the backup has failed tasks, which may have been retried since.
	HasFailures bool
	// CanHold says that the version which wrote the backup holds work after a restore.
	CanHold bool
	// Stop are statements that keep a version which cannot from doing the work again, as far as that is possible.
	Stop []string
}

// ForecastOf reads a backup of any schema version.
func ForecastOf(tx store.Reader, now time.Time) (f Forecast, err error) {
	has := func(table string) (found bool, err error) {
		return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?)`, table)
	}
	if f.CanHold, err = has("archive_held_evictions"); err != nil {
		return f, err
	}
	at := strings.NewReplacer("NOW", strconv.FormatInt(now.UnixMicro(), 10))
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM tasks WHERE state = 'failure')`).Scan(&f.HasFailures)
	if err != nil {
		return f, err
	}
	f.Stop = []string{fmt.Sprintf(`INSERT OR REPLACE INTO meta (key, value) VALUES ('%s', CAST('%d' AS BLOB))`, metaRolledBack, now.UnixMicro())}
	for _, w := range backupWork {
		if found, err := has(w.table); err != nil {
			return f, err
		} else if !found {
			continue
		}
		due, err := store.All(tx, func(row *store.Row) (Due, error) {
			d := Due{Kind: w.kind, Rollback: w.outcome}
			err := row.Scan(&d.Name, &d.Detail, &d.At)
			return d, err
		}, at.Replace(w.list)+` ORDER BY 3, 1`)
		if err != nil {
			return f, err
		}
		f.Due = append(f.Due, due...)
		for _, statement := range w.stop {
			f.Stop = append(f.Stop, at.Replace(statement))
		}
	}
	return f, nil
}
