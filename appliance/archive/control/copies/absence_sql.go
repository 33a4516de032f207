package copies

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

func queryAbsences(tx store.Reader, rest string, args ...any) ([]*absence, error) {
	return store.All(tx, func(row *store.Row) (*absence, error) {
		a := &absence{}
		return a, row.Scan(&a.daemonNo, &a.resource, &a.key, archive.Column(&a.was), &a.archived, &a.state, &a.due, &a.alert, &a.since)
	}, `SELECT daemon_no, resource_id, content, summary, archived, state, due, alert, since FROM archive_absences `+rest, args...)
}

// selectAbsences reads those of a key, the latest first, or all for "".
func selectAbsences(tx store.Reader, key string) ([]*absence, error) {
	if key == "" {
		return queryAbsences(tx, ``)
	}
	return queryAbsences(tx, `WHERE content = ? ORDER BY since DESC, daemon_no DESC`, key)
}

func selectAbsencesAt(tx store.Reader, p place) ([]*absence, error) {
	return queryAbsences(tx, `WHERE daemon_no = ? AND resource_id = ?`, p.daemonNo, p.resource)
}

func selectAbsencesOf(tx store.Reader, daemonNo int64) ([]*absence, error) {
	return queryAbsences(tx, `WHERE daemon_no = ?`, daemonNo)
}

// selectOnline reads the daemons that can be asked now, and whose row d meets a condition.
func selectOnline(tx store.Reader, condition string) ([]archive.DaemonRef, error) {
	return store.All(tx, func(row *store.Row) (d archive.DaemonRef, err error) {
		err = row.Scan(&d.No, &d.ID)
		return d, err
	}, `SELECT daemon_no, id `+sqlOnline+` AND `+condition)
}

const sqlOnline = `FROM daemons d WHERE online = 1 AND forgotten_at IS NULL`

// selectDue takes them in random order, so that a limit starves none.
func selectDue(tx store.Reader, daemon uuid.UUID, when due, limit int) ([]*absence, error) {
	return queryAbsences(tx, `WHERE daemon_no = (SELECT daemon_no `+sqlOnline+` AND id = ?) AND due = ? ORDER BY random() LIMIT ?`,
		daemon, int(when), limit)
}

func selectDaemonsToAsk(tx store.Reader) ([]archive.DaemonRef, error) {
	return selectOnline(tx, `EXISTS (SELECT 1 FROM archive_absences a WHERE a.daemon_no = d.daemon_no AND a.due > 0)`)
}

func selectDaemonID(tx store.Reader, daemonNo int64) (id uuid.UUID, err error) {
	return store.Scalar[uuid.UUID](tx, `SELECT id FROM daemons WHERE daemon_no = ?`, daemonNo)
}

func anyAbsence(tx store.Reader) (some bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_absences)`)
}

// insertAbsence counts a copy as archived also when it has lost its verification, as it does when its client restarts or its disk
// was unmounted. A folder must still be the content of its job, and a source stays a source after a job has restored or repaired it.
func insertAbsence(tx *store.Tx, a *absence) error {
	return tx.Do(`INSERT INTO archive_absences (daemon_no, resource_id, content, summary, archived, state, due, alert, since)
		VALUES (?1, ?2, ?3, ?4, EXISTS (SELECT 1 FROM archive_copies WHERE daemon_no = ?1 AND resource_id = ?2
			AND (verified_key = ?3 OR whole_at IS NOT NULL AND verified_job_no IS NOT NULL AND vacated_key IN ('', ?3) OR NOT ?5 AND origin_daemon_no <> 0
				OR ?5 AND EXISTS (SELECT 1 FROM archive_jobs WHERE job_no = verified_job_no AND instr(definition, ?7) > 0))
			AND NOT EXISTS (SELECT 1 FROM archive_jobs j CROSS JOIN archive_comparisons m ON m.copy_daemon_no = j.source_daemon_no
				WHERE j.job_no = verified_job_no AND m.daemon_no = ?1 AND m.resource_id = ?2 AND m.policy_no <> 0)),
			'unconfirmed', 0, '', ?6) ON CONFLICT DO NOTHING`,
		a.daemonNo, a.resource, a.key, archive.Column(&a.was), a.isTree(), tx.Now(), digestIn(a.key))
}

func updateAbsence(tx *store.Tx, a *absence) error {
	return tx.Do(`UPDATE archive_absences SET state = ?, due = ?, alert = ? WHERE daemon_no = ? AND resource_id = ? AND content = ?`,
		string(a.state), int(a.due), string(a.alert), a.daemonNo, a.resource, a.key)
}

// updateAbsentSummary changes what the copy is measured against.
func updateAbsentSummary(tx *store.Tx, a *absence) error {
	return tx.Do(`UPDATE archive_absences SET summary = ? WHERE daemon_no = ? AND resource_id = ? AND content = ?`,
		archive.Column(&a.was), a.daemonNo, a.resource, a.key)
}

// markVacated keeps a folder that takes the name of a renamed or deleted one from counting as the copy of its job once it is scrubbed.
func markVacated(tx *store.Tx, a *absence) error {
	return tx.Do(`UPDATE archive_copies SET vacated_key = ? WHERE daemon_no = ? AND resource_id = ? AND vacated_key = ''`,
		a.key, a.daemonNo, a.resource)
}

// deleteAbsence deletes one. If its files live on under another name, so do those of the copies that waited for it to be decided.
func deleteAbsence(tx *store.Tx, a *absence, renamed bool) error {
	return tx.Do(`DELETE FROM archive_absences WHERE content = ? AND (daemon_no = ? AND resource_id = ? OR ? AND state = 'gone' AND alert = '')`,
		a.key, a.daemonNo, a.resource, renamed)
}

// DismissAll forgets the absent copies of some content, and so ends their alerts.
func DismissAll(tx *store.Tx, key string) error {
	return tx.Do(`DELETE FROM archive_absences WHERE content = ?`, key)
}

// deleteSuperseded deletes the absences at a place that a job has just filled or emptied. Other content that was lost there stays lost.
func deleteSuperseded(tx *store.Tx, p place) error {
	return tx.Do(`DELETE FROM archive_absences WHERE daemon_no = ? AND resource_id = ? AND alert <> 'lost'`, p.daemonNo, p.resource)
}

func readSummary(b []byte) (*pb.ResourceSummary, error) {
	s := &pb.ResourceSummary{}
	_, err := archive.ReadStored(b, s)
	return s, err
}

// selectSummary reads how a resource was last listed, and whether it still is.
func selectSummary(tx store.Reader, p place) (s *pb.ResourceSummary, listed bool, err error) {
	s = &pb.ResourceSummary{}
	_, err = store.Found(tx.QueryRow(`SELECT summary, NOT absent FROM daemon_resources WHERE daemon_no = ? AND resource_id = ?`,
		p.daemonNo, p.resource).Scan(archive.Column(&s), &listed))
	return s, listed, err
}

// selectReplaced reads the summary that a list is about to replace; it is empty if the same tree is listed intact again.
func selectReplaced(tx store.Reader, p place, firstQuery int64, tree string, intact bool) (*pb.ResourceSummary, error) {
	s := &pb.ResourceSummary{}
	_, err := store.Found(tx.QueryRow(`SELECT summary FROM daemon_resources WHERE daemon_no = ? AND resource_id = ? AND absent = 0
		AND first_query <= ? AND NOT (tree = ? AND ?)`, p.daemonNo, p.resource, firstQuery, tree, intact).Scan(archive.Column(&s)))
	return s, err
}

// digestIn is the digest of a key as a job's definition holds it, which spares decoding the definitions of other content.
func digestIn(key string) []byte {
	_, digest, _ := strings.Cut(key, ":")
	return []byte(digest)
}

// changedByJob reports whether an open job evicts the copy, or may still take back what it has put there.
func changedByJob(tx store.Reader, p place, key string) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_jobs WHERE `+jobsql.Open+`
		AND (operation = ?1 AND source_daemon_no = ?3 AND restore <> 2 AND instr(definition, ?4) > 0
			OR (operation = ?2 OR request -> 'undoes' IS NOT NULL) AND target_daemon_no = ?3 AND committed = 0
				AND (instr(definition, ?4) > 0 OR instr(definition, ?5) > 0)))`,
		int32(pb.JobOperation_JOB_OPERATION_EVICT), int32(pb.JobOperation_JOB_OPERATION_TRANSFER), p.daemonNo, digestIn(key), []byte(p.resource))
}

// replacedByUndo reports content that a user has taken out of a copy on purpose, by undoing the refresh that brought it.
func replacedByUndo(tx store.Reader, p place, key string) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_copies c JOIN archive_jobs j ON j.job_no = c.verified_job_no
		WHERE c.daemon_no = ? AND c.resource_id = ? AND c.verified_key NOT IN ('', ?) AND j.request -> 'undoes' IS NOT NULL
			AND instr(j.definition, ?) > 0)`, p.daemonNo, p.resource, key, digestIn(key))
}

// leftByTransfer reports whether the last job to verify a copy was a transfer that committed it with this key.
func leftByTransfer(tx store.Reader, p place, key string) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_copies c JOIN archive_jobs j ON j.job_no = c.verified_job_no
		WHERE c.daemon_no = ? AND c.resource_id = ? AND c.verified_key = nullif(?, '') AND j.operation = ?)`,
		p.daemonNo, p.resource, key, int32(pb.JobOperation_JOB_OPERATION_TRANSFER))
}

// keepsEviction reports whether an eviction rests on a copy, or a policy checks evicted files in it.
func keepsEviction(tx store.Reader, p place) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_comparisons WHERE copy_daemon_no = ?1 AND copy_resource_id = ?2 AND job_no <> 0)
		OR EXISTS (SELECT 1 FROM archive_copies c CROSS JOIN archive_jobs j ON j.job_no = c.verified_job_no OR j.parent_job_no = c.verified_job_no
			WHERE c.daemon_no = ?1 AND c.resource_id = ?2 AND `+sqlReleased+`)`, p.daemonNo, p.resource)
}

// outlivesSource reports whether the copy of an absence is of a folder that a policy keeps although its source no longer has it.
func outlivesSource(tx store.Reader, a *absence) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_policy_content WHERE content = ? AND dropped)
		OR EXISTS (SELECT 1 FROM archive_comparisons c CROSS JOIN archive_policy_content k ON k.batch_no = c.policy_no AND k.resource_id = c.resource_id
			WHERE c.copy_daemon_no = ? AND c.copy_resource_id = ? AND k.fate <> '')`, a.key, a.daemonNo, a.resource)
}

// committedCopy is a copy that a job has verified, and that its daemon has not listed as such yet.
type committedCopy struct {
	place
	key string
	at  time.Time
}

// selectCommitted reads those of a key, or all for "".
func selectCommitted(tx store.Reader, key string) ([]committedCopy, error) {
	return store.All(tx, func(row *store.Row) (c committedCopy, err error) {
		err = row.Scan(&c.daemonNo, &c.resource, &c.key, &c.at)
		return c, err
	}, `SELECT daemon_no, resource_id, verified_key, verified_at FROM archive_copies c INDEXED BY archive_copies_outdated
		WHERE outdated > 0 AND verified_key <> '' AND ?1 IN ('', verified_key) AND NOT EXISTS (SELECT 1 FROM daemon_resources r
			WHERE r.daemon_no = c.daemon_no AND r.resource_id = c.resource_id AND r.absent = 0 AND substr(c.verified_key, 6) = `+digestOf+`)`, key)
}

// selectFreshTransfer finds the transfer that committed a copy by that time, if the inventory has not caught up with the copy since.
func selectFreshTransfer(tx store.Reader, p place, by time.Time) (jobNo int64, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT j.job_no FROM archive_copies c CROSS JOIN archive_jobs j ON j.job_no = c.verified_job_no
			CROSS JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE c.daemon_no = ? AND c.resource_id = ? AND c.outdated > 0 AND c.verified_key <> '' AND j.operation = ? AND e.stored_at <= ?`,
		int32(pb.JobStep_JOB_STEP_COMMIT), p.daemonNo, p.resource, int32(pb.JobOperation_JOB_OPERATION_TRANSFER), by).Scan(&jobNo))
	return jobNo, found, err
}

// listedSinceVerified reports a copy that is listed, or was at some time after a job verified it.
func listedSinceVerified(tx store.Reader, p place) (was bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_copies c CROSS JOIN daemon_resources r USING (daemon_no, resource_id)
		WHERE c.daemon_no = ? AND c.resource_id = ? AND (r.absent = 0 OR r.seen_at >= c.verified_at))`, p.daemonNo, p.resource)
}

// trashed is content that an open eviction has moved to the trash.
type trashed struct {
	daemonNo   int64
	job        uuid.UUID
	source     *pb.ResourceRef
	keeper     place // of an eviction: the copy that stays
	bytes      uint64
	files      uint32
	at, purges time.Time
	ended      bool // its source no longer has the job open, which a restored server learns late
}

// selectEvicted reads those that may be of a key, or all for "".
func selectEvicted(tx store.Reader, key string) ([]trashed, error) {
	return store.All(tx, func(row *store.Row) (t trashed, err error) {
		var def *pb.JobDefinition
		var proof *pb.StepEvidence
		err = row.Scan(&t.daemonNo, &t.job, archive.Column(&def), archive.Column(&proof), &t.at, &t.purges, &t.ended, &t.keeper.daemonNo)
		t.keeper.resource = def.GetEviction().GetTargetCommit().GetResource().GetResourceId()
		t.source, t.bytes, t.files = def.GetSource(), proof.GetRelease().GetTrashBytes(), proof.GetRelease().GetTrashEntries()
		return t, err
	}, `SELECT j.source_daemon_no, j.id, j.definition, e.evidence, e.stored_at, j.retain_until,
			EXISTS (SELECT 1 FROM archive_participants p
				WHERE p.job_no = j.job_no AND p.role = 1 AND (p.absent OR p.closed OR p.`+jobsql.Ended+`)), coalesce(j.target_daemon_no, 0)
		FROM archive_jobs j CROSS JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?1
		WHERE j.`+jobsql.Open+` AND j.restore <> 2 AND j.source_daemon_no IS NOT NULL AND j.definition IS NOT NULL
			AND (?2 OR instr(j.definition, ?3) > 0)`, int32(pb.JobStep_JOB_STEP_RELEASE), key == "", digestIn(key))
}

func countAlerts(tx store.Reader, alert Alert) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM archive_absences WHERE alert <> '' AND alert = ?`, string(alert))
}

// selectDroppedSince counts what policies have missed at a source since a time. isAwaited: they have yet to notice more.
func selectDroppedSince(tx store.Reader, daemonNo int64, since time.Time) (n int, isAwaited bool, err error) {
	err = tx.QueryRow(`SELECT count(DISTINCT k.resource_id) FILTER (WHERE k.missing_at >= ?2), count(*) FILTER (WHERE k.missing_at IS NULL) > 0
		FROM archive_policies p CROSS JOIN archive_policy_content k USING (batch_no)
		WHERE p.enabled AND unhex(p.rule ->> 'source', '-') = (SELECT id FROM daemons WHERE daemon_no = ?1)
			AND NOT EXISTS (SELECT 1 FROM daemon_resources r WHERE r.daemon_no = ?1 AND r.resource_id = k.resource_id AND r.absent = 0)
			AND NOT EXISTS (SELECT 1 FROM archive_absences a WHERE a.daemon_no = ?1 AND a.resource_id = k.resource_id)`, daemonNo, since).Scan(&n, &isAwaited)
	return n, isAwaited, err
}

func isListedAfter(tx store.Reader, daemonNo int64, t time.Time) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM daemon_views WHERE daemon_no = ? AND scope = ? AND committed_at > ?)`,
		daemonNo, int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES), t)
}
