package policy

import "signalbox/store"

// ForgetFailures lets policies try some content again at once, because a user has removed the reason for their failures.
func ForgetFailures(tx *store.Tx, key string) error {
	return tx.Do(`DELETE FROM archive_batch_items WHERE content = ? AND state = 'failed' AND batch_no IN (SELECT batch_no FROM archive_policies)`, key)
}
