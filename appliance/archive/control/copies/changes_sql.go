package copies

import (
	"time"

	"signalbox/appliance/archive"
	"signalbox/store"
)

// selectKnown reads the readings of a copy, and its report if asked to.
func selectKnown(tx store.Reader, p place, withReport bool) (k known, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT verified_key, verified_at, verified_bytes, scrubbed_at, sent_key, sent_at, sent_bytes, changed, whole_at,
			verified_job_no IS NOT NULL, iif(?, report, NULL) FROM archive_copies WHERE daemon_no = ? AND resource_id = ?`, withReport, p.daemonNo, p.resource).
		Scan(&k.verifiedKey, &k.verifiedAt, &k.verifiedBytes, &k.scrubbedAt, &k.sentKey, &k.sentAt, &k.sentBytes, &k.changed, &k.wholeAt,
			&k.committed, archive.Column(&k.report)))
	return k, err
}

// endReadings forgets the readings of a copy from before the time.
func endReadings(tx *store.Tx, p place, before time.Time) error {
	return tx.Do(`UPDATE archive_copies SET changed = ?4, verified_key = iif(verified_at < ?3, '', verified_key),
			verified_at = iif(verified_at < ?3, NULL, verified_at), scrubbed_at = iif(scrubbed_at < ?3, NULL, scrubbed_at),
			sent_key = iif(sent_at < ?3, '', sent_key), whole_at = iif(whole_at < ?3, NULL, whole_at)
		WHERE daemon_no = ?1 AND resource_id = ?2 AND (verified_at < ?3 OR scrubbed_at < ?3 OR whole_at < ?3 OR sent_key <> '' AND sent_at < ?3)`,
		p.daemonNo, p.resource, before, readingEnded)
}

func setChanged(tx *store.Tx, p place, value int) error {
	return tx.Do(`UPDATE archive_copies SET changed = ? WHERE daemon_no = ? AND resource_id = ?`, value, p.daemonNo, p.resource)
}

func isTorrent(tx store.Reader, p place) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM daemon_resources WHERE daemon_no = ? AND resource_id = ? AND infohash_v1 || infohash_v2 <> '')`,
		p.daemonNo, p.resource)
}

// selectRestoring returns the online daemons that have restored a copy and not listed it since.
func selectRestoring(tx store.Reader) ([]*Machine, error) {
	return store.All(tx, func(row *store.Row) (*Machine, error) {
		m := &Machine{}
		return m, row.Scan(&m.No, &m.ID, &m.Name)
	}, `SELECT daemon_no, id, name FROM daemons d WHERE online = 1 AND forgotten_at IS NULL
		AND EXISTS (SELECT 1 FROM archive_copies c WHERE c.daemon_no = d.daemon_no AND c.outdated > 0 AND c.changed = ?)`, restored)
}

// noteWhole notes the latest reading that covers all files of a folder as it is listed.
func noteWhole(tx *store.Tx, p place, key string, files uint32) error {
	const latest = `max(iif(verified_key = ?3 AND verified_files >= ?4, verified_at, 0), iif(report_key = ?3, coalesce(scrubbed_at, 0), 0))`
	return tx.Do(`UPDATE archive_copies SET whole_at = `+latest+`, vacated_key = iif(vacated_key = ?3, '', vacated_key)
		WHERE daemon_no = ?1 AND resource_id = ?2 AND `+latest+` > coalesce(whole_at, 0)`,
		p.daemonNo, p.resource, key, int64(files))
}

// noteWholeJob does so for a transfer that has made the folder, or has read all that its source has.
func noteWholeJob(tx *store.Tx, p place, j *proven) error {
	return tx.Do(`UPDATE archive_copies SET whole_at = ? WHERE daemon_no = ? AND resource_id = ?
		AND (? OR EXISTS (SELECT 1 FROM archive_previews WHERE job_no = ? AND summary ->> 'reads_all'))`,
		j.verifiedAt, p.daemonNo, p.resource, !j.def.GetBaseline().GetBackendHasResource() && j.def.GetTree() != nil, j.no)
}
