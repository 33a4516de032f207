package copies

import (
	"path"

	"signalbox/store"
)

const selectClaim = `SELECT m.daemon_no, m.path, m.source_daemon_no, m.source_dir, d.name, m.disks
	FROM archive_mirrors m CROSS JOIN daemons d ON d.daemon_no = m.source_daemon_no`

func scanClaim(row *store.Row) (c Claim, err error) {
	var dir string
	err = row.Scan(&c.Copy.DaemonNo, &c.Copy.Path, &c.Source.DaemonNo, &dir, &c.SourceDaemon, &c.disks)
	c.Source.Path = path.Join(dir, path.Base(c.Copy.Path))
	return c, err
}

// ClaimsTo reads the claims to one copy, oldest first.
func ClaimsTo(tx store.Reader, at Location) ([]Claim, error) {
	return store.All(tx, scanClaim, selectClaim+` WHERE m.daemon_no = ? AND m.path = ? AND m.source_dir <> '' ORDER BY m.rowid`, at.DaemonNo, at.Path)
}

// LoadClaims reads all of them.
func LoadClaims(tx store.Reader) (Claims, error) {
	all := Claims{To: map[Location][]Claim{}, Mixed: map[Location]string{}}
	// The plus makes SQLite take source_dir from the index. In the rows, it lies behind megabytes of paths.
	list, err := store.All(tx, scanClaim, selectClaim+` WHERE m.source_dir <> '' ORDER BY +m.rowid`)
	if err != nil {
		return all, err
	}
	for _, c := range list {
		all.To[c.Copy] = append(all.To[c.Copy], c)
	}
	return all, store.Each(tx, func(row *store.Row) error {
		var at Location
		var sources string
		err := row.Scan(&at.DaemonNo, &at.Path, &sources)
		all.Mixed[at] = sources
		return err
	}, `SELECT daemon_no, path, sources FROM archive_mixed_copies`)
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

// selectContested reports whether a policy compares another folder with the same copy.
func selectContested(tx store.Reader, w Wish) (contested bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_comparisons WHERE copy_daemon_no = ? AND copy_resource_id = ? AND policy_no <> 0
		AND (daemon_no <> ? OR resource_id <> ?) AND difference -> 'renamed' IS NULL)`,
		w.CopyDaemonNo, w.CopyResourceID, w.DaemonNo, w.ResourceID).Scan(&contested)
	return contested, err
}
