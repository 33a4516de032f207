package policy

import (
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

func selectRefreshHolds(tx store.Reader) (map[sourceResource][]*HeldRefresh, error) {
	all := map[sourceResource][]*HeldRefresh{}
	return all, store.Each(tx, func(row *store.Row) error {
		h := &HeldRefresh{}
		err := row.Scan(&h.policyNo, &h.resourceID, &h.targetNo, &h.Target, &h.content, &h.previewNo, &h.Preview, &h.Why, &h.Since, &h.approved,
			&h.takesNew, &h.takenSince)
		all[h.sourceResource] = append(all[h.sourceResource], h)
		return err
	}, `SELECT h.batch_no, h.resource_id, h.target_daemon_no, coalesce(d.name, ''), h.content, h.preview_no, v.id, h.why, h.held_at, h.approved,
			h.takes_new, h.taken_since
		FROM archive_held_refreshes h CROSS JOIN archive_previews v USING (preview_no) LEFT JOIN daemons d ON d.daemon_no = h.target_daemon_no
		ORDER BY d.name`)
}

func putRefreshHold(tx *store.Tx, h *HeldRefresh) error {
	_, err := tx.Exec(`INSERT OR REPLACE INTO archive_held_refreshes (batch_no, resource_id, target_daemon_no, content, preview_no, why, held_at, approved,
		takes_new, taken_since) VALUES (?, ?, ?, ?, ?, ?, ?, 0, ?, ?)`,
		h.policyNo, h.resourceID, h.targetNo, h.content, h.previewNo, h.Why, h.Since, h.takesNew, h.takenSince)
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

// selectGarbledBeside counts the garbled files that a policy's previews of other folders have found without a copy since a time. It
// stops once they are enough for a hold.
func selectGarbledBeside(tx store.Reader, p *Policy, resourceID string, since time.Time) (files int, err error) {
	err = tx.QueryRow(`SELECT coalesce(sum(files), 0) FROM (
		SELECT DISTINCT request ->> 'resource_id', summary ->> '$.baseline.garbled.count' AS files FROM archive_previews
		WHERE created_at > ? AND files > 0 AND request ->> '$.origin.policy' = ? AND request ->> 'resource_id' <> ?
		ORDER BY preview_no DESC LIMIT ?)`, since, p.ID.String(), resourceID, fewGarbled).Scan(&files)
	return files, err
}

// pastTransfer is a completed transfer to a copy.
type pastTransfer struct {
	jobNo      int64
	previewNo  int64
	createdAt  time.Time
	endedAt    time.Time
	mirrored   bool // a refresh of the whole tree
	unattended bool // by a policy, without approval
	undone     bool
}

// sqlUnattended holds for a job j that a policy ran without approval.
const sqlUnattended = `EXISTS (SELECT 1 FROM archive_batch_items i WHERE i.job_no = j.job_no AND i.content <> '' AND i.agreed -> 'approved' IS NULL)`

// selectTransfers reads the transfers from the source of a refresh to its destination, newest first and without repairs.
func selectTransfers(tx store.Reader, sourceNo int64, h *HeldRefresh, to *pb.Destination) ([]pastTransfer, error) {
	return store.All(tx, func(row *store.Row) (t pastTransfer, err error) {
		err = row.Scan(&t.jobNo, &t.previewNo, &t.createdAt, &t.endedAt, &t.mirrored, &t.unattended, &t.undone)
		return t, err
	}, `SELECT j.job_no, v.preview_no, j.created_at, j.ended_at,
			j.request -> 'refresh' IS NOT NULL AND v.summary -> 'patterns' IS NULL AND v.summary -> 'by_index' IS NULL,
			`+sqlUnattended+`,
			`+jobsql.Undone+`
		FROM archive_jobs j CROSS JOIN archive_previews v ON v.job_no = j.job_no
		WHERE j.`+jobsql.Transfer+` AND j.`+jobsql.Completed+` AND j.source_daemon_no = ? AND j.target_daemon_no = ?
			AND j.request ->> 'resource_id' = ?
			AND j.request -> 'mend' IS NULL AND j.request ->> '$.destination.contentRootId' = ?
			AND coalesce(j.request ->> '$.destination.relativeDir', '') = ?
		ORDER BY j.job_no DESC`, sourceNo, h.targetNo, h.resourceID, to.GetContentRootId(), to.GetRelativeDir())
}

// selectSettledChanges reads the changes that jobs after baseJobNo have made to other copies of a folder, or at its source if that is
// a copy itself. A change is settled once a user has agreed to it, or it was made before a time, and has not been undone.
func selectSettledChanges(tx store.Reader, sourceNo int64, h *HeldRefresh, baseJobNo int64, before time.Time) (map[fileChange]bool, error) {
	all := map[fileChange]bool{}
	return all, store.Each(tx, func(row *store.Row) error {
		var c fileChange
		var digest []byte
		err := row.Scan(&c.path, &c.change, &digest)
		copy(c.sha256[:], digest)
		all[c] = true
		return err
	}, `SELECT f.path, f.change, f.sha256
		FROM archive_jobs j CROSS JOIN archive_previews v ON v.job_no = j.job_no
			CROSS JOIN archive_preview_files f INDEXED BY archive_preview_files_changed ON f.preview_no = v.preview_no
		WHERE j.job_no > ?4 AND j.`+jobsql.Transfer+` AND j.`+jobsql.Completed+`
			AND (j.target_daemon_no = ?1 OR j.source_daemon_no = ?1 AND j.target_daemon_no <> ?2 AND j.request ->> 'resource_id' = ?3)
			AND (j.ended_at < ?5 OR NOT `+sqlUnattended+`) AND NOT `+jobsql.Undone+`
			AND f.change <> '' AND (f.change = 'gone' OR f.sha256 IS NOT NULL)`, sourceNo, h.targetNo, h.resourceID, baseJobNo, before)
}
