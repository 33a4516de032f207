package copies

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

func putReplaced(tx *store.Tx, jobNo int64, was *pb.ResourceSummary) error {
	summary, err := archive.Stored(was)
	if err != nil {
		return err
	}
	return exec(tx, `INSERT INTO archive_replaced (job_no, content, summary) VALUES (?, ?, ?) ON CONFLICT DO NOTHING`, jobNo, keyOfSummary(was), summary)
}

// selectReplacedBy returns an empty summary for a job that replaces nothing.
func selectReplacedBy(tx store.Reader, jobNo int64) (*pb.ResourceSummary, error) {
	var summary []byte
	if _, err := store.Found(tx.QueryRow(`SELECT summary FROM archive_replaced WHERE job_no = ?`, jobNo).Scan(&summary)); err != nil {
		return nil, err
	}
	return readSummary(summary)
}

// emptiedOnPurpose reports a refresh that a user has approved after its hold, or whose files have all moved elsewhere in the source.
// A backup's refresh has passed its guard, which also accepts what was approved for another destination.
func emptiedOnPurpose(tx *store.Tx, jobNo int64) (meant bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_batch_items WHERE job_no = ?1 AND agreed -> 'approved' IS NOT NULL)
		OR EXISTS (SELECT 1 FROM archive_jobs WHERE job_no = ?1 AND request ->> 'of_backup')
		OR (SELECT count(*) > 0 AND total(f.old_bytes) = 0 FROM archive_previews v CROSS JOIN archive_preview_files f USING (preview_no)
			WHERE v.job_no = ?1 AND f.change IN ('gone', 'changed'))`, jobNo).Scan(&meant)
	return meant, err
}

// selectUpstreamRefresh finds the last job before this one that replaced the same content at the daemon which this one copies from.
func selectUpstreamRefresh(tx store.Reader, jobNo int64) (upstreamNo int64, found bool, err error) {
	found, err = store.Found(tx.QueryRow(`SELECT u.job_no FROM archive_replaced r CROSS JOIN archive_jobs j USING (job_no)
			CROSS JOIN archive_replaced ur ON ur.content = r.content CROSS JOIN archive_jobs u ON u.job_no = ur.job_no
		WHERE r.job_no = ?1 AND u.job_no < ?1 AND u.target_daemon_no = j.source_daemon_no AND u.committed
		ORDER BY u.job_no DESC LIMIT 1`, jobNo).Scan(&upstreamNo))
	return upstreamNo, found, err
}

func putEmptied(tx *store.Tx, at place, was *pb.ResourceSummary) error {
	summary, err := archive.Stored(was)
	if err != nil {
		return err
	}
	return exec(tx, `INSERT INTO archive_absences (daemon_no, resource_id, content, summary, archived, state, due, alert, since)
		VALUES (?, ?, ?, ?, 1, 'gone', 0, '', ?) ON CONFLICT DO NOTHING`, at.daemonNo, at.resource, keyOfSummary(was), summary, tx.Now())
}

// selectTrash reads what may be of a key, or all for "", in the trashes of evictions and then of refreshes.
func selectTrash(tx store.Reader, key string) ([]trashed, error) {
	evicted, err := selectEvicted(tx, key)
	if err != nil {
		return nil, err
	}
	refreshed, err := selectRefreshed(tx, key)
	return append(evicted, refreshed...), err
}

// selectRefreshed reads each daemon's last refresh of content with an alert. Other old versions are not listed: every edit leaves one.
func selectRefreshed(tx store.Reader, key string) ([]trashed, error) {
	only, args := "", []any{int32(pb.JobStep_JOB_STEP_COMMIT)}
	if key != "" {
		only, args = " AND content = ?", append(args, key)
	}
	return store.All(tx, func(row *store.Row) (t trashed, err error) {
		var summary []byte
		if err := row.Scan(&t.daemonNo, &t.job, &summary, &t.at); err != nil {
			return t, err
		}
		was, err := readSummary(summary)
		t.source, t.bytes, t.files = was.GetResource(), was.GetLogicalBytes(), was.GetFileCount()
		return t, err
	}, `SELECT j.target_daemon_no, j.id, r.summary, max(e.stored_at)
		FROM archive_replaced r CROSS JOIN archive_jobs j USING (job_no) CROSS JOIN archive_evidence e ON e.job_no = j.job_no AND e.step = ?
		WHERE r.content IN (SELECT content FROM archive_absences WHERE alert <> ''`+only+`) AND j.`+jobsql.OpenOrCompleted+`
			AND NOT EXISTS (SELECT 1 FROM archive_jobs u WHERE u.job_no = j.undo_job_no AND u.`+jobsql.Completed+`)
			AND j.target_daemon_no IN (SELECT daemon_no FROM daemons WHERE forgotten_at IS NULL)
		GROUP BY r.content, j.target_daemon_no`, args...)
}
