package policy

import (
	"time"

	"signalbox/store"
)

func selectMembers(tx store.Reader, key string) (map[heldKey]member, error) {
	all := map[heldKey]member{}
	only, args := ofContent("content", key)
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			k heldKey
			m member
		)
		err := row.Scan(&k.policyNo, &k.content, &m.resourceID, &m.missingAt, &m.dropped, &m.fate, &m.behindAt)
		all[k] = m
		return err
	}, `SELECT batch_no, content, resource_id, missing_at, dropped, fate, behind_at FROM archive_policy_content WHERE true`+only, args...)
}

// putMember stores a change. Only content that the source lists is added, or its heir, so a plan made before a Forget does not undo it.
func putMember(tx *store.Tx, policyNo int64, m memberChange) error {
	switch {
	case m.resourceID == "":
		return tx.Do(`DELETE FROM archive_policy_content WHERE content = ? AND batch_no = ?`, m.key, policyNo)
	case m.missingAt.IsZero(), m.inherited:
		return tx.Do(`INSERT OR REPLACE INTO archive_policy_content (batch_no, content, resource_id, missing_at, dropped, fate, behind_at)
			VALUES (?, ?, ?, ?, ?, ?, ?)`,
			policyNo, m.key, m.resourceID, m.missingAt, m.dropped, string(m.fate), m.behindAt)
	}
	return tx.Do(`UPDATE archive_policy_content SET missing_at = ?1, dropped = ?2, fate = ?3
		WHERE content = ?4 AND batch_no = ?5`,
		m.missingAt, m.dropped, string(m.fate), m.key, policyNo)
}

func deleteMembers(tx *store.Tx, policyNo int64) error {
	return tx.Do(`DELETE FROM archive_policy_content WHERE batch_no = ?`, policyNo)
}

// selectBacklog counts the members that have waited for a copy since before a time. busy: a job of the policy has completed since.
func selectBacklog(tx store.Reader, policyNo int64, before time.Time) (n int, since time.Time, busy bool, err error) {
	err = tx.QueryRow(`SELECT count(*), min(behind_at), count(*) > 1 AND EXISTS (SELECT 1 FROM archive_batch_items WHERE batch_no = ?1 AND state = 'done' AND ended_at > ?2)
		FROM archive_policy_content WHERE batch_no = ?1 AND behind_at < ?2 AND missing_at IS NULL`, policyNo, before).Scan(&n, &since, &busy)
	return n, since, busy, err
}

// selectBusyBacklog counts the folders of the source that have had files too busy to copy since before a time.
func selectBusyBacklog(tx store.Reader, policyNo int64, before time.Time) (n int, since time.Time, err error) {
	var seconds int64
	err = tx.QueryRow(`SELECT count(DISTINCT resource_id), coalesce(min(unixepoch(difference ->> 'busy_since')), 0) FROM archive_comparisons
		WHERE policy_no = ?1 AND difference -> 'busy' IS NOT NULL AND unixepoch(difference ->> 'busy_since') < ?2
		AND content IN (SELECT content FROM archive_policy_content WHERE batch_no = ?1 AND missing_at IS NULL)`,
		policyNo, before.Unix()).Scan(&n, &seconds)
	return n, time.Unix(seconds, 0), err
}
