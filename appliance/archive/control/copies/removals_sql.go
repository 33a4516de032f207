package copies

import (
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// MarkRestored notes that all histories are from a backup. It also forgets the approvals of removals, because those files may have
// come back and been evicted since.
func MarkRestored(tx *store.Tx) error {
	if err := exec(tx, `DELETE FROM archive_held_removals WHERE state = 'approved'`); err != nil {
		return err
	}
	return exec(tx, `INSERT OR REPLACE INTO archive_restored_mirrors (daemon_no, path, source_daemon_no, restored_at)
		SELECT daemon_no, path, source_daemon_no, ? FROM archive_mirrors`, tx.Now())
}

const isRestoredMirror = ` FROM archive_restored_mirrors WHERE daemon_no = ? AND path = ? AND source_daemon_no = ?`

func selectMirrorRestored(tx store.Reader, m *Mirror) (restored bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1`+isRestoredMirror+`)`, m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo).Scan(&restored)
	return restored, err
}

func deleteRestoredMirror(tx *store.Tx, m *Mirror) error {
	return exec(tx, `DELETE`+isRestoredMirror, m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo)
}

func markRestoredCompared(tx *store.Tx, m *Mirror) error {
	return exec(tx, `UPDATE archive_restored_mirrors SET compared = 1 WHERE daemon_no = ? AND path = ? AND source_daemon_no = ?`,
		m.Copy.DaemonNo, m.Copy.Path, m.Source.DaemonNo)
}

func insertDoubtful(tx *store.Tx, files []folder.File) error {
	for _, part := range EvictedParts(files) {
		if err := exec(tx, `INSERT INTO archive_doubtful_files (files) VALUES (?)`, folder.Encode(part)); err != nil {
			return err
		}
	}
	return nil
}

// DoubtfulAmong finds the content of files among those that only a copy had after a restore. Its keys are folder.File.Content.
func DoubtfulAmong(tx store.Reader, files []folder.File) (map[folder.File]bool, error) {
	wanted, found := contentOf(files), map[folder.File]bool{}
	return found, store.Each(tx, func(row *store.Row) error {
		part, err := scanFiles(row, nil)
		for _, f := range part {
			if wanted[f.Content()] {
				found[f.Content()] = true
			}
		}
		return err
	}, `SELECT files FROM archive_doubtful_files`)
}

// selectRestoredMirrors reads those of which both daemons have listed their content since the restore.
// The inventories of the backup do not show what has left a source.
func selectRestoredMirrors(tx store.Reader) (map[restoredMirror]restoreMark, error) {
	all := map[restoredMirror]restoreMark{}
	return all, store.Each(tx, func(row *store.Row) error {
		var m restoredMirror
		var mark restoreMark
		err := row.Scan(&m.copy.DaemonNo, &m.copy.Path, &m.sourceNo, &mark.at, &mark.compared)
		all[m] = mark
		return err
	}, `SELECT m.daemon_no, m.path, m.source_daemon_no, m.restored_at, m.compared FROM archive_restored_mirrors m
		WHERE 2 = (SELECT count(*) FROM daemon_views v
			WHERE v.daemon_no IN (m.daemon_no, m.source_daemon_no) AND v.scope = ? AND v.committed_at > m.restored_at)`,
		int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES))
}

// selectLeftAfter reports a folder that its source no longer lists, and that its policy had not missed before a time.
func selectLeftAfter(tx store.Reader, w Wish, at time.Time) (left bool, err error) {
	err = tx.QueryRow(`SELECT NOT EXISTS (SELECT 1 FROM daemon_resources WHERE daemon_no = ?1 AND resource_id = ?2 AND absent = 0)
		AND EXISTS (SELECT 1 FROM archive_policy_content WHERE batch_no = ?3 AND resource_id = ?2 AND coalesce(missing_at, ?4) >= ?4)`,
		w.DaemonNo, w.ResourceID, w.PolicyNo, at).Scan(&left)
	return left, err
}

func queryRemovals(tx store.Reader, where string, args ...any) ([]*Removal, error) {
	return store.All(tx, func(row *store.Row) (*Removal, error) {
		r, summary := &Removal{}, ""
		if err := row.Scan(&r.ID, &r.DaemonNo, &r.Daemon, &r.ResourceID, &r.Name, &summary, &r.afterJobNo, &r.State, &r.HeldAt); err != nil {
			return nil, err
		}
		return r, store.FromJSON(summary, &r.Files)
	}, `SELECT r.id, r.daemon_no, d.name, r.resource_id, r.name, r.summary, r.after_job_no, r.state, r.held_at
		FROM archive_held_removals r CROSS JOIN daemons d USING (daemon_no) `+where+` ORDER BY r.held_at`, args...)
}

// Removals reads those that are held or skipped, oldest first.
func Removals(tx store.Reader) ([]*Removal, error) {
	return queryRemovals(tx, `WHERE r.state <> 'approved'`)
}

func selectHeldRemoval(tx store.Reader, id uuid.UUID) ([]*Removal, error) {
	return queryRemovals(tx, `WHERE r.id = ? AND r.state = 'held'`, id)
}

func selectRemovalsFrom(tx store.Reader, source place) ([]*Removal, error) {
	return queryRemovals(tx, `WHERE r.daemon_no = ? AND r.resource_id = ?`, source.daemonNo, source.resource)
}

func selectRemovalsNamed(tx store.Reader, name string) ([]*Removal, error) {
	return queryRemovals(tx, `WHERE r.name = ?`, name)
}

func selectRemovalFiles(tx store.Reader, id uuid.UUID) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT files FROM archive_held_removal_files WHERE id = ? ORDER BY part`, id)
}

func selectApprovedRemovalFiles(tx store.Reader, source place) ([]folder.File, error) {
	return queryEvicted(tx, `SELECT f.files FROM archive_held_removals r CROSS JOIN archive_held_removal_files f USING (id)
		WHERE r.daemon_no = ? AND r.resource_id = ? AND r.state = 'approved'`, source.daemonNo, source.resource)
}

func insertRemoval(tx *store.Tx, r *Removal, files []folder.File) error {
	summary, err := store.JSONText(r.Files)
	if err != nil {
		return err
	}
	if err := exec(tx, `INSERT INTO archive_held_removals (id, daemon_no, resource_id, name, summary, after_job_no, state, held_at)
		VALUES (?, ?, ?, ?, ?, (SELECT coalesce(max(job_no), 0) FROM archive_jobs), 'held', ?)`,
		r.ID, r.DaemonNo, r.ResourceID, r.Name, summary, tx.Now()); err != nil {
		return err
	}
	for i, part := range EvictedParts(files) {
		if err := exec(tx, `INSERT INTO archive_held_removal_files (id, part, files) VALUES (?, ?, ?)`, r.ID, i, folder.Encode(part)); err != nil {
			return err
		}
	}
	return nil
}

// updateRemoval has the folder compared again. The new revision makes a comparison fail that has read the former state.
func updateRemoval(tx *store.Tx, r *Removal, state RemovalState) error {
	if err := exec(tx, `UPDATE archive_held_removals SET state = ?, decided_at = ? WHERE id = ?`, string(state), tx.Now(), r.ID); err != nil {
		return err
	}
	if err := exec(tx, `UPDATE archive_mirrors SET revision = revision + 1 WHERE source_daemon_no = ?1 AND substr(path, -length(?2)) = ?2`,
		r.DaemonNo, "/"+r.Name); err != nil {
		return err
	}
	return exec(tx, `UPDATE archive_comparisons SET copy_state = '' WHERE daemon_no = ? AND resource_id = ?`, r.DaemonNo, r.ResourceID)
}

func deleteHeldRemoval(tx *store.Tx, id uuid.UUID) error {
	return exec(tx, `DELETE FROM archive_held_removals WHERE id = ? AND state = 'held'`, id)
}
