package notify

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const sqlNextGroup = `SELECT due_at FROM notification_groups UNION ALL SELECT due_at FROM notification_unnamed ORDER BY 1 LIMIT 1`

// nextGroup is when the first group or unnamed failure is due; the zero time when there is none.
func nextGroup(tx store.Reader) (at time.Time, err error) {
	err = tx.QueryRow(sqlNextGroup).Scan(&at)
	return at, store.NoRowIsZero(err)
}

const sqlDueGroups = `SELECT g.rule_no, r.id, r.name, r.project_no, p.id, p.slug, r.trigger, r.group_seconds, g.group_key,
	g.collected, g.is_told, g.first_at, g.last_at, g.sample, r.made_by
	FROM notification_groups g JOIN notification_rules r USING (rule_no) JOIN projects p USING (project_no)
	WHERE g.due_at <= ? ORDER BY g.due_at LIMIT ?`

// dueGroups lists groups that are due.
func dueGroups(tx store.Reader, now time.Time, limit int) ([]Group, error) {
	return store.All(tx, func(row *store.Row) (g Group, err error) {
		var seconds int64
		if err := row.Scan(&g.RuleNo, &g.RuleID, &g.RuleName, &g.ProjectNo, &g.ProjectID, &g.ProjectSlug, &g.Trigger, &seconds,
			&g.Key, &g.Collected, &g.IsTold, &g.FirstAt, &g.LastAt, &g.Sample, &g.MadeBy); err != nil {
			return g, err
		}
		g.Silence = time.Duration(seconds) * time.Second
		return g, nil
	}, sqlDueGroups, now, limit)
}

// groupTold empties a group and has it silent until the time.
func groupTold(tx *store.Tx, ruleNo int64, key string, until time.Time) error {
	_, err := tx.Exec(`UPDATE notification_groups SET collected = 0, is_told = 1, due_at = ? WHERE rule_no = ? AND group_key = ?`,
		until, ruleNo, key)
	return err
}

// forgetGroup removes a group.
func forgetGroup(tx *store.Tx, ruleNo int64, key string) error {
	_, err := tx.Exec(`DELETE FROM notification_groups WHERE rule_no = ? AND group_key = ?`, ruleNo, key)
	return err
}

const sqlRuleChannels = `SELECT ` + channelColumns + ` FROM notification_rule_channels JOIN notification_channels c USING (channel_no)
	WHERE rule_no = ? AND is_enabled = 1 ORDER BY channel_no`

// ruleChannels lists the enabled channels of a rule.
func ruleChannels(tx store.Reader, ruleNo int64) ([]Channel, error) {
	return store.All(tx, func(row *store.Row) (c Channel, err error) {
		err = row.Scan(channelFields(&c)...)
		return c, err
	}, sqlRuleChannels, ruleNo)
}

const sqlPendingOf = `SELECT count(*) FROM notifications WHERE channel_no = ? AND state = 'pending'`

// pendingOf counts the pending messages of a channel.
func pendingOf(tx store.Reader, channelNo int64) (n int, err error) {
	err = tx.QueryRow(sqlPendingOf, channelNo).Scan(&n)
	return n, err
}

const sqlPendingCount = `SELECT count(*) FROM notifications WHERE state = 'pending'`

// pendingCount counts all pending messages.
func pendingCount(tx store.Reader) (n int64, err error) {
	err = tx.QueryRow(sqlPendingCount).Scan(&n)
	return n, err
}

// One look into the index for each channel, however much waits for it.
const sqlDueChannels = `SELECT c.channel_no, c.failures, c.retry_at, (SELECT min(n.next_attempt_at) FROM notifications n
	WHERE n.channel_no = c.channel_no AND n.state = 'pending') FROM notification_channels c WHERE c.is_enabled = 1`

// dueChannels lists the enabled channels with pending messages, and when the first of each is due.
func dueChannels(tx store.Reader) ([]ChannelDue, error) {
	var out []ChannelDue
	err := store.Each(tx, func(row *store.Row) error {
		var c ChannelDue
		if err := row.Scan(&c.ChannelNo, &c.Failures, &c.RetryAt, &c.First); err != nil {
			return err
		}
		if !c.First.IsZero() {
			out = append(out, c)
		}
		return nil
	}, sqlDueChannels)
	return out, err
}

const sqlNextOf = `SELECT n.notification_no, n.id, n.created_at, n.subject, n.body, n.attempts, n.expires_at, n.reached, n.restriction,
	` + channelColumns + `
	FROM notifications n JOIN notification_channels c USING (channel_no)
	WHERE n.channel_no = ? AND n.state = 'pending' ORDER BY n.next_attempt_at, n.notification_no LIMIT 1`

// nextOf is the pending message of a channel whose turn is first, due or not.
func nextOf(tx store.Reader, channelNo int64) (o Outgoing, err error) {
	var reached string
	err = tx.QueryRow(sqlNextOf, channelNo).Scan(append([]any{&o.No, &o.ID, &o.CreatedAt, &o.Subject, &o.Body, &o.Attempts,
		&o.ExpiresAt, &reached, &o.restriction}, channelFields(&o.Channel)...)...)
	o.Reached = strings.Fields(reached)
	return o, err
}

// insertNotification stores a message; ruleNo 0 is none.
func insertNotification(tx *store.Tx, n Notification, ruleNo, channelNo int64) error {
	_, err := tx.Exec(`INSERT INTO notifications (id, project_no, rule_no, channel_no, trigger, subject, body, collected, state, attempts,
		next_attempt_at, expires_at, last_error, created_at, ended_at, reached, restriction)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		n.ID, store.OrNull(n.ProjectNo), store.OrNull(ruleNo), channelNo, string(n.Trigger), n.Subject, string(n.Body), n.Collected, string(n.State),
		n.Attempts, store.TimeOrNull(n.NextAttemptAt), n.ExpiresAt, n.LastError, n.CreatedAt, store.TimeOrNull(n.EndedAt), strings.Join(n.Reached, " "),
		string(n.restriction))
	return err
}

// updateNotification stores state, attempts, next attempt, error, end and who was reached of a message that is still pending.
// One that was given up while it was on its way is changed only when it arrived.
func updateNotification(tx *store.Tx, n Notification) error {
	_, err := tx.Exec(`UPDATE notifications SET state = ?1, attempts = ?2, next_attempt_at = ?3, last_error = ?4, ended_at = ?5, reached = ?7
		WHERE notification_no = ?6 AND (state = 'pending' OR state = 'dead' AND ?1 = 'delivered')`, string(n.State), n.Attempts,
		store.TimeOrNull(n.NextAttemptAt), n.LastError, store.TimeOrNull(n.EndedAt), n.No, strings.Join(n.Reached, " "))
	return err
}

// channelFailed notes a further failure of a channel that had so many, and when it is tried again. Nothing changes
// when the channel was resumed meanwhile.
func channelFailed(tx *store.Tx, channelNo int64, failures int, retryAt time.Time) error {
	_, err := tx.Exec(`UPDATE notification_channels SET failures = ?2 + 1, retry_at = ?3 WHERE channel_no = ?1 AND failures = ?2`,
		channelNo, failures, retryAt)
	return err
}

// resumeChannel ends the pause of a channel; with all, the pauses of its messages too, and the oldest goes first.
func resumeChannel(tx *store.Tx, channelNo int64, all bool) error {
	_, err := tx.Exec(`UPDATE notification_channels SET failures = 0, retry_at = NULL WHERE channel_no = ? AND failures > 0`, channelNo)
	if err != nil || !all {
		return err
	}
	_, err = tx.Exec(sqlResume, channelNo, tx.Now())
	return err
}

const sqlResume = `UPDATE notifications INDEXED BY notifications_due SET next_attempt_at = min(created_at, ?2)
	WHERE channel_no = ?1 AND state = 'pending' AND next_attempt_at > min(created_at, ?2)`

// expireNotifications gives up the pending messages of a channel whose time is over; those that were never tried for the reason.
func expireNotifications(tx *store.Tx, channelNo int64, reason string) error {
	_, err := tx.Exec(sqlExpire, channelNo, tx.Now(), reason)
	return err
}

const sqlExpire = `UPDATE notifications INDEXED BY notifications_due
	SET state = 'dead', next_attempt_at = NULL, last_error = coalesce(last_error, ?3),
	ended_at = ?2 WHERE channel_no = ?1 AND state = 'pending' AND expires_at <= ?2`

// reviveNotification makes a dead message pending again, as if it were new; false when it is not dead.
func reviveNotification(tx *store.Tx, no int64, expires time.Time) (bool, error) {
	res, err := tx.Exec(`UPDATE notifications SET state = 'pending', attempts = 0, next_attempt_at = ?, expires_at = ?, ended_at = NULL
		WHERE notification_no = ? AND state = 'dead'`, tx.Now(), expires, no)
	return res.RowsAffected() == 1, err
}

// silenceProject gives up the pending messages of a project, and forgets what its rules have collected.
func silenceProject(tx *store.Tx, projectNo int64, reason string) error {
	if _, err := tx.Exec(`DELETE FROM notification_groups WHERE rule_no IN (SELECT rule_no FROM notification_rules
		WHERE project_no = ?)`, projectNo); err != nil {
		return err
	}
	_, err := tx.Exec(`UPDATE notifications SET state = 'dead', next_attempt_at = NULL, last_error = ?, ended_at = ?
		WHERE channel_no IN (SELECT channel_no FROM notification_channels WHERE project_no = ?) AND state = 'pending'`, reason, tx.Now(),
		projectNo)
	return err
}

const sqlEndPending = `UPDATE notifications SET state = 'dead', next_attempt_at = NULL, last_error = ?, ended_at = ?
	WHERE channel_no = ? AND state = 'pending'`

// endPending gives up the pending messages of a channel.
func endPending(tx *store.Tx, channelNo int64, reason string) error {
	_, err := tx.Exec(sqlEndPending, reason, tx.Now(), channelNo)
	return err
}

const sqlPrune = `DELETE FROM notifications WHERE notification_no IN
	(SELECT notification_no FROM notifications WHERE ended_at IS NOT NULL AND ended_at < ? ORDER BY ended_at LIMIT ?)`

// pruneNotifications removes messages that ended before the time, at most limit.
func pruneNotifications(tx *store.Tx, before time.Time, limit int) (int, error) {
	res, err := tx.Exec(sqlPrune, before, limit)
	return int(res.RowsAffected()), err
}

// boundWaits brings forward what is due later than can be meant, after the clock was set back: groups after their rule's time,
// messages and channels after the latest.
func boundWaits(tx *store.Tx, latest time.Time) error {
	for _, statement := range []string{
		`UPDATE notification_groups SET due_at = ?1 WHERE due_at > ?1 AND due_at > ?1 + 1000000 *
			(SELECT group_seconds FROM notification_rules r WHERE r.rule_no = notification_groups.rule_no)`,
		`UPDATE notification_unnamed SET due_at = ?1 WHERE due_at > ?1 + 60000000`,
		`UPDATE notifications SET next_attempt_at = ?1 WHERE state = 'pending' AND next_attempt_at > ?2`,
		`UPDATE notification_channels SET retry_at = ?1 WHERE retry_at > ?2`,
	} {
		args := []any{tx.Now(), latest}
		if _, err := tx.Exec(statement, args[:1+strings.Count(statement, "?2")]...); err != nil {
			return err
		}
	}
	return nil
}

const selectNotifications = `SELECT n.notification_no, n.id, coalesce(n.project_no, 0), r.id, coalesce(r.name, ''), c.id, c.name,
	n.trigger, n.subject, n.body, n.collected, n.state, n.attempts, n.next_attempt_at, n.last_error, n.created_at, n.ended_at,
	c.failures, c.retry_at, n.restriction
	FROM notifications n JOIN notification_channels c USING (channel_no) LEFT JOIN notification_rules r ON r.rule_no = n.rule_no `

func queryNotifications(tx store.Reader, where string, args ...any) ([]Notification, error) {
	return store.List(tx, func(row *store.Row) (n Notification, err error) {
		var rule uuid.NullUUID
		var due ChannelDue
		var ended time.Time
		if err := row.Scan(&n.No, &n.ID, &n.ProjectNo, &rule, &n.RuleName, &n.ChannelID, &n.ChannelName, &n.Trigger, &n.Subject, &n.Body,
			&n.Collected, &n.State, &n.Attempts, &due.First, &n.LastError, &n.CreatedAt, &ended, &due.Failures, &due.RetryAt,
			&n.restriction); err != nil {
			return n, err
		}
		if rule.Valid {
			n.RuleID = &rule.UUID
		}
		if n.State == Pending {
			n.NextAttemptAt = new(due.at()) // a failing channel's backoff overrides the message's own
		}
		n.EndedAt = store.TimeOrNil(ended)
		return n, nil
	}, selectNotifications+where, args...)
}

// listNotifications returns a page of the messages of a project, newest first.
func listNotifications(tx store.Reader, projectNo int64, f Filter, page agent.Page) ([]Notification, error) {
	numbers, args := notificationsQuery(projectNo, f, page)
	return queryNotifications(tx, `WHERE n.notification_no IN (`+numbers+`) ORDER BY n.created_at DESC, n.id DESC`, args...)
}

// notificationsQuery selects the numbers of a page. It names the index: left alone, the planner takes the first that gives the
// order, and looks for the few that are pending or dead among all that were sent.
func notificationsQuery(projectNo int64, f Filter, page agent.Page) (string, []any) {
	q, index := store.Where{}, "notifications_by_project"
	if f.ChannelID != uuid.Nil {
		index = "notifications_by_channel"
		q.And(`channel_no = (SELECT channel_no FROM notification_channels WHERE id = ?)`, f.ChannelID)
	}
	if partial := map[State]string{Pending: "notifications_due", Dead: "notifications_dead"}[f.State]; partial != "" {
		index = partial
		q.And(`state = '` + string(f.State) + `'`) // as the index has it
	} else {
		q.Equal("state", string(f.State))
	}
	q.And(`project_no = ?`, projectNo)
	if !page.After.IsZero() {
		q.And(`(created_at, id) `+page.Below()+` (?, ?)`, page.After.At, page.After.ID)
	}
	return q.Text(`SELECT notification_no FROM notifications INDEXED BY `+index) + ` ORDER BY created_at DESC, id DESC LIMIT ?`,
		append(q.Args, page.Limit)
}

// notificationByID finds a message of the project.
func notificationByID(tx store.Reader, projectNo int64, id uuid.UUID) (Notification, error) {
	all, err := queryNotifications(tx, `WHERE n.id = ? AND n.project_no = ?`, id, projectNo)
	if err != nil {
		return Notification{}, err
	}
	if len(all) == 0 {
		return Notification{}, store.ErrNoRow
	}
	return all[0], nil
}
