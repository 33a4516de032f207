package registry

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/jobsql"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const daemonFields = `id, name, role, software, major, minor, negotiated_minor, limits, generation, generation_used,
	instance_id, state_epoch, epoch_since, first_epoch, previous_epoch, paused, online, registered_at, last_seen_at, offline_at,
	clock_skew_ms, remote, created_at, forgotten_at`

func scanDaemon(row *store.Row) (d Daemon, err error) {
	var skew int64
	err = row.Scan(&d.No, &d.ID, &d.Name, &d.Role, &d.Software, &d.Major, &d.Minor, &d.Negotiated, archive.Column(&d.Limits), &d.Generation,
		&d.GenerationUsed, &d.Instance, &d.Epoch, &d.EpochSince, &d.FirstEpoch, &d.PreviousEpoch, &d.Paused, &d.Online, &d.RegisteredAt,
		&d.LastSeenAt, &d.OfflineAt, &skew, &d.Remote, &d.CreatedAt, &d.ForgottenAt)
	d.ClockSkew = time.Duration(skew) * time.Millisecond
	return d, err
}

// DaemonByID finds a daemon, even a forgotten one; NotFound when there is none.
func DaemonByID(tx store.Reader, id uuid.UUID) (Daemon, error) {
	d, err := scanDaemon(tx.QueryRow(`SELECT daemon_no, `+daemonFields+` FROM daemons WHERE id = ?`, id))
	if err != nil {
		return d, err
	}
	d.Capabilities, err = DaemonCapabilities(tx, d.No)
	return d, err
}

// selectDaemons returns all that are not forgotten, by name.
func selectDaemons(tx store.Reader) ([]Daemon, error) {
	list, err := store.All(tx, scanDaemon, `SELECT daemon_no, `+daemonFields+` FROM daemons WHERE forgotten_at IS NULL ORDER BY name, daemon_no`)
	for i := 0; err == nil && i < len(list); i++ {
		list[i].Capabilities, err = DaemonCapabilities(tx, list[i].No)
	}
	return list, err
}

// SelectOwner returns who owns the daemon's generation; NotFound without the daemon.
func SelectOwner(tx store.Reader, daemonNo int64) (o Owner, err error) {
	err = tx.QueryRow(`SELECT generation, generation_used, online, paused FROM daemons WHERE daemon_no = ?`, daemonNo).
		Scan(&o.Generation, &o.Used, &o.Online, &o.Paused)
	return o, err
}

// markGenerationUsed notes that the daemon has used the generation.
func markGenerationUsed(tx *store.Tx, daemonNo, generation int64) error {
	return tx.Do(`UPDATE daemons SET generation_used = ? WHERE daemon_no = ? AND generation_used < ?`, generation, daemonNo,
		generation)
}

// putDaemon writes every field of a registration, the capabilities included. A new daemon gets its number.
func putDaemon(tx *store.Tx, d *Daemon) error {
	// Numbered, because the update takes the same values.
	const values = `?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12, ?13, ?14, ?15, ?16, ?17, ?18, ?19, ?20, ?21, ?22, ?23, ?24`
	res, err := tx.Exec(`INSERT INTO daemons (`+daemonFields+`, daemon_no) VALUES (`+values+`, ?25)
		ON CONFLICT DO UPDATE SET (`+daemonFields+`) = (`+values+`)`,
		d.ID, d.Name, int64(d.Role), d.Software, int64(d.Major), int64(d.Minor), int64(d.Negotiated), archive.Column(&d.Limits), d.Generation,
		d.GenerationUsed, d.Instance, d.Epoch, d.EpochSince, d.FirstEpoch, store.IDOrNull(d.PreviousEpoch), d.Paused, d.Online,
		d.RegisteredAt, d.LastSeenAt, d.OfflineAt, d.ClockSkew.Milliseconds(), d.Remote, d.CreatedAt, d.ForgottenAt, store.OrNull(d.No))
	if err != nil {
		return err
	}
	if d.No == 0 {
		d.No = res.LastInsertID()
	}
	return setCapabilities(tx, d)
}

// setCapabilities touches the table only where the list has changed, for daemons reconnect more often than they change.
func setCapabilities(tx *store.Tx, d *Daemon) error {
	names, err := store.JSONText(append([]string{}, d.Capabilities...)) // a list also when there are none
	if err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM daemon_capabilities WHERE daemon_no = ?1
		AND name NOT IN (SELECT value FROM json_each(?2))`, d.No, names); err != nil {
		return err
	}
	return tx.Do(`INSERT INTO daemon_capabilities (daemon_no, name) SELECT ?1, value FROM json_each(?2) WHERE true
		ON CONFLICT DO NOTHING`, d.No, names)
}

// SetOffline releases the generation; done is false when it is not the current one or was released before.
func SetOffline(tx *store.Tx, daemonNo, generation int64) (bool, error) {
	res, err := tx.Exec(`UPDATE daemons SET online = 0, offline_at = ? WHERE daemon_no = ? AND generation = ? AND online = 1`,
		tx.Now(), daemonNo, generation)
	return res.RowsAffected() == 1, err
}

// setSeen stores signs of life of generations that are still current.
func setSeen(tx *store.Tx, seen []Seen) error {
	type signOfLife struct{ daemonNo int64 }
	for _, s := range seen {
		err := tx.ExecLazily(signOfLife{s.DaemonNo}, `UPDATE daemons SET last_seen_at = ?, clock_skew_ms = ? WHERE daemon_no = ? AND generation = ?`,
			s.At, s.ClockSkew.Milliseconds(), s.DaemonNo, s.Generation)
		if err != nil {
			return err
		}
	}
	return nil
}

// endPause ends the pause; done is false when there is none or the epoch is another one by now.
func endPause(tx *store.Tx, daemonNo int64, epoch uuid.UUID) (bool, error) {
	res, err := tx.Exec(`UPDATE daemons SET paused = 0 WHERE daemon_no = ? AND state_epoch = ? AND paused = 1`, daemonNo, epoch)
	return res.RowsAffected() == 1, err
}

// selectUses returns the active jobs and the routes that name the daemon.
func selectUses(tx store.Reader, daemonNo int64) (u Uses, err error) {
	if u.Jobs, err = store.Column[uuid.UUID](tx, `SELECT j.id FROM archive_jobs j WHERE j.`+jobsql.Open+` AND (j.source_daemon_no = ?1
			OR j.target_daemon_no = ?1 OR EXISTS (SELECT 1 FROM archive_participants p WHERE p.job_no = j.job_no AND p.daemon_no = ?1))
		ORDER BY j.job_no LIMIT 10`, daemonNo); err != nil {
		return u, err
	}
	u.Routes, err = store.Column[string](tx, `SELECT name FROM archive_routes WHERE removed_at IS NULL
		AND (source_daemon_no = ?1 OR target_daemon_no = ?1) ORDER BY route_no LIMIT 10`, daemonNo)
	return u, err
}

// forgetDaemon hides the daemon and drops what is kept for it alone.
func forgetDaemon(tx *store.Tx, daemonNo int64) error {
	for _, query := range []string{
		`UPDATE daemons SET forgotten_at = ?2, paused = 0 WHERE daemon_no = ?1`,
		`UPDATE daemon_commands SET state = 'closed', closed_at = ?2 WHERE daemon_no = ?1 AND state IN ('pending', 'sent', 'parked')`,
		`UPDATE archive_alerts SET cleared_at = ?2 WHERE daemon_no = ?1 AND cleared_at IS NULL`,
	} {
		if err := tx.Do(query, daemonNo, tx.Now()); err != nil {
			return err
		}
	}
	return tx.Do(`DELETE FROM daemon_capabilities WHERE daemon_no = ?`, daemonNo)
}

// InsertAlert opens an alert, or counts an open one of the same kind and subject up. 0 is no daemon, no job.
func InsertAlert(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64, detail string) error {
	res, err := tx.Exec(`UPDATE archive_alerts SET detail = ?, last_at = ?, times = times + 1
		WHERE kind = ? AND coalesce(daemon_no, 0) = ? AND coalesce(job_no, 0) = ? AND cleared_at IS NULL`, detail, tx.Now(),
		string(kind), daemonNo, jobNo)
	if err != nil || res.RowsAffected() > 0 {
		return err
	}
	return tx.Do(`INSERT INTO archive_alerts (daemon_no, job_no, kind, detail, raised_at, last_at) VALUES (?,?,?,?,?,?)`,
		store.OrNull(daemonNo), store.OrNull(jobNo), string(kind), detail, tx.Now(), tx.Now())
}

// clearAlertOfKind closes the open alert of the kind and subject; cleared is false when there is none.
func clearAlertOfKind(tx *store.Tx, kind archive.AlertKind, daemonNo, jobNo int64) (bool, error) {
	res, err := tx.Exec(`UPDATE archive_alerts SET cleared_at = ?
		WHERE kind = ? AND coalesce(daemon_no, 0) = ? AND coalesce(job_no, 0) = ? AND cleared_at IS NULL`, tx.Now(), string(kind),
		daemonNo, jobNo)
	return res.RowsAffected() > 0, err
}

// clearAlert closes an alert by its number; NotFound when it is not open.
func clearAlert(tx *store.Tx, alertNo int64) error {
	res, err := tx.Exec(`UPDATE archive_alerts SET cleared_at = ? WHERE alert_no = ? AND cleared_at IS NULL`, tx.Now(), alertNo)
	if err == nil && res.RowsAffected() == 0 {
		return fault.New(fault.NotFound, "there is no open alert %d", alertNo)
	}
	return err
}

// SelectAlerts returns the newest first.
func SelectAlerts(tx store.Reader, f AlertFilter) ([]Alert, error) {
	return store.List(tx, func(row *store.Row) (a Alert, err error) {
		err = row.Scan(&a.No, &a.DaemonNo, &a.DaemonID, &a.JobNo, &a.JobID, &a.Kind, &a.Detail, &a.RaisedAt, &a.LastAt, &a.Times,
			&a.ClearedAt, &a.JobTitle)
		return a, err
	}, alertsQuery(f.Cleared), f.DaemonNo, f.JobNo, f.Limit, string(f.Kind), f.Before)
}

// alertsQuery finds the open alerts by their index: the cleared ones are kept for ever.
func alertsQuery(cleared bool) string {
	index, open := ` INDEXED BY archive_alerts_open`, ` AND a.cleared_at IS NULL`
	if cleared {
		index, open = "", ""
	}
	return `SELECT a.alert_no, coalesce(a.daemon_no, 0), d.id, coalesce(a.job_no, 0), j.id, a.kind, a.detail,
			a.raised_at, a.last_at, a.times, a.cleared_at, coalesce(j.title, '')
		FROM archive_alerts a` + index + ` LEFT JOIN daemons d ON d.daemon_no = a.daemon_no LEFT JOIN archive_jobs j ON j.job_no = a.job_no
		WHERE (?1 = 0 OR a.daemon_no = ?1) AND (?2 = 0 OR a.job_no = ?2) AND ?4 IN ('', a.kind) AND (?5 = 0 OR a.alert_no < ?5)` + open + `
		ORDER BY a.alert_no DESC LIMIT ?3`
}

// DaemonCapabilities are what a daemon announced, sorted.
func DaemonCapabilities(tx store.Reader, daemonNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM daemon_capabilities WHERE daemon_no = ? ORDER BY name`, daemonNo)
}

// wasInvitedAfter reports whether a daemon was admitted after a time, or has redeemed an invitation that this database made after it.
func wasInvitedAfter(tx store.Reader, id uuid.UUID, t time.Time) (invited bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM daemon_invitations WHERE daemon_id = ? AND expires_at > ?)`,
		id, t.Add(archive.InvitationLifetime).UnixMicro())
}

func anyForgotten(tx store.Reader) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM daemons WHERE forgotten_at IS NOT NULL)`)
}
