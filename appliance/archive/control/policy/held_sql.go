package policy

import (
	"github.com/google/uuid"

	"signalbox/appliance/held"
	"signalbox/store"
)

// markRestored also forgets earlier approvals: those evictions may have run, and been taken back, since the backup.
func markRestored(tx *store.Tx) error {
	if err := tx.Do(`DELETE FROM archive_held_evictions WHERE state = 'approved'`); err != nil {
		return err
	}
	return tx.Do(`UPDATE archive_policies SET restored_at = ? WHERE enabled AND rule ->> 'give_up' IS NOT NULL`, tx.Now())
}

func clearRestored(tx *store.Tx, policies []int64) error {
	for _, no := range policies {
		if err := tx.Do(`UPDATE archive_policies SET restored_at = NULL WHERE batch_no = ?`, no); err != nil {
			return err
		}
	}
	return nil
}

// selectHeldStates leaves out a skip that a retry of the policy has ended.
func selectHeldStates(tx store.Reader, key string) (map[heldKey]string, error) {
	all := map[heldKey]string{}
	only, args := ofContent("h.content", key)
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			k     heldKey
			state string
		)
		err := row.Scan(&k.policyNo, &k.content, &state)
		all[k] = state
		return err
	}, `SELECT h.batch_no, h.content, h.state FROM archive_held_evictions h CROSS JOIN archive_policies p USING (batch_no)
		WHERE (h.state <> 'skipped' OR h.changed_at > p.forgiven_at)`+only, args...)
}

// insertHeld passes over a policy that was removed meanwhile.
func insertHeld(tx *store.Tx, due []dueEviction) error {
	for _, e := range due {
		if err := tx.Do(`INSERT INTO archive_held_evictions (id, batch_no, content, name, state, changed_at)
			SELECT ?, batch_no, ?, ?, 'held', ? FROM archive_policies WHERE batch_no = ?
			ON CONFLICT (content, batch_no) DO UPDATE SET state = 'held', changed_at = excluded.changed_at`,
			uuid.New(), e.content, e.name, tx.Now(), e.policyNo); err != nil {
			return err
		}
	}
	return nil
}

func decideHeld(tx *store.Tx, id uuid.UUID, state string) error {
	res, err := tx.Exec(`UPDATE archive_held_evictions SET state = ?, changed_at = ? WHERE id = ? AND state = 'held'`, state, tx.Now(), id)
	if err == nil && res.RowsAffected() == 0 {
		return held.ErrGone
	}
	return err
}

// selectHeld leaves out content that the source no longer lists. Its hold is kept, because a disk may only be unmounted.
func selectHeld(tx store.Reader) ([]held.Item, error) {
	return store.All(tx, func(row *store.Row) (held.Item, error) {
		it := held.Item{Kind: held.Eviction}
		err := row.Scan(&it.ID, &it.Name, &it.Detail, &it.DueAt)
		return it, err
	}, `SELECT h.id, h.name, 'by policy ' || p.name, h.changed_at
		FROM archive_held_evictions h CROSS JOIN archive_policies p USING (batch_no) WHERE h.state = 'held'
			AND (unhex(p.rule ->> 'source', '-'), substr(h.content, instr(h.content, ':') + 1)) IN (SELECT d.id, name.value
				FROM daemons d JOIN daemon_resources r USING (daemon_no), json_each(json_array(r.tree, r.infohash_v1, r.infohash_v2)) name
				WHERE NOT r.absent)`)
}
