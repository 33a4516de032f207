package recovery

import (
	"time"

	"signalbox/store"
)

// Change is an audited act that has altered or removed something, or changed what runs unattended.
type Change struct {
	At             time.Time
	Action, Target string
}

// changingVerbs end the names of the actions that alter or remove something. A list of whole names would miss the next action that is added.
var changingVerbs = []string{"archived", "changed", "deleted", "detached", "disable", "disabled", "edited", "ended", "handed_over",
	"limit", "narrowed", "remove", "removed", "renewed", "revoked", "rotated", "set", "unlinked", "unpaired", "update", "updated"}

// otherChanges have no such verb.
const otherChanges = `'schedule.created', 'schedule.enabled', 'rule.created', 'command.issue.cancel_task', 'archive.policy.create',
	'archive.policy.enable'`

// notUndone are carried over.
const notUndone = `'api_key.revoked', 'api_key.narrowed', 'agent.token.revoked', 'registration_key.revoked', 'invitation.revoked',
	'person.disabled', 'person.password.set', 'person.recovery_codes.renewed', 'person.two_factor.disabled', 'person.sso.unlinked',
	'person.sessions.ended', 'session.ended', 'membership.revoked', 'room_agent.rotated', 'room_agent.handed_over', 'room_grant.revoked',
	'room.agent_removed', 'room.person_removed', 'room_message.deleted', 'room_message.edited', 'bridge.message.deleted',
	'bridge.unpaired', 'schedule.disabled', 'rule.disabled', 'archive.policy.disable'`

// sqlTarget prefers a name to an ID, and adds whom or what the change was about. Every released schema has these tables.
const sqlTarget = `coalesce(metadata ->> 'name', metadata ->> 'target_id',
		(SELECT name FROM former.rooms WHERE id = unhex(target_id, '-')), (SELECT name FROM former.room_agents WHERE id = unhex(target_id, '-')),
		(SELECT email FROM former.people WHERE id = unhex(target_id, '-')), target_id, '')
	|| coalesce(' ' || iif(action GLOB 'room.*', coalesce(metadata ->> 'person', metadata ->> 'agent', metadata ->> 'fields'), NULL), '')`

// selectChanges lists those of the former database after a time. It leaves out the cancels that the server repeated by itself, which
// have no user.
func selectChanges(tx store.Reader, after time.Time) ([]Change, error) {
	changes := `action IN (` + otherChanges + `)`
	for _, verb := range changingVerbs {
		changes += ` OR action GLOB '*[._]` + verb + `'`
	}
	return store.All(tx, func(row *store.Row) (c Change, err error) {
		err = row.Scan(&c.At, &c.Action, &c.Target)
		return c, err
	}, `SELECT occurred_at, action, `+sqlTarget+` FROM former.audit_log
		WHERE occurred_at > coalesce(?, 0) AND outcome = 'allow' AND (`+changes+`) AND action NOT IN (`+notUndone+`)
		AND NOT (action = 'command.issue.cancel_task' AND user_id IS NULL) ORDER BY audit_no`, after)
}
