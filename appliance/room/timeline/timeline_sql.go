package timeline

import (
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// selectSpot finds the end of the log of a room by the room's id; NotFound when there is no such room.
func selectSpot(tx store.Reader, id uuid.UUID) (Spot, error) {
	return scanSpot(tx.QueryRow(`SELECT r.room_no, r.cast_revision, r.last_position, i.created_at, r.turns, r.turn_limit FROM rooms r
		LEFT JOIN room_items i ON i.room_no = r.room_no AND i.position = r.last_position
		WHERE r.id = ? AND r.deleted_at IS NULL`, id))
}

// spotOf is selectSpot by the room's number.
func spotOf(tx store.Reader, roomNo int64) (Spot, error) {
	return scanSpot(tx.QueryRow(`SELECT r.room_no, r.cast_revision, r.last_position, i.created_at, r.turns, r.turn_limit FROM rooms r
		LEFT JOIN room_items i ON i.room_no = r.room_no AND i.position = r.last_position
		WHERE r.room_no = ? AND r.deleted_at IS NULL`, roomNo))
}

func scanSpot(row *store.Row) (Spot, error) {
	var s Spot
	err := row.Scan(&s.RoomNo, &s.CastRevision, &s.Position, &s.At, &s.turns, &s.turnLimit)
	return s, err
}

// castRevision reads the revision that a cached cast is held against.
func castRevision(tx store.Reader, roomNo int64) (int64, error) {
	var revision int64
	err := tx.QueryRow(`SELECT cast_revision FROM rooms WHERE room_no = ?`, roomNo).Scan(&revision)
	return revision, err
}

// selectCast reads a room with its members and roles: only what the room's cast_revision covers, and what never changes.
func selectCast(tx store.Reader, roomNo int64) (*room.Cast, error) {
	c := &room.Cast{}
	var groupNo *int64
	var groupID uuid.NullUUID
	var archived time.Time
	err := tx.QueryRow(`SELECT r.room_no, r.id, r.name, r.channel_type, r.chat, r.room_group_no, g.id, r.archived_at,
		r.cast_revision, r.created_at, `+room.PairingSQL+` FROM rooms r LEFT JOIN room_groups g ON g.room_group_no = r.room_group_no
		WHERE r.room_no = ?`, roomNo).Scan(&c.Room.No, &c.Room.ID, &c.Room.Name, &c.Room.Channel, &c.Room.Chat, &groupNo,
		&groupID, &archived, &c.Room.CastRevision, &c.Room.CreatedAt, &c.Room.Bridge)
	if err != nil {
		return nil, err
	}
	if groupNo != nil {
		c.Room.GroupNo, c.Room.GroupID = *groupNo, groupID.UUID
	}
	c.Room.ArchivedAt = store.TimeOrNil(archived)
	if c.Members, err = queryMembers(tx, roomNo); err != nil {
		return nil, err
	}
	c.Roles, err = queryRoles(tx, roomNo)
	return c, err
}

func queryMembers(tx store.Reader, roomNo int64) ([]room.Member, error) {
	var n int
	if err := tx.QueryRow(`SELECT count(*) FROM room_members WHERE room_no = ?`, roomNo).Scan(&n); err != nil {
		return nil, err
	}
	// Most agents of a room have one of few profiles and policies: each text is read once, and its policy shared.
	profiles, policies := map[string]room.Profile{}, map[string]*room.Policy{}
	out := make([]room.Member, 0, n)
	err := store.Each(tx, func(row *store.Row) (err error) {
		var m room.Member
		var ownerNo *int64
		var ownerID uuid.NullUUID
		var profile, verbs string
		var policy, alias *string
		a := &m.Agent
		if err := row.Scan(&a.No, &a.ID, &a.Name, &ownerNo, &ownerID, &a.Profile.ConnectionModel, &profile, &policy,
			&alias, &m.Listening, &m.JoinedPosition, &m.JoinedAt, &a.Mode, &verbs, &a.AllowsBridgeGuests); err != nil {
			return err
		}
		a.Verbs = splitVerbs(verbs)
		read, known := profiles[profile]
		if !known {
			if err := store.FromJSON(profile, &read); err != nil {
				return err
			}
			profiles[profile] = read
		}
		read.ConnectionModel = a.Profile.ConnectionModel
		a.Profile = read
		if policy != nil {
			if a.Policy, known = policies[*policy]; !known {
				if a.Policy, err = room.ParsePolicy([]byte(*policy)); err != nil {
					return fault.Wrap(fault.Internal, err, "read the policy of agent %s", a.ID)
				}
				policies[*policy] = a.Policy
			}
		}
		if ownerNo != nil {
			a.OwnerNo, a.OwnerID = *ownerNo, ownerID.UUID
		}
		if alias != nil {
			m.Alias = *alias
		}
		out = append(out, m)
		return nil
	}, `SELECT a.room_agent_no, a.id, a.name, a.owner_no, p.id, a.connection_model, a.profile, a.policy,
		m.alias, m.listening, m.joined_position, m.joined_at, a.order_mode, a.verbs,
		EXISTS (SELECT 1 FROM bridge_agents ba CROSS JOIN bridge_pairs bp
			USING (bridge_no) WHERE ba.room_agent_no = m.room_agent_no AND bp.room_no = m.room_no)
		FROM room_members m JOIN room_agents a ON a.room_agent_no = m.room_agent_no
		LEFT JOIN people p ON p.person_no = a.owner_no WHERE m.room_no = ? ORDER BY m.room_agent_no`, roomNo)
	return out, err
}

func queryRoles(tx store.Reader, roomNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM room_roles WHERE room_no = ? ORDER BY name`, roomNo)
}

// hasPerson reports whether the person is in the room.
func hasPerson(tx store.Reader, roomNo, personNo int64) (bool, error) {
	var in bool
	err := tx.QueryRow(room.HasPersonSQL, roomNo, personNo).Scan(&in)
	return in, err
}

// selectPeople returns the names of the people in the room, by name.
func selectPeople(tx store.Reader, roomNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT p.name FROM room_people m JOIN people p ON p.person_no = m.person_no WHERE m.room_no = ?1
		UNION ALL SELECT guest_name FROM bridge_guests CROSS JOIN bridge_accounts USING (account_no) WHERE room_no = ?1 ORDER BY 1`, roomNo)
}

const itemColumns = `i.item_no, i.room_no, i.position, i.id, i.kind, i.sender_kind, i.sender_no, i.sender_id,
	i.sender_name, i.on_behalf_of, i.body, i.thread_root_no, t.id, i.attachments, i.automatic, i.request_id, i.created_at,
	i.over_turn_limit, i.edited_at, i.deleted_at,
	CASE WHEN i.revision > 0 THEN EXISTS (SELECT 1 FROM room_erasures x WHERE x.item_no = i.item_no) ELSE 0 END`

// A root that does not exist any more cannot be: the join finds one for every item in a thread.
const fromItems = ` FROM room_items i LEFT JOIN room_items t ON t.item_no = i.thread_root_no `

// itemRow is where an item's columns are scanned to.
type itemRow struct {
	item                             room.Item
	onBehalf, attachments, requestID *string
	threadNo                         *int64
	threadID                         uuid.NullUUID
}

func (w *itemRow) dest(more ...any) []any {
	i := &w.item
	return append([]any{&i.No, &i.RoomNo, &i.Position, &i.ID, &i.Kind, &i.SenderKind, &i.SenderNo, &i.SenderID, &i.SenderName,
		&w.onBehalf, &i.Body, &w.threadNo, &w.threadID, &w.attachments, &i.Automatic, &w.requestID, &i.At, &i.OverTurnLimit,
		&i.EditedAt, &i.DeletedAt, &i.Erasing}, more...)
}

func (w *itemRow) get() room.Item {
	i := w.item
	i.Body = room.ShownBody(i.SenderKind, i.Body)
	if w.onBehalf != nil {
		i.OnBehalfOf = *w.onBehalf
	}
	if w.attachments != nil {
		i.Attachments = json.RawMessage(*w.attachments)
	}
	if w.requestID != nil {
		i.RequestID = *w.requestID
	}
	if w.threadNo != nil {
		i.ThreadNo, i.ThreadID = *w.threadNo, w.threadID.UUID
	}
	return i
}

// queryPage returns up to limit items; fewer, but at least one, where their texts together reach MaxReadBytes. more reports
// that there are further ones.
func queryPage(tx store.Reader, limit int, query string, args ...any) (items []room.Item, more bool, err error) {
	items = []room.Item{}
	size := 0
	err = store.Each(tx, func(row *store.Row) error {
		if len(items) == limit || size >= MaxReadBytes {
			more = true
			return store.ErrStop
		}
		var w itemRow
		if err := row.Scan(w.dest()...); err != nil {
			return err
		}
		items = append(items, w.get())
		size += len(w.item.Body) + len(items[len(items)-1].Attachments)
		return nil
	}, `SELECT `+itemColumns+fromItems+query+` LIMIT ?`, append(args, limit+1)...)
	return items, more, err
}

// selectItem finds an item of any room that is not deleted; NotFound when there is none.
func selectItem(tx store.Reader, id uuid.UUID) (room.Item, error) {
	var w itemRow
	err := tx.QueryRow(`SELECT `+itemColumns+fromItems+`JOIN rooms r ON r.room_no = i.room_no
		WHERE i.id = ? AND r.deleted_at IS NULL`, id).Scan(w.dest()...)
	return w.get(), err
}

// selectRequest finds what the poster made of a request id in the room, with the digest of its payload.
func selectRequest(tx store.Reader, roomNo int64, kind room.ActorKind, no int64, requestID string) (room.Item, []byte, error) {
	var w itemRow
	var digest []byte
	err := tx.QueryRow(`SELECT `+itemColumns+`, i.request_digest`+fromItems+
		`WHERE i.room_no = ? AND i.sender_kind = ? AND i.sender_no = ? AND i.request_id = ?`, roomNo, kind, no, requestID).
		Scan(w.dest(&digest)...)
	return w.get(), digest, err
}

// requestRoom finds the one of an agent's rooms in which it has used a request id; NotFound when there is none.
func requestRoom(tx store.Reader, agentNo int64, requestID string) (id uuid.UUID, err error) {
	err = tx.QueryRow(`SELECT r.id FROM room_members m
		CROSS JOIN room_items i INDEXED BY room_items_request ON i.room_no = m.room_no
		CROSS JOIN rooms r ON r.room_no = i.room_no
		WHERE m.room_agent_no = ?1 AND i.sender_kind = 'agent' AND i.sender_no = ?1 AND i.request_id = ?2
		AND r.deleted_at IS NULL LIMIT 1`, agentNo, requestID).Scan(&id)
	return id, err
}

// selectForward returns items of a room above a position, oldest first.
func selectForward(tx store.Reader, roomNo, after int64, limit int) ([]room.Item, error) {
	items, _, err := queryPage(tx, limit, `WHERE i.room_no = ? AND i.position > ? ORDER BY i.position`, roomNo, after)
	return items, err
}

// selectEntries returns items of a room from one position down to another, both included, newest first. Commands are no part
// of the history (rooms H.5). A threadNo other than 0 keeps to that thread.
func selectEntries(tx store.Reader, roomNo, threadNo, from, downTo int64, limit int) (items []room.Item, more bool, err error) {
	if threadNo != 0 {
		return queryPage(tx, limit, `WHERE (i.item_no = ?1 OR i.thread_root_no = ?1) AND i.position BETWEEN ?2 AND ?3 AND i.kind <> 'command'
			ORDER BY i.item_no DESC`, threadNo, downTo, from)
	}
	return queryPage(tx, limit, `WHERE i.room_no = ? AND i.position BETWEEN ? AND ? AND i.kind <> 'command'
		ORDER BY i.position DESC`, roomNo, downTo, from)
}

// itemsByNo returns the items with the numbers, newest first.
func itemsByNo(tx store.Reader, nos []int64) ([]room.Item, error) {
	list, err := store.JSONText(nos)
	if err != nil {
		return nil, err
	}
	items, _, err := queryPage(tx, len(nos), `WHERE i.item_no IN (SELECT value FROM json_each(?)) ORDER BY i.item_no DESC`, list)
	return items, err
}

// selectAt tells when the item at a position of a room was made.
func selectAt(tx store.Reader, roomNo, position int64) (time.Time, error) {
	var at time.Time
	err := tx.QueryRow(`SELECT created_at FROM room_items WHERE room_no = ? AND position = ?`, roomNo, position).Scan(&at)
	return at, err
}

// insertItem stores an item at its position, moves the end of the room's log there, and returns its number.
func insertItem(tx *store.Tx, i room.Item, digest []byte) (int64, error) {
	if _, err := tx.Exec(`UPDATE rooms SET last_position = ? WHERE room_no = ?`, i.Position, i.RoomNo); err != nil {
		return 0, err
	}
	var threadNo, attachments, sum any
	if digest != nil {
		sum = digest
	}
	if i.ThreadNo != 0 {
		threadNo = i.ThreadNo
	}
	if i.Attachments != nil {
		attachments = string(i.Attachments)
	}
	res, err := tx.Exec(`INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name,
		on_behalf_of, body, thread_root_no, attachments, automatic, request_id, request_digest, created_at, ahead, over_turn_limit, streak)
		VALUES (?,?,?,?,?,?,?,?,nullif(?,''),?,?,?,?,nullif(?,''),?,?,?,?,
			coalesce((SELECT streak + 1 FROM room_items
				WHERE ?5 = 'person' AND room_no = ?1 AND position = ?2 - 1 AND sender_kind = ?5 AND sender_no = ?6), 0))`,
		i.RoomNo, i.Position, i.ID, i.Kind, i.SenderKind, i.SenderNo, i.SenderID, i.SenderName, i.OnBehalfOf, i.Body,
		threadNo, attachments, i.Automatic, i.RequestID, sum, i.At, i.At.Sub(tx.Now()).Microseconds(), i.OverTurnLimit)
	return res.LastInsertID(), err
}

func insertAttachments(tx *store.Tx, itemNo int64, files []room.Attachment) error {
	for _, f := range files {
		if _, err := tx.Exec(`INSERT OR IGNORE INTO room_attachments (item_no, media) VALUES (?, ?)`, itemNo, f.Media); err != nil {
			return err
		}
	}
	return nil
}
