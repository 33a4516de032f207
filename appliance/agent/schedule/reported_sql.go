package schedule

import (
	"time"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// takeSnapshotRows returns the frames of rows of a snapshot, which all have its time, and takes the rows out of the stored
// events: every process repeats all its schedules four times an hour, and events are kept for weeks.
func takeSnapshotRows(tx *store.Tx, from agent.Peer, at time.Time, snapshotID string) ([]string, error) {
	const frames = ` WHERE project_no = ? AND occurred_at = ? AND agent_no = ? AND kind = 'schedule.snapshot'
		AND iif(json_valid(payload), payload ->> '$.external_snapshot_frame.snapshot_id', NULL) = ?`
	parts, err := store.Column[string](tx, `SELECT payload FROM events`+frames+` ORDER BY event_no`, from.ProjectNo, at, from.AgentNo, snapshotID)
	if err == nil {
		err = tx.Do(`UPDATE events SET payload = json_remove(payload, '$.external_snapshot_frame.schedules')`+frames,
			from.ProjectNo, at, from.AgentNo, snapshotID)
	}
	return parts, err
}

// schedulerAllowed applies the project's list of schedulers (agents A.1).
func schedulerAllowed(tx store.Reader, projectNo int64, scheduler string) (ok bool, err error) {
	return store.Scalar[bool](tx, `SELECT allowed_schedulers IS NULL OR ? IN (SELECT value FROM json_each(allowed_schedulers)) FROM projects
		WHERE project_no = ?`, scheduler, projectNo)
}

func setReporter(tx *store.Tx, no int64, from agent.Peer) error {
	return tx.Do(`UPDATE schedules SET reported_by = ?, reported_process = ?, reported_at = ? WHERE schedule_no = ?`,
		from.AgentNo, from.Worker, tx.Now(), no)
}

// schedulesAnsweredFor returns the schedules that are gone if this process does not list them. Processes of one agent may know
// different schedules, as when only beat loads the module that adds some. So a process answers for those that it listed last,
// for those in Django's database, which all share, and for those of a process that it has replaced.
func schedulesAnsweredFor(tx store.Reader, from agent.Peer, scheduler string) ([]int64, error) {
	return store.Column[int64](tx, `SELECT s.schedule_no FROM schedules s WHERE s.project_no = ?1 AND s.scheduler = ?2 AND s.reported_by = ?3`+
		LiveSchedule+` AND (s.reported_process = ?4 OR s.source = 'celery-beat:database'
			OR s.reported_at < (SELECT created_at FROM agent_workers WHERE agent_no = ?3 AND worker_id = ?4)
			AND NOT EXISTS (SELECT 1 FROM agent_workers WHERE agent_no = ?3 AND worker_id = s.reported_process AND state = 'online'))`,
		from.ProjectNo, scheduler, from.AgentNo, from.Worker)
}

// schedulesReportedAs returns the reported schedules that have the record's name or external id.
func schedulesReportedAs(tx store.Reader, record *Schedule) ([]int64, error) {
	return store.Column[int64](tx, `SELECT s.schedule_no FROM schedules s WHERE s.project_no = ? AND s.scheduler = ? AND s.reported_by IS NOT NULL
		AND (s.name = ? OR s.external_id = ?)`+LiveSchedule, record.ProjectNo, record.Scheduler, record.Name, record.ExternalID)
}

// sqlReporterIsGone is a condition on the agent a. The hidden agent counts as revoked, but takes beat's reports while it has control.
const sqlReporterIsGone = `a.revoked_at IS NOT NULL
	AND NOT (a.is_stream AND EXISTS (SELECT 1 FROM brokers b WHERE b.project_no = a.project_no AND b.control))`

func schedulesOfRevokedAgents(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT s.schedule_no FROM schedules s JOIN agents a ON a.agent_no = s.reported_by
		WHERE `+sqlReporterIsGone+LiveSchedule)
}

// namesReportedByOthers returns the names of the scheduler's schedules that another agent reports.
func namesReportedByOthers(tx store.Reader, from agent.Peer, scheduler string) ([]string, error) {
	return store.Column[string](tx, `SELECT s.name FROM schedules s WHERE s.project_no = ? AND s.scheduler = ? AND s.reported_by <> ?`+
		LiveSchedule, from.ProjectNo, scheduler, from.AgentNo)
}
