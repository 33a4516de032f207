package copies

import (
	"path"

	"signalbox/store"
)

const selectClaim = `SELECT m.daemon_no, m.path, m.source_daemon_no, m.source_dir, d.name
	FROM archive_mirrors m CROSS JOIN daemons d ON d.daemon_no = m.source_daemon_no`

func scanClaim(row *store.Row) (c Claim, err error) {
	var dir string
	err = row.Scan(&c.Copy.DaemonNo, &c.Copy.Path, &c.Source.DaemonNo, &dir, &c.SourceDaemon)
	c.Source.Path = path.Join(dir, path.Base(c.Copy.Path))
	return c, err
}

// ClaimsTo reads the claims to one copy, oldest first.
func ClaimsTo(tx store.Reader, at Location) ([]Claim, error) {
	return store.All(tx, scanClaim, selectClaim+` WHERE m.daemon_no = ? AND m.path = ? AND m.source_dir <> '' ORDER BY m.rowid`, at.DaemonNo, at.Path)
}

// DeleteClaim forgets what a copy has from a source.
func DeleteClaim(tx *store.Tx, c Claim) error {
	return exec(tx, `DELETE FROM archive_mirrors WHERE daemon_no = ? AND path = ? AND source_daemon_no = ? AND source_dir = ?`,
		c.Copy.DaemonNo, c.Copy.Path, c.Source.DaemonNo, path.Dir(c.Source.Path))
}

// MarkMixed adds a copy to Claims.Mixed.
func MarkMixed(tx *store.Tx, at Location, sources string) error {
	return exec(tx, `INSERT OR REPLACE INTO archive_mixed_copies (daemon_no, path, sources) VALUES (?, ?, ?)`, at.DaemonNo, at.Path, sources)
}
