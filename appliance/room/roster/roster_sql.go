package roster

import (
	"strings"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/store"
)

// castRevision reads the revision that a cached cast is held against.
func castRevision(tx store.Reader, roomNo int64) (int64, error) {
	return store.Scalar[int64](tx, `SELECT cast_revision FROM rooms WHERE room_no = ?`, roomNo)
}

// selectCast reads a room with its members and roles: only what the room's cast_revision covers, and what never changes.
func selectCast(tx store.Reader, roomNo int64) (*room.Cast, error) {
	c := &room.Cast{}
	var archived time.Time
	err := tx.QueryRow(`SELECT r.room_no, r.id, r.name, r.channel_type, r.chat, coalesce(r.room_group_no, 0), g.id, r.archived_at,
		r.cast_revision, r.created_at, `+room.PairingSQL+` FROM rooms r LEFT JOIN room_groups g ON g.room_group_no = r.room_group_no
		WHERE r.room_no = ?`, roomNo).Scan(&c.Room.No, &c.Room.ID, &c.Room.Name, &c.Room.Channel, &c.Room.Chat, &c.Room.GroupNo,
		&c.Room.GroupID, &archived, &c.Room.CastRevision, &c.Room.CreatedAt, &c.Room.Bridge)
	if err != nil {
		return nil, err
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
		var profile, verbs string
		var policy *string
		a := &m.Agent
		if err := row.Scan(&a.No, &a.ID, &a.Name, &a.OwnerNo, &a.OwnerID, &a.Profile.ConnectionModel, &profile, &policy,
			&m.Alias, &m.Listening, &m.JoinedPosition, &m.JoinedAt, &a.Mode, &verbs, &a.AllowsBridgeGuests); err != nil {
			return err
		}
		a.Verbs = SplitVerbs(verbs)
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
		out = append(out, m)
		return nil
	}, `SELECT a.room_agent_no, a.id, a.name, coalesce(a.owner_no, 0), p.id, a.connection_model, a.profile, a.policy,
		coalesce(m.alias, ''), m.listening, m.joined_position, m.joined_at, a.order_mode, a.verbs,
		EXISTS (SELECT 1 FROM bridge_agents ba CROSS JOIN bridge_pairs bp
			USING (bridge_no) WHERE ba.room_agent_no = m.room_agent_no AND bp.room_no = m.room_no)
		FROM room_members m JOIN room_agents a ON a.room_agent_no = m.room_agent_no
		LEFT JOIN people p ON p.person_no = a.owner_no WHERE m.room_no = ? ORDER BY m.room_agent_no`, roomNo)
	return out, err
}

func queryRoles(tx store.Reader, roomNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT name FROM room_roles WHERE room_no = ? ORDER BY name`, roomNo)
}

// HasPerson reports whether the person is in the room.
func HasPerson(tx store.Reader, roomNo, personNo int64) (bool, error) {
	return store.Scalar[bool](tx, room.HasPersonSQL, roomNo, personNo)
}

// People returns the names of the people in the room, by name.
func People(tx store.Reader, roomNo int64) ([]string, error) {
	return store.Column[string](tx, `SELECT p.name FROM room_people m JOIN people p ON p.person_no = m.person_no WHERE m.room_no = ?1
		UNION ALL SELECT guest_name FROM bridge_guests CROSS JOIN bridge_accounts USING (account_no) WHERE room_no = ?1 ORDER BY 1`, roomNo)
}

// SplitVerbs reads the column room_agents.verbs.
func SplitVerbs(column string) []string {
	return strings.FieldsFunc(column, func(c rune) bool { return c == '\n' })
}
