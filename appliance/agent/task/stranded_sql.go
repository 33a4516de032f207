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
	history    []byte
	receivedAt time.Time
}

// selectPrefetched returns the received tasks that have come due since the time.
func selectPrefetched(tx store.Reader, projectNo int64, since time.Time) ([]prefetchedTask, error) {
	const due = `max(received_at, coalesce(eta, 0))`
	return store.All(tx, func(row *store.Row) (t prefetchedTask, err error) {
		err = row.Scan(&t.history, &t.receivedAt)
		return t, err
	}, `SELECT history, received_at FROM tasks t INDEXED BY tasks_held WHERE project_no = ? AND engine = 'celery'
AND state = 'received' AND `+due+` BETWEEN ? AND ? AND NOT `+sqlTakenUp+` ORDER BY `+due+` DESC LIMIT +?`,
		projectNo, since, tx.Now(), maxReceiptsSearched)
}
