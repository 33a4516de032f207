package copies

import "signalbox/store"

// sqlOnlyBackups is true of a row d of daemons that only policies of `folders add` name.
const sqlOnlyBackups = `((SELECT min(p.rule -> 'backup' IS NOT NULL) FROM archive_policies p, json_tree(p.rule)
	WHERE key IN ('source', 'daemon') AND unhex(atom, '-') = d.id) IS 1)`

// ServesOnlyBackups reports such a daemon. It is listed only if a user asks, since that has it hash every file once more.
func ServesOnlyBackups(tx store.Reader, daemonNo int64) (is bool, err error) {
	return store.Scalar[bool](tx, `SELECT `+sqlOnlyBackups+` FROM daemons d WHERE daemon_no = ?`, daemonNo)
}

// sqlIntoBackup is true of an eviction j that a policy with backups watches. Those record its files, and report their loss.
const sqlIntoBackup = `EXISTS (SELECT 1 FROM archive_given_up w CROSS JOIN archive_policies p USING (batch_no)
	WHERE w.job_no = j.job_no AND p.rule ->> 'refresh' AND p.rule -> 'give_up' IS NOT NULL)`

// selectOrigin is zero unless a transfer has made the copy.
func selectOrigin(tx store.Reader, p place) (origin place, err error) {
	err = tx.QueryRow(`SELECT origin_daemon_no, origin_resource FROM archive_copies WHERE daemon_no = ? AND resource_id = ?`,
		p.daemonNo, p.resource).Scan(&origin.daemonNo, &origin.resource)
	return origin, store.NoRowIsZero(err)
}
