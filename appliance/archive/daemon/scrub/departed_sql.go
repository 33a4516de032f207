package scrub

import (
	"time"

	"signalbox/store"
)

// insertDeparted returns how many of the files of a copy are news.
func insertDeparted(tx *store.Tx, id string, files []file) (added int64, err error) {
	for _, f := range files {
		res, err := tx.Exec(`INSERT OR IGNORE INTO departed_files (sha256, mtime_ns, path, size, inode, left_at)
			VALUES (?1, ?2, ?3, ?4, coalesce((SELECT inode FROM read_files WHERE resource_id = ?5 AND path = ?3), 0), ?6)`,
			f.SHA256, f.Mtime, f.Path, f.Size, id, tx.Now())
		if err != nil {
			return 0, err
		}
		added += res.RowsAffected()
	}
	return added, nil
}

func anyDeparted(tx store.Reader, since time.Time) (some bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM departed_files WHERE left_at >= ?)`, since).Scan(&some)
	return some, err
}

// selectDeparted returns some of the departed files that have a file's digest, or else its size and mtime.
func selectDeparted(tx store.Reader, f *file, limit int) ([]departed, error) {
	scan := func(row *store.Row) (d departed, err error) {
		err = row.Scan(&d.path, &d.sha256, &d.inode)
		return d, err
	}
	list, err := store.All(tx, scan, `SELECT path, sha256, inode FROM departed_files WHERE sha256 = ? LIMIT ?`, f.SHA256, limit)
	if err != nil || len(list) > 0 {
		return list, err
	}
	return store.All(tx, scan, `SELECT path, sha256, inode FROM departed_files WHERE mtime_ns = ? AND size = ? LIMIT ?`, f.Mtime, f.Size, limit)
}

func deleteDeparted(tx *store.Tx, before time.Time) error {
	_, err := tx.Exec(`DELETE FROM departed_files WHERE left_at < ?`, before)
	return err
}
