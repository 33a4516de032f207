package scrub

import (
	"time"

	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/store"
)

// selectReading reads a reading without its files; its version is 0 if there is none.
func selectReading(tx store.Reader, id string) (*reading, error) {
	r := &reading{id: id}
	var text string
	ok, err := store.Found(tx.QueryRow(`SELECT version, state, due, missing_at FROM readings WHERE resource_id = ?`, id).
		Scan(&r.version, &text, &r.due, &r.missingAt))
	if !ok {
		return r, err
	}
	return r, store.FromJSON(text, &r.readingState)
}

func scanReadFile(row *store.Row) (f readFile, err error) {
	err = row.Scan(&f.path, &f.disk, &f.Size, &f.Mtime, &f.Inode, &f.Ctime)
	return f, err
}

func selectReadFilesByCtime(tx store.Reader, root string, ctimes []int64) ([]readFile, error) {
	return store.All(tx, scanReadFile, `SELECT path, disk, size, mtime_ns, inode, ctime_ns FROM read_files CROSS JOIN readings USING (resource_id)
		WHERE ctime_ns IN (SELECT value FROM json_each(?)) AND state ->> 'root' = ?`, store.JSON(ctimes), root)
}

// selectReadFiles reads a reading with its files.
func selectReadFiles(tx store.Reader, id string) (*reading, error) {
	r, err := selectReading(tx, id)
	if err == nil {
		r.stored, err = store.All(tx, scanReadFile, `SELECT path, disk, size, mtime_ns, inode, ctime_ns FROM read_files
			WHERE resource_id = ? ORDER BY path`, id)
		r.files = r.stored
	}
	return r, err
}

// selectExpected returns the copies that a listing should have, with the versions of their readings. One that was
// missing is back if a scrub was queued for it.
func selectExpected(tx store.Reader, only []string) (map[string]int64, error) {
	all := map[string]int64{}
	add := func(row *store.Row) error {
		var id string
		var version int64
		err := row.Scan(&id, &version)
		all[id] = version
		return err
	}
	const expected = `SELECT * FROM (SELECT resource_id, version FROM readings WHERE missing_at IS NULL OR state ->> 'queued' IS NOT NULL
		UNION ALL SELECT resource_id, 0 FROM copies WHERE resource_id NOT IN (SELECT resource_id FROM readings))`
	if len(only) == 0 {
		return all, store.Each(tx, add, expected)
	}
	for _, id := range only {
		if err := store.Each(tx, add, expected+` WHERE resource_id = ?`, id); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func selectDueReadings(tx store.Reader, limit int) ([]string, error) {
	return store.Column[string](tx, `SELECT resource_id FROM readings WHERE due = 1 LIMIT ?`, limit)
}

func putReading(tx *store.Tx, r *reading) error {
	return tx.Do(`INSERT INTO readings (resource_id, version, state, due, missing_at) VALUES (?1, 1, ?2, ?3, ?4)
		ON CONFLICT DO UPDATE SET version = version + 1, state = ?2, due = ?3, missing_at = ?4`, r.id, store.JSON(r.readingState), r.due, r.missingAt)
}

// putReadFiles writes only the files that differ from those that were loaded, so that it undoes no Relinked.
func putReadFiles(tx *store.Tx, r *reading) error {
	left := statsByPath(r.stored)
	for _, f := range r.files {
		was := left[f.path]
		if delete(left, f.path); was == f {
			continue
		}
		if err := tx.Do(`INSERT OR REPLACE INTO read_files (resource_id, path, disk, size, mtime_ns, inode, ctime_ns) VALUES (?, ?, ?, ?, ?, ?, ?)`,
			r.id, f.path, f.disk, f.Size, f.Mtime, f.Inode, f.Ctime); err != nil {
			return err
		}
	}
	for path := range left {
		if err := tx.Do(`DELETE FROM read_files WHERE resource_id = ? AND path = ?`, r.id, path); err != nil {
			return err
		}
	}
	return nil
}

func deleteMissing(tx *store.Tx, before time.Time) error {
	return tx.Do(`DELETE FROM readings WHERE missing_at < ?`, before)
}

// moveCtime gives a new ctime to the files that were read in exactly that state.
func moveCtime(tx *store.Tx, k hashcache.Key, ctime int64) error {
	return tx.Do(`UPDATE read_files SET ctime_ns = ? WHERE inode = ? AND size = ? AND mtime_ns = ? AND ctime_ns = ?`,
		ctime, int64(k.Inode), k.Size, k.MtimeNS, k.CtimeNS)
}

// setCtime gives the key's ctime to the files that were read with its inode, size and mtime.
func setCtime(tx *store.Tx, k hashcache.Key) error {
	return tx.Do(`UPDATE read_files SET ctime_ns = ? WHERE inode = ? AND size = ? AND mtime_ns = ?`, k.CtimeNS, int64(k.Inode), k.Size, k.MtimeNS)
}
