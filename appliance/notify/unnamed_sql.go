package notify

import (
	"encoding/json"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

func insertUnnamed(tx *store.Tx, eventNo int64, o *Occurrence, due time.Time) error {
	o.Title, o.Detail = cut(o.Title, maxTitle), cut(o.Detail, maxDetail)
	text, err := json.Marshal(o)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode an occurrence")
	}
	_, err = tx.Exec(`INSERT INTO notification_unnamed (event_no, due_at, occurrence) VALUES (?, ?, ?) ON CONFLICT DO NOTHING`,
		eventNo, due, string(text))
	return err
}

func deleteUnnamed(tx *store.Tx, eventNo int64) (found bool, err error) {
	res, err := tx.Exec(`DELETE FROM notification_unnamed WHERE event_no = ?`, eventNo)
	return res.RowsAffected() == 1, err
}

const sqlDueUnnamed = `FROM notification_unnamed WHERE due_at <= ? ORDER BY due_at, event_no LIMIT ?`

func takeDueUnnamed(tx *store.Tx, limit int) ([]Occurrence, error) {
	due, err := store.All(tx, func(row *store.Row) (o Occurrence, err error) {
		var text string
		if err := row.Scan(&text); err != nil {
			return o, err
		}
		err = json.Unmarshal([]byte(text), &o)
		return o, err
	}, `SELECT occurrence `+sqlDueUnnamed, tx.Now(), limit)
	if err != nil || len(due) == 0 {
		return nil, err
	}
	_, err = tx.Exec(`DELETE FROM notification_unnamed WHERE event_no IN (SELECT event_no `+sqlDueUnnamed+`)`, tx.Now(), limit)
	return due, err
}
