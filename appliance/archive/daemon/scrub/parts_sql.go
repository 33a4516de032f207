package scrub

import (
	"signalbox/store"
)

// checkVersion fails with errReplaced if the record has another one.
func checkVersion(tx store.Reader, id string, version int64) error {
	var now int64
	if err := tx.QueryRow(`SELECT coalesce((SELECT version FROM copies WHERE resource_id = ?), 0)`, id).Scan(&now); err != nil {
		return err
	}
	if now != version {
		return errReplaced
	}
	return nil
}

// selectLaterParts returns where the parts after the first one begin.
func selectLaterParts(tx store.Reader, id string) ([]string, error) {
	return store.Column[string](tx, `SELECT first_path FROM copy_files WHERE resource_id = ? AND first_path > '' ORDER BY first_path`, id)
}

func selectPart(tx store.Reader, id, from string) (files []file, err error) {
	var text string
	row := tx.QueryRow(`SELECT files FROM copy_files WHERE resource_id = ? AND first_path = ?`, id, from)
	if ok, err := store.Found(row.Scan(&text)); !ok {
		return nil, err
	}
	err = store.FromJSON(text, &files)
	return files, err
}

// putFiles stores the changes to the parts of a record.
func putFiles(tx *store.Tx, c *record) error {
	p := &c.pending
	if p.replaceAll {
		if _, err := tx.Exec(`DELETE FROM copy_files WHERE resource_id = ?`, c.id); err != nil {
			return err
		}
	}
	for _, from := range p.emptied {
		if _, err := tx.Exec(`DELETE FROM copy_files WHERE resource_id = ? AND first_path = ?`, c.id, from); err != nil {
			return err
		}
	}
	for _, part := range p.parts {
		if _, err := tx.Exec(`INSERT OR REPLACE INTO copy_files (resource_id, first_path, files) VALUES (?, ?, ?)`, c.id, part.from, part.files); err != nil {
			return err
		}
	}
	return nil
}
