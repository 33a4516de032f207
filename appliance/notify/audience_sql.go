package notify

import (
	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// readsRoom reports whether somebody may read a room's messages. It repeats room.MessagesReadableSQL, which this package must not import.
func readsRoom(tx store.Reader, who access.Principal, id uuid.UUID) (bool, error) {
	if who.Kind != access.KindPerson && access.Authorize(who, access.PublicRooms, false, access.Viewer, nil) != nil {
		return false, nil
	}
	if who.PublicRoomsOnly() {
		public, err := isPublicRoom(tx, id)
		if err != nil || !public {
			return false, err
		}
	}
	if who.RoomAdmin || !who.Personal() {
		return true, nil
	}
	var member bool
	err := tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM rooms r CROSS JOIN room_people m ON m.room_no = r.room_no
		CROSS JOIN people p ON p.person_no = m.person_no WHERE r.id = ? AND p.id = ?)`, id, who.PersonID).Scan(&member)
	return member, err
}

func isPublicRoom(tx store.Reader, id uuid.UUID) (public bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM rooms WHERE id = ?
		AND channel_type = 'channel_public' AND read_visibility = 'public' AND write_visibility = 'public')`, id).Scan(&public)
	return public, err
}
