package retry

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

const (
	// maxLaterCalls is how many of a project's tasks are read where the search index cannot help.
	maxLaterCalls = 5000
	// maxEarlierCalls is how far back a twin is looked for that was still under way when the failed task was sent.
	maxEarlierCalls = 1000
)

const sqlCall = `SELECT t.project_no, t.engine, t.task_id, t.id, t.name, t.args, t.kwargs, t.created_at, t.finished_at,
(t.state = 'failure' OR ` + task.SQLMissing + ` OR ` + task.SQLUnstarted + ` OR ` + task.SQLIsExpired + `) IS TRUE,
` + sqlHasRetry + `x.state IN ('retried', 'unconfirmed')),
t.state = 'revoked', t.state = 'unknown', ` + SQLCancelled + `, EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task
WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id AND x.task_id <> t.task_id) FROM tasks t `

func scanCall(row *store.Row) (c call, err error) {
	var args, kwargs []byte
	err = row.Scan(&c.ProjectNo, &c.Engine, &c.TaskID, &c.id, &c.name, &args, &kwargs, &c.createdAt, &c.finishedAt,
		&c.failed, &c.hasRetry, &c.isVoid, &c.isEndless, &c.isCancelled, &c.isRetry)
	c.isVoid = c.isVoid || c.isCancelled
	c.setArguments(args, kwargs)
	return c, err
}

func selectCall(tx store.Reader, t Target) (call, error) {
	return scanCall(tx.QueryRow(sqlCall+`WHERE t.project_no = ? AND t.engine = ? AND t.task_id = ?`, t.ProjectNo, t.Engine, t.TaskID))
}

// maxRetryLinks is how many retries are followed back to the task that the application sent.
const maxRetryLinks = 100

// selectFailedCall also sets the origin. What was sent again before a retry failed still stands for the work.
func selectFailedCall(tx store.Reader, t Target) (call, error) {
	c, err := selectCall(tx, t)
	origin := c
	for links := 0; err == nil && c.failed && origin.isRetry && links < maxRetryLinks; links++ {
		var made *Command
		made, err = ThatMade(tx, t.ProjectNo, t.Engine, origin.TaskID)
		if err != nil || made == nil {
			break
		}
		var earlier call
		earlier, err = selectCall(tx, Target{t.ProjectNo, t.Engine, made.TaskID})
		if err != nil { // it has expired
			err = store.NoRowIsZero(err)
			break
		}
		origin = earlier
	}
	c.origin = &origin
	return c, err
}

// selectTwins returns the tasks that may be the same work as the failed calls, and some others of their names.
func selectTwins(tx store.Reader, failed []call) ([]call, error) {
	search, first := newTwinSearch(tx, failed...), uuid.Max
	search.samples = map[string]uuid.UUID{}
	for _, c := range failed {
		search.samples[c.name] = c.origin.id
		first = slices.MinFunc([]uuid.UUID{first, c.origin.id}, byID)
	}
	var after uuid.UUID
	err := tx.QueryRow(`SELECT id FROM tasks WHERE project_no = ? AND id < ? ORDER BY id DESC LIMIT 1 OFFSET ?`,
		search.projectNo, first, maxEarlierCalls).Scan(&after)
	if store.NoRowIsZero(err) != nil {
		return nil, err
	}
	numbers, err := search.numbersAfter(after)
	if err != nil {
		return nil, err
	}
	names, err := store.JSONText(search.names)
	if err != nil {
		return nil, err
	}
	q := task.Numbered(numbers)
	q.And(`+t.name IN (SELECT value FROM json_each(?))`, names)
	return store.All(tx, scanCall, q.Text(sqlCall), q.Args...)
}

// selectCallsDuring lists the calls like c that have arrived since a bulk retry began, except those that it has made.
func selectCallsDuring(tx store.Reader, c call, parentNo int64) ([]call, error) {
	var began time.Time
	if err := tx.QueryRow(`SELECT issued_at FROM commands WHERE command_no = ?`, parentNo).Scan(&began); err != nil {
		return nil, err
	}
	numbers, err := newTwinSearch(tx, c).numbersAfter(task.FirstID(began))
	if err != nil {
		return nil, err
	}
	q := task.Numbered(numbers)
	q.And(`+t.created_at > ? AND +t.engine = ? AND +t.name = ? AND instr(coalesce(t.args, '') || coalesce(t.kwargs, ''), ?) > 0`,
		began, c.Engine, c.name, c.clue())
	q.And(`NOT EXISTS (SELECT 1 FROM task_retries x INDEXED BY task_retries_by_new_task CROSS JOIN commands k ON k.command_no = x.command_no
		WHERE x.project_no = t.project_no AND x.engine = t.engine AND x.new_task_id = t.task_id AND k.parent_no = ?)`, parentNo)
	return store.All(tx, scanCall, q.Text(sqlCall), q.Args...)
}

// selectSuccessesSince lists those of the call itself, and of the calls like it that arrived next after a time.
func selectSuccessesSince(tx store.Reader, c call, since time.Time) ([]call, error) {
	return store.All(tx, scanCall, sqlCall+`WHERE t.task_no IN (SELECT task_no FROM tasks WHERE project_no = ?1 AND id = ?2
		UNION SELECT * FROM (SELECT task_no FROM tasks WHERE project_no = ?1 AND id >= ?3 ORDER BY id LIMIT ?4))
		AND +t.engine = ?5 AND +t.name = ?6 AND t.state = 'success' AND t.updated_at >= ?7
		AND instr(coalesce(t.args, '') || coalesce(t.kwargs, '') || ' ', ?8) > 0 ORDER BY +t.id`,
		c.ProjectNo, c.id, task.FirstID(since), maxLaterCalls, c.Engine, c.name, since, c.clue())
}
