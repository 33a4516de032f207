package failure

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/ingest"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

const (
	sqlFailureHead = `SELECT fingerprint, failure_group_no, id, state, state_at, last_seen_at FROM failure_groups
WHERE project_no = ? AND fingerprint = ?`
	sqlFailureHeads = `SELECT g.fingerprint, g.failure_group_no, g.id, g.state, g.state_at, g.last_seen_at
FROM json_each(?) j CROSS JOIN failure_groups g ON g.project_no = ? AND g.fingerprint = j.value`
)

// failureHeads returns those groups of the project that are stored, in no order.
func failureHeads(tx *store.Tx, projectNo int64, fingerprints []string) ([]Head, error) {
	query, args := sqlFailureHead, []any{projectNo, fingerprints[0]}
	if len(fingerprints) > 1 {
		list, err := store.JSONText(fingerprints)
		if err != nil {
			return nil, err
		}
		query, args = sqlFailureHeads, []any{list, projectNo}
	}
	out := make([]Head, 0, len(fingerprints))
	err := store.Each(tx, func(row *store.Row) error {
		var h Head
		if err := row.Scan(&h.Fingerprint, &h.No, &h.ID, &h.State, &h.StateAt, &h.LastSeen); err != nil {
			return err
		}
		out = append(out, h)
		return nil
	}, query, args...)
	return out, err
}

const sqlGroupOfFailure = `SELECT g.fingerprint, g.failure_group_no, g.id, g.state FROM failure_groups g
CROSS JOIN failures f ON f.failure_group_no = g.failure_group_no AND f.occurred_at = ? AND f.event_no = ?
WHERE g.project_no = ? AND g.fingerprint IN (?, ?, ?)`

// groupOfFailure returns where a failure was counted: in a group of the fingerprints, the one that catches all, or with No 0 none.
func groupOfFailure(tx *store.Tx, f *ingest.FailedTask, named, unnamed string) (h Head, err error) {
	err = tx.QueryRow(sqlGroupOfFailure, f.OccurredAt, f.EventNo, f.ProjectNo, named, unnamed, CatchAll).
		Scan(&h.Fingerprint, &h.No, &h.ID, &h.State)
	return h, store.NoRowIsZero(err)
}

const sqlCountFailureGroups = `SELECT count(*) FROM (SELECT 1 FROM failure_groups WHERE project_no = ? AND fingerprint <> ? LIMIT ?)`

// countFailureGroups counts the groups of the project, at most limit, the one that catches all not counted.
func countFailureGroups(tx *store.Tx, projectNo int64, limit int) (n int, err error) {
	return store.Scalar[int](tx, sqlCountFailureGroups, projectNo, CatchAll, limit)
}

const sqlInsertFailureGroup = `INSERT INTO failure_groups (id, project_no, fingerprint, engine, task_name, exception_class, frames,
state, state_at, failures, first_seen_at, last_seen_at, sample_task_id, sample_exception, sample_traceback)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`

// insertFailureGroup stores a new group and returns its number.
func insertFailureGroup(tx *store.Tx, g *Group) (int64, error) {
	frames := g.Frames
	if frames == nil {
		frames = []string{}
	}
	list, err := json.Marshal(frames)
	if err != nil {
		return 0, fault.Wrap(fault.Internal, err, "encode frames")
	}
	res, err := tx.Exec(sqlInsertFailureGroup, g.ID, g.ProjectNo, g.Fingerprint, g.Engine, g.TaskName, g.Class, string(list),
		g.State, g.StateAt, g.Failures, g.FirstSeen, g.LastSeen, g.Sample.TaskID, g.Sample.Exception,
		store.OrNull(g.Sample.Traceback))
	return res.LastInsertID(), err
}

const (
	sqlAddToFailureGroup = `UPDATE failure_groups SET failures = failures + ?, first_seen_at = min(first_seen_at, ?),
last_seen_at = max(last_seen_at, ?) WHERE failure_group_no = ?`
	sqlSampleFailureGroup = `UPDATE failure_groups SET failures = failures + ?, first_seen_at = min(first_seen_at, ?),
last_seen_at = max(last_seen_at, ?), sample_task_id = ?, sample_exception = ?, sample_traceback = ? WHERE failure_group_no = ?`
	sqlReopenFailureGroup = `UPDATE failure_groups SET state = 'open', state_by = NULL, state_at = ?, reopened = reopened + 1
WHERE failure_group_no = ?`
)

// addToFailureGroup applies what failures change.
func addToFailureGroup(tx *store.Tx, c *Change) error {
	first, last := c.First.UnixMicro(), c.Last.UnixMicro()
	var err error
	if s := c.Sample; s == nil {
		err = tx.Do(sqlAddToFailureGroup, c.Failures, first, last, c.No)
	} else {
		err = tx.Do(sqlSampleFailureGroup, c.Failures, first, last, s.TaskID, s.Exception, store.OrNull(s.Traceback), c.No)
	}
	if err != nil || !c.Reopen {
		return err
	}
	return tx.Do(sqlReopenFailureGroup, tx.Now(), c.No)
}

// Two attempts that fail within one second have one event.
var sqlInsertFailures = store.NewInsert("failures", "failure_group_no, occurred_at, event_no", 0, " ON CONFLICT DO NOTHING")

// insertFailures stores failures of stored groups.
func insertFailures(tx *store.Tx, failures []NewFailure) error {
	return store.ExecMany(tx, sqlInsertFailures, nil, failures, func(args []any, f NewFailure) []any {
		return append(args, f.GroupNo, f.OccurredAt.UnixMicro(), f.EventNo)
	}, nil)
}

const failureGroupColumns = `g.failure_group_no, g.id, g.project_no, p.id, g.fingerprint, g.engine, g.task_name, g.exception_class,
g.frames, g.state, coalesce(g.state_by, ''), g.state_at, g.reopened, g.failures, g.first_seen_at, g.last_seen_at,
g.sample_task_id, g.sample_exception`

// CROSS fixes the order of the joins: the groups lead, in the order that is asked for.
const fromFailureGroups = ` FROM failure_groups g CROSS JOIN projects p ON p.project_no = g.project_no`

// failureGroups returns a page of the project's groups, the last seen first, without tracebacks.
func failureGroups(tx store.Reader, projectNo int64, f Filter, page agent.Page) ([]Group, error) {
	q := store.Where{}
	q.And("g.project_no = ?", projectNo)
	q.Equal("g.state", f.State)
	q.Equal("g.engine", f.Engine)
	q.Equal("g.task_name", f.TaskName)
	if !f.Since.IsZero() {
		q.And("g.last_seen_at >= ?", f.Since.UnixMicro())
	}
	if !f.Until.IsZero() {
		q.And(`EXISTS (SELECT 1 FROM failures f WHERE f.failure_group_no = g.failure_group_no AND f.occurred_at >= ? AND f.occurred_at < ?)`,
			f.Since.UnixMicro(), f.Until.UnixMicro())
	}
	if !page.After.IsZero() {
		q.And("(g.last_seen_at, g.id) < (?, ?)", page.After.At.UnixMicro(), page.After.ID)
	}
	return store.All(tx, scanFailureGroup, q.Text(`SELECT `+failureGroupColumns+`, ''`+fromFailureGroups)+
		` ORDER BY g.last_seen_at DESC, g.id DESC LIMIT ?`, append(q.Args, page.Limit)...)
}

// failuresInPeriod returns nil if the filter has no time.
func failuresInPeriod(tx store.Reader, g *Group, f Filter) (*Period, error) {
	if f.Since.IsZero() && f.Until.IsZero() {
		return nil, nil
	}
	var p Period
	since, until := f.bounds()
	err := tx.QueryRow(`SELECT count(*), min(occurred_at), max(occurred_at) FROM failures
WHERE failure_group_no = ? AND occurred_at >= ? AND occurred_at < ?`, g.No, since, until).Scan(&p.Failures, &p.First, &p.Last)
	if err != nil {
		return nil, err
	}
	p.Sample, err = newestSample(tx, g, f)
	return &p, err
}

// failureGroup finds a group of the project; NotFound when there is none.
func failureGroup(tx store.Reader, projectNo int64, id uuid.UUID) (Group, error) {
	return scanFailureGroup(tx.QueryRow(`SELECT `+failureGroupColumns+`, coalesce(g.sample_traceback, '')`+fromFailureGroups+
		` WHERE g.id = ? AND g.project_no = ?`, id, projectNo))
}

func scanFailureGroup(row *store.Row) (g Group, err error) {
	var frames string
	if err := row.Scan(&g.No, &g.ID, &g.ProjectNo, &g.ProjectID, &g.Fingerprint, &g.Engine, &g.TaskName, &g.Class, &frames, &g.State,
		&g.StateBy, &g.StateAt, &g.Reopened, &g.Failures, &g.FirstSeen, &g.LastSeen, &g.Sample.TaskID, &g.Sample.Exception,
		&g.Sample.Traceback); err != nil {
		return Group{}, err
	}
	return g, store.FromJSON(frames, &g.Frames)
}

// failureGroupIDs returns ids of the project's groups in [from, to].
func failureGroupIDs(tx store.Reader, projectNo int64, from, to uuid.UUID, limit int) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `SELECT id FROM failure_groups WHERE id BETWEEN ? AND ? AND +project_no = ? ORDER BY id LIMIT ?`,
		from, to, projectNo, limit)
}

// CROSS fixes the order of the joins: the failures lead, in the order that is asked for.
const sqlFailuresOf = `SELECT e.id, e.engine, e.task_id, f.occurred_at, coalesce(t.name, ''), coalesce(t.state, ''), ` + task.SQLArguments + `
FROM failures f CROSS JOIN events e ON e.event_no = f.event_no
LEFT JOIN tasks t ON t.project_no = e.project_no AND t.engine = e.engine AND t.task_id = e.task_id
WHERE f.failure_group_no = ? AND f.occurred_at >= ? AND f.occurred_at < ?
ORDER BY f.occurred_at DESC, f.event_no DESC LIMIT ?`

// failuresOf returns the latest failures of a group, newest first.
func failuresOf(tx store.Reader, groupNo int64, period Filter, limit int) ([]Failure, error) {
	since, until := period.bounds()
	return store.All(tx, func(row *store.Row) (f Failure, err error) {
		err = row.Scan(&f.EventID, &f.Engine, &f.TaskID, &f.OccurredAt, &f.TaskName, &f.TaskState, &f.Arguments)
		f.Arguments = truncate.Excerpt(f.Arguments, maxArgumentChars)
		return f, err
	}, sqlFailuresOf, groupNo, since, until, limit)
}

const sqlTraitsOf = `SELECT coalesce(t.task_no, 0), e.engine, coalesce(t.worker_name, ''), coalesce(t.queue, ''), iif(a.is_stream, '', a.name),
t.state IS 'failure', ` + retry.SQLStatus + `
FROM failures f CROSS JOIN events e ON e.event_no = f.event_no CROSS JOIN agents a ON a.agent_no = e.agent_no
LEFT JOIN tasks t ON t.task_no = e.task_no WHERE f.failure_group_no = ? AND f.occurred_at >= ? AND f.occurred_at < ?
ORDER BY f.occurred_at DESC, f.event_no DESC LIMIT ?`

// traitsOf returns where the latest failures of a group happened.
func traitsOf(tx store.Reader, groupNo int64, period Filter, limit int) ([]trait, error) {
	since, until := period.bounds()
	return store.All(tx, func(row *store.Row) (t trait, err error) {
		err = row.Scan(t.retries.Columns(&t.taskNo, &t.engine, &t.worker, &t.queue, &t.agent, &t.failed)...)
		return t, err
	}, sqlTraitsOf, groupNo, since, until, limit)
}

// setFailureState sets the state of a group as of the transaction's time.
func setFailureState(tx *store.Tx, groupNo int64, state State, by string) error {
	return tx.Do(`UPDATE failure_groups SET state = ?, state_by = ?, state_at = ? WHERE failure_group_no = ?`, state, by, tx.Now(),
		groupNo)
}

const (
	// A project has a bounded number of groups, and each is asked for its oldest failure.
	sqlOldFailures = `FROM failure_groups g CROSS JOIN failures f ON f.failure_group_no = g.failure_group_no
WHERE g.project_no = ?1 AND f.occurred_at < ?2`
	sqlOldFailureGroups = `FROM failure_groups g WHERE g.project_no = ?1 AND g.last_seen_at < ?2 AND g.state <> 'ignored'
AND NOT EXISTS (SELECT 1 FROM failures f WHERE f.failure_group_no = g.failure_group_no)`
	sqlFailuresExpired = `SELECT EXISTS (SELECT 1 ` + sqlOldFailures + `) OR EXISTS (SELECT 1 ` + sqlOldFailureGroups + `)`
	sqlPruneFailures   = `DELETE FROM failures WHERE (failure_group_no, occurred_at, event_no) IN
(SELECT f.failure_group_no, f.occurred_at, f.event_no ` + sqlOldFailures + ` LIMIT ?3)`
	sqlPruneFailureGroups = `DELETE FROM failure_groups WHERE failure_group_no IN (SELECT g.failure_group_no ` + sqlOldFailureGroups + ` LIMIT ?3)`
)

// failuresExpired reports whether the project has failures, or groups to remove, before the cutoff.
func failuresExpired(tx store.Reader, projectNo int64, cutoff time.Time) (found bool, err error) {
	return store.Scalar[bool](tx, sqlFailuresExpired, projectNo, cutoff.UnixMicro())
}

// pruneFailures removes at most limit failures of the project before the cutoff.
func pruneFailures(tx *store.Tx, projectNo int64, cutoff time.Time, limit int) (int, error) {
	res, err := tx.Exec(sqlPruneFailures, projectNo, cutoff.UnixMicro(), limit)
	return int(res.RowsAffected()), err
}

// pruneFailureGroups removes at most limit groups, none of them ignored, that were last seen before the cutoff and have no
// failures left.
func pruneFailureGroups(tx *store.Tx, projectNo int64, cutoff time.Time, limit int) (int, error) {
	res, err := tx.Exec(sqlPruneFailureGroups, projectNo, cutoff.UnixMicro(), limit)
	return int(res.RowsAffected()), err
}
