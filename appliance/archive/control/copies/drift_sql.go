package copies

import "signalbox/store"

// noteSourceAttributes records what a transfer has given a copy. An undo leaves the record, so that no policy repeats what was undone.
func noteSourceAttributes(tx *store.Tx, p place, jobNo int64) error {
	return exec(tx, `UPDATE archive_copies
		SET source_attributes = coalesce((SELECT summary ->> 'source_attributes' FROM archive_previews WHERE job_no = ?), '')
		WHERE daemon_no = ? AND resource_id = ?`, jobNo, p.daemonNo, p.resource)
}

func putSourceAttributes(tx *store.Tx, p place, sum string) error {
	return exec(tx, `INSERT INTO archive_copies (daemon_no, resource_id, source_attributes) VALUES (?, ?, ?)
		ON CONFLICT DO UPDATE SET source_attributes = excluded.source_attributes`, p.daemonNo, p.resource, sum)
}

func selectSourceAttributes(tx store.Reader, p place) (sum string, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT source_attributes FROM archive_copies WHERE daemon_no = ? AND resource_id = ?`,
		p.daemonNo, p.resource).Scan(&sum))
	return sum, err
}
