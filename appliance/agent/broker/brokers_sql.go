package broker

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/store"
)

const sqlBrokers = `SELECT b.id, b.project_no, b.engine, b.kind, b.target, b.sealed, b.layout, b.revision,
latest('brokers.checked_at', b.rowid, b.checked_at), b.error, b.warning,
b.failing_since, b.alerted, b.created_at, b.updated_at, b.events, b.control, p.id, p.is_active FROM brokers b JOIN projects p USING (project_no)`

// layoutColumn is the JSON in the column layout.
type layoutColumn struct {
	*Layout
	*Intake
	NeverRead *bool `json:"never_read"`
}

func scanBroker(row *store.Row) (b Broker, err error) {
	layout := store.JSON(&layoutColumn{&b.Layout, &b.Intake, &b.NeverRead})
	err = row.Scan(&b.ID, &b.ProjectNo, &b.Engine, &b.Kind, &b.Target, &b.sealed, layout, &b.revision, &b.CheckedAt, &b.Error, &b.Warning,
		&b.FailingSince, &b.Alerted, &b.CreatedAt, &b.UpdatedAt, &b.Events, &b.Control, &b.projectID, &b.active)
	return b, err
}

func allBrokers(tx store.Reader) ([]Broker, error) { return store.All(tx, scanBroker, sqlBrokers) }

// OfProject returns the project's brokers, by engine.
func OfProject(tx store.Reader, projectNo int64) ([]Broker, error) {
	return store.All(tx, scanBroker, sqlBrokers+` WHERE b.project_no = ? ORDER BY b.engine`, projectNo)
}

func selectBroker(tx store.Reader, projectNo int64, engine string) (Broker, error) {
	return scanBroker(tx.QueryRow(sqlBrokers+` WHERE b.project_no = ? AND b.engine = ?`, projectNo, engine))
}

var brokerUnchanged = store.NewRefresher("brokers", "checked_at", `id = ?2 AND revision = ?3 AND layout = ?4 AND error = ?5 AND warning = ?6
AND failing_since IS ?7 AND alerted = ?8`)

// putReadBroker only refreshes the time of the read, if nothing else has changed.
func putReadBroker(tx *store.Tx, b *Broker) error {
	layout, err := store.JSONText(layoutColumn{&b.Layout, &b.Intake, &b.NeverRead})
	if err != nil {
		return err
	}
	isSame, err := tx.Refresh(brokerUnchanged, b.CheckedAt, b.ID, b.revision, layout, b.Error, b.Warning, b.FailingSince, b.Alerted)
	if err != nil || isSame {
		return err
	}
	return putBroker(tx, b)
}

func putBroker(tx *store.Tx, b *Broker) error {
	layout, err := store.JSONText(layoutColumn{&b.Layout, &b.Intake, &b.NeverRead})
	if err != nil {
		return err
	}
	return tx.Do(`REPLACE INTO brokers (id, project_no, engine, kind, target, sealed, layout, revision, checked_at, error, warning,
failing_since, alerted, created_at, updated_at, events, control) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, b.ID, b.ProjectNo, b.Engine,
		string(b.Kind), b.Target, b.sealed, layout, b.revision, b.CheckedAt, b.Error, b.Warning, b.FailingSince, b.Alerted, b.CreatedAt,
		b.UpdatedAt, b.Events, b.Control)
}

// isControlledElsewhere reports whether another project controls the same broker.
func isControlledElsewhere(tx store.Reader, b *Broker) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM brokers JOIN projects USING (project_no) WHERE control AND is_active AND project_no <> ?
AND target = ? AND layout ->> 'key_prefix' = ?)`, b.ProjectNo, b.Target, b.KeyPrefix)
}

func deleteBroker(tx *store.Tx, id uuid.UUID) error {
	return tx.Do(`DELETE FROM brokers WHERE id = ?`, id)
}

// streamProjects lists the projects whose events are not recorded as off.
func streamProjects(tx store.Reader) ([]int64, error) {
	return store.Column[int64](tx, `SELECT project_no FROM event_streams WHERE state <> 'off'`)
}

func setWorkerHost(tx *store.Tx, b *Broker, worker, host string) error {
	return tx.Do(`UPDATE workers SET hostname = ?4 WHERE project_no = ?1 AND engine = ?2 AND name = ?3 AND hostname IS NOT ?4`,
		b.ProjectNo, b.Engine, worker, host)
}

// queueNames returns one more than a reader counts, so that it can announce the cut.
func queueNames(tx store.Reader, projectNo int64, engine string) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM queues q WHERE project_no = ? AND engine = ?
ORDER BY `+task.SQLQueueLastSeen+` DESC LIMIT ?`,
		projectNo, engine, MaxQueues+1)
}

// clearCounts makes the depths unknown that the server has counted, or else those that agents have reported. It returns the queues.
func clearCounts(tx *store.Tx, projectNo int64, engine string, ofServer bool, except ...string) ([]string, error) {
	const which = ` WHERE project_no = ? AND engine = ? AND pending_count IS NOT NULL AND (counted_at IS NOT NULL) = ?
AND name NOT IN (SELECT value FROM json_each(?))`
	kept, err := store.JSONText(append([]string{}, except...))
	if err != nil {
		return nil, err
	}
	names, err := store.Column[string](tx, `SELECT name FROM queues`+which, projectNo, engine, ofServer, kept)
	if err == nil && len(names) > 0 {
		err = tx.Do(`UPDATE queues SET pending_count = NULL, reserved_count = NULL, scheduled_count = NULL, consumer_count = NULL,
counted_at = NULL`+which, projectNo, engine, ofServer, kept)
	}
	return names, err
}

// sqlCountUnchanged finds the row in which sqlPutCount would change only times.
const sqlCountUnchanged = `project_no = ?2 AND engine = ?3 AND name = ?4 AND broker_type = ?5 AND pending_count = ?6 AND reserved_count IS ?7
AND scheduled_count IS ?8 AND consumer_count IS ?9 AND (still_since IS NOT NULL) = ?10 AND counted_at IS NOT NULL`

var (
	countedAgain = store.NewRefresher("queues", "counted_at", sqlCountUnchanged)
	seenAgain    = store.NewRefresher("queues", "last_seen_at", `project_no = ?2 AND engine = ?3 AND name = ?4`)
)

// A queue is still while its count does not fall. The time without a count does not count.
const sqlPutCount = `INSERT INTO queues (counted_at, project_no, engine, name, broker_type, pending_count, reserved_count, scheduled_count,
consumer_count, id, last_seen_at, created_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?11, ?1, ?1)
ON CONFLICT (project_no, engine, name) DO UPDATE SET broker_type = ?5, pending_count = ?6, reserved_count = ?7, scheduled_count = ?8,
consumer_count = ?9, counted_at = ?1, last_seen_at = ?1,
still_since = iif(?10 AND ?6 >= coalesce(pending_count, 0), coalesce(iif(pending_count IS NULL, NULL, still_since), ?1), NULL)`

func putCount(tx *store.Tx, b *Broker, c *Count) (changed bool, err error) {
	mayBeStill := c.Waiting > 0 && !c.Moving && !c.NoneIsDue
	count := []any{b.ProjectNo, b.Engine, c.Queue, string(b.Kind), c.Waiting, c.Reserved, c.Scheduled, c.Consumers, mayBeStill}
	isSame, err := tx.Refresh(countedAgain, tx.Now(), count...)
	switch {
	case err != nil:
	case isSame:
		_, err = tx.Refresh(seenAgain, tx.Now(), b.ProjectNo, b.Engine, c.Queue)
	default:
		err = tx.Do(sqlPutCount, slices.Concat([]any{tx.Now()}, count, []any{uuid.New()})...)
	}
	return !isSame, err
}

const sqlReports = `SELECT r.agent_no, a.id, a.name, r.engine, r.process, r.error, r.failing_since, r.last_at, r.alerted,
r.error = '' AND EXISTS (SELECT 1 FROM brokers b WHERE b.project_no = a.project_no AND b.engine = iif(r.engine = '', 'celery', r.engine)
AND b.error = '') FROM broker_reports r JOIN agents a USING (agent_no) WHERE `

func scanReport(row *store.Row) (r report, err error) {
	err = row.Scan(&r.agentNo, &r.agentID, &r.agent, &r.engine, &r.process, &r.error, &r.since, &r.lastAt, &r.alerted, &r.refuted)
	return r, err
}

func reportsOfProject(tx store.Reader, projectNo int64) ([]report, error) {
	return store.All(tx, scanReport, sqlReports+`a.project_no = ? AND a.state = 'online' AND a.revoked_at IS NULL ORDER BY a.name, r.engine`, projectNo)
}

// noteFailure begins a report or brings its error up to date, and returns it with the times that it had.
func noteFailure(tx *store.Tx, p agent.Peer, engine, text string) (report, error) {
	err := tx.Do(`INSERT INTO broker_reports (agent_no, engine, process, error, failing_since, last_at, alerted) VALUES (?1, ?2, ?3, ?4, ?5, ?5, 0)
ON CONFLICT DO UPDATE SET process = ?3, error = ?4`, p.AgentNo, engine, p.Worker, text, tx.Now())
	if err != nil {
		return report{}, err
	}
	return scanReport(tx.QueryRow(sqlReports+`r.agent_no = ? AND r.engine = ?`, p.AgentNo, engine))
}

func updateReport(tx *store.Tx, r *report) error {
	return tx.Do(`UPDATE broker_reports SET failing_since = ?, last_at = ?, alerted = ? WHERE agent_no = ? AND engine = ?`,
		r.since, r.lastAt, r.alerted, r.agentNo, r.engine)
}

// deleteReports ends the agent's report on an engine, and the one without an engine if it is of the process or ofAnyProcess is set.
func deleteReports(tx *store.Tx, agentNo int64, engine, process string, ofAnyProcess bool) error {
	return tx.Do(`DELETE FROM broker_reports WHERE agent_no = ? AND (engine = ? OR engine = '' AND (process = ? OR ?))`,
		agentNo, engine, process, ofAnyProcess)
}
