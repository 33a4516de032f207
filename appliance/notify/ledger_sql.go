package notify

import (
	"encoding/json"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// storedFacts is the column `facts`.
type storedFacts struct {
	*Subject
	*facts
}

// selectEntries gives the words of its row to an entry from before the ledger, which has none.
func selectEntries(tx store.Reader) ([]*entry, error) {
	return store.All(tx, func(row *store.Row) (*entry, error) {
		e := new(entry)
		err := row.Scan(&e.channelNo, &e.Condition, &e.Key, &e.incident, &e.isOpen, &e.stage, &e.at, &e.messageNo, &e.isLost,
			store.JSON(&storedFacts{&e.Subject, &e.facts}))
		e.row = condition.Named(e.Condition)
		e.isOpen = e.isOpen && e.row != nil
		if e.row != nil && e.Title == "" {
			e.Title, e.Audience = e.row.TitleOf(e.ID), audienceOf(e.row, &e.Subject)
		}
		return e, err
	}, `SELECT channel_no, condition, key, incident_id, is_open, stage, notified_at, notification_no, is_lost, facts FROM notification_cases`)
}

func putEntry(tx *store.Tx, e *entry) error {
	text, err := json.Marshal(storedFacts{&e.Subject, &e.facts})
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode a case")
	}
	return tx.Do(`REPLACE INTO notification_cases (channel_no, condition, key, incident_id, is_open, stage, notified_at, notification_no,
		is_lost, facts) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		e.channelNo, e.Condition, e.Key, e.incident, e.isOpen, e.stage, e.at, e.messageNo, e.isLost, string(text))
}

// deleteEntry keeps one whose last word has yet to arrive, so that the channel gets it when it works again.
func deleteEntry(tx *store.Tx, e *entry) (deleted bool, err error) {
	res, err := tx.Exec(`DELETE FROM notification_cases AS c WHERE channel_no = ? AND condition = ? AND key = ? AND (is_lost
		OR NOT EXISTS (SELECT 1 FROM notifications n WHERE n.notification_no = c.notification_no AND n.state <> 'delivered'))`,
		e.channelNo, e.Condition, e.Key)
	return res.RowsAffected() == 1, err
}

// markLost marks the entries of a channel whose last message is dead, and reports whether there are any.
func markLost(tx *store.Tx, channelNo int64) (bool, error) {
	res, err := tx.Exec(`UPDATE notification_cases AS c SET is_lost = 1 WHERE channel_no = ? AND NOT is_lost
		AND EXISTS (SELECT 1 FROM notifications n WHERE n.notification_no = c.notification_no AND n.state = 'dead')`, channelNo)
	return err == nil && res.RowsAffected() > 0, err
}

// unmarkLost is for a dead message that is sent again by hand.
func unmarkLost(tx *store.Tx, channelNo, messageNo int64) error {
	return tx.Do(`UPDATE notification_cases SET is_lost = 0 WHERE channel_no = ? AND notification_no = ?`, channelNo, messageNo)
}

// canSend reports whether a rule and a channel that were in the index a moment ago are still there and enabled.
func canSend(tx store.Reader, ruleNo, channelNo int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM notification_rules r, notification_channels c
		WHERE r.rule_no = ? AND c.channel_no = ? AND r.is_enabled AND c.is_enabled)`, ruleNo, channelNo)
}

func selectListeners(tx store.Reader) ([]listener, error) {
	return store.All(tx, func(row *store.Row) (l listener, err error) {
		err = row.Scan(&l.channelNo, &l.rule.ProjectNo, &l.rule.Trigger, &l.rule.Pattern)
		return l, err
	}, `SELECT channel_no, r.project_no, r.trigger, coalesce(r.pattern, '') FROM notification_rules r
		CROSS JOIN notification_rule_channels USING (rule_no) CROSS JOIN notification_channels c USING (channel_no)
		WHERE r.is_enabled AND c.is_enabled AND (SELECT is_active FROM projects p WHERE p.project_no = r.project_no)`)
}

// countEvent adds occurrences to those that wait for a channel, and keeps the words of the newest. An archived project has none.
func countEvent(tx *store.Tx, key eventKey, e *storedEvent) (isNew bool, err error) {
	text, err := json.Marshal(&e.Event)
	if err != nil {
		return false, fault.Wrap(fault.Internal, err, "encode an event")
	}
	err = tx.QueryRow(`INSERT INTO notification_events (channel_no, condition, key, count, first_at, last_at, recorded_at, event)
		SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8 WHERE NOT EXISTS (SELECT 1 FROM projects WHERE project_no = ?9 AND NOT is_active) ON CONFLICT DO UPDATE
		SET count = count + ?4, first_at = min(first_at, ?5), last_at = max(last_at, ?6), event = ?8 RETURNING count = ?4`,
		key.channelNo, key.Condition, key.Key, e.count, e.Since, e.LastAt, tx.Now(), string(text), e.ProjectNo).Scan(&isNew)
	return isNew, store.NoRowIsZero(err)
}

// selectEvents returns them by channel, the newest first.
func selectEvents(tx store.Reader) (map[int64][]*Case, error) {
	events := map[int64][]*Case{}
	return events, store.Each(tx, func(row *store.Row) error {
		var channelNo int64
		var e storedEvent
		var recordedAt time.Time
		err := row.Scan(&channelNo, &e.Condition, &e.Key, &e.count, store.JSON(&e.Event), &e.Since, &e.LastAt, &recordedAt)
		if e.Row = condition.Named(e.Condition); e.Row != nil {
			events[channelNo] = append(events[channelNo], e.asCase(recordedAt))
		}
		return err
	}, `SELECT channel_no, condition, key, count, event, first_at, last_at, recorded_at FROM notification_events ORDER BY last_at DESC, rowid DESC`)
}

// takeEvent removes the occurrences that were read. Those that have come since then stay. It reports false if they were withdrawn.
func takeEvent(tx *store.Tx, channelNo int64, c *Case) (found bool, err error) {
	const where = ` WHERE channel_no = ?1 AND condition = ?2 AND key = ?3 AND count `
	res, err := tx.Exec(`DELETE FROM notification_events`+where+`<= ?4`, channelNo, c.Condition, c.Key, c.Count)
	if err == nil && res.RowsAffected() == 0 {
		res, err = tx.Exec(`UPDATE notification_events SET count = count - ?4, first_at = ?5, recorded_at = ?6`+where+`> ?4`,
			channelNo, c.Condition, c.Key, c.Count, c.LastAt, tx.Now())
	}
	return res.RowsAffected() == 1, err
}

func deleteEvents(tx *store.Tx, id CaseID) (channels []int64, err error) {
	return store.Column[int64](tx, `DELETE FROM notification_events WHERE condition = ? AND key = ? RETURNING channel_no`, id.Condition, id.Key)
}
