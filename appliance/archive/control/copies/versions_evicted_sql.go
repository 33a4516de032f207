package copies

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

// StoreGuarded stores one of the EvictedParts that a job turns into versions although they are evicted, or else may be. The first
// replaces what an earlier preflight of the job has stored.
func StoreGuarded(tx *store.Tx, jobNo int64, evicted bool, part int, files []folder.File) error {
	if err := exec(tx, `DELETE FROM archive_guarded_versions WHERE job_no = ? AND evicted = ? AND part >= ?`, jobNo, evicted, part); err != nil {
		return err
	}
	return exec(tx, `INSERT INTO archive_guarded_versions (job_no, evicted, part, files) VALUES (?, ?, ?, ?)`, jobNo, evicted, part, folder.Encode(files))
}

func selectGuardedVersions(tx store.Reader, jobID string) (g guardedVersions, err error) {
	var jobNo int64
	g.known, err = store.Found(tx.QueryRow(`SELECT job_no FROM archive_jobs WHERE id = unhex(?, '-') AND definition IS NOT NULL`, jobID).Scan(&jobNo))
	if err != nil || !g.known {
		return g, err
	}
	const query = `SELECT files FROM archive_guarded_versions WHERE job_no = ? AND evicted = ?`
	if g.evicted, err = queryEvicted(tx, query, jobNo, true); err != nil {
		return g, err
	}
	g.doubtful, err = queryEvicted(tx, query, jobNo, false)
	return g, err
}

func queryHeldVersions(tx store.Reader, where string, args ...any) ([]*HeldVersions, error) {
	return store.All(tx, func(row *store.Row) (*HeldVersions, error) {
		h, summary := &HeldVersions{}, ""
		if err := row.Scan(&h.ID, &h.Daemon, &h.Name, &summary, &h.firstNs, &h.lastNs, &h.State, &h.HeldAt); err != nil {
			return nil, err
		}
		return h, store.FromJSON(summary, &h.Files)
	}, `SELECT h.id, d.name, h.name, h.summary, h.first_ns, h.last_ns, h.state, h.held_at
		FROM archive_held_versions h CROSS JOIN daemons d USING (daemon_no) `+where+` ORDER BY h.held_at`, args...)
}

// UndecidedVersions reads those that wait for a user, oldest first.
func UndecidedVersions(tx store.Reader) ([]*HeldVersions, error) {
	return queryHeldVersions(tx, `WHERE h.state = 'held'`)
}

func selectHeldVersionsAt(tx store.Reader, at place) ([]*HeldVersions, error) {
	return queryHeldVersions(tx, `WHERE h.daemon_no = ? AND h.resource_id = ?`, at.daemonNo, at.resource)
}

func insertHeldVersions(tx *store.Tx, at place, h *HeldVersions) error {
	summary, err := store.JSONText(h.Files)
	if err != nil {
		return err
	}
	return exec(tx, `INSERT INTO archive_held_versions (id, daemon_no, resource_id, name, summary, first_ns, last_ns, state, held_at)
		VALUES (?, ?, ?, ?, ?, ?, ?, 'held', ?)`, h.ID, at.daemonNo, at.resource, h.Name, summary, h.firstNs, h.lastNs, tx.Now())
}

func decideHeldVersions(tx *store.Tx, id uuid.UUID, state RemovalState) (found bool, err error) {
	res, err := tx.Exec(`UPDATE archive_held_versions SET state = ? WHERE id = ? AND state = 'held'`, string(state), id)
	return err == nil && res.RowsAffected() > 0, err
}
