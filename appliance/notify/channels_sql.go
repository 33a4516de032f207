package notify

import (
	"github.com/google/uuid"

	"signalbox/store"
)

const channelColumns = `c.channel_no, c.id, coalesce(c.project_no, 0), c.name, c.kind, c.target, c.sealed, c.is_enabled, c.failures,
	c.retry_at, c.created_at, c.updated_at, c.settings_by, coalesce(c.person_no, 0)`

const selectChannels = `SELECT ` + channelColumns + ` FROM notification_channels c `

// channelFields are where a row of channelColumns goes.
func channelFields(c *Channel) []any {
	return []any{&c.No, &c.ID, &c.ProjectNo, &c.Name, &c.Kind, &c.Target, &c.Sealed, &c.IsEnabled, &c.Failures, &c.RetryAt, &c.CreatedAt,
		&c.UpdatedAt, &c.SettingsBy, &c.PersonNo}
}

func queryChannels(tx store.Reader, where string, args ...any) ([]Channel, error) {
	return store.List(tx, func(row *store.Row) (c Channel, err error) {
		err = row.Scan(channelFields(&c)...)
		return c, err
	}, selectChannels+where, args...)
}

// listChannels lists the channels of a project by name.
func listChannels(tx store.Reader, projectNo int64) ([]Channel, error) {
	return queryChannels(tx, `WHERE project_no = ? ORDER BY name`, projectNo)
}

// selectChannel finds a channel of the project.
func selectChannel(tx store.Reader, projectNo int64, id uuid.UUID) (Channel, error) {
	return only(queryChannels(tx, `WHERE id = ? AND project_no = ?`, id, projectNo))
}

// A message that was dropped without an attempt says nothing about the receiver.
const sqlLastDied = `SELECT EXISTS (SELECT 1 FROM (SELECT ended_at, notification_no FROM notifications INDEXED BY notifications_dead
		WHERE channel_no = ?1 AND state = 'dead' AND attempts > 0 ORDER BY ended_at DESC, notification_no DESC LIMIT 1) dead
	WHERE NOT EXISTS (SELECT 1 FROM notifications n INDEXED BY notifications_ended WHERE n.ended_at >= dead.ended_at AND n.channel_no = ?1
		AND n.state = 'delivered' AND (n.ended_at > dead.ended_at OR n.notification_no > dead.notification_no)))`

// lastDied reports whether a message of the channel has died, and none was delivered since.
func lastDied(tx store.Reader, channelNo int64) (died bool, err error) {
	return store.Scalar[bool](tx, sqlLastDied, channelNo)
}

// insertChannel stores a new channel.
func insertChannel(tx *store.Tx, c Channel) error {
	return tx.Do(`INSERT INTO notification_channels (id, project_no, name, kind, target, sealed, is_enabled, created_at,
		updated_at, settings_by) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, c.ID, c.ProjectNo, c.Name, string(c.Kind), c.Target, c.Sealed, c.IsEnabled,
		c.CreatedAt, c.UpdatedAt, c.SettingsBy)
}

// updateChannel stores what of a channel can change.
func updateChannel(tx *store.Tx, c Channel) error {
	return tx.Do(`UPDATE notification_channels SET name = ?, target = ?, sealed = ?, is_enabled = ?, updated_at = ?, settings_by = ?
		WHERE channel_no = ?`, c.Name, c.Target, c.Sealed, c.IsEnabled, c.UpdatedAt, c.SettingsBy, c.No)
}

// deleteChannel removes a channel, its place in rules and its messages.
func deleteChannel(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM notification_channels WHERE channel_no = ?`, no)
}

// ChannelsPostingIn names the enabled channels that post in a room, as "project/name".
func (s *Service) ChannelsPostingIn(tx store.Reader, roomID uuid.UUID) (names []string, err error) {
	kind := RoomKind()
	err = store.Each(tx, func(row *store.Row) error {
		var c Channel
		err := row.Scan(&c.ID, &c.Name, &c.Sealed)
		settings, ok := kind.open(s.box, &c)
		if ok && settings.Text("room") == roomID.String() {
			names = append(names, c.Name)
		}
		return err
	}, `SELECT c.id, p.slug || '/' || c.name, c.sealed FROM notification_channels c JOIN projects p USING (project_no)
		WHERE c.kind = 'room' AND c.is_enabled ORDER BY 2`)
	return names, err
}

// channelsInForce reads the enabled channels of all projects.
func channelsInForce(tx store.Reader) ([]Channel, error) {
	return queryChannels(tx, `WHERE is_enabled AND project_no ORDER BY channel_no`)
}
