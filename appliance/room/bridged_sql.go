package room

// PairingSQL is the Pairing of a room r, as one column.
const PairingSQL = `(SELECT json_object('ID', hex(b.id), 'Name', b.name, 'Kind', b.kind, 'Channel', bp.channel_name,
	'Private', json(iif(bp.is_private, 'true', 'false')))
	FROM bridge_pairs bp CROSS JOIN bridges b USING (bridge_no) WHERE bp.room_no = r.room_no)`

// HasPersonSQL selects whether room ?1 has the user or bridge guest ?2.
const HasPersonSQL = `SELECT EXISTS (SELECT 1 FROM room_people WHERE room_no = ?1 AND person_no = ?2)
	OR EXISTS (SELECT 1 FROM bridge_guests WHERE room_no = ?1 AND account_no = -?2)`
