package directory

import (
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/identity"
	"signalbox/store"
)

// agentIn reports whether the agent is a member.
func agentIn(tx store.Reader, roomNo, agentNo int64) (in bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM room_members WHERE room_no = ? AND room_agent_no = ?)`, roomNo, agentNo)
}

const memberColumns = identity.AgentColumns + `, coalesce(m.alias, ''), m.listening, m.joined_position, m.joined_at`

const fromMembers = identity.FromAgents + ` JOIN room_members m ON m.room_agent_no = a.room_agent_no`

func queryMembers(tx store.Reader, query string, args ...any) ([]room.Member, error) {
	return store.List(tx, func(row *store.Row) (m room.Member, err error) {
		m.Agent, err = identity.ScanAgent(row, &m.Alias, &m.Listening, &m.JoinedPosition, &m.JoinedAt)
		return m, err
	}, query, args...)
}

// selectMember finds an agent of the room.
func selectMember(tx store.Reader, roomNo, agentNo int64) (room.Member, error) {
	found, err := queryMembers(tx, `SELECT `+memberColumns+fromMembers+` WHERE m.room_no = ? AND m.room_agent_no = ?`,
		roomNo, agentNo)
	switch {
	case err != nil:
		return room.Member{}, err
	case len(found) == 0:
		return room.Member{}, fault.New(fault.NotFound, "not found")
	}
	return found[0], nil
}

// selectMembers returns the agents of the room by name.
func selectMembers(tx store.Reader, roomNo int64) ([]room.Member, error) {
	return queryMembers(tx, `SELECT `+memberColumns+fromMembers+` WHERE m.room_no = ? ORDER BY a.name`, roomNo)
}

// namesIn returns whose name and whose alias in the room the text is, case aside; "" for none. Names of agents are in
// lower case.
func namesIn(tx store.Reader, roomNo int64, text string) (named, aliased string, err error) {
	err = tx.QueryRow(`SELECT a.name FROM room_agents a JOIN room_members m ON m.room_agent_no = a.room_agent_no
		WHERE a.name = ? AND m.room_no = ?`, strings.ToLower(text), roomNo).Scan(&named)
	if store.NoRowIsZero(err) != nil {
		return "", "", err
	}
	err = tx.QueryRow(`SELECT a.name FROM room_members m JOIN room_agents a ON a.room_agent_no = m.room_agent_no
		WHERE m.room_no = ? AND m.alias = ?`, roomNo, text).Scan(&aliased)
	return named, aliased, store.NoRowIsZero(err)
}

// countMembers counts the agents of the room.
func countMembers(tx store.Reader, roomNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM room_members WHERE room_no = ?`, roomNo)
}

// managerSQL holds when member m, who is person p, manages the room. A guest's flag has no effect until they are promoted.
const managerSQL = `m.manager AND NOT p.guest`

// personIn reports whether the person is in the room, and as a manager.
func personIn(tx store.Reader, roomNo, personNo int64) (in, manager bool, err error) {
	err = tx.QueryRow(`SELECT 1, `+managerSQL+` FROM room_people m JOIN people p ON p.person_no = m.person_no
		WHERE m.room_no = ? AND m.person_no = ?`, roomNo, personNo).
		Scan(&in, &manager)
	return in, manager, store.NoRowIsZero(err)
}

// peopleIn returns the people in the room by name.
func peopleIn(tx store.Reader, roomNo int64) ([]room.PersonMember, error) {
	return store.List(tx, func(row *store.Row) (m room.PersonMember, err error) {
		m.Person, err = identity.ScanPerson(row, &m.Manager, &m.JoinedPosition, &m.JoinedAt)
		return m, err
	}, `SELECT `+identity.PersonColumns+`, `+managerSQL+`, m.joined_position, m.joined_at
		FROM room_people m JOIN people p ON p.person_no = m.person_no WHERE m.room_no = ? ORDER BY p.name, p.person_no`, roomNo)
}

// ReadersByMembership returns the users who read a room's messages only because they are in it, or own an agent in it other than
// the given one. Admins of rooms read every room, and built-in users are nobody.
func ReadersByMembership(tx store.Reader, roomNo int64, except uuid.UUID) ([]room.Person, error) {
	return identity.QueryPeople(tx, `SELECT `+identity.PersonColumns+` FROM people p
		WHERE p.kind = 'person' AND p.role <> 'admin' AND p.disabled_at IS NULL AND p.person_no IN (
			SELECT person_no FROM room_people WHERE room_no = ?1
			UNION SELECT a.owner_no FROM room_members m JOIN room_agents a USING (room_agent_no) WHERE m.room_no = ?1 AND a.id <> ?2)
		ORDER BY p.person_no`, roomNo, except)
}

// peopleOf returns the numbers of the people in the room.
func peopleOf(tx store.Reader, roomNo int64) ([]int64, error) {
	return store.Column[int64](tx, `SELECT person_no FROM room_people WHERE room_no = ?`, roomNo)
}

// selectChildren returns the agents whose parent the agent is, by name.
func selectChildren(tx store.Reader, agentNo int64) ([]room.Agent, error) {
	return identity.QueryAgents(tx, `a.parent_no = ? ORDER BY a.name`, agentNo)
}

// peopleNamed returns the people with the email, or else with the name, at most limit.
func peopleNamed(tx store.Reader, text string, limit int) ([]room.Person, error) {
	found, err := identity.QueryPeople(tx, `SELECT `+identity.PersonColumns+` FROM people p WHERE p.email = ?`, strings.ToLower(text))
	if err != nil || len(found) > 0 {
		return found, err
	}
	return identity.PeopleNamed(tx, text, limit)
}

// insertMembers stores members that join at the room's present position.
func insertMembers(tx *store.Tx, roomNo int64, members []room.Member) error {
	for _, m := range members {
		err := tx.Do(`INSERT INTO room_members (room_no, room_agent_no, alias, listening, joined_position, joined_at)
			SELECT room_no, ?, ?, ?, last_position, ? FROM rooms WHERE room_no = ?`,
			m.Agent.No, store.OrNull(m.Alias), m.Listening, tx.Now(), roomNo)
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteMember ends a membership.
func deleteMember(tx *store.Tx, roomNo, agentNo int64) error {
	return tx.Do(`DELETE FROM room_members WHERE room_no = ? AND room_agent_no = ?`, roomNo, agentNo)
}

// deleteMemberships removes an agent from every room and returns the rooms' numbers.
func deleteMemberships(tx *store.Tx, agentNo int64) ([]int64, error) {
	rooms, err := store.Column[int64](tx, `SELECT room_no FROM room_members WHERE room_agent_no = ?`, agentNo)
	if err != nil {
		return nil, err
	}
	err = tx.Do(`DELETE FROM room_members WHERE room_agent_no = ?`, agentNo)
	return rooms, err
}

// setAlias stores an alias, "" none.
func setAlias(tx *store.Tx, roomNo, agentNo int64, alias string) error {
	return tx.Do(`UPDATE room_members SET alias = ? WHERE room_no = ? AND room_agent_no = ?`,
		store.OrNull(alias), roomNo, agentNo)
}

// setListening stores whether joins of others are notifiable for the agent.
func setListening(tx *store.Tx, roomNo, agentNo int64, listening bool) error {
	return tx.Do(`UPDATE room_members SET listening = ? WHERE room_no = ? AND room_agent_no = ?`,
		listening, roomNo, agentNo)
}

// insertPerson stores a person who joins at the room's present position.
func insertPerson(tx *store.Tx, roomNo, personNo int64, manager bool) error {
	return tx.Do(`INSERT INTO room_people (room_no, person_no, manager, joined_position, joined_at)
		SELECT room_no, ?, ?, last_position, ? FROM rooms WHERE room_no = ?`, personNo, manager, tx.Now(), roomNo)
}

// setManager stores whether a person in the room is a manager.
func makeManager(tx *store.Tx, roomNo, personNo int64) error {
	return tx.Do(`UPDATE room_people SET manager = 1 WHERE room_no = ? AND person_no = ?`, roomNo, personNo)
}

// deletePerson takes a person out of the room.
func deletePerson(tx *store.Tx, roomNo, personNo int64) error {
	return tx.Do(`DELETE FROM room_people WHERE room_no = ? AND person_no = ?`, roomNo, personNo)
}
