package task

import (
	"time"

	"signalbox/store"
)

// These bound the search for stranded tasks, which is part of every check.
const (
	maxLossesSearched   = 200
	maxReceiptsSearched = 2000
)

// selectLostCeleryTasks returns the latest lost and orphaned tasks, retried or not.
func selectLostCeleryTasks(tx store.Reader, projectNo int64, since time.Time) ([]watchedTask, error) {
	return store.All(tx, scanWatched, sqlWatched+sqlJudgedSince+sqlJudged+` AND t.engine = 'celery' ORDER BY t.lost_at DESC LIMIT +?`,
		projectNo, since, maxLossesSearched)
}

type prefetchedTask struct {
	history            []byte
	queue              string
	seenAt, receivedAt time.Time
	dueAt              time.Time
	isOverdue          bool
}

// selectPrefetched returns the received tasks that have come due since the time, and those that will before Redis delivers them again.
func selectPrefetched(tx store.Reader, projectNo int64, since time.Time) ([]prefetchedTask, error) {
	const due = `max(received_at, coalesce(eta, 0))`
	const held = `SELECT history, coalesce(queue, ''), created_at, received_at, ` + due + `, ` + sqlOverdue + ` FROM tasks t INDEXED BY tasks_held
WHERE project_no = ? AND engine = 'celery' AND state = 'received' AND NOT ` + sqlTakenUp + ` AND ` + due + ` > ? AND ` + due + ` <= ?`
	scan := func(row *store.Row) (t prefetchedTask, err error) {
		err = row.Scan(&t.history, &t.queue, &t.seenAt, &t.receivedAt, &t.dueAt, &t.isOverdue)
		return t, err
	}
	now := tx.Now()
	overdue, err := store.All(tx, scan, held+` ORDER BY `+due+` DESC LIMIT +?`, projectNo, since, now, maxReceiptsSearched)
	if err != nil {
		return nil, err
	}
	dueSoon, err := store.All(tx, scan, held+` AND eta < received_at + ? ORDER BY `+due+` LIMIT +?`,
		projectNo, now, now.Add(defaultVisibilityTimeout), defaultVisibilityTimeout.Microseconds(), maxReceiptsSearched)
	return append(overdue, dueSoon...), err
}
