package scrub

import (
	"encoding/json"
	"math"
	"time"

	"signalbox/store"
)

// selectRecord reads a record; nil if there is none.
func selectRecord(tx store.Reader, id string) (*record, error) {
	c := &record{id: id}
	var text string
	var wanted int
	ok, err := store.Found(tx.QueryRow(`SELECT version, wanted, state FROM copies WHERE resource_id = ?`, id).Scan(&c.version, &wanted, &text))
	if !ok {
		return nil, err
	}
	c.wanted = urgency(wanted)
	return c, store.FromJSON(text, &c.state)
}

// selectOrEmpty reads a record; an empty one if there is none.
func selectOrEmpty(tx store.Reader, id string) (*record, error) {
	c, err := selectRecord(tx, id)
	if c == nil || err != nil {
		return &record{id: id}, err
	}
	return c, nil
}

// selectRevision includes the state, which a scrub writes without raising the version.
func selectRevision(tx store.Reader, id string) (revision string, err error) {
	err = tx.QueryRow(`SELECT coalesce((SELECT version || state FROM copies WHERE resource_id = ?), 'none')`, id).Scan(&revision)
	return revision, err
}

// selectSuspects reads the other records that have findings or are being scrubbed.
func selectSuspects(tx store.Reader, except string) ([]*record, error) {
	ids, err := store.Column[string](tx, `SELECT resource_id FROM copies
		WHERE resource_id <> ? AND (state -> 'findings' IS NOT NULL OR state -> 'place' IS NOT NULL)`, except)
	list := make([]*record, len(ids))
	for i := 0; i < len(ids) && err == nil; i++ {
		list[i], err = selectRecord(tx, ids[i])
	}
	return list, err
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
	_, err := tx.Exec(`INSERT INTO copies (resource_id, wanted, aged_from) VALUES (?1, ?2, ?3)
		ON CONFLICT DO UPDATE SET wanted = max(wanted, ?2), retry_at = 0`, id, int(how), tx.Now())
	return err
}

// putCommitted stores a record in place of the one before. Its age begins anew if the job has read all of it.
func putCommitted(tx *store.Tx, c *record, read bool) error {
	text, err := json.Marshal(c.state)
	if err != nil {
		return err
	}
	_, err = tx.Exec(`INSERT INTO copies (resource_id, state, aged_from) VALUES (?1, ?2, ?3)
		ON CONFLICT DO UPDATE SET version = version + 1, state = ?2, retry_at = 0, aged_from = iif(?4, ?3, aged_from),
			wanted = iif(?4 AND wanted < ?5, 0, wanted)`, c.id, string(text), tx.Now(), read, int(atOnce))
	if err != nil {
		return err
	}
	return putFiles(tx, c)
}

// updateRecord stores how far a scrub is, unless a commit has replaced the record. One that has begun stays wanted.
func updateRecord(tx *store.Tx, c *record, how outcome) (bool, error) {
	text, err := json.Marshal(c.state)
	if err != nil {
		return false, err
	}
	var retryAt int64
	if how == troubled {
		retryAt = tx.Now().Add(lookEvery).UnixMicro()
	}
	res, err := tx.Exec(`UPDATE copies SET state = ?1, retry_at = ?2, wanted = iif(?3, 0, max(wanted, ?4)), aged_from = iif(?3, ?5, aged_from)
		WHERE resource_id = ?6 AND version = ?7`, string(text), retryAt, how == ended, int(inHours), tx.Now(), c.id, c.version)
	return err == nil && res.RowsAffected() == 1, err
}

func deleteGone(tx *store.Tx, id string) error {
	_, err := tx.Exec(`DELETE FROM copies WHERE resource_id = ? AND wanted = 0 AND state ->> 'gone'`, id)
	return err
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
		if _, err := tx.Exec(statement, id); err != nil {
			return err
		}
	}
	return nil
}
