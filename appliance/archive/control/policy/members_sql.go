package policy

import "signalbox/store"

func selectMembers(tx store.Reader, key string) (map[heldKey]member, error) {
	all := map[heldKey]member{}
	only, args := ofContent("content", key)
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			k heldKey
			m member
		)
		err := row.Scan(&k.policyNo, &k.content, &m.resourceID, &m.missingAt, &m.dropped)
		all[k] = m
		return err
	}, `SELECT batch_no, content, resource_id, missing_at, dropped FROM archive_policy_content WHERE true`+only, args...)
}

// putMember stores a change. Only content that the source lists is added, so a plan made before a Forget does not undo it.
func putMember(tx *store.Tx, policyNo int64, m memberChange) (err error) {
	switch {
	case m.resourceID == "":
		_, err = tx.Exec(`DELETE FROM archive_policy_content WHERE content = ? AND batch_no = ?`, m.key, policyNo)
	case m.missingAt.IsZero():
		_, err = tx.Exec(`INSERT OR REPLACE INTO archive_policy_content (batch_no, content, resource_id, dropped) VALUES (?, ?, ?, 0)`,
			policyNo, m.key, m.resourceID)
	default:
		_, err = tx.Exec(`UPDATE archive_policy_content SET missing_at = ?, dropped = ? WHERE content = ? AND batch_no = ?`,
			m.missingAt, m.dropped, m.key, policyNo)
	}
	return err
}

func deleteMembers(tx *store.Tx, policyNo int64) error {
	_, err := tx.Exec(`DELETE FROM archive_policy_content WHERE batch_no = ?`, policyNo)
	return err
}
