package copies

import (
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// sqlTransferred is true of a row c of archive_copies whose files a transfer has written. Those are its own, even where two
// containers give their directories the same path.
const sqlTransferred = `c.origin_daemon_no <> 0 AND NOT c.linked`

// selectOwnTorrents reads the torrents of a daemon that no transfer has brought.
func selectOwnTorrents(tx store.Reader, daemonNo int64) ([]*pb.ResourceSummary, error) {
	return store.All(tx, func(row *store.Row) (*pb.ResourceSummary, error) {
		var summary []byte
		if err := row.Scan(&summary); err != nil {
			return nil, err
		}
		return readSummary(summary)
	}, `SELECT r.summary FROM daemon_resources r WHERE r.daemon_no = ? AND r.absent = 0 AND r.infohash_v1 || r.infohash_v2 <> ''
		AND NOT EXISTS (SELECT 1 FROM archive_copies c WHERE c.daemon_no = r.daemon_no AND c.resource_id = r.resource_id AND `+sqlTransferred+`)`,
		daemonNo)
}

func selectAnyTorrent(tx store.Reader, daemonNo int64) (s *pb.ResourceSummary, listed bool, err error) {
	var summary []byte
	listed, err = store.Found(tx.QueryRow(`SELECT summary FROM daemon_resources WHERE daemon_no = ? AND absent = 0
		AND infohash_v1 || infohash_v2 <> '' LIMIT 1`, daemonNo).Scan(&summary))
	if err != nil {
		return nil, false, err
	}
	s, err = readSummary(summary)
	return s, listed, err
}

func selectSourceNo(tx store.Reader, jobNo int64) (daemonNo int64, err error) {
	return store.Scalar[int64](tx, `SELECT coalesce(source_daemon_no, 0) FROM archive_jobs WHERE job_no = ?`, jobNo)
}

func selectTransferred(tx store.Reader, p place) (made bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_copies c WHERE c.daemon_no = ? AND c.resource_id = ? AND `+sqlTransferred+`)`,
		p.daemonNo, p.resource)
}

// selectCommittedEvictions reads those whose content is in the trash, and the purged ones that started after a time.
func selectCommittedEvictions(tx store.Reader, since time.Time) ([]NearbyEviction, error) {
	return store.All(tx, func(row *store.Row) (e NearbyEviction, err error) {
		var raw []byte
		if err := row.Scan(&e.no, &e.Job, &e.Name, &e.sourceNo, &e.Source, &e.targetNo, &e.Target, &e.resourceID, &e.startedAt, &e.InTrash, &raw); err != nil {
			return e, err
		}
		summary, err := readSummary(raw)
		e.footprint = summary.GetFootprint()
		return e, err
	}, `SELECT j.job_no, j.id, j.title, s.daemon_no, s.name, t.daemon_no, t.name, coalesce(j.request ->> 'resource_id', ''), j.created_at,
			j.`+jobsql.Open+`, r.summary
		FROM archive_jobs j JOIN daemons s ON s.daemon_no = j.source_daemon_no JOIN daemons t ON t.daemon_no = j.target_daemon_no
			LEFT JOIN daemon_resources r ON r.daemon_no = s.daemon_no AND r.resource_id = j.request ->> 'resource_id'
		WHERE j.`+jobsql.Evict+` AND j.committed = 1 AND (j.`+jobsql.Open+` OR j.`+jobsql.Completed+` AND j.created_at > ?)
		ORDER BY j.job_no DESC`, since)
}
