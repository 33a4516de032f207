package attention

import (
	"signalbox/appliance/agent/task"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/room"
	"signalbox/store"
)

const sqlCountProject = `SELECT
EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL) OR EXISTS (SELECT 1 FROM tasks WHERE project_no = ?1)
	OR EXISTS (SELECT 1 FROM schedules WHERE project_no = ?1 AND deleted_at IS NULL),
(SELECT count(*) FROM failure_groups WHERE project_no = ?1 AND state = 'open'),
(SELECT count(*) FROM agents a CROSS JOIN commands c INDEXED BY commands_open ON c.agent_no = a.agent_no
	AND c.status IN ('pending', 'dispatched') WHERE a.project_no = ?1 AND a.revoked_at IS NULL),
(SELECT count(*) FROM workers WHERE project_no = ?1 AND state = 'online'), q.*
FROM (SELECT count(*), count(pending_count), CAST(total(pending_count) AS INTEGER) FROM queues WHERE project_no = ?1) q`

func countProject(tx store.Reader, projectNo int64) (ProjectSummary, error) {
	p := ProjectSummary{Workers: new(WorkerCounts), Queues: new(QueueCounts), OpenFailures: new(int64), OpenCommands: new(int64)}
	err := tx.QueryRow(sqlCountProject, projectNo).Scan(&p.InUse, p.OpenFailures, p.OpenCommands,
		&p.Workers.Online, &p.Queues.Total, &p.Queues.WithDepth, &p.Queues.Waiting)
	if err != nil {
		return p, err
	}
	down, err := task.DownWorkers(tx, projectNo)
	p.Workers.Offline = int64(len(down))
	return p, err
}

// countRooms counts the rooms that the actor sees and that are not archived.
func countRooms(tx store.Reader, by room.Actor) (*int64, error) {
	n := new(int64)
	return n, tx.QueryRow(`SELECT count(*) FROM rooms r WHERE r.deleted_at IS NULL AND r.archived_at IS NULL AND `+room.VisibleSQL,
		room.VisibleArgs(by)...).Scan(n)
}

func countArchive(tx store.Reader) (*ArchiveCounts, error) {
	a := new(ArchiveCounts)
	return a, tx.QueryRow(`SELECT count(*), count(*) FILTER (WHERE online), (SELECT count(*) FROM archive_jobs WHERE `+jobsql.Open+`)
		FROM daemons WHERE forgotten_at IS NULL`).Scan(&a.Daemons, &a.DaemonsOnline, &a.OpenJobs)
}
