package policy

import (
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectOpenTransfers also goes by the reservations that a transfer has lent.
func selectOpenTransfers(tx store.Reader) (openTransfers, error) {
	all := openTransfers{byNo: map[int64]*openTransfer{}, byTree: map[string][]*openTransfer{}, byResource: map[spot][]*openTransfer{}}
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			t      = &openTransfer{}
			at     spot
			isTree bool
		)
		if err := row.Scan(&t.no, &t.id, &t.sourceNo, &t.targetNo, &t.held, &t.wait, &at.daemonNo, &at.path, &isTree); err != nil {
			return err
		}
		if all.byNo[t.no] == nil {
			all.byNo[t.no] = t
		}
		t = all.byNo[t.no]
		if isTree && !slices.Contains(all.byTree[at.path], t) {
			all.byTree[at.path] = append(all.byTree[at.path], t)
		}
		if !isTree && !slices.Contains(all.byResource[at], t) {
			all.byResource[at] = append(all.byResource[at], t)
		}
		return nil
	}, `SELECT j.job_no, j.id,  j.source_daemon_no, j.target_daemon_no, 
			j.`+jobsql.Manual+` OR j.wait_reason = ?, j.wait_reason, v.daemon_no, v.name, v.kind = 'tree'
		FROM archive_jobs j INDEXED BY archive_jobs_open CROSS JOIN archive_reservations v INDEXED BY archive_reservations_by_job ON v.job_no = j.job_no
		WHERE j.`+jobsql.Open+` AND `+job.SQLCopiesFolder+` AND v.kind IN ('tree', 'resource') ORDER BY j.job_no`,
		int32(pb.WaitReason_WAIT_REASON_OPERATOR_HOLD))
}
