package policy

import "signalbox/store"

// selectMadeByJob reports a listed folder that a transfer has made.
func selectMadeByJob(tx store.Reader, at spot) (made bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM daemon_resources r CROSS JOIN archive_copies c USING (daemon_no, resource_id)
		WHERE r.daemon_no = ? AND r.resource_id = ? AND NOT r.absent AND c.origin_resource <> '')`, at.daemonNo, at.path)
}
