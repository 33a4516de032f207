package recovery

import "signalbox/store"

const (
	// metaCarriedFrom is the key of the Stamp of the database whose revocations a restore has carried over.
	metaCarriedFrom = "carried_from"
	// metaLoss is the key of the sentence that says how the database has lost changes, until an admin has reviewed access.
	metaLoss = "lost_changes"
)

// CarriedFrom is zero unless a restore has carried over all revocations, and has left nothing to review.
func CarriedFrom(tx store.Reader) (store.Stamp, error) {
	return selectStamp(tx, `SELECT CAST(value AS TEXT) FROM meta WHERE key = '`+metaCarriedFrom+`'`)
}

// selectFormerStamp looks through a restored database that was never started, which has no epoch, at the one that it replaced.
func selectFormerStamp(tx store.Reader) (store.Stamp, error) {
	var unreviewed bool
	if err := tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM former.meta WHERE key = ?)`, metaLoss).Scan(&unreviewed); err != nil {
		return store.Stamp{}, err
	}
	if unreviewed {
		return store.Stamp{}, errUnreviewed
	}
	return selectStamp(tx, `SELECT coalesce(
		(SELECT json_object('database', lower(hex(e.value)), 'starts', CAST(n.value AS INTEGER)) FROM former.meta e, former.meta n
			WHERE e.key = 'epoch' AND n.key = 'rooms_starts'),
		(SELECT CAST(value AS TEXT) FROM former.meta WHERE key = '`+metaCarriedFrom+`'), '{}')`)
}

func selectStamp(tx store.Reader, query string) (s store.Stamp, err error) {
	var text string
	if err := tx.QueryRow(query).Scan(&text); err != nil {
		return s, store.NoRowIsZero(err)
	}
	err = store.FromJSON(text, &s)
	return s, err
}

func putCarriedFrom(d *store.Draft, s store.Stamp) error {
	_, err := d.Exec(`REPLACE INTO meta (key, value) VALUES (?, CAST(json_object('database', ?, 'starts', ?) AS BLOB))`,
		metaCarriedFrom, s.Epoch, s.Count)
	return err
}

// NoteLoss records that the database lacks changes that the server has acknowledged, among which may be revocations.
func NoteLoss(tx *store.Tx, how string) error {
	_, err := tx.Exec(`REPLACE INTO meta (key, value) VALUES (?, ?)`, metaLoss, []byte(how))
	return err
}

// Loss is what NoteLoss has recorded; "" once an admin has reviewed access.
func Loss(tx store.Reader) (how string, err error) {
	err = store.NoRowIsZero(tx.QueryRow(`SELECT CAST(value AS TEXT) FROM meta WHERE key = ?`, metaLoss).Scan(&how))
	return how, err
}

func deleteLoss(tx *store.Tx) error {
	_, err := tx.Exec(`DELETE FROM meta WHERE key = ?`, metaLoss)
	return err
}
