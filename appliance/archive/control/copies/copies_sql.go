package copies

import (
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

func selectMachines(tx store.Reader) ([]*Machine, error) {
	list, err := store.All(tx, func(row *store.Row) (*Machine, error) {
		m := &Machine{free: map[string]*uint64{}, roots: map[string]*pb.StorageEntry{}}
		return m, row.Scan(&m.No, &m.ID, &m.Name, &m.Online, &m.ListedAt, archive.Column(&m.hardware))
	}, `SELECT d.daemon_no, d.id, d.name, d.online, v.committed_at, h.hardware
		FROM daemons d LEFT JOIN daemon_views v ON v.daemon_no = d.daemon_no AND v.scope = ? LEFT JOIN daemon_hardware h ON h.daemon_no = d.daemon_no
		WHERE d.forgotten_at IS NULL ORDER BY d.name, d.daemon_no`, int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES))
	if err != nil {
		return nil, err
	}
	away, err := Absentees(tx)
	if err != nil {
		return nil, err
	}
	apart, err := selectDeclaredApart(tx)
	if err != nil {
		return nil, err
	}
	for _, m := range list {
		m.Away, m.apartFrom = away[m.No], apart[m.ID]
		roots, err := inventory.SelectStorage(tx, m.No)
		if err != nil {
			return nil, err
		}
		for _, r := range roots {
			m.roots[r.Entry.GetRootId()] = r.Entry
			if r.Entry.GetError() == nil {
				m.free[r.Entry.GetRootId()] = &r.Entry.FreeBytes
			}
		}
	}
	return list, nil
}

// digestOf is the digest in the key of a row of daemon_resources, as its index has it.
const digestOf = `coalesce(nullif(r.infohash_v1, ''), nullif(r.infohash_v2, ''), r.tree)`

const copySelect = `SELECT r.daemon_no, r.summary, r.seen_at, coalesce(c.verified_key, ''), c.verified_at, j.id, coalesce(c.verified_files, 0),
		coalesce(c.verified_bytes, 0), coalesce(c.origin_daemon_no, 0), coalesce(c.origin_resource, ''), coalesce(c.linked, 0), c.report,
		c.scrubbed_at, c.rotten_since, coalesce(c.outdated, 0) > 0, coalesce(c.sent_key, ''), c.sent_at, coalesce(c.sent_bytes, 0),
		coalesce(c.changed, 0), c.whole_at
	FROM daemon_resources r LEFT JOIN archive_copies c ON c.daemon_no = r.daemon_no AND c.resource_id = r.resource_id
		LEFT JOIN archive_jobs j ON j.job_no = c.verified_job_no
	WHERE r.absent = 0`

// copiesOfKey also takes rotten copies, whose identity may have changed with their bytes, and those that a folder is compared with.
const copiesOfKey = copySelect + ` AND r.resource_no IN (SELECT resource_no FROM daemon_resources r WHERE ` + digestOf + ` = ?
		UNION SELECT resource_no FROM archive_copies c CROSS JOIN daemon_resources USING (daemon_no, resource_id)
			WHERE c.rotten_since IS NOT NULL AND c.report_key = ?
	UNION SELECT r.resource_no FROM archive_comparisons k CROSS JOIN daemon_resources r
		ON r.daemon_no = k.copy_daemon_no AND r.resource_id = k.copy_resource_id WHERE k.content = ?)`

// selectCopies reads the resources that may be of a key, or all for "".
func selectCopies(tx store.Reader, key string) ([]row, error) {
	if key == "" {
		return store.All(tx, scanCopy, copySelect)
	}
	_, digest, _ := strings.Cut(key, ":")
	return store.All(tx, scanCopy, copiesOfKey, digest, key, key)
}

func scanCopy(from *store.Row) (r row, err error) {
	err = from.Scan(&r.daemonNo, archive.Column(&r.summary), &r.seenAt, &r.verifiedKey, &r.verifiedAt, &r.verifiedBy, &r.verifiedFiles, &r.verifiedBytes,
		&r.origin.daemonNo, &r.origin.resource, &r.linked, archive.Column(&r.report), &r.scrubbedAt, &r.rottenSince, &r.outdated,
		&r.sentKey, &r.sentAt, &r.sentBytes, &r.changed, &r.wholeAt)
	return r, err
}

// selectArriving goes by the reservations of transfers, which a job holds from its start.
func selectArriving(tx store.Reader) (map[arrival]bool, error) {
	all := map[arrival]bool{}
	return all, store.Each(tx, func(row *store.Row) error {
		var a arrival
		err := row.Scan(&a.daemonNo, &a.digest)
		all[a] = true
		return err
	}, `SELECT j.target_daemon_no, v.name FROM archive_jobs j CROSS JOIN archive_reservations v USING (job_no)
		WHERE j.`+jobsql.Open+` AND j.operation = ? AND j.committed = 0 AND j.target_daemon_no IS NOT NULL
			AND v.kind IN ('infohash_v1', 'infohash_v2', 'tree')`, int32(pb.JobOperation_JOB_OPERATION_TRANSFER))
}

// Report returns what a daemon last told of a copy, nil for nothing.
func Report(tx store.Reader, daemonNo int64, resourceID string) (r *pb.CopyReport, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT report FROM archive_copies WHERE daemon_no = ? AND resource_id = ?`, daemonNo, resourceID).Scan(archive.Column(&r)))
	return r, err
}

// selectRotten returns the keys of the content with a rotten copy, that with the oldest first.
func selectRotten(tx store.Reader) ([]string, error) {
	return store.Column[string](tx, `SELECT c.report_key FROM archive_copies c CROSS JOIN daemon_resources r USING (daemon_no, resource_id)
		WHERE c.rotten_since IS NOT NULL AND r.absent = 0 GROUP BY c.report_key ORDER BY min(c.rotten_since)`)
}

func countRotten(tx store.Reader) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM archive_copies c CROSS JOIN daemon_resources r USING (daemon_no, resource_id)
		WHERE c.rotten_since IS NOT NULL AND r.absent = 0`)
}

// putReport stores a report; outdated has the inventory asked about the copy. A reading that is not news stays as it is stored,
// for it may have ended since.
func putReport(tx *store.Tx, daemonNo int64, r *pb.CopyReport, scrubbedAt time.Time, news, outdated bool) error {
	return tx.Do(`INSERT INTO archive_copies (daemon_no, resource_id, report, report_key, scrubbed_at, rotten_since, outdated)
		VALUES (?1, ?2, ?3, ?4, ?5, iif(?6, ?7, NULL), ?8)
		ON CONFLICT DO UPDATE SET report = ?3, report_key = ?4, scrubbed_at = iif(?9, ?5, scrubbed_at), changed = iif(?9 AND ?5 IS NOT NULL, 0, changed),
			rotten_since = iif(?6, coalesce(rotten_since, ?7), NULL), outdated = outdated + ?8`,
		daemonNo, r.GetResource().GetResourceId(), archive.Column(&r), KeyOf(r.GetResource().GetIdentity()), scrubbedAt, r.GetRottenCount() > 0,
		tx.Now(), outdated, news)
}

func putHardware(tx *store.Tx, daemonNo int64, h *pb.Hardware) error {
	return tx.Do(`INSERT INTO daemon_hardware (daemon_no, hardware) VALUES (?, ?)
		ON CONFLICT DO UPDATE SET hardware = excluded.hardware WHERE hardware <> excluded.hardware`, daemonNo, archive.Column(&h))
}

// reading is what the VERIFY of a job has read.
type reading struct {
	key          string
	at           time.Time
	jobNo        int64
	files, bytes int64
}

// putReading stores a reading. One of a part does not replace one of more of the same content.
func putReading(tx *store.Tx, p place, r reading) error {
	return tx.Do(`INSERT INTO archive_copies (daemon_no, resource_id, verified_key, verified_at, verified_job_no, verified_files, verified_bytes)
		VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
		ON CONFLICT DO UPDATE SET verified_key = ?3, verified_at = ?4, verified_job_no = ?5, verified_files = ?6, verified_bytes = ?7, changed = 0,
			vacated_key = '' WHERE verified_key <> ?3 OR verified_bytes <= ?7`, p.daemonNo, p.resource, r.key, r.at, r.jobNo, r.files, r.bytes)
}

// putSent notes that the bytes of a reading at a target all came from a source. A part does not replace more of the same content.
func putSent(tx *store.Tx, source place, r reading) error {
	return tx.Do(`INSERT INTO archive_copies (daemon_no, resource_id, sent_key, sent_at, sent_bytes) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT DO UPDATE SET sent_key = ?3, sent_at = ?4, sent_bytes = ?5, changed = 0 WHERE sent_key <> ?3 OR sent_bytes <= ?5`,
		source.daemonNo, source.resource, r.key, r.at, r.bytes)
}

// putOrigin notes where files of a copy came from. A link stays known until a job has made the whole copy anew.
func putOrigin(tx *store.Tx, p, origin place, linked, whole bool) error {
	return tx.Do(`UPDATE archive_copies SET origin_daemon_no = ?1, origin_resource = ?2, linked = ?3
		WHERE daemon_no = ?4 AND resource_id = ?5 AND (?3 OR ?6)`, origin.daemonNo, origin.resource, linked, p.daemonNo, p.resource, whole)
}

func markOutdated(tx *store.Tx, p place) error {
	return tx.Do(`INSERT INTO archive_copies (daemon_no, resource_id, outdated) VALUES (?, ?, 1) ON CONFLICT DO UPDATE SET outdated = outdated + 1`,
		p.daemonNo, p.resource)
}

// markGone has a copy not count from now on, unless its daemon lists it again. What was read of it is forgotten; its rot is not.
func markGone(tx *store.Tx, p place) error {
	if err := deleteSuperseded(tx, p); err != nil {
		return err
	}
	if err := tx.Do(`UPDATE daemon_resources SET absent = 1 WHERE daemon_no = ? AND resource_id = ?`, p.daemonNo, p.resource); err != nil {
		return err
	}
	return tx.Do(`UPDATE archive_copies SET verified_key = '', verified_at = NULL, scrubbed_at = NULL, sent_key = '', whole_at = NULL
		WHERE daemon_no = ? AND resource_id = ?`,
		p.daemonNo, p.resource)
}

// dropReport forgets a copy that a scrub did not find. Should it come back, a job's reading must not outlive the rot found since.
func dropReport(tx *store.Tx, p place) error {
	return tx.Do(`UPDATE archive_copies SET report = NULL, report_key = '', scrubbed_at = NULL, rotten_since = NULL, verified_files = 0,
		verified_bytes = 0, sent_key = '', whole_at = NULL WHERE daemon_no = ? AND resource_id = ?`, p.daemonNo, p.resource)
}

func dropScrub(tx *store.Tx, p place) error {
	return tx.Do(`UPDATE archive_copies SET report = NULL, report_key = '', scrubbed_at = NULL, rotten_since = NULL, whole_at = NULL,
		verified_key = iif(rotten_since IS NULL, verified_key, '') WHERE daemon_no = ? AND resource_id = ?`, p.daemonNo, p.resource)
}

// change is a copy whose row of the inventory is to be asked for, and how often that was noted.
type change struct {
	resource string
	times    int64
}

func selectOutdated(tx store.Reader, daemonNo int64, limit int) ([]change, error) {
	return store.All(tx, func(row *store.Row) (c change, err error) {
		err = row.Scan(&c.resource, &c.times)
		return c, err
	}, `SELECT resource_id, outdated FROM archive_copies WHERE daemon_no = ? AND outdated > 0 LIMIT ?`, daemonNo, limit)
}

// selectBehind returns the daemons that are online and have something outdated.
func selectBehind(tx store.Reader) ([]archive.DaemonRef, error) {
	return selectOnline(tx, `EXISTS (SELECT 1 FROM archive_copies c WHERE c.daemon_no = d.daemon_no AND c.outdated > 0)`)
}

// jobCloses is how long after its VERIFY a job may still be removing its links.
const jobCloses = 10 * time.Minute

// markCurrent notes that the inventory has answered for a change, unless the answer is that the daemon or its client is still
// hashing, or that the files of a job that has just ended were touched: it may have been removing its links.
func markCurrent(tx *store.Tx, daemonNo int64, c change) (current bool, err error) {
	var s *pb.ResourceSummary
	_, err = store.Found(tx.QueryRow(`SELECT summary FROM daemon_resources WHERE daemon_no = ? AND resource_id = ? AND absent = 0`,
		daemonNo, c.resource).Scan(archive.Column(&s)))
	if err != nil || unhashed(s) || s.GetBackendState() == pb.BackendState_BACKEND_STATE_CHECKING {
		return false, err
	}
	if s.GetReadState() == stateTouched {
		if k, err := selectKnown(tx, place{daemonNo, c.resource}, false); err != nil || tx.Now().Sub(k.verifiedAt) < jobCloses {
			return false, err
		}
	}
	return true, tx.Do(`UPDATE archive_copies SET outdated = 0 WHERE daemon_no = ? AND resource_id = ? AND outdated = ?`, daemonNo, c.resource, c.times)
}

// selectOverdue returns committed copies of a daemon that still are what was committed, and that were neither read nor ordered
// to be since the time.
func selectOverdue(tx store.Reader, daemonNo int64, before time.Time, limit int) ([]string, error) {
	return store.Column[string](tx, `SELECT c.resource_id FROM archive_copies c CROSS JOIN daemon_resources r USING (daemon_no, resource_id)
		WHERE c.daemon_no = ? AND max(coalesce(c.whole_at, c.verified_at), coalesce(c.scrubbed_at, 0), coalesce(c.ordered_at, 0)) < ?
			AND c.rotten_since IS NULL AND r.absent = 0 AND (c.whole_at IS NOT NULL OR substr(c.verified_key, 6) = `+digestOf+`) LIMIT ?`, daemonNo, before, limit)
}

// selectDueSources returns readable copies that no job has committed and that their daemon does not scrub by itself: those that a
// job carried before due, and others that an enabled policy counts beside a copy at another daemon. A single copy waits for the
// job that will read it. An order that brought no report is repeated.
func selectDueSources(tx store.Reader, daemonNo int64, due time.Time, limit int) (ids []string, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var m *pb.ResourceSummary
		var told *pb.CopyReport
		err := row.Scan(archive.Column(&m), archive.Column(&told))
		// An edit ends the verification, but the daemon still scrubs the folder by the age of its last scrub.
		if err == nil && !told.GetEndedAt().AsTime().After(due.Add(-grace)) && readable(m) && len(ids) < limit {
			ids = append(ids, m.GetResource().GetResourceId())
		}
		return err
	}, `SELECT r.summary, c.report FROM daemon_resources r LEFT JOIN archive_copies c USING (daemon_no, resource_id)
		WHERE r.daemon_no = ?1 AND r.absent = 0 AND c.rotten_since IS NULL AND substr(coalesce(c.verified_key, ''), 6) <> `+digestOf+`
			AND coalesce(c.scrubbed_at, 0) < ?3 AND coalesce(c.ordered_at, 0) < iif(c.report IS NULL, ?4, ?3)
			AND iif(substr(c.sent_key, 6) = `+digestOf+`, c.sent_at < ?2,
				EXISTS (SELECT 1 FROM archive_policy_content k CROSS JOIN archive_policies p USING (batch_no)
					WHERE k.content = CASE WHEN r.infohash_v1 <> '' THEN 'btih:' WHEN r.infohash_v2 <> '' THEN 'btmh:' ELSE 'tree:' END || `+digestOf+`
						AND p.enabled = 1
						AND EXISTS (SELECT 1 FROM daemon_resources r WHERE `+digestOf+` = substr(k.content, 6) AND r.daemon_no <> ?1 AND r.absent = 0))
			OR c.whole_at IS NULL AND EXISTS (SELECT 1 FROM archive_comparisons k CROSS JOIN archive_policies p ON p.batch_no = k.policy_no
				WHERE k.copy_daemon_no = ?1 AND k.copy_resource_id = r.resource_id AND p.enabled = 1 AND k.difference ->> 'adopted'))`,
		daemonNo, due, due.Add(-grace), tx.Now().Add(-grace))
	return ids, err
}

func markOrdered(tx *store.Tx, daemonNo int64, ids []string) error {
	for _, id := range ids {
		if err := tx.Do(`INSERT INTO archive_copies (daemon_no, resource_id, ordered_at) VALUES (?1, ?2, ?3)
			ON CONFLICT DO UPDATE SET ordered_at = ?3`, daemonNo, id, tx.Now()); err != nil {
			return err
		}
	}
	return nil
}

func forgetDaemon(tx *store.Tx, daemonNo int64) error {
	if err := tx.Do(`DELETE FROM archive_copies WHERE daemon_no = ?`, daemonNo); err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM archive_absences WHERE daemon_no = ?`, daemonNo); err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM archive_comparisons WHERE ? IN (daemon_no, copy_daemon_no)`, daemonNo); err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM archive_mirrors WHERE ? IN (daemon_no, source_daemon_no)`, daemonNo); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM daemon_hardware WHERE daemon_no = ?`, daemonNo)
}

// proven is a job with all its evidence.
type proven struct {
	no, sourceNo, targetNo int64
	def                    *pb.JobDefinition
	steps                  map[pb.JobStep]*pb.StepEvidence
	verifiedAt             time.Time
}

func selectProven(tx store.Reader, jobNo int64) (*proven, error) {
	j := &proven{no: jobNo, def: &pb.JobDefinition{}, steps: map[pb.JobStep]*pb.StepEvidence{}}
	var def []byte
	if err := tx.QueryRow(`SELECT coalesce(source_daemon_no, 0), coalesce(target_daemon_no, 0), definition FROM archive_jobs WHERE job_no = ?`, jobNo).
		Scan(&j.sourceNo, &j.targetNo, &def); err != nil {
		return nil, err
	}
	if _, err := archive.ReadStored(def, j.def); err != nil {
		return nil, err
	}
	_, err := store.All(tx, func(row *store.Row) (step pb.JobStep, err error) {
		var evidence []byte
		var at time.Time
		if err := row.Scan(&step, &evidence, &at); err != nil {
			return step, err
		}
		if j.steps[step] = new(pb.StepEvidence); step == pb.JobStep_JOB_STEP_VERIFY {
			j.verifiedAt = at
		}
		_, err = archive.ReadStored(evidence, j.steps[step])
		return step, err
	}, `SELECT step, evidence, stored_at FROM archive_evidence WHERE job_no = ?`, jobNo)
	return j, err
}

// done is a completed step.
type done struct {
	jobNo int64
	step  pb.JobStep
}

// selectUnlearnt returns the steps from VERIFY on, in order, if nothing was ever learnt from one.
func selectUnlearnt(tx store.Reader) ([]done, error) {
	return store.All(tx, func(row *store.Row) (d done, err error) {
		err = row.Scan(&d.jobNo, &d.step)
		return d, err
	}, `SELECT e.job_no, e.step FROM archive_evidence e JOIN archive_jobs j ON j.job_no = e.job_no JOIN daemons d ON d.daemon_no = j.target_daemon_no
		WHERE e.step >= ? AND d.forgotten_at IS NULL AND NOT EXISTS (SELECT 1 FROM archive_copies) ORDER BY e.stored_at, e.job_no, e.step`,
		int32(pb.JobStep_JOB_STEP_VERIFY))
}
