package notify

import (
	"encoding/json"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// storedFacts is the column `facts`.
type storedFacts struct {
	*Subject
	*facts
}

func selectEntries(tx store.Reader) ([]*entry, error) {
	return store.All(tx, func(row *store.Row) (*entry, error) {
		e := new(entry)
		var text string
		err := row.Scan(&e.channelNo, &e.Condition, &e.Key, &e.incident, &e.isOpen, &e.stage, &e.at, &e.messageNo, &e.isLost, &text)
		if err != nil {
			return nil, err
		}
		return e, json.Unmarshal([]byte(text), &storedFacts{&e.Subject, &e.facts})
	}, `SELECT channel_no, condition, key, incident_id, is_open, stage, notified_at, notification_no, is_lost, facts FROM notification_cases`)
}

func putEntry(tx *store.Tx, e *entry) error {
	text, err := json.Marshal(storedFacts{&e.Subject, &e.facts})
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode a case")
	}
	_, err = tx.Exec(`REPLACE INTO notification_cases (channel_no, condition, key, incident_id, is_open, stage, notified_at, notification_no,
		is_lost, facts) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		e.channelNo, e.Condition, e.Key, e.incident, e.isOpen, e.stage, e.at, e.messageNo, e.isLost, string(text))
	return err
}

func deleteEntry(tx *store.Tx, e *entry) error {
	_, err := tx.Exec(`DELETE FROM notification_cases WHERE channel_no = ? AND condition = ? AND key = ?`, e.channelNo, e.Condition, e.Key)
	return err
}

// markLost marks the entries of a channel whose last message is dead, and reports whether there are any.
func markLost(tx *store.Tx, channelNo int64) (bool, error) {
	res, err := tx.Exec(`UPDATE notification_cases AS c SET is_lost = 1 WHERE channel_no = ? AND NOT is_lost
		AND EXISTS (SELECT 1 FROM notifications n WHERE n.notification_no = c.notification_no AND n.state = 'dead')`, channelNo)
	return err == nil && res.RowsAffected() > 0, err
}

// unmarkLost is for a dead message that is sent again by hand.
func unmarkLost(tx *store.Tx, channelNo, messageNo int64) error {
	_, err := tx.Exec(`UPDATE notification_cases SET is_lost = 0 WHERE channel_no = ? AND notification_no = ?`, channelNo, messageNo)
	return err
}

// canSend reports whether a rule and a channel that were in the index a moment ago are still there and enabled.
func canSend(tx store.Reader, ruleNo, channelNo int64) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM notification_rules r, notification_channels c
		WHERE r.rule_no = ? AND c.channel_no = ? AND r.is_enabled AND c.is_enabled)`, ruleNo, channelNo).Scan(&found)
	return found, err
}

func selectRestored(tx store.Reader) (isRestored bool, err error) {
	_, isRestored, err = store.MetaNumber(tx, "restore_unreported")
	return isRestored, err
}

func putRestored(tx *store.Tx) error { return store.SetMetaNumber(tx, "restore_unreported", 1) }

func deleteRestored(tx *store.Tx) error {
	_, err := tx.Exec(`DELETE FROM meta WHERE key = 'restore_unreported'`)
	return err
}
