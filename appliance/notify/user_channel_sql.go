package notify

import (
	"github.com/google/uuid"

	"signalbox/store"
)

func selectUserChannel(tx store.Reader, personNo int64) (c Channel, err error) {
	err = tx.QueryRow(selectChannels+`WHERE person_no = ?`, personNo).Scan(channelFields(&c)...)
	return c, err
}

// putUserChannel replaces the id too, because the settings are sealed to it.
func putUserChannel(tx *store.Tx, c Channel) (Channel, error) {
	if _, err := tx.Exec(`INSERT INTO notification_channels (id, person_no, name, kind, target, sealed, settings_by, is_enabled,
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

// subscriber is a member of a room who has a channel and is not disabled.
type subscriber struct {
	channelNo, personNo int64
	name                string
}

func selectSubscribers(tx store.Reader, roomID uuid.UUID) ([]subscriber, error) {
	return store.All(tx, func(row *store.Row) (u subscriber, err error) {
		err = row.Scan(&u.channelNo, &u.personNo, &u.name)
		return u, err
	}, `SELECT c.channel_no, p.person_no, p.name FROM rooms r CROSS JOIN room_people m ON m.room_no = r.room_no
		CROSS JOIN notification_channels c ON c.person_no = m.person_no CROSS JOIN people p ON p.person_no = m.person_no
		WHERE r.id = ? AND r.deleted_at IS NULL AND p.disabled_at IS NULL`, roomID)
}
