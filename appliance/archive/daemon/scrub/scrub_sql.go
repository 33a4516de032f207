package scrub

import (
	"math"
	"slices"
	"time"

	"signalbox/store"
)

// selectRecord reads a record without its files; an empty one if there is none.
func selectRecord(tx store.Reader, id string) (c *record, err error) {
	c = &record{id: id}
	var wanted int
	c.exists, err = store.Found(tx.QueryRow(`SELECT version, wanted, state FROM copies WHERE resource_id = ?`, id).Scan(&c.version, &wanted, &c.text))
	if !c.exists {
		return c, err
	}
	c.wanted = urgency(wanted)
	return c, store.FromJSON(c.text, &c.state)
}

func selectWithFiles(tx store.Reader, id string) (*record, error) {
	c, err := selectRecord(tx, id)
	if err != nil {
		return nil, err
	}
	return c, store.Each(tx, func(row *store.Row) error {
		var text string
		var part []file
		if err := row.Scan(&text); err != nil {
			return err
		}
		err := store.FromJSON(text, &part)
		c.files = append(c.files, part...)
		return err
	}, `SELECT files FROM copy_files WHERE resource_id = ? ORDER BY first_path`, id)
}

// partFiles is how many files of a folder one row holds. A torrent has one row, in its own order.
const partFiles = 1000

func putFiles(tx *store.Tx, c *record) error {
	if err := tx.Do(`DELETE FROM copy_files WHERE resource_id = ?`, c.id); err != nil {
		return err
	}
	size := len(c.files) + 1
	if c.plain() {
		size = partFiles
		slices.SortFunc(c.files, byPath)
	}
	for i, part := range slices.Collect(slices.Chunk(c.files, size)) {
		err := tx.Do(`INSERT INTO copy_files (resource_id, first_path, files) VALUES (?, iif(?, '', ?), ?)`,
			c.id, i == 0, part[0].Path, store.JSON(part))
		if err != nil {
			return err
		}
	}
	return nil
}

// selectSuspects returns the other copies that have findings or are being scrubbed.
func selectSuspects(tx store.Reader, except string) ([]string, error) {
	return store.Column[string](tx, `SELECT resource_id FROM copies
		WHERE resource_id <> ? AND (state -> 'findings' IS NOT NULL OR state -> 'place' IS NOT NULL)`, except)
}

func selectIDs(tx store.Reader) ([]string, error) {
	return store.Column[string](tx, `SELECT resource_id FROM copies`)
}

// selectDue returns the copies of one urgency that may be read now, the longest unread first.
func selectDue(tx store.Reader, how urgency, now time.Time, age time.Duration, limit int) ([]string, error) {
	before := int64(math.MaxInt64)
	if how == byAge {
		before = now.Add(-age).UnixMicro()
	}
	return store.Column[string](tx, `SELECT resource_id FROM copies WHERE wanted = ? AND aged_from <= ? AND retry_at <= ? ORDER BY aged_from LIMIT ?`,
		int(how), before, now, limit)
}

// want asks for a scrub, also of a resource without a record.
func want(tx *store.Tx, id string, how urgency) error {
	return tx.Do(`INSERT INTO copies (resource_id, wanted, aged_from) VALUES (?1, ?2, ?3)
		ON CONFLICT DO UPDATE SET wanted = max(wanted, ?2), retry_at = 0`, id, int(how), tx.Now())
}

// putCommitted stores a record in place of the one before. Its age begins anew if the job has read all of it.
func putCommitted(tx *store.Tx, c *record, read bool) error {
	err := tx.Do(`INSERT INTO copies (resource_id, state, aged_from) VALUES (?1, ?2, ?3)
		ON CONFLICT DO UPDATE SET version = version + 1, state = ?2, retry_at = 0, aged_from = iif(?4, ?3, aged_from),
			wanted = iif(?4 AND wanted < ?5, 0, wanted)`, c.id, store.JSON(c.state), tx.Now(), read, int(atOnce))
	if err != nil {
		return err
	}
	return putFiles(tx, c)
}

// updateRecord stores how far a scrub is, and fails with errReplaced if a commit has replaced the record. One that has begun stays wanted.
func updateRecord(tx *store.Tx, c *record, how outcome) error {
	var retryAt int64
	if how == troubled {
		retryAt = tx.Now().Add(lookEvery).UnixMicro()
	}
	res, err := tx.Exec(`UPDATE copies SET state = ?1, retry_at = ?2, wanted = iif(?3, 0, max(wanted, ?4)), aged_from = iif(?3, ?5, aged_from)
		WHERE resource_id = ?6 AND version = ?7`, store.JSON(c.state), retryAt, how == ended, int(inHours), tx.Now(), c.id, c.version)
	if err == nil && res.RowsAffected() == 0 {
		return errReplaced
	}
	return err
}

func deleteGone(tx *store.Tx, id string) error {
	return tx.Do(`DELETE FROM copies WHERE resource_id = ? AND wanted = 0 AND state ->> 'gone'`, id)
}

// placed is a folder with its path below its root.
type placed struct{ id, place string }

// selectFolders returns those of a root that have a record, unless a user waits for their scrub.
func selectFolders(tx store.Reader, rootID string) ([]placed, error) {
	return store.All(tx, func(row *store.Row) (f placed, err error) {
		err = row.Scan(&f.id, &f.place)
		return f, err
	}, `SELECT resource_id, coalesce((state ->> 'dir') || '/', '') || coalesce(state ->> 'name', '') FROM copies
		WHERE resource_id GLOB 'tree:*' AND state ->> 'root' = ? AND wanted < ?`, rootID, int(atOnce))
}

// forget leaves of a record what reports it as gone.
func forget(tx *store.Tx, id string) error {
	for _, statement := range []string{
		`UPDATE copies SET version = version + 1, wanted = 0, state = '{"gone":true}' WHERE resource_id = ?`,
		`DELETE FROM copy_files WHERE resource_id = ?`,
		`DELETE FROM readings WHERE resource_id = ?`,
	} {
		if err := tx.Do(statement, id); err != nil {
			return err
		}
	}
	return nil
}
