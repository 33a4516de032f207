package notify

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// rulesInForce reads the enabled rules of all active projects.
func rulesInForce(tx store.Reader) ([]Rule, error) {
	return queryRules(tx, `WHERE is_enabled AND is_active ORDER BY rule_no`)
}

const selectRules = `SELECT rule_no, r.id, project_no, r.name, trigger, coalesce(pattern, ''), group_seconds, is_enabled, r.created_at,
	r.updated_at, made_by, p.id, p.slug FROM notification_rules r CROSS JOIN projects p USING (project_no) `

const sqlRuleChannels = `SELECT id FROM notification_rule_channels JOIN notification_channels USING (channel_no) WHERE rule_no = ? ORDER BY id`

func queryRules(tx store.Reader, where string, args ...any) ([]Rule, error) {
	out, err := store.List(tx, func(row *store.Row) (x Rule, err error) {
		var seconds int64
		var project uuid.UUID
		err = row.Scan(&x.No, &x.ID, &x.ProjectNo, &x.Name, &x.Trigger, &x.Pattern, &seconds, &x.IsEnabled, &x.CreatedAt,
			&x.UpdatedAt, &x.MadeBy, &project, &x.project.Name)
		x.Group, x.project.ID = time.Duration(seconds)*time.Second, project.String()
		return x, err
	}, selectRules+where, args...)
	if err != nil {
		return nil, err
	}
	for i := range out {
		if out[i].Channels, err = store.Column[uuid.UUID](tx, sqlRuleChannels, out[i].No); err != nil {
			return nil, err
		}
		out[i].Excluded, err = selectExclusions(tx, out[i].No)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// listRules lists the rules of a project by name.
func listRules(tx store.Reader, projectNo int64) ([]Rule, error) {
	return queryRules(tx, `WHERE project_no = ? ORDER BY r.name`, projectNo)
}

// selectRule finds a rule of the project.
func selectRule(tx store.Reader, projectNo int64, id uuid.UUID) (Rule, error) {
	return only(queryRules(tx, `WHERE r.id = ? AND project_no = ?`, id, projectNo))
}

// insertRule stores a new rule with its channels. A default rule has exactly one.
func insertRule(tx *store.Tx, x Rule, isDefault bool) error {
	res, err := tx.Exec(`INSERT INTO notification_rules (id, project_no, name, trigger, pattern, group_seconds, is_enabled, created_at,
		updated_at, made_by, default_for) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, (SELECT channel_no FROM notification_channels WHERE ? AND id = ?))`,
		x.ID, x.ProjectNo, x.Name, string(x.Trigger), store.OrNull(x.Pattern), int64(x.Group/time.Second), x.IsEnabled, x.CreatedAt,
		x.UpdatedAt, x.MadeBy, isDefault, x.Channels[0])
	if err != nil {
		return err
	}
	x.No = res.LastInsertID()
	return linkRule(tx, x)
}

// linkRule replaces the channels and the exclusions of a rule.
func linkRule(tx *store.Tx, x Rule) error {
	err := tx.Do(`DELETE FROM notification_rule_channels WHERE rule_no = ?`, x.No)
	for i := 0; err == nil && i < len(x.Channels); i++ {
		err = tx.Do(`INSERT INTO notification_rule_channels (rule_no, channel_no)
			SELECT ?, channel_no FROM notification_channels WHERE id = ? AND project_no = ?`, x.No, x.Channels[i], x.ProjectNo)
	}
	if err == nil {
		err = tx.Do(`DELETE FROM notification_rule_exclusions WHERE rule_no = ?`, x.No)
	}
	for i := 0; err == nil && i < len(x.Excluded); i++ {
		err = tx.Do(`INSERT OR IGNORE INTO notification_rule_exclusions (rule_no, project_no) VALUES (?, ?)`, x.No, x.Excluded[i].No)
	}
	return err
}

// updateRule stores a rule with its channels. An edit makes a default rule an ordinary one.
func updateRule(tx *store.Tx, x Rule, isEdit bool) error {
	if err := tx.Do(`UPDATE notification_rules SET name = ?, trigger = ?, pattern = ?, group_seconds = ?, is_enabled = ?,
		updated_at = ?, made_by = ?, default_for = iif(?, NULL, default_for) WHERE rule_no = ?`, x.Name, string(x.Trigger),
		store.OrNull(x.Pattern), int64(x.Group/time.Second), x.IsEnabled, x.UpdatedAt, x.MadeBy, isEdit, x.No); err != nil {
		return err
	}
	return linkRule(tx, x)
}

// deleteReplacedDefault removes the default rule of a channel to which this other rule sends everything that needs attention.
func deleteReplacedDefault(tx *store.Tx, rule uuid.UUID) (deleted bool, err error) {
	res, err := tx.Exec(`DELETE FROM notification_rules WHERE id <> ?1 AND default_for IN (SELECT channel_no
		FROM notification_rules JOIN notification_rule_channels USING (rule_no) WHERE id = ?1 AND trigger = 'needs_attention')`, rule)
	return res.RowsAffected() > 0, err
}

// deleteRule removes a rule.
func deleteRule(tx *store.Tx, no int64) error {
	return tx.Do(`DELETE FROM notification_rules WHERE rule_no = ?`, no)
}

func selectProject(tx store.Reader, projectNo int64) (p access.Project, err error) {
	err = tx.QueryRow(`SELECT id, slug, is_active FROM projects WHERE project_no = ?`, projectNo).Scan(&p.ID, &p.Slug, &p.IsActive)
	return p, err
}

func selectExclusions(tx store.Reader, ruleNo int64) ([]ExcludedProject, error) {
	return store.All(tx, func(row *store.Row) (p ExcludedProject, err error) {
		err = row.Scan(&p.No, &p.ID, &p.Slug)
		return p, err
	}, `SELECT project_no, p.id, p.slug FROM notification_rule_exclusions CROSS JOIN projects p USING (project_no) WHERE rule_no = ?`, ruleNo)
}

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
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM rooms r CROSS JOIN room_people m ON m.room_no = r.room_no
		CROSS JOIN people p ON p.person_no = m.person_no WHERE r.id = ? AND p.id = ?)`, id, who.PersonID)
}

func isPublicRoom(tx store.Reader, id uuid.UUID) (public bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM rooms WHERE id = ?
		AND channel_type = 'channel_public' AND read_visibility = 'public' AND write_visibility = 'public')`, id)
}
