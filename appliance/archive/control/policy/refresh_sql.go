package policy

import (
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

func selectRefreshHolds(tx store.Reader) (map[sourceResource][]*HeldRefresh, error) {
	all := map[sourceResource][]*HeldRefresh{}
	return all, store.Each(tx, func(row *store.Row) error {
		h := &HeldRefresh{}
		err := row.Scan(&h.policyNo, &h.resourceID, &h.targetNo, &h.Target, &h.content, &h.previewNo, &h.Preview, &h.Why, &h.Since, &h.approved)
		all[h.sourceResource] = append(all[h.sourceResource], h)
		return err
	}, `SELECT h.batch_no, h.resource_id, h.target_daemon_no, coalesce(d.name, ''), h.content, h.preview_no, v.id, h.why, h.held_at, h.approved
		FROM archive_held_refreshes h CROSS JOIN archive_previews v USING (preview_no) LEFT JOIN daemons d ON d.daemon_no = h.target_daemon_no
		ORDER BY d.name`)
}

func putRefreshHold(tx *store.Tx, h *HeldRefresh) error {
	_, err := tx.Exec(`INSERT OR REPLACE INTO archive_held_refreshes (batch_no, resource_id, target_daemon_no, content, preview_no, why, held_at, approved)
		VALUES (?, ?, ?, ?, ?, ?, ?, 0)`, h.policyNo, h.resourceID, h.targetNo, h.content, h.previewNo, h.Why, h.Since)
	return err
}

func approveRefreshHold(tx *store.Tx, policyNo int64, preview uuid.UUID) (found bool, err error) {
	res, err := tx.Exec(`UPDATE archive_held_refreshes SET approved = 1
		WHERE batch_no = ? AND preview_no = (SELECT preview_no FROM archive_previews WHERE id = ?)`, policyNo, preview)
	return res.RowsAffected() > 0, err
}

// recheckRefreshHolds has the held refreshes of a policy previewed and judged again.
func recheckRefreshHolds(tx *store.Tx, policyNo int64) error {
	_, err := tx.Exec(`UPDATE archive_held_refreshes SET content = '' WHERE batch_no = ?`, policyNo)
	return err
}

// deleteRefreshHold leaves a hold that has got another preview since it was read.
func deleteRefreshHold(tx *store.Tx, h *HeldRefresh) error {
	_, err := tx.Exec(`DELETE FROM archive_held_refreshes WHERE batch_no = ? AND preview_no = ?`, h.policyNo, h.previewNo)
	return err
}

func deleteRefreshHolds(tx *store.Tx, policyNo int64) error {
	_, err := tx.Exec(`DELETE FROM archive_held_refreshes WHERE batch_no = ?`, policyNo)
	return err
}

// pastTransfer is a completed transfer to a copy.
type pastTransfer struct {
	previewNo  int64
	endedAt    time.Time
	mirrored   bool // a refresh of the whole tree
	unattended bool // by a policy, without approval
	undone     bool
}

// selectTransfers reads the transfers from the source of a refresh to its destination, newest first and without repairs.
func selectTransfers(tx store.Reader, sourceNo int64, h *HeldRefresh, to *pb.Destination) ([]pastTransfer, error) {
	return store.All(tx, func(row *store.Row) (t pastTransfer, err error) {
		err = row.Scan(&t.previewNo, &t.endedAt, &t.mirrored, &t.unattended, &t.undone)
		return t, err
	}, `SELECT v.preview_no, j.ended_at,
			j.request -> 'refresh' IS NOT NULL AND v.summary -> 'patterns' IS NULL AND v.summary -> 'by_index' IS NULL,
			EXISTS (SELECT 1 FROM archive_batch_items i WHERE i.job_no = j.job_no AND i.content <> '' AND i.agreed -> 'approved' IS NULL),
			`+job.SQLUndone+`
		FROM archive_jobs j CROSS JOIN archive_previews v ON v.job_no = j.job_no
		WHERE j.`+jobsql.Transfer+` AND j.`+jobsql.Completed+` AND j.source_daemon_no = ? AND j.target_daemon_no = ?
			AND j.request ->> 'resource_id' = ?
			AND j.request -> 'mend' IS NULL AND j.request ->> '$.destination.contentRootId' = ?
			AND coalesce(j.request ->> '$.destination.relativeDir', '') = ?
		ORDER BY j.job_no DESC`, sourceNo, h.targetNo, h.resourceID, to.GetContentRootId(), to.GetRelativeDir())
}
