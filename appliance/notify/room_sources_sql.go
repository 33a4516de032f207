package notify

import (
	"github.com/google/uuid"

	"signalbox/store"
)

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
