package backups

import (
	"signalbox/appliance/archive/snapshot/migrate"
	"signalbox/store"
)

// selectFacts reads what only the server knows of the copies in a root.
func selectFacts(tx store.Reader, at place) (facts migrate.Facts, err error) {
	facts.Mirrored, err = store.Column[string](tx, `SELECT substr(path, length(?2) + 2) FROM archive_mirrors
		WHERE daemon_no = ?1 AND substr(path, 1, length(?2) + 1) = ?2 || '/'`, at.daemon.No, at.root)
	return facts, err
}
