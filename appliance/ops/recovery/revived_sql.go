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

// Change is an audited act that has altered or removed something, or changed what runs unattended.
type Change struct {
	At             time.Time
	Action, Target string
}

// changingVerbs end the names of the actions that alter or remove something. Any of them may have taken a permission away or replaced a
// credential, and a list of whole names would miss the next action that is added.
var changingVerbs = []string{"archived", "changed", "deleted", "detached", "disable", "disabled", "edited", "ended", "handed_over",
	"limit", "narrowed", "remove", "removed", "renewed", "revoked", "rotated", "set", "unlinked", "unpaired", "update", "updated"}

// otherChanges have no such verb.
const otherChanges = `'person.two_factor.enabled', 'schedule.created', 'schedule.enabled', 'rule.created', 'command.issue.cancel_task',
	'archive.policy.create', 'archive.policy.enable'`

// listedElsewhere are found by comparing the databases, or are routine.
const listedElsewhere = `'api_key.revoked', 'agent.token.revoked', 'registration_key.revoked', 'person.disabled', 'room_message.deleted',
	'room_message.edited', 'bridge.message.deleted', 'session.ended'`

// sqlTarget prefers a name to an ID, and adds whom or what the change was about. Every released schema has these tables.
const sqlTarget = `coalesce(metadata ->> 'name', metadata ->> 'target_id',
		(SELECT name FROM rooms WHERE id = unhex(target_id, '-')), (SELECT name FROM room_agents WHERE id = unhex(target_id, '-')),
		(SELECT email FROM people WHERE id = unhex(target_id, '-')), target_id, '')
	|| coalesce(' ' || iif(action GLOB 'room.*', coalesce(metadata ->> 'person', metadata ->> 'agent', metadata ->> 'fields'), NULL), '')`

// Changes lists those in the former databases that are later than the restored one's audit log. It leaves out the cancels that the
// server repeated by itself, which have no user.
func (u Undone) Changes(ctx context.Context) ([]Change, error) {
	changes := `action IN (` + otherChanges + `)`
	for _, verb := range changingVerbs {
		changes += ` OR action GLOB '*[._]` + verb + `'`
	}
	query := `SELECT occurred_at, action, ` + sqlTarget + ` FROM audit_log
		WHERE occurred_at > coalesce(?, 0) AND outcome = 'allow' AND (` + changes + `) AND action NOT IN (` + listedElsewhere + `)
		AND NOT (action = 'command.issue.cancel_task' AND user_id IS NULL) ORDER BY audit_no`
	return fromFormer(ctx, u, func(tx store.Reader) ([]Change, error) {
		return store.All(tx, func(row *store.Row) (c Change, err error) {
			err = row.Scan(&c.At, &c.Action, &c.Target)
			return c, err
		}, query, u.last)
	})
}
