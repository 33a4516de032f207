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
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM departed_files WHERE left_at >= ?)`, since)
}

// selectDeparted returns the digest of the departed file that a listed one is; "" if there is none. It has the same bytes, or else
// the same inode, size and mtime. Inodes are reused and unpacked files share a whole second, so that mtime must be finer.
func selectDeparted(tx store.Reader, f *file, inode uint64) (digest string, err error) {
	return store.Scalar[string](tx, `SELECT coalesce((SELECT sha256 FROM departed_files WHERE sha256 = ?1),
		iif(?2 % 1000000000, (SELECT sha256 FROM departed_files WHERE mtime_ns = ?2 AND size = ?3 AND inode = ?4 ORDER BY left_at DESC), NULL), '')`,
		f.SHA256, f.Mtime, f.Size, int64(inode))
}

func deleteDeparted(tx *store.Tx, before time.Time) error {
	return tx.Do(`DELETE FROM departed_files WHERE left_at < ?`, before)
}
