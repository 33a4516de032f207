package identity

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
	"signalbox/store"
)

const PersonColumns = `p.person_no, p.id, p.kind, p.name, p.email, iif(p.guest, 'guest', p.role), p.password_hash IS NOT NULL,
	p.disabled_at, p.created_at, p.updated_at, p.by_room_invitation,
	EXISTS (SELECT 1 FROM sso_identities sso WHERE sso.person_no = p.person_no), p.suspension, p.unverified_email,
	(SELECT max(sso.confirmed_at) FROM sso_identities sso WHERE sso.person_no = p.person_no)`

// ScanPerson reads PersonColumns, and any columns after them.
func ScanPerson(row *store.Row, more ...any) (p room.Person, err error) {
	var disabled, confirmed time.Time
	err = row.Scan(append([]any{&p.No, &p.ID, &p.Kind, &p.Name, &p.Email, &p.Role, &p.HasPassword, &disabled, &p.CreatedAt, &p.UpdatedAt,
		&p.ByRoomInvitation, &p.HasSSO, &p.Suspension, &p.UnverifiedEmail, &confirmed}, more...)...)
	p.DisabledAt, p.SSOConfirmedAt = store.TimeOrNil(disabled), store.TimeOrNil(confirmed)
	return p, err
}

// queryPerson finds one person; where names the row.
func queryPerson(tx store.Reader, where string, args ...any) (room.Person, error) {
	return ScanPerson(tx.QueryRow(`SELECT `+PersonColumns+` FROM people p WHERE `+where, args...))
}

// QueryPeople runs a query that selects PersonColumns.
func QueryPeople(tx store.Reader, query string, args ...any) ([]room.Person, error) {
	return store.List(tx, func(row *store.Row) (room.Person, error) { return ScanPerson(row) }, query, args...)
}

// PersonByID finds a person.
func PersonByID(tx store.Reader, id uuid.UUID) (room.Person, error) {
	return queryPerson(tx, `p.id = ?`, id)
}

// PersonByEmail finds a person by an address from CleanEmail.
func PersonByEmail(tx store.Reader, email string) (room.Person, error) {
	return queryPerson(tx, `p.email = ?`, email)
}

// personByNo finds a person.
func personByNo(tx store.Reader, no int64) (room.Person, error) {
	return queryPerson(tx, `p.person_no = ?`, no)
}

// personOfKind finds the operator or the bootstrap person.
func personOfKind(tx store.Reader, kind room.PersonKind) (room.Person, error) {
	return queryPerson(tx, `p.kind = ? AND p.kind <> 'person'`, string(kind))
}

// personSecrets finds what a sign-in is checked against, by the e-mail address in lower case.
func personSecrets(tx store.Reader, email string) (p room.Person, s Secrets, err error) {
	row := tx.QueryRow(`SELECT `+PersonColumns+`, coalesce(p.password_hash, ''), p.sessions_after FROM people p
		WHERE p.email = ?`, email)
	p, err = ScanPerson(row, &s.PasswordHash, &s.SessionsAfter)
	return p, s, err
}

// personSessions returns a person and the time before which its cookies are void.
func personSessions(tx store.Reader, id uuid.UUID) (p room.Person, after time.Time, err error) {
	p, err = ScanPerson(tx.QueryRow(`SELECT `+PersonColumns+`, p.sessions_after FROM people p WHERE p.id = ?`, id), &after)
	return p, after, err
}

// listPeople returns at most limit people above number after, in the order they were made.
func listPeople(tx store.Reader, after int64, limit int) ([]room.Person, error) {
	return QueryPeople(tx, `SELECT `+PersonColumns+` FROM people p WHERE p.person_no > ? ORDER BY p.person_no LIMIT ?`,
		after, limit)
}

// PeopleNamed returns at most limit people of exactly this name.
func PeopleNamed(tx store.Reader, name string, limit int) ([]room.Person, error) {
	return QueryPeople(tx, `SELECT `+PersonColumns+` FROM people p WHERE p.name = ? ORDER BY p.person_no LIMIT ?`,
		name, limit)
}

// storedRole is a role as the columns role and guest hold it.
func storedRole(r room.Role) (role string, guest bool) {
	if r == room.RoleGuest {
		return string(room.RoleUser), true
	}
	return string(r), false
}

// insertPerson stores a person and returns its number; Conflict when the e-mail address is taken.
func insertPerson(tx *store.Tx, p room.Person, s Secrets) (int64, error) {
	role, guest := storedRole(p.Role)
	res, err := tx.Exec(`INSERT INTO people (id, kind, name, email, password_hash, role, sessions_after, disabled_at,
		created_at, updated_at, guest, by_room_invitation) VALUES (?,?,?,?,?,?,?,?,?,?,?,?)`,
		p.ID, string(p.Kind), p.Name, p.Email, store.OrNull(s.PasswordHash), role, s.SessionsAfter,
		store.TimeOrNull(p.DisabledAt), p.CreatedAt, p.UpdatedAt, guest, p.ByRoomInvitation)
	return res.LastInsertID(), err
}

// updatePerson stores name, role and whether the person is disabled.
func updatePerson(tx *store.Tx, p room.Person) error {
	role, guest := storedRole(p.Role)
	return tx.Do(`UPDATE people SET name = ?1, role = ?2, guest = ?3, disabled_at = ?4, updated_at = ?5, suspension = ?6,
		enabled_at = iif(disabled_at IS NOT NULL AND ?4 IS NULL, ?5, enabled_at) WHERE person_no = ?7`,
		p.Name, role, guest, store.TimeOrNull(p.DisabledAt), p.UpdatedAt, string(p.Suspension), p.No)
}

// SuspendedPeople lists the users whom single sign-on has disabled.
func SuspendedPeople(tx store.Reader) ([]room.Person, error) {
	return QueryPeople(tx, `SELECT `+PersonColumns+` FROM people p WHERE p.suspension <> '' ORDER BY p.person_no`)
}

func setUnverifiedEmail(tx *store.Tx, personNo int64, email string) error {
	return tx.Do(`UPDATE people SET unverified_email = ? WHERE person_no = ?`, email, personNo)
}

func setVerifiedEmail(tx *store.Tx, personNo int64, email string) error {
	return tx.Do(`UPDATE people SET email = ?, unverified_email = NULL WHERE person_no = ?`, email, personNo)
}

// suspendAgents sets whether the keys of a person's agents are refused, and reports whether that is a change.
func suspendAgents(tx *store.Tx, personNo int64, suspended bool) (bool, error) {
	res, err := tx.Exec(`UPDATE people SET agents_suspended = ?1 WHERE person_no = ?2 AND agents_suspended <> ?1`, suspended, personNo)
	return res.RowsAffected() > 0, err
}

// handOverKeys gives a person's live registration keys to another, and returns their ids.
func handOverKeys(tx *store.Tx, fromNo, toNo int64) ([]uuid.UUID, error) {
	return store.Column[uuid.UUID](tx, `UPDATE registration_keys SET person_no = ? WHERE person_no = ? AND kind = 'registration'
		AND revoked_at IS NULL RETURNING id`, toNo, fromNo)
}

// setPersonPassword stores a password hash.
func setPersonPassword(tx *store.Tx, personNo int64, hash string) error {
	return tx.Do(`UPDATE people SET password_hash = ?, updated_at = ? WHERE person_no = ?`, hash, tx.Now(), personNo)
}

// setPersonSessions voids the cookies that were issued before the time.
func setPersonSessions(tx *store.Tx, personNo int64, after time.Time) error {
	return tx.Do(`UPDATE people SET sessions_after = ? WHERE person_no = ?`, after, personNo)
}

const keyColumns = `k.id, k.kind, k.label, k.person_no, p.id, p.name, k.created_at, k.revoked_at`

const fromKeys = ` FROM registration_keys k JOIN people p ON p.person_no = k.person_no`

func scanKey(row *store.Row, more ...any) (Key, error) {
	var k Key
	var revoked time.Time
	dest := append([]any{&k.ID, &k.Kind, &k.Label, &k.PersonNo, &k.PersonID, &k.PersonName, &k.CreatedAt, &revoked}, more...)
	if err := row.Scan(dest...); err != nil {
		return Key{}, err
	}
	k.RevokedAt = store.TimeOrNil(revoked)
	return k, nil
}

// keyByHash finds a registration key that is not revoked, with the hash it is stored under.
func keyByHash(tx store.Reader, hash string) (k Key, stored string, err error) {
	row := tx.QueryRow(`SELECT `+keyColumns+`, k.key_hash`+fromKeys+` WHERE k.key_hash = ? AND k.revoked_at IS NULL`, hash)
	k, err = scanKey(row, &stored)
	return k, stored, err
}

// keyByID finds a registration key, revoked or not.
func keyByID(tx store.Reader, id uuid.UUID) (Key, error) {
	return scanKey(tx.QueryRow(`SELECT `+keyColumns+fromKeys+` WHERE k.id = ?`, id))
}

// listKeys returns the keys in the order they were made: of one person, or all when personNo is 0.
func listKeys(tx store.Reader, personNo int64, includeRevoked bool) ([]Key, error) {
	return store.List(tx, func(row *store.Row) (Key, error) { return scanKey(row) },
		`SELECT `+keyColumns+fromKeys+` WHERE (? = 0 OR k.person_no = ?)
		AND (? OR k.revoked_at IS NULL) ORDER BY k.registration_key_no`, personNo, personNo, includeRevoked)
}

// insertKey stores a key, which is revoked with its maker when that is an API key.
func insertKey(tx *store.Tx, k Key, hash, maker string) error {
	return tx.Do(`INSERT INTO registration_keys (id, kind, label, key_hash, person_no, created_at, created_by)
		VALUES (?,?,?,?,?,?,?)`, k.ID, string(k.Kind), k.Label, hash, k.PersonNo, k.CreatedAt, maker)
}

// revokeKey revokes a live key and reports whether it was live.
func revokeKey(tx *store.Tx, id uuid.UUID) (bool, error) {
	res, err := tx.Exec(`UPDATE registration_keys SET revoked_at = ? WHERE id = ? AND revoked_at IS NULL`, tx.Now(), id)
	return res.RowsAffected() == 1, err
}

// AgentColumns and FromAgents give what ScanAgent takes. An owner who is disabled is no admin. A guest's agents are
// suspended: they would show their owner other rooms, and list every agent.
const AgentColumns = `a.room_agent_no, a.id, a.name, coalesce(a.owner_no, 0), o.id, coalesce(o.name, ''),
	coalesce(o.role = 'admin' AND o.disabled_at IS NULL, 0), coalesce(a.parent_no, 0), coalesce(a.agent_type, ''),
	a.description, coalesce(a.display_name, ''), coalesce(a.icon_url, ''), a.connector_type, a.profile, a.tools, a.models,
	a.metadata, a.policy, a.key_set_at, a.created_at, a.updated_at, coalesce(o.agents_suspended OR o.guest, 0),
	coalesce(o.guest, 0), a.order_mode, ` + room.AgentWatchedSQL

const FromAgents = ` FROM room_agents a LEFT JOIN people o ON o.person_no = a.owner_no`

// ScanAgent reads AgentColumns, and any columns after them.
func ScanAgent(row *store.Row, more ...any) (a room.Agent, err error) {
	var profile, tools, models, metadata string
	var policy *string
	err = row.Scan(append([]any{&a.No, &a.ID, &a.Name, &a.OwnerNo, &a.OwnerID, &a.OwnerName, &a.OwnerAdmin, &a.ParentNo, &a.Type,
		&a.Description, &a.DisplayName, &a.IconURL, &a.ConnectorType, &profile, &tools, &models, &metadata, &policy,
		&a.KeySetAt, &a.CreatedAt, &a.UpdatedAt, &a.Suspended, &a.OwnerGuest, &a.Mode, &a.Watched}, more...)...)
	if err != nil {
		return room.Agent{}, err
	}
	a.Profile.Commands = NoCommands()
	if err := store.FromJSON(profile, &a.Profile); err != nil {
		return room.Agent{}, err
	}
	a.RawProfile, a.Tools = json.RawMessage(profile), json.RawMessage(tools)
	a.Models, a.Metadata = json.RawMessage(models), json.RawMessage(metadata)
	if policy != nil {
		if a.Policy, err = room.ParsePolicy([]byte(*policy)); err != nil {
			return room.Agent{}, fault.Wrap(fault.Internal, err, "decode the policy of an agent")
		}
	}
	return a, nil
}

// queryAgent finds one agent; where names the row.
func queryAgent(tx store.Reader, where string, args ...any) (room.Agent, error) {
	return ScanAgent(tx.QueryRow(`SELECT `+AgentColumns+FromAgents+` WHERE `+where, args...))
}

// agentByHash finds an agent by the hash of its key, with the hash it is stored under.
func agentByHash(tx store.Reader, hash string) (a room.Agent, stored string, err error) {
	a, err = ScanAgent(tx.QueryRow(`SELECT `+AgentColumns+`, a.key_hash`+FromAgents+` WHERE a.key_hash = ?`, hash), &stored)
	return a, stored, err
}

// AgentByID finds an agent.
func AgentByID(tx store.Reader, id uuid.UUID) (room.Agent, error) {
	return queryAgent(tx, `a.id = ?`, id)
}

// agentSeenBy finds an agent that the actor may know of.
func agentSeenBy(tx store.Reader, by room.Actor, id uuid.UUID) (room.Agent, error) {
	return queryAgent(tx, `a.id = ? AND `+room.AgentVisibleSQL, id, by.Guest, by.OwnerNo)
}

// agentByNo finds an agent.
func agentByNo(tx store.Reader, no int64) (room.Agent, error) {
	return queryAgent(tx, `a.room_agent_no = ?`, no)
}

// AgentByName finds an agent.
func AgentByName(tx store.Reader, name string) (room.Agent, error) {
	return queryAgent(tx, `a.name = ?`, name)
}

// listAgents returns at most limit agents by name that match the filter.
func listAgents(tx store.Reader, f AgentFilter, limit int) ([]room.Agent, error) {
	where, args := []string{`a.name > ?`, room.AgentVisibleSQL}, []any{f.After, f.SeenBy.Guest, f.SeenBy.OwnerNo}
	if f.Prefix != "" {
		where, args = append(where, `a.name >= ? AND substr(a.name, 1, length(?)) = ?`), append(args, f.Prefix, f.Prefix, f.Prefix)
	}
	if f.OwnerNo != 0 {
		where, args = append(where, `a.owner_no = ?`), append(args, f.OwnerNo)
	}
	return QueryAgents(tx, strings.Join(where, ` AND `)+` ORDER BY a.name LIMIT ?`, append(args, limit)...)
}

// QueryAgents lists the agents of a condition.
func QueryAgents(tx store.Reader, where string, args ...any) ([]room.Agent, error) {
	return store.List(tx, func(row *store.Row) (room.Agent, error) { return ScanAgent(row) },
		`SELECT `+AgentColumns+FromAgents+` WHERE `+where, args...)
}

// RoomsOfAgent returns the rooms that the agent is a member of, by number.
func RoomsOfAgent(tx store.Reader, agentNo int64) ([]room.Ref, error) {
	return store.List(tx, func(row *store.Row) (ref room.Ref, err error) {
		err = row.Scan(&ref.No, &ref.ID, &ref.Name)
		return ref, err
	}, `SELECT r.room_no, r.id, r.name FROM room_members m JOIN rooms r ON r.room_no = m.room_no
		WHERE m.room_agent_no = ? AND r.deleted_at IS NULL ORDER BY m.room_no`, agentNo)
}

// insertAgent stores an agent and returns its number; Conflict when the name is taken.
func insertAgent(tx *store.Tx, a room.Agent, keyHash string) (int64, error) {
	policy, err := store.JSONOrNull(a.Policy, a.Policy == nil)
	if err != nil {
		return 0, err
	}
	res, err := tx.Exec(`INSERT INTO room_agents (id, name, owner_no, parent_no, agent_type, description, display_name,
		icon_url, connector_type, connection_model, profile, tools, models, metadata, key_hash, policy, key_set_at,
		created_at, updated_at) VALUES (?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?,?)`,
		a.ID, a.Name, store.OrNull(a.OwnerNo), store.OrNull(a.ParentNo), store.OrNull(a.Type), a.Description,
		store.OrNull(a.DisplayName), store.OrNull(a.IconURL), a.ConnectorType, string(a.Profile.ConnectionModel),
		string(a.RawProfile), string(a.Tools), string(a.Models), string(a.Metadata), keyHash, policy, a.KeySetAt,
		a.CreatedAt, a.UpdatedAt)
	if err != nil {
		return 0, err
	}
	return res.LastInsertID(), feed.BeginNumbers(tx, res.LastInsertID(), a.Name)
}

// updateAgent stores every changeable field of the agent but its key.
func updateAgent(tx *store.Tx, a room.Agent) error {
	policy, err := store.JSONOrNull(a.Policy, a.Policy == nil)
	if err != nil {
		return err
	}
	return tx.Do(`UPDATE room_agents SET owner_no = ?, parent_no = ?, agent_type = ?, description = ?, display_name = ?,
		icon_url = ?, connector_type = ?, connection_model = ?, profile = ?, tools = ?, models = ?, metadata = ?, policy = ?,
		updated_at = ? WHERE room_agent_no = ?`,
		store.OrNull(a.OwnerNo), store.OrNull(a.ParentNo), store.OrNull(a.Type), a.Description, store.OrNull(a.DisplayName),
		store.OrNull(a.IconURL), a.ConnectorType, string(a.Profile.ConnectionModel), string(a.RawProfile), string(a.Tools),
		string(a.Models), string(a.Metadata), policy, a.UpdatedAt, a.No)
}

func updateWatched(tx *store.Tx, agentNo int64, watched bool) error {
	return tx.Do(`UPDATE room_agents SET watched = ?, updated_at = ? WHERE room_agent_no = ?`, watched, tx.Now(), agentNo)
}

// setAgentKey replaces the key of an agent.
func setAgentKey(tx *store.Tx, agentNo int64, keyHash string) error {
	return tx.Do(`UPDATE room_agents SET key_hash = ?, key_set_at = ?, has_new_key = 1 WHERE room_agent_no = ?`, keyHash, tx.Now(), agentNo)
}

// deleteAgent removes the agent and its memberships.
func deleteAgent(tx *store.Tx, agentNo int64) error {
	if err := tx.Do(`DELETE FROM room_members WHERE room_agent_no = ?`, agentNo); err != nil {
		return err
	}
	return tx.Do(`DELETE FROM room_agents WHERE room_agent_no = ?`, agentNo)
}

// hasKeyLike reports whether a key that is not revoked has the same kind, label and owner.
func hasKeyLike(tx store.Reader, k Key) (has bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM registration_keys WHERE revoked_at IS NULL AND kind = ? AND label = ? AND person_no = ?)`,
		string(k.Kind), k.Label, k.PersonNo)
}
