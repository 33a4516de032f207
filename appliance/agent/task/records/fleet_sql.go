package records

import (
	"time"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/watch"
	"signalbox/store"
)

// fleetFilter is the part of a FleetQuery that workers and queues share, in ?2 to ?4.
func fleetFilter(table string) string {
	return ` AND (?2 = '' OR engine = ?2) AND (?3 = '' OR ` + table + `.name = ?3) AND (?4 = '' OR instr(lower(` + table + `.name), lower(?4))
OR length(?4) >= 4 AND instr(hex(` + table + `.id), upper(replace(?4, '-', ''))) = 1)`
}

// Worker.Down and Worker.Key, for a query.
const (
	workerDown = `(replaced_by IS NULL AND ` + watch.SQLWithoutShutdown + `)`
	workerRank = `coalesce(offline_since, 9223372036854775807)`
)

func listWorkers(tx store.Reader, projectNo int64, q FleetQuery) ([]task.Worker, error) {
	return store.All(tx, task.ScanWorker, task.SQLWorkerSelect+fleetFilter("w")+` AND (?5 = '' OR state = ?5)
AND (?6 = '' OR EXISTS (SELECT 1 FROM json_each(queues) WHERE value = ?6))
AND (?7 IS NULL OR ?7 = (`+workerRank+` <= iif(`+workerDown+`, ?8, ?9)))
AND (?11 = '' OR (-`+workerRank+`, engine, w.name) > (-?10, ?11, ?12))
ORDER BY `+workerRank+` DESC, engine, w.name LIMIT ?13`, projectNo, q.Engine, q.Name, q.Search, q.State, q.Queue, q.Departed,
		tx.Now().Add(-task.OutageShown), tx.Now().Add(-task.DepartedAfter), q.After.Rank, q.After.Engine, q.After.Name, q.Limit)
}

// countWorkers reads the rows of the last day, and of the others only an index.
func countWorkers(tx store.Reader, projectNo int64) (c WorkerCounts, err error) {
	workers, err := task.RecentWorkers(tx, projectNo)
	if err != nil {
		return c, err
	}
	err = tx.QueryRow(`SELECT count(*) FROM workers WHERE project_no = ?`, projectNo).Scan(&c.Total)
	c.Departed = c.Total
	for _, w := range workers {
		if !w.Departed(tx.Now()) {
			c.Departed--
		}
		if w.State == "online" {
			c.Online, c.ActiveTasks = c.Online+1, c.ActiveTasks+w.ActiveTasks
		} else if w.Down() {
			c.Down++
		}
	}
	return c, err
}

func listQueues(tx store.Reader, projectNo int64, q FleetQuery) ([]task.Queue, error) {
	return store.All(tx, task.ScanQueue, task.SQLQueueSelect+fleetFilter("q")+` AND (q.engine, q.name) > (?5, ?6) ORDER BY q.engine, q.name LIMIT ?7`,
		projectNo, q.Engine, q.Name, q.Search, q.After.Engine, q.After.Name, q.Limit)
}

// anyWorkerSilent reports whether an online worker without a connection was last heard before the time, or is said to be heard in the future.
func anyWorkerSilent(tx store.Reader, before time.Time) (any bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM workers w WHERE state = 'online' AND slot_no IS NULL AND NOT by_stream
		AND `+task.SQLLastHeartbeat+` NOT BETWEEN ? AND ?)`, before, tx.Now())
}

// SilenceWorkers marks at most limit online workers without a connection unknown that were last heard before the time. Who is said
// to be heard in the future is heard now.
func SilenceWorkers(tx *store.Tx, before time.Time, limit int) (int, error) {
	if err := tx.Do(`UPDATE workers SET last_heartbeat = ? WHERE state = 'online' AND last_heartbeat > ?`, tx.Now(),
		tx.Now()); err != nil {
		return 0, err
	}
	res, err := tx.Exec(`UPDATE workers SET state = 'unknown', offline_since = last_heartbeat, updated_at = ? WHERE worker_no IN
		(SELECT worker_no FROM workers WHERE state = 'online' AND slot_no IS NULL AND NOT by_stream AND last_heartbeat < ? LIMIT ?)`,
		tx.Now(), before, limit)
	return int(res.RowsAffected()), err
}

// countWorkersOnline counts over all projects.
func countWorkersOnline(tx store.Reader) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM workers WHERE state = 'online'`)
}

const (
	sqlPruneWorkers = `DELETE FROM workers WHERE worker_no IN
(SELECT worker_no FROM workers WHERE coalesce(last_heartbeat, created_at) < ? LIMIT ?)`
	sqlPruneQueues = `DELETE FROM queues WHERE queue_no IN (SELECT queue_no FROM queues WHERE last_seen_at < ? LIMIT ?)`
)

// pruneWorkers removes at most limit workers, and as many queues, that were not heard of since the cutoff, and returns
// the larger of the two counts.
func pruneWorkers(tx *store.Tx, cutoff time.Time, limit int) (int, error) {
	workers, err := tx.Exec(sqlPruneWorkers, cutoff.UnixMicro(), limit)
	if err != nil {
		return 0, err
	}
	queues, err := tx.Exec(sqlPruneQueues, cutoff.UnixMicro(), limit)
	return int(max(workers.RowsAffected(), queues.RowsAffected())), err
}
