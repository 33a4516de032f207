package ingest

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// heartbeatDelay is how much later than the end of a worker's connection its last heartbeat may arrive through the broker.
const heartbeatDelay = 3 * time.Second

// A worker with a live connection follows that. One whose connection has ended follows its heartbeats, if they go on.
const sqlStreamWorkerOnline = `INSERT INTO workers (id, project_no, engine, name, hostname, pid, state, last_heartbeat, active_tasks,
created_at, updated_at, by_stream) VALUES (?1, ?2, 'celery', ?3, ?3, ?4, 'online', ?5, ?6, ?7, ?7, 1)
ON CONFLICT (project_no, engine, name) DO UPDATE SET hostname = ?3, pid = ?4, last_heartbeat = ?5, active_tasks = ?6, updated_at = ?7,
slot_no = NULL, by_stream = 1, ` + backOnline + ` WHERE slot_no IS NULL OR offline_since < ?8`

// streamWorkerUnchanged finds the row in which sqlStreamWorkerOnline would change only times.
var streamWorkerUnchanged = store.NewRefresher("workers", "last_heartbeat", `project_no = ?2 AND engine = 'celery' AND name = ?3
AND hostname = ?3 AND pid = ?4 AND active_tasks = ?5 AND by_stream AND slot_no IS NULL AND state = 'online' AND offline_since IS NULL
AND offline_reason IS NULL AND NOT offline_notified AND replaced_by IS NULL`, "updated_at")

func setStreamWorkerOnline(tx *store.Tx, projectNo int64, name string, p *streamProcess, active int64) error {
	if isSame, err := tx.Refresh(streamWorkerUnchanged, p.heardAt, projectNo, name, p.pid, active); err != nil || isSame {
		return err
	}
	outlived := clock.Later(p.heardAt.Add(-heartbeatDelay), p.startedAt)
	return tx.Do(sqlStreamWorkerOnline, uuid.New(), projectNo, name, p.pid, p.heardAt, active, tx.Now(), outlived)
}

const sqlCeleryWorker = ` WHERE project_no = ?1 AND engine = 'celery' AND name = ?2`

// The broker also knows better than an agent's silence whether its worker is still connected.
const sqlStreamWorkerUnheard = `UPDATE workers SET state = iif(?3 IN ('busy', 'unresponsive'), 'unknown', 'offline'), offline_reason = ?3,
offline_since = ?4, last_heartbeat = ?4, active_tasks = ?5, events_off_since = NULL, updated_at = ?6` + sqlCeleryWorker + `
AND offline_reason IS NOT ?3 AND (by_stream OR offline_reason = 'unresponsive' OR offline_reason = 'missed_heartbeats' AND ?3 = 'unresponsive')`

// setStreamWorker stores a worker as its processes are now.
func setStreamWorker(tx *store.Tx, projectNo int64, w *streamWorker) error {
	p, heard := w.representative(), w.heard()
	if len(heard) == 0 {
		return tx.Do(sqlStreamWorkerUnheard, projectNo, w.name, string(p.end), p.heardAt, p.active, tx.Now())
	}
	var active int64
	for _, p := range heard {
		active += p.active
	}
	if err := setStreamWorkerOnline(tx, projectNo, w.name, p, active); err != nil {
		return err
	}
	// After a gap, the other processes of its name need time for a heartbeat.
	if len(w.processes) > 1 || p.heardAt.Sub(w.firstAt) >= p.patience() {
		_, err := tx.Exec(`UPDATE workers SET name_shared_since = iif(?3, ?4, NULL)`+sqlCeleryWorker+` AND ?3 = (name_shared_since IS NULL)`,
			projectNo, w.name, len(heard) > 1, tx.Now())
		if err != nil {
			return err
		}
	}
	// Until it has run a task, a new process shows nothing about the flag.
	if !p.eventsOff() && !p.sendsEvents {
		return nil
	}
	return tx.Do(`UPDATE workers SET events_off_since = iif(?3, ?4, NULL)`+sqlCeleryWorker+` AND ?3 = (events_off_since IS NULL)`,
		projectNo, w.name, p.eventsOff(), tx.Now())
}

// setWorkerSetup leaves the report of an agent, which has more.
func setWorkerSetup(tx *store.Tx, projectNo int64, name string, setup workerSetup) error {
	return tx.Do(`UPDATE workers SET queues = ?3, lists_queues = 1, concurrency = nullif(?4, 0),
report = iif(by_stream AND report ->> 'heard_at' IS NULL, ?5, report)`+sqlCeleryWorker, projectNo, name, setup.queues, setup.concurrency, setup.report)
}

// countCrash ends the count unless the process has crashed.
func countCrash(tx *store.Tx, projectNo int64, name string, crashed bool, at time.Time) error {
	return tx.Do(`UPDATE workers SET crashes = iif(?3, crashes + 1, 0), crashed_at = iif(?3, ?4, crashed_at)`+sqlCeleryWorker+` AND by_stream`,
		projectNo, name, crashed, at)
}

// processKey identifies a process of a worker, but for containers, where pids repeat.
type processKey struct {
	worker string
	pid    int64
}

// insertStreamProcess records the first event that a subscription hears of a process. For a new one, that stands for its start, and
// what an earlier one has answered no longer holds.
func insertStreamProcess(tx *store.Tx, projectNo int64, name string, p *streamProcess, isNew bool) error {
	_, err := tx.Exec(`REPLACE INTO event_stream_processes (project_no, worker, pid, since) VALUES (?, ?, ?, ?)`, projectNo, name, p.pid, p.since)
	if err != nil {
		return err
	}
	if err := setStreamWorkerOnline(tx, projectNo, name, p, p.active); err != nil || !isNew {
		return err
	}
	return tx.Do(`UPDATE workers SET metadata = iif(json_valid(metadata), json_set(metadata, `+task.SQLProcessStart+`, ?3), metadata),
queues = iif(lists_queues AND by_stream, '[]', queues), report = iif(report ->> 'heard_at', report, NULL), lists_queues = 0`+sqlCeleryWorker,
		projectNo, name, p.sentAt)
}

func deleteStreamProcess(tx *store.Tx, projectNo int64, key processKey) error {
	return tx.Do(`DELETE FROM event_stream_processes WHERE project_no = ? AND worker = ? AND pid = ?`, projectNo, key.worker, key.pid)
}

// selectStreamProcesses returns the since of each.
func selectStreamProcesses(tx store.Reader, projectNo int64) (map[processKey]time.Time, error) {
	all := map[processKey]time.Time{}
	return all, store.Each(tx, func(row *store.Row) error {
		var key processKey
		var since time.Time
		err := row.Scan(&key.worker, &key.pid, &since)
		all[key] = since
		return err
	}, `SELECT worker, pid, since FROM event_stream_processes WHERE project_no = ?`, projectNo)
}

// giveUpUnheardWorkers ends the wait for the workers from before a gap. Each is an outage, unless it has a successor.
func giveUpUnheardWorkers(tx *store.Tx, projectNo int64) error {
	return tx.Do(`UPDATE workers SET offline_reason = 'left_in_gap', updated_at = ? WHERE project_no = ? AND offline_reason = 'not_listening'`,
		tx.Now(), projectNo)
}
