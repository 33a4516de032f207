package recovery

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/store"
)

// Revived is a user or credential that had been shut out, and that works again after a restore.
type Revived struct {
	Kind string
	ID   uuid.UUID
	Name string
}

// revocable has only columns that every released schema has, since a backup is not migrated until the server starts.
var revocable = []struct{ kind, table, name, endedAt string }{
	{"user", "people", "email", "disabled_at"},
	{"api_key", "api_keys", "name", "revoked_at"},
	{"agent", "agents", "name", "revoked_at"},
	{"registration_key", "registration_keys", "label", "revoked_at"},
}

// Revived lists what works in the restored database and was shut out in a former one.
func (u Undone) Revived(ctx context.Context) (revived []Revived, err error) {
	before, err := fromFormer(ctx, u, func(tx store.Reader) ([]Revived, error) { return selectRevocable(tx, "IS NOT NULL") })
	if err != nil {
		return nil, err
	}
	ended := map[uuid.UUID]bool{}
	for _, one := range before {
		ended[one.ID] = true
	}
	err = store.ReadCopy(ctx, u.restored, func(tx store.Reader) (err error) {
		revived, err = selectRevocable(tx, "IS NULL")
		return err
	})
	return slices.DeleteFunc(revived, func(one Revived) bool { return !ended[one.ID] }), err
}

func selectRevocable(tx store.Reader, test string) (all []Revived, err error) {
	for _, of := range revocable {
		list, err := store.All(tx, func(row *store.Row) (Revived, error) {
			one := Revived{Kind: of.kind}
			err := row.Scan(&one.ID, &one.Name)
			return one, err
		}, fmt.Sprintf(`SELECT id, %s FROM %s WHERE %s %s ORDER BY 2`, of.name, of.table, of.endedAt, test))
		if err != nil {
			return nil, err
		}
		all = append(all, list...)
	}
	return all, nil
}

// Change is an audited act that may have taken a permission away, replaced a credential or changed what runs unattended.
type Change struct {
	At             time.Time
	Action, Target string
}

// accessActions leaves out those whose effect Revived finds.
const accessActions = `'api_key.narrowed', 'membership.revoked', 'membership.updated', 'person.role.changed', 'person.password.set',
	'person.sso.unlinked', 'person.two_factor.enabled', 'room_agent.rotated', 'room_agent.deleted', 'room_grant.revoked',
	'room.deleted', 'room.agent_removed', 'room.person_removed', 'notification.channel.deleted', 'mention_channel.deleted',
	'bridge.guests.set', 'bridge.link.removed', 'bridge.unpaired', 'bridge.updated', 'bridge.deleted'`

const unattendedActions = `'schedule.created', 'schedule.updated', 'schedule.enabled', 'schedule.disabled', 'schedule.deleted',
	'rule.created', 'rule.updated', 'rule.disabled', 'rule.deleted', 'command.issue.cancel_task',
	'archive.policy.create', 'archive.policy.update', 'archive.policy.enable', 'archive.policy.disable', 'archive.policy.remove'`

// Changes lists those in the former databases that are later than the restored one's audit log. It leaves out the cancels that the
// server repeated by itself, which have no user.
func (u Undone) Changes(ctx context.Context) ([]Change, error) {
	return fromFormer(ctx, u, func(tx store.Reader) ([]Change, error) {
		return store.All(tx, func(row *store.Row) (c Change, err error) {
			err = row.Scan(&c.At, &c.Action, &c.Target)
			return c, err
		}, `SELECT occurred_at, action, coalesce(metadata ->> 'name', metadata ->> 'target_id', target_id, '') FROM audit_log
			WHERE occurred_at > coalesce(?, 0) AND outcome = 'allow' AND action IN (`+accessActions+`, `+unattendedActions+`)
			AND NOT (action = 'command.issue.cancel_task' AND user_id IS NULL) ORDER BY audit_no`, u.last)
	})
}
