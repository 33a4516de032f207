package notify

import (
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

func selectUserChannel(tx store.Reader, personNo int64) (c Channel, err error) {
	err = tx.QueryRow(selectChannels+`WHERE person_no = ?`, personNo).Scan(channelFields(&c)...)
	return c, err
}

// putUserChannel replaces the id too, because the settings are sealed to it.
func putUserChannel(tx *store.Tx, c Channel) (Channel, error) {
	if err := tx.Do(`INSERT INTO notification_channels (id, person_no, name, kind, target, sealed, settings_by, is_enabled,
			created_at, updated_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, 1, ?8, ?8)
		ON CONFLICT (person_no) WHERE person_no IS NOT NULL
		DO UPDATE SET id = ?1, kind = ?4, target = ?5, sealed = ?6, settings_by = ?7, updated_at = ?8, failures = 0, retry_at = NULL`,
		c.ID, c.PersonNo, c.Name, string(c.Kind), c.Target, c.Sealed, c.SettingsBy, tx.Now()); err != nil {
		return c, err
	}
	return selectUserChannel(tx, c.PersonNo)
}

func newestNotification(tx store.Reader, channelNo int64) (*Notification, error) {
	all, err := queryNotifications(tx, `WHERE n.channel_no = ? ORDER BY n.created_at DESC, n.id DESC LIMIT 1`, channelNo)
	if len(all) == 0 {
		return nil, err
	}
	return &all[0], err
}

// Subscriber is a member of a room who has a channel and is not disabled.
type Subscriber struct {
	PersonID uuid.UUID
	PersonNo int64
	Name     string
}

// Subscribers lists those of a room.
func Subscribers(tx store.Reader, roomID uuid.UUID) ([]Subscriber, error) {
	return store.All(tx, func(row *store.Row) (u Subscriber, err error) {
		err = row.Scan(&u.PersonID, &u.PersonNo, &u.Name)
		return u, err
	}, `SELECT p.id, p.person_no, p.name FROM rooms r CROSS JOIN room_people m ON m.room_no = r.room_no
		CROSS JOIN notification_channels c ON c.person_no = m.person_no CROSS JOIN people p ON p.person_no = m.person_no
		WHERE r.id = ? AND r.deleted_at IS NULL AND p.disabled_at IS NULL`, roomID)
}

func selectChannelNoOf(tx store.Reader, personID uuid.UUID) (no int64, err error) {
	return store.Scalar[int64](tx, `SELECT c.channel_no FROM people p CROSS JOIN notification_channels c ON c.person_no = p.person_no
		WHERE p.id = ? AND p.disabled_at IS NULL`, personID)
}

// messageAwaits reports whether a member has yet to read a message that is neither deleted nor a closed card.
func messageAwaits(tx store.Reader, messageID string, personNo int64) (waits bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_items i CROSS JOIN room_people m ON m.room_no = i.room_no AND m.person_no = ?2
		LEFT JOIN room_thread_marks k ON k.room_no = i.room_no AND k.person_no = ?2 AND k.thread_no = coalesce(i.thread_root_no, i.item_no)
		WHERE i.id = unhex(?1, '-') AND i.deleted_at IS NULL AND coalesce(k.read_position, m.read_position) < i.position
		AND NOT EXISTS (SELECT 1 FROM room_proposals p WHERE p.item_no = i.item_no AND p.state <> 'pending')
		AND NOT EXISTS (SELECT 1 FROM room_questions q WHERE q.item_no = i.item_no AND q.state <> 'pending'))`,
		messageID, personNo)
}

// conversationNotified reports whether the channel got a notification about the same conversation while this one waited.
func conversationNotified(tx store.Reader, out *Outgoing, b *body) (notified bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM notifications INDEXED BY notifications_ended
		WHERE ended_at > ? AND channel_no = ? AND state = 'delivered' AND trigger = ?
		AND body ->> '$.data.room_id' = ? AND coalesce(body ->> '$.data.thread_id', '') = ?)`,
		out.CreatedAt, out.Channel.No, b.Type, b.Data["room_id"], b.Data["thread_id"])
}

const sqlOfSeries = ` FROM notifications INDEXED BY notifications_by_channel WHERE channel_no = ? AND created_at > ?
	AND body ->> '$.data.series_id' = ?`

// seriesDue is when the first notification that waits for a series of proposals is due; zero if none waits.
func seriesDue(tx store.Reader, channelNo int64, series string) (due time.Time, err error) {
	return store.Scalar[time.Time](tx, `SELECT min(next_attempt_at)`+sqlOfSeries+` AND state = 'pending'`, channelNo, tx.Now().Add(-seriesQuiet), series)
}

func seriesNotified(tx store.Reader, channelNo int64, series string) (notified bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1`+sqlOfSeries+` AND state = 'delivered')`, channelNo, tx.Now().Add(-seriesQuiet), series)
}

func deleteNotification(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM notifications WHERE notification_no = ?`, no)
}
