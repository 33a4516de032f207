package notify

import (
	"time"

	"signalbox/store"
)

// A channel sends by next_attempt_at, and then by number. So the messages about one case stay in order as long as none of them is due
// before an earlier one.

func (id CaseID) String() string { return id.Condition + " " + id.Key }

// sqlLater joins each subject `s` of a message to the later messages `later` about it.
const sqlLater = ` notification_subjects s CROSS JOIN notification_subjects l
	ON l.channel_no = s.channel_no AND l.subject = s.subject AND l.notification_no > s.notification_no
	CROSS JOIN notifications later ON later.notification_no = l.notification_no `

// queueBehindEarlier records what a new message is about, and makes it wait for the earlier ones about the same. One that only some
// recipients lack holds nothing back, or the others would wait for those.
func queueBehindEarlier(tx *store.Tx, channelNo, messageNo int64, cases []CaseID) error {
	for _, id := range cases {
		_, err := tx.Exec(`INSERT OR IGNORE INTO notification_subjects (channel_no, subject, notification_no) VALUES (?, ?, ?)`,
			channelNo, id.String(), messageNo)
		if err != nil {
			return err
		}
	}
	_, err := tx.Exec(`UPDATE notifications SET next_attempt_at = max(next_attempt_at, coalesce((SELECT max(earlier.next_attempt_at)
		FROM notification_subjects s CROSS JOIN notification_subjects e ON e.channel_no = s.channel_no AND e.subject = s.subject
		CROSS JOIN notifications earlier ON earlier.notification_no = e.notification_no
		WHERE s.notification_no = ?1 AND earlier.state = 'pending' AND earlier.reached = ''), 0))
		WHERE notification_no = ?1 AND state = 'pending'`, messageNo)
	return err
}

// adoptAlerts makes the waiting messages that rules for the case's own trigger have sent to the channel precede its all-clear.
func adoptAlerts(tx *store.Tx, channelNo int64, id CaseID, trigger string) error {
	_, err := tx.Exec(`INSERT OR IGNORE INTO notification_subjects (channel_no, subject, notification_no)
		SELECT channel_no, ?2, notification_no FROM notifications INDEXED BY notifications_due
		WHERE channel_no = ?1 AND state = 'pending' AND trigger = ?3 AND body ->> '$.data.incident_id' IS NULL`, channelNo, id.String(), trigger)
	return err
}

// holdBackLater keeps the later messages about the same cases behind one whose next attempt is at the time.
func holdBackLater(tx *store.Tx, messageNo int64, until time.Time) error {
	_, err := tx.Exec(`WITH RECURSIVE behind (no) AS (SELECT ?1 UNION SELECT later.notification_no FROM behind CROSS JOIN`+sqlLater+`
		WHERE s.notification_no = behind.no AND later.state = 'pending')
		UPDATE notifications SET next_attempt_at = ?2 WHERE notification_no IN behind AND state = 'pending' AND next_attempt_at < ?2`,
		messageNo, until)
	return err
}

// hasLater reports whether a later message is about one of the message's cases.
func hasLater(tx store.Reader, messageNo int64) (found bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM`+sqlLater+`WHERE s.notification_no = ? AND later.state <> 'dead')`, messageNo).Scan(&found)
	return found, err
}

// SQLOvertaken holds for the message d if later messages about all of its cases have been delivered.
const SQLOvertaken = `(SELECT count(*) > 0 AND count(*) = (SELECT count(DISTINCT s.subject) FROM` + sqlLater + `
	WHERE s.notification_no = d.notification_no AND later.state = 'delivered') FROM notification_subjects WHERE notification_no = d.notification_no)`

func isOvertaken(tx store.Reader, messageNo int64) (overtaken bool, err error) {
	err = tx.QueryRow(`SELECT `+SQLOvertaken+` FROM (SELECT ? AS notification_no) d`, messageNo).Scan(&overtaken)
	return overtaken, err
}

func numberOfMessage(tx store.Reader, n *Notification) (no int64, err error) {
	err = tx.QueryRow(`SELECT notification_no FROM notifications WHERE id = ?`, n.ID).Scan(&no)
	return no, err
}
