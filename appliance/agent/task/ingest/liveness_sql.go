package ingest

import (
	"strconv"
	"strings"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/appliance/agent/task/watch"
	"signalbox/store"
)

// selectSlot returns the zero slot for long-poll, and for the slot that all agents without a worker id share.
func selectSlot(tx store.Reader, p agent.Peer) (s slot, err error) {
	if p.Worker == "" {
		return s, nil
	}
	var web bool
	var version string
	err = tx.QueryRow(`SELECT w.agent_worker_no, w.pid, w.role IS 'web', w.started_at, coalesce(a.agent_version, '')
FROM agent_workers w JOIN agents a USING (agent_no) WHERE w.agent_no = ? AND w.worker_id = ?`,
		p.AgentNo, p.Worker).Scan(&s.no, &s.pid, &web, &s.startedAt, &version)
	// The role proves little: with z4j-django installed, workers announce "web" too. Since 1.8 only a worker sends details.
	s.listsOthers = web && agent.VersionBefore(version, 1, 8)
	return s, store.NoRowIsZero(err)
}

// tasksRunByPeer returns the names and starts of the tasks on the peer's own Celery worker.
func tasksRunByPeer(tx store.Reader, p agent.Peer) ([]watch.RunningTask, error) {
	return store.All(tx, func(row *store.Row) (t watch.RunningTask, err error) {
		err = row.Scan(&t.Name, &t.StartedAt)
		return t, err
	}, `SELECT t.name, t.started_at FROM agent_workers s CROSS JOIN workers w ON w.slot_no = s.agent_worker_no
CROSS JOIN tasks t INDEXED BY tasks_started WHERE s.agent_no = ? AND s.worker_id = ? AND w.engine = 'celery'
AND t.state = 'started' AND t.started_at IS NOT NULL AND `+task.SQLItsWorker+` AND NOT `+task.SQLMissing+` LIMIT ?`, p.AgentNo, p.Worker, watch.MaxStallTasks)
}

// selectPoolAndBroker reports whether the peer's own worker has a solo pool, and whether its project has Celery's broker connected.
func selectPoolAndBroker(tx store.Reader, p agent.Peer) (isSolo, hasBroker bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM agent_workers s CROSS JOIN workers w ON w.slot_no = s.agent_worker_no
WHERE s.agent_no = ? AND s.worker_id = ? AND w.report ->> 'pool' = 'solo'),
EXISTS (SELECT 1 FROM brokers WHERE project_no = ? AND engine = 'celery')`, p.AgentNo, p.Worker, p.ProjectNo).Scan(&isSolo, &hasBroker)
	return isSolo, hasBroker, err
}

// selectBinding returns the zero value for an unknown worker.
func selectBinding(tx store.Reader, projectNo int64, engine, name string) (b binding, err error) {
	err = tx.QueryRow(`SELECT coalesce(slot_no, 0), state, pid, offline_since, by_stream FROM workers
WHERE project_no = ? AND engine = ? AND name = ?`,
		projectNo, engine, name).Scan(&b.slotNo, &b.state, &b.pid, &b.offlineSince, &b.byStream)
	return b, store.NoRowIsZero(err)
}

var boundWorkersHeard = store.NewRefresher("workers", "last_heartbeat", `slot_no = ?2 AND state = 'online'`)

func setBoundWorkersHeard(tx *store.Tx, slotNo int64) error {
	_, err := tx.Refresh(boundWorkersHeard, tx.Now(), slotNo)
	return err
}

// backOnline is the part of an UPDATE that ends a worker's absence.
const backOnline = `state = 'online', offline_since = NULL, offline_reason = NULL, offline_notified = 0, replaced_by = NULL`

const sqlBindByStart = `UPDATE workers SET slot_no = s.agent_worker_no, pid = s.pid, hostname = coalesce(hostname, nullif(?7, '')),
last_heartbeat = ?8, updated_at = ?8, ` + backOnline + `
FROM agent_workers s WHERE s.agent_no = ?1 AND s.worker_id = ?2 AND workers.project_no = ?3 AND workers.engine = ?4 AND workers.name = ?5
AND NOT EXISTS (SELECT 1 FROM workers o WHERE o.slot_no = s.agent_worker_no AND o.engine = ?4)
AND coalesce(s.started_at, 0) <= ?6 AND (workers.slot_no IS NULL OR s.created_at >= workers.last_heartbeat)`

// bindByStart binds a worker that sends no details to the connection that reports the start of its task. Some starts prove nothing:
// one from before the process began, and one that names a worker which ran beside this process. Both come from an inherited buffer.
func bindByStart(tx *store.Tx, p agent.Peer, start *ingestEvent) error {
	host := p.Host
	switch engine.Of(start.Engine).Worker {
	case engine.NamedByProcess:
		var isOwn bool
		if host, isOwn = strings.CutSuffix(start.wrk, "@"+strconv.Itoa(p.PID)); !isOwn {
			return nil
		}
	case engine.NamedByItself: // an RQ job can keep the name of its former worker
		if ranBefore, err := startedBefore(tx, start); ranBefore || err != nil {
			return err
		}
	}
	return tx.Do(sqlBindByStart, p.AgentNo, p.Worker, p.ProjectNo, start.Engine, start.wrk, start.at, host, tx.Now())
}

// selectWorkerOfPeer names the worker that is bound to the peer's connection; "" unless there is exactly one.
func selectWorkerOfPeer(tx store.Reader, p agent.Peer, engineName string) (name string, err error) {
	return store.Scalar[string](tx, `SELECT iif(count(*) = 1, min(w.name), '') FROM agent_workers s CROSS JOIN workers w ON w.slot_no = s.agent_worker_no
WHERE s.agent_no = ? AND s.worker_id = ? AND w.engine = ?`, p.AgentNo, p.Worker, engineName)
}

// startedBefore reports whether the task may have an earlier start.
func startedBefore(tx store.Reader, start *ingestEvent) (found bool, err error) {
	err = packed.EachEvent(tx, start.TaskNo, 0, 0, func(_ int64, e *eventblock.Event) error {
		if found = e.Kind == task.KindStarted; found {
			return store.ErrStop
		}
		return nil
	})
	if found || packed.IsDamaged(err) || start.No == 0 {
		return true, nil
	} else if err != nil {
		return false, err
	}
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM events WHERE task_no = ? AND event_no < ? AND kind = 'task.started')`,
		start.TaskNo, start.No).Scan(&found)
	return found, err
}

// addJobQueue records that an RQ worker took a job from the queue, for the first 100 queues.
func addJobQueue(tx *store.Tx, projectNo int64, worker, queue string) error {
	return tx.Do(`UPDATE workers SET metadata = json_insert(metadata, '$.job_queues', json('[]'), '$.job_queues[#]', ?3)
WHERE project_no = ?1 AND engine = 'rq' AND name = ?2 AND coalesce(json_array_length(metadata, '$.job_queues'), 0) < 100
AND ?3 NOT IN (SELECT value FROM json_each(metadata, '$.job_queues'))`, projectNo, worker, queue)
}
