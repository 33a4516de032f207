package recovery

import (
	"slices"

	"signalbox/appliance/room"
)

// A carryRule takes one kind of change from the database "former" into "main". Either may have any released schema, since a
// rollback migrates nothing, so needs names the columns without which there is nothing to carry.
//
// A former database may be of another branch, which an earlier restore began at the time FORK. CONTINUES says that it is not. Rows
// of main that were created until KNOWN were in it too, under the same numbers, so only their absence means that they were removed.
type carryRule struct {
	one, many string // "" for a step that is not reported
	needs     string // "table.column" in both databases, or with "main." or "former." in one
	statement string // one that is reported returns the type and ID of each target, and the name of the room or project concerned
}

func returning(targetType string) string { return ` RETURNING '` + targetType + `', id, NULL` }

func returningPerson(table, place string) string {
	return ` RETURNING 'person', (SELECT id FROM main.people p WHERE p.person_no = ` + table + `.person_no), ` + place
}

const (
	// sqlNewer holds if row f is a later state of row x.
	sqlNewer = ` f.id = x.id AND (CONTINUES OR f.updated_at > x.updated_at) `
	// sqlRoomStays and sqlAgentStays keep the members of a deleted room and the rooms of a deleted agent, which a restore brings back.
	sqlRoomStays  = ` AND x.room_no IN (SELECT room_no FROM former.rooms WHERE deleted_at IS NULL) `
	sqlAgentStays = ` AND x.room_agent_no IN (SELECT room_agent_no FROM former.room_agents) `

	sqlProjectOfRole = `(SELECT slug FROM main.projects p WHERE p.project_no = memberships.project_no)`
	sqlRoomOfPerson  = `(SELECT name FROM main.rooms r WHERE r.room_no = room_people.room_no)`
	sqlReturningItem = ` RETURNING 'room_message', (SELECT id FROM main.room_items i WHERE i.item_no = revised.item_no), NULL`
	// sqlDaemon are the columns that a daemon cannot be without.
	sqlDaemon = `id, name, role, software, major, minor, negotiated_minor, limits, generation, generation_used, instance_id, state_epoch,
		epoch_since, first_epoch, online, registered_at, last_seen_at, created_at, forgotten_at`
	sqlPerson = `person_no, id, kind, name, email, password_hash, role, sessions_after, disabled_at, created_at, updated_at`
)

var carryRules = slices.Concat(accessRules, switchRules, messageRules)

var accessRules = []carryRule{
	{"revoked API key", "revoked API keys", "", `UPDATE main.api_keys AS x SET revoked_at = f.revoked_at FROM former.api_keys f
		WHERE f.id = x.id AND f.revoked_at IS NOT NULL AND x.revoked_at IS NULL` + returning("api_key")},
	// Migrations change scopes and visibility too, and a rollback undoes that.
	{"narrowed API key", "narrowed API keys", "", `UPDATE main.api_keys AS x SET scopes = f.scopes FROM former.api_keys f
		WHERE f.id = x.id AND x.revoked_at IS NULL AND EXISTS (SELECT value FROM json_each(x.scopes) EXCEPT SELECT value FROM json_each(f.scopes))
		AND (CONTINUES AND SAME_SCHEMA
			OR f.id IN (SELECT unhex(target_id, '-') FROM former.audit_log WHERE action = 'api_key.narrowed' AND occurred_at > FORK))` +
		returning("api_key")},
	{"revoked agent", "revoked agents", "", `UPDATE main.agents AS x SET revoked_at = f.revoked_at, state = f.state, offline_since = f.offline_since
		FROM former.agents f WHERE f.id = x.id AND f.revoked_at IS NOT NULL AND x.revoked_at IS NULL` + returning("agent")},
	{"revoked registration key", "revoked registration keys", "", `UPDATE main.registration_keys AS x SET revoked_at = f.revoked_at
		FROM former.registration_keys f WHERE f.id = x.id AND f.revoked_at IS NOT NULL AND x.revoked_at IS NULL` +
		returning("registration_key")},
	// One that joined after the backup is carried over too, because it knows the token.
	{"removed daemon", "removed daemons", "daemons.forgotten_at", `INSERT INTO main.daemons (` + sqlDaemon + `)
		SELECT ` + sqlDaemon + ` FROM former.daemons WHERE forgotten_at IS NOT NULL
		ON CONFLICT (id) DO UPDATE SET forgotten_at = excluded.forgotten_at, online = 0
		WHERE forgotten_at IS NULL AND excluded.forgotten_at > registered_at` + returning("daemon")},

	// One who joined after the backup is carried over too, or single sign-on would give them a new account.
	{"disabled user", "disabled users", "", `INSERT OR IGNORE INTO main.people (` + sqlPerson + `)
		SELECT ` + sqlPerson + ` FROM former.people WHERE CONTINUES AND disabled_at IS NOT NULL` + returning("person")},
	{"", "", "people.suspension", `UPDATE main.people AS x SET suspension = f.suspension FROM former.people f
		WHERE` + sqlNewer + `AND f.disabled_at IS NOT NULL`},
	{"disabled user", "disabled users", "", `UPDATE main.people AS x SET disabled_at = f.disabled_at FROM former.people f
		WHERE` + sqlNewer + `AND f.disabled_at IS NOT NULL AND x.disabled_at IS NULL` + returning("person")},
	{"", "", "people.agents_suspended", `UPDATE main.people AS x SET agents_suspended = 1 FROM former.people f WHERE` + sqlNewer + `AND f.agents_suspended`},
	{"lowered role", "lowered roles", "", `UPDATE main.people AS x SET role = f.role FROM former.people f
		WHERE` + sqlNewer + `AND x.role = 'admin' AND f.role <> 'admin'` + returning("person")},
	{"lowered role", "lowered roles", "people.guest", `UPDATE main.people AS x SET guest = 1 FROM former.people f WHERE` + sqlNewer + `AND f.guest > x.guest` +
		returning("person")},
	{"changed password", "changed passwords", "", `UPDATE main.people AS x SET password_hash = f.password_hash FROM former.people f
		WHERE` + sqlNewer + `AND f.password_hash IS NOT x.password_hash` + returning("person")},
	{"", "", "", `UPDATE main.people AS x SET sessions_after = max(x.sessions_after, f.sessions_after), updated_at = max(x.updated_at, f.updated_at)
		FROM former.people f WHERE f.id = x.id`},
	{"ended session", "ended sessions", "sign_in_sessions.id", `DELETE FROM main.sign_in_sessions
		WHERE created_at <= KNOWN AND id NOT IN (SELECT id FROM former.sign_in_sessions)` + returning("session")},
	{"unlinked account", "unlinked accounts", "sso_identities.linked_at", `DELETE FROM main.sso_identities
		WHERE linked_at <= KNOWN AND identity_no NOT IN (SELECT identity_no FROM former.sso_identities)` +
		returningPerson("sso_identities", "NULL")},
	{"unlinked account", "unlinked accounts", "bridge_accounts.id", `UPDATE main.bridge_accounts AS x SET person_no = NULL, linked_at = NULL
		FROM former.bridge_accounts f WHERE f.id = x.id AND x.linked_at <= KNOWN AND f.person_no IS NOT x.person_no` +
		returning("bridge_account")},
	{"removed role", "removed roles", "memberships.role", `DELETE FROM main.memberships AS x WHERE created_at <= KNOWN
		AND NOT EXISTS (SELECT 1 FROM former.memberships f WHERE f.person_no = x.person_no AND f.project_no IS x.project_no)` +
		returningPerson("memberships", sqlProjectOfRole)},
	{"lowered role", "lowered roles", "memberships.role", `UPDATE main.memberships AS x SET role = f.role, updated_at = f.updated_at
		FROM former.memberships f WHERE f.person_no = x.person_no AND f.project_no IS x.project_no AND x.created_at <= KNOWN
		AND (CONTINUES OR f.updated_at > x.updated_at) AND f.role NOT IN (x.role, 'admin') AND x.role <> 'viewer'` +
		returningPerson("memberships", sqlProjectOfRole)},
	// A role that was given by hand overrides the provider's groups.
	{"", "", "memberships.source", `UPDATE main.memberships AS x SET source = '' FROM former.memberships f
		WHERE f.person_no = x.person_no AND f.project_no IS x.project_no AND x.created_at <= KNOWN AND f.source = '' AND f.role = x.role`},

	{"replaced key of a room agent", "replaced keys of room agents", "", `UPDATE main.room_agents AS x SET key_hash = f.key_hash, key_set_at = f.key_set_at
		FROM former.room_agents f WHERE f.id = x.id AND (CONTINUES OR f.key_set_at > x.key_set_at) AND f.key_hash <> x.key_hash` +
		returning("room_agent")},
	// Deleting a room agent is also the way to revoke its key. The agent comes back, and the key does not.
	{"revoked key of a deleted room agent", "revoked keys of deleted room agents", "", `UPDATE main.room_agents
		SET key_hash = lower(hex(randomblob(32))), key_set_at = NOW WHERE created_at <= KNOWN AND id NOT IN (SELECT id FROM former.room_agents)` +
		returning("room_agent")},
	{"addressing policy", "addressing policies", "", `UPDATE main.room_agents AS x SET policy = f.policy FROM former.room_agents f
		WHERE` + sqlNewer + `AND f.policy IS NOT NULL AND f.policy IS NOT x.policy` + returning("room_agent")},
	{"list of approvers", "lists of approvers", "room_agents.approvers", `UPDATE main.room_agents AS x SET approvers = f.approvers
		FROM former.room_agents f WHERE` + sqlNewer + `AND f.approvers IS NOT x.approvers` + returning("room_agent")},
	{"room agent that was handed over", "room agents that were handed over", "", `UPDATE main.room_agents AS x
		SET owner_no = (SELECT p.person_no FROM main.people p JOIN former.people o USING (id) WHERE o.person_no = f.owner_no)
		FROM former.room_agents f WHERE` + sqlNewer + `AND f.owner_no IS NOT x.owner_no` + returning("room_agent")},
	{"", "", "bridge_agents.bridge_no", `DELETE FROM main.bridge_agents AS x WHERE CONTINUES AND bridge_no IN (SELECT bridge_no FROM former.bridges)` +
		sqlAgentStays + `AND (room_agent_no, bridge_no) NOT IN (SELECT room_agent_no, bridge_no FROM former.bridge_agents)`},
	{"", "", "bridge_guests.room_no", `DELETE FROM main.bridge_guests WHERE CONTINUES AND room_no IN (SELECT room_no FROM former.bridge_pairs)
		AND (room_no, account_no) NOT IN (SELECT room_no, account_no FROM former.bridge_guests)`},

	{"room that was made private", "rooms that were made private", "", `UPDATE main.rooms AS x SET channel_type = f.channel_type, updated_at = f.updated_at,
		read_visibility = min(x.read_visibility, f.read_visibility), write_visibility = min(x.write_visibility, f.write_visibility)
		FROM former.rooms f WHERE f.id = x.id AND f.updated_at > x.updated_at
		AND (f.read_visibility < x.read_visibility OR f.write_visibility < x.write_visibility)` + returning("room")}, // 'private' < 'public'
	{"revoked grant", "revoked grants", "room_grants.id", `DELETE FROM main.room_grants AS x
		WHERE created_at <= KNOWN AND id NOT IN (SELECT id FROM former.room_grants)` + sqlRoomStays + sqlAgentStays + returning("room_grant")},
	{"removed room member", "removed room members", "", `DELETE FROM main.room_members AS x WHERE joined_at <= KNOWN
		AND (room_no, room_agent_no) NOT IN (SELECT room_no, room_agent_no FROM former.room_members)` + sqlRoomStays + sqlAgentStays + `
		RETURNING 'room_agent', (SELECT id FROM main.room_agents a WHERE a.room_agent_no = room_members.room_agent_no),
		(SELECT name FROM main.rooms r WHERE r.room_no = room_members.room_no)`},
	{"removed room member", "removed room members", "", `DELETE FROM main.room_people AS x WHERE joined_at <= KNOWN
		AND (room_no, person_no) NOT IN (SELECT room_no, person_no FROM former.room_people)` + sqlRoomStays +
		returningPerson("room_people", sqlRoomOfPerson)},
	{"lowered role", "lowered roles", "", `UPDATE main.room_people AS x SET manager = 0 FROM former.room_people f
		WHERE CONTINUES AND f.room_no = x.room_no AND f.person_no = x.person_no AND x.manager > f.manager` +
		returningPerson("room_people", sqlRoomOfPerson)},
}

// messageRules collect the changed messages in a temporary table, and then do what an edit or deletion does. The server erases the
// old content at its start. For a version that cannot delete messages, a deleted one becomes a message with the tombstone's text.
var messageRules = []carryRule{
	{"", "", "", `DROP TABLE IF EXISTS temp.revised`},
	{"", "", "", `CREATE TEMP TABLE revised (item_no INTEGER PRIMARY KEY, body, attachments, edited_at, deleted_at)`},
	// The audit log still knows of a deleted message whose room was deleted later.
	{"deleted message", "deleted messages", "former.room_items.deleted_at", `INSERT INTO revised
		SELECT x.item_no, '` + room.DeletedBody + `', NULL, NULL, max(f.at) FROM (
			SELECT id, deleted_at AS at FROM former.room_items WHERE deleted_at IS NOT NULL UNION ALL
			SELECT unhex(target_id, '-'), occurred_at FROM former.audit_log WHERE action = 'room_message.deleted' AND outcome = 'allow') f
		CROSS JOIN main.room_items x USING (id) WHERE x.body <> '` + room.DeletedBody + `' OR x.attachments IS NOT NULL GROUP BY x.item_no` +
		sqlReturningItem},
	// The server's own messages show a state, which goes back with the rest.
	{"edited message", "edited messages", "former.room_items.deleted_at", `INSERT OR IGNORE INTO revised
		SELECT x.item_no, f.body, f.attachments, f.edited_at, NULL FROM former.room_items f CROSS JOIN main.room_items x USING (id)
		WHERE f.edited_at IS NOT NULL AND f.sender_kind <> 'platform' AND (CONTINUES OR f.edited_at > FORK)
		AND x.body <> '` + room.DeletedBody + `' AND (f.body <> x.body OR f.attachments IS NOT x.attachments)` + sqlReturningItem},
	{"", "", "", `DROP TABLE IF EXISTS temp.detached`},
	{"", "", "", `CREATE TEMP TABLE detached AS SELECT r.item_no, a.value ->> 'mxc' AS media
		FROM revised r CROSS JOIN main.room_items x USING (item_no), json_each(x.attachments) a
		WHERE a.value ->> 'mxc' NOT IN (SELECT value ->> 'mxc' FROM json_each(r.attachments))`},
	{"", "", "main.room_attachments.media", `DELETE FROM main.room_attachments WHERE (item_no, media) IN (SELECT item_no, media FROM detached)`},
	{"", "", "main.room_erasures.sha256", `INSERT INTO main.room_erasures (sha256) SELECT NULL FROM revised
		UNION ALL SELECT sha256 FROM main.room_media WHERE` + sqlDetachedMedia},
	{"", "", "", `DELETE FROM main.room_media WHERE` + sqlDetachedMedia},
	{"", "", "", `UPDATE main.room_items AS x SET body = r.body, attachments = r.attachments, request_digest = iif(request_id IS NULL, NULL, zeroblob(32))
		FROM revised r WHERE r.item_no = x.item_no`},
	{"", "", "main.room_items.deleted_at", `UPDATE main.room_items AS x SET edited_at = r.edited_at, deleted_at = r.deleted_at,
		revision = x.position + (SELECT coalesce(max(revision), 0) FROM main.room_items WHERE room_no = x.room_no AND revision > 0)
		FROM revised r WHERE r.item_no = x.item_no`},
	{"", "", "main.room_topics.item_no", `DELETE FROM main.room_topics WHERE` + sqlDeletedItem},
	{"", "", "main.room_proposals.plan", `UPDATE main.room_proposals SET plan = json_set(plan, '$.subject', '') WHERE` + sqlDeletedItem},
	{"", "", "main.bridge_outbox.action", `DELETE FROM main.bridge_outbox WHERE action IN ('send', 'edit') AND` + sqlDeletedItem},
}

const (
	sqlDeletedItem   = ` item_no IN (SELECT item_no FROM revised WHERE deleted_at IS NOT NULL)`
	sqlDetachedMedia = ` id IN (SELECT unhex(media, '-') FROM detached) AND id NOT IN (SELECT id FROM former.room_media)`
)
