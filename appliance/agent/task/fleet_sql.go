package task

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// fleetFilter is the part of a FleetQuery that workers and queues share, in ?2 to ?4.
func fleetFilter(table string) string {
	return ` AND (?2 = '' OR engine = ?2) AND (?3 = '' OR ` + table + `.name = ?3) AND (?4 = '' OR instr(lower(` + table + `.name), lower(?4))
OR length(?4) >= 4 AND instr(hex(` + table + `.id), upper(replace(?4, '-', ''))) = 1)`
}

// Worker.Down and Worker.Key, for a query.
const (
	workerDown = `(replaced_by IS NULL AND ` + sqlWithoutShutdown + `)`
	workerRank = `coalesce(offline_since, 9223372036854775807)`
)

func listWorkers(tx store.Reader, projectNo int64, q FleetQuery) ([]Worker, error) {
	return store.All(tx, scanWorker, sqlWorkerSelect+fleetFilter("w")+` AND (?5 = '' OR state = ?5)
AND (?6 = '' OR EXISTS (SELECT 1 FROM json_each(queues) WHERE value = ?6))
AND (?7 IS NULL OR ?7 = (`+workerRank+` <= iif(`+workerDown+`, ?8, ?9)))
AND (?11 = '' OR (-`+workerRank+`, engine, w.name) > (-?10, ?11, ?12))
ORDER BY `+workerRank+` DESC, engine, w.name LIMIT ?13`, projectNo, q.Engine, q.Name, q.Search, q.State, q.Queue, q.Departed,
		tx.Now().Add(-outageShown), tx.Now().Add(-departedAfter), q.After.Rank, q.After.Engine, q.After.Name, q.Limit)
}

// countWorkers reads the rows of the last day, and of the others only an index.
func countWorkers(tx store.Reader, projectNo int64) (c WorkerCounts, err error) {
	workers, err := recentWorkers(tx, projectNo)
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

func selectWorkerReport(tx store.Reader, worker uuid.UUID) (report *WorkerReport, err error) {
	var text string
	if err := tx.QueryRow(`SELECT coalesce(`+SQLReport+`, 'null') FROM workers w WHERE id = ?`, worker).Scan(&text); err != nil {
		return nil, err
	}
	err = store.FromJSON(text, &report)
	return report, err
}

func listQueues(tx store.Reader, projectNo int64, q FleetQuery) ([]Queue, error) {
	return store.All(tx, scanQueue, sqlQueueSelect+fleetFilter("q")+` AND (q.engine, q.name) > (?5, ?6) ORDER BY q.engine, q.name LIMIT ?7`,
		projectNo, q.Engine, q.Name, q.Search, q.After.Engine, q.After.Name, q.Limit)
}
