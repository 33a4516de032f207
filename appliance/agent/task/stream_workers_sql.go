package task

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// heartbeatDelay is how much later than the end of a worker's connection its last heartbeat may arrive through the broker.
const heartbeatDelay = 3 * time.Second

// A worker with a live connection follows that. One whose connection has ended follows its heartbeats, if they go on.
const sqlStreamWorkerOnline = `INSERT INTO workers (id, project_no, engine, name, hostname, pid, state, last_heartbeat, active_tasks,
created_at, updated_at, by_stream, idle_at) VALUES (?1, ?2, 'celery', ?3, ?3, ?4, 'online', ?5, ?6, ?7, ?7, 1, ?9)
ON CONFLICT (project_no, engine, name) DO UPDATE SET hostname = ?3, pid = ?4, last_heartbeat = ?5, active_tasks = ?6, updated_at = ?7,
idle_at = coalesce(?9, idle_at), slot_no = NULL, by_stream = 1, ` + backOnline + ` WHERE slot_no IS NULL OR offline_since < ?8`

// sqlStreamWorkerUnchanged finds the row in which sqlStreamWorkerOnline would change only times.
const sqlStreamWorkerUnchanged = `project_no = ?2 AND engine = 'celery' AND name = ?3 AND hostname = ?3 AND pid = ?4 AND active_tasks = ?5
AND by_stream AND slot_no IS NULL AND state = 'online' AND offline_since IS NULL AND offline_reason IS NULL AND NOT offline_notified
AND replaced_by IS NULL`

var (
	streamWorkerHeard = store.NewRefresher("workers", "last_heartbeat", sqlStreamWorkerUnchanged, "updated_at")
	streamWorkerIdle  = store.NewRefresher("workers", "idle_at", sqlStreamWorkerUnchanged)
)

func putStreamHeartbeat(tx *store.Tx, projectNo int64, w *streamWorker) error {
	isSame, err := tx.Refresh(streamWorkerHeard, w.heardAt, projectNo, w.name, w.pid, w.active)
	switch {
	case err != nil:
	case !isSame:
		outlived := later(w.heardAt.Add(-heartbeatDelay), w.startedAt)
		_, err = tx.Exec(sqlStreamWorkerOnline, uuid.New(), projectNo, w.name, w.pid, w.heardAt, w.active, tx.Now(), outlived, w.idleAt)
	case !w.idleAt.IsZero():
		_, err = tx.Refresh(streamWorkerIdle, w.idleAt, projectNo, w.name, w.pid, w.active)
	}
	return err
}

func setStreamWorkerOnline(tx *store.Tx, projectNo int64, w *streamWorker) error {
	if err := putStreamHeartbeat(tx, projectNo, w); err != nil {
		return err
	}
	_, err := tx.Exec(`UPDATE workers SET name_shared_since = iif(?3, ?4, NULL) WHERE project_no = ?1 AND engine = 'celery' AND name = ?2
AND ?3 = (name_shared_since IS NULL) AND NOT ?5`, projectNo, w.name, w.sharesName, tx.Now(), w.mayHaveUnheardNamesake())
	if err != nil {
		return err
	}
	// Until it has run a task, a new process shows nothing about the flag.
	if !w.eventsOff() && !w.sendsEvents {
		return nil
	}
	_, err = tx.Exec(`UPDATE workers SET events_off_since = iif(?3, ?4, NULL) WHERE project_no = ?1 AND engine = 'celery' AND name = ?2
AND ?3 = (events_off_since IS NULL)`, projectNo, w.name, w.eventsOff(), tx.Now())
	return err
}

// The start of a process without an agent is kept in its worker's metadata. It is no setting, so sqlSettings leaves it out.
const (
	sqlProcessStart = `'$.process_started_at'`
	sqlSettings     = `iif(json_valid(w.metadata) AND w.metadata ->> ` + sqlProcessStart + `, json_remove(w.metadata, ` + sqlProcessStart + `), w.metadata)`
)

// setStreamWorkerStart takes the first event of a new process for its start.
func setStreamWorkerStart(tx *store.Tx, projectNo int64, w *streamWorker) error {
	_, err := tx.Exec(`UPDATE workers SET metadata = json_set(metadata, `+sqlProcessStart+`, ?3)
WHERE project_no = ?1 AND engine = 'celery' AND name = ?2 AND json_valid(metadata)`, projectNo, w.name, w.sentAt)
	return err
}

func setStreamWorkerResumed(tx *store.Tx, projectNo int64, w *streamWorker) error {
	_, err := tx.Exec(`UPDATE workers SET crashes = 0 WHERE project_no = ? AND engine = 'celery' AND name = ? AND by_stream`, projectNo, w.name)
	if err != nil {
		return err
	}
	return setStreamWorkerOnline(tx, projectNo, w)
}

func setStreamWorkerGone(tx *store.Tx, projectNo int64, w *streamWorker, why agent.EndReason, crashed bool) error {
	_, err := tx.Exec(`UPDATE workers SET state = 'offline', offline_reason = ?3, offline_since = ?4, last_heartbeat = ?4, active_tasks = ?5,
crashes = iif(?6, crashes + 1, 0), crashed_at = ?4, events_off_since = NULL, updated_at = ?7
WHERE project_no = ?1 AND engine = 'celery' AND name = ?2 AND by_stream`, projectNo, w.name, string(why), w.heardAt, w.active, crashed, tx.Now())
	return err
}

// giveUpUnheardWorkers ends the wait for the workers from before a gap. Each is an outage, unless it has a successor.
func giveUpUnheardWorkers(tx *store.Tx, projectNo int64) error {
	_, err := tx.Exec(`UPDATE workers SET offline_reason = 'left_in_gap', updated_at = ? WHERE project_no = ? AND offline_reason = 'not_listening'`,
		tx.Now(), projectNo)
	return err
}

// WorkersWithoutEvents lists the workers that run tasks and send no task events. A gap does not end that.
func WorkersWithoutEvents(tx store.Reader, projectNo int64) ([]Worker, error) {
	workers, err := recentWorkers(tx, projectNo)
	return slices.DeleteFunc(workers, func(w Worker) bool {
		return w.EventsOffSince.IsZero() || w.OfflineSince != nil && !w.Reconnecting()
	}), err
}

// WorkersSharingAName lists the workers whose name several live processes use. A gap does not end that.
func WorkersSharingAName(tx store.Reader, projectNo int64) ([]Worker, error) {
	workers, err := recentWorkers(tx, projectNo)
	return slices.DeleteFunc(workers, func(w Worker) bool {
		return w.NameSharedSince.IsZero() || w.OfflineSince != nil && !w.Reconnecting()
	}), err
}
