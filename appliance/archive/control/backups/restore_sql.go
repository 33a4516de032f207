package backups

import (
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/store"
)

func selectRestores(tx store.Reader, where string, args ...any) ([]*Restore, error) {
	return store.All(tx, func(row *store.Row) (*Restore, error) {
		r := &Restore{}
		return r, row.Scan(&r.ID, &r.State, store.JSON(&r.Plan), &r.CreatedBy, &r.CreatedAt, &r.UpdatedAt)
	}, `SELECT id, state, plan, created_by, created_at, updated_at FROM archive_restores WHERE `+where+` ORDER BY created_at`, args...)
}

// selectRestoresLike takes an ID, or at least its first eight digits.
func selectRestoresLike(tx store.Reader, ref string) ([]*Restore, error) {
	return selectRestores(tx, `length(?1) >= 8 AND instr(hex(id), upper(replace(?1, '-', ''))) = 1`, ref)
}

func loadOpenRestores(tx store.Reader) ([]*Restore, error) {
	all, err := selectRestores(tx, `state IN ('previewing', 'running', 'undoing')`)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	machines, err := batch.Machines(tx)
	for _, r := range all {
		r.machines = machines
	}
	return all, err
}

// RestoredSince lists the restores that have changed files since a time.
func RestoredSince(tx store.Reader, since time.Time) ([]*Restore, error) {
	return selectRestores(tx, `state IN ('running', 'completed', 'failed') AND updated_at >= ?`, since)
}

func isBesideTaken(tx store.Reader, name string) (taken bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_restores WHERE plan ->> 'beside' = ?)`, name)
}

func putRestore(tx *store.Tx, r *Restore) error {
	return tx.Do(`INSERT INTO archive_restores (id, state, plan, created_by, created_at, updated_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
		ON CONFLICT DO UPDATE SET state = ?2, plan = ?3, updated_at = ?6`, r.ID, string(r.State), store.JSON(r.Plan), r.CreatedBy, r.CreatedAt, tx.Now())
}

func deletePreviews(tx *store.Tx, before time.Time) (int, error) {
	n, err := tx.Exec(`DELETE FROM archive_restores WHERE state IN ('previewed', 'refused') AND created_at < ?`, before)
	return int(n.RowsAffected()), err
}
