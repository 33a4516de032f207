package daemon

import (
	"context"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/store"
)

// proven is the key of what this package keeps of a file; others may follow.
const proven = "proven"

// HashCache returns the cache of what reading files has proven. Losing it costs time only, so a value that cannot be read
// counts as not known.
func HashCache(db store.Lane) hashcache.Cache { return hashes{db} }

type hashes struct{ db store.Lane }

var _ hashcache.Cache = hashes{}

const (
	// keepUnused is how long a row that nobody asked for is kept: the file may be gone, and the file system may never use its
	// inode again.
	keepUnused = 180 * 24 * time.Hour
	// usedEvery is how exactly the time of the last use is kept.
	usedEvery = 7 * 24 * time.Hour
)

// cached calls found for each key of which exactly that state of the file is known, with the time of its last use.
func cached(tx store.Reader, keys []hashcache.Key, found func(i int, v hashcache.Value, used time.Time)) error {
	files := make([]byte, 0, 16*len(keys))
	for _, k := range keys {
		files = append(append(files, wide(k.Device)...), wide(k.Inode)...)
	}
	return store.Each(tx, func(row *store.Row) error {
		var i int
		var state hashcache.Key
		var text []byte
		var used time.Time
		if err := row.Scan(&i, &state.Size, &state.MtimeNS, &state.CtimeNS, &text, &used); err != nil {
			return err
		}
		state.Device, state.Inode = keys[i].Device, keys[i].Inode
		if v, bad := hashcache.Parse(text); bad == nil && state == keys[i] {
			found(i, v, used)
		}
		return nil
	}, `WITH RECURSIVE asked (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM asked WHERE i + 1 < ?2)
		SELECT i, size, mtime_ns, ctime_ns, value, used_at FROM asked CROSS JOIN hash_cache
			ON device = substr(?1, 16 * i + 1, 8) AND inode = substr(?1, 16 * i + 9, 8) AND key = ?3`, files, len(keys), proven)
}

// Get implements hashcache.Cache.
func (h hashes) Get(ctx context.Context, keys []hashcache.Key, found func(int, hashcache.Value)) error {
	values := make([]hashcache.Value, len(keys))
	known := make([]bool, len(keys))
	var stale []hashcache.Key
	err := h.db.View(ctx, func(tx store.Reader) error {
		stale = stale[:0]
		return cached(tx, keys, func(i int, v hashcache.Value, used time.Time) {
			values[i], known[i] = v, true
			if tx.Now().Sub(used) >= usedEvery {
				stale = append(stale, keys[i])
			}
		})
	})
	if err != nil {
		return err
	}
	_ = h.use(ctx, stale) // a use that is not noted costs, at worst, reading the file once more
	for i, v := range values {
		if known[i] {
			found(i, v)
		}
	}
	return nil
}

// use notes that the rows are used.
func (h hashes) use(ctx context.Context, keys []hashcache.Key) error {
	if len(keys) == 0 {
		return nil
	}
	return h.db.Update(ctx, "daemon.hash_cache_used", func(tx *store.Tx) error {
		for _, k := range keys {
			if err := tx.Do(`UPDATE hash_cache SET used_at = ? WHERE device = ? AND inode = ? AND key = ?`, tx.Now(), wide(k.Device),
				wide(k.Inode), proven); err != nil {
				return err
			}
		}
		return nil
	})
}

// expireHashes deletes rows that were not used since the time, at most limit, and returns how many.
func expireHashes(tx *store.Tx, before time.Time, limit int) (int64, error) {
	res, err := tx.Exec(`DELETE FROM hash_cache WHERE rowid IN (SELECT rowid FROM hash_cache WHERE used_at < ? ORDER BY used_at LIMIT ?)`,
		before, int64(limit))
	return res.RowsAffected(), err
}

// Put implements hashcache.Cache.
func (h hashes) Put(ctx context.Context, entries []hashcache.Entry) error {
	return h.db.Update(ctx, "daemon.hash_cache", func(tx *store.Tx) error {
		keys := make([]hashcache.Key, len(entries))
		for i, e := range entries {
			keys[i] = e.Key
		}
		values := make(map[hashcache.Key]hashcache.Value, len(entries))
		if err := cached(tx, keys, func(i int, v hashcache.Value, _ time.Time) { values[keys[i]] = v }); err != nil {
			return err
		}
		for _, e := range entries {
			values[e.Key] = values[e.Key].Merge(e.Value)
			err := tx.Do(`INSERT INTO hash_cache(device, inode, size, mtime_ns, ctime_ns, key, value, used_at) VALUES(?, ?, ?, ?, ?, ?, ?, ?)
				ON CONFLICT (device, inode, key) DO UPDATE SET size = excluded.size, mtime_ns = excluded.mtime_ns, ctime_ns = excluded.ctime_ns,
					value = excluded.value, used_at = excluded.used_at`,
				wide(e.Key.Device), wide(e.Key.Inode), e.Key.Size, e.Key.MtimeNS, e.Key.CtimeNS, proven, values[e.Key].Bytes(), tx.Now())
			if err != nil {
				return err
			}
		}
		return nil
	})
}
