package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const sqlPendingOf = `SELECT count(*) FROM notifications WHERE channel_no = ? AND state = 'pending'`

// pendingOf counts the pending messages of a channel.
func pendingOf(tx store.Reader, channelNo int64) (n int, err error) {
	return store.Scalar[int](tx, sqlPendingOf, channelNo)
}

const sqlPendingCount = `SELECT count(*) FROM notifications WHERE state = 'pending'`

// pendingCount counts all pending messages.
func pendingCount(tx store.Reader) (n int64, err error) {
	return store.Scalar[int64](tx, sqlPendingCount)
}

// One look into the index for each channel, however much waits for it.
const sqlDueChannels = `SELECT c.channel_no, c.failures, c.retry_at, (SELECT min(n.next_attempt_at) FROM notifications n
	WHERE n.channel_no = c.channel_no AND n.state = 'pending') FROM notification_channels c WHERE c.is_enabled = 1`

// dueChannels lists the enabled channels with pending messages, and when the first of each is due.
func dueChannels(tx store.Reader) ([]ChannelDue, error) {
	all, err := store.All(tx, func(row *store.Row) (c ChannelDue, err error) {
		err = row.Scan(&c.ChannelNo, &c.Failures, &c.RetryAt, &c.First)
		return c, err
	}, sqlDueChannels)
	return slices.DeleteFunc(all, func(c ChannelDue) bool { return c.First.IsZero() }), err
}

const sqlNextOf = `SELECT n.notification_no, n.id, n.created_at, n.subject, n.body, n.collected, n.attempts, n.expires_at, n.reached, n.restriction,
	EXISTS (SELECT 1 FROM notification_rules r WHERE r.rule_no = n.rule_no AND r.trigger = 'needs_attention'),
	(SELECT ` + SQLOvertaken + ` FROM (SELECT n.notification_no) d), ` + channelColumns + `
	FROM notifications n JOIN notification_channels c USING (channel_no)
	WHERE n.channel_no = ? AND n.state = 'pending' ORDER BY n.next_attempt_at, n.notification_no LIMIT 1`

// nextOf is the pending message of a channel whose turn is first, due or not.
func nextOf(tx store.Reader, channelNo int64) (o Outgoing, err error) {
	var reached string
	err = tx.QueryRow(sqlNextOf, channelNo).Scan(append([]any{&o.No, &o.ID, &o.CreatedAt, &o.Subject, &o.Body, &o.Collected, &o.Attempts,
		&o.ExpiresAt, &reached, &o.restriction, &o.fromCatchAll, &o.isOvertaken}, channelFields(&o.Channel)...)...)
	o.Reached = strings.Fields(reached)
	return o, err
}

// insertNotification stores a message; ruleNo 0 is none.
func insertNotification(tx *store.Tx, n *Notification, ruleNo, channelNo int64) error {
	res, err := tx.Exec(`INSERT INTO notifications (id, project_no, rule_no, channel_no, trigger, subject, body, collected, state, attempts,
		next_attempt_at, expires_at, last_error, created_at, ended_at, reached, restriction)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		n.ID, store.OrNull(n.ProjectNo), store.OrNull(ruleNo), channelNo, string(n.Trigger), n.Subject, string(n.Body), n.Collected, string(n.State),
		n.Attempts, store.TimeOrNull(n.NextAttemptAt), n.ExpiresAt, n.LastError, n.CreatedAt, store.TimeOrNull(n.EndedAt), strings.Join(n.Reached, " "),
		string(n.restriction))
	n.No = res.LastInsertID()
	return err
}

// updateNotification stores state, attempts, next attempt, error, end and who was reached of a message that is still pending.
// One that was given up while it was on its way is changed only when it arrived.
func updateNotification(tx *store.Tx, n Notification) error {
	return tx.Do(`UPDATE notifications SET state = ?1, attempts = ?2, next_attempt_at = ?3, last_error = ?4, ended_at = ?5, reached = ?7
		WHERE notification_no = ?6 AND (state = 'pending' OR state = 'dead' AND ?1 = 'delivered')`, string(n.State), n.Attempts,
		store.TimeOrNull(n.NextAttemptAt), n.LastError, store.TimeOrNull(n.EndedAt), n.No, strings.Join(n.Reached, " "))
}

// channelFailed notes a further failure of a channel that had so many, and when it is tried again. Nothing changes
// when the channel was resumed meanwhile.
func channelFailed(tx *store.Tx, channelNo int64, failures int, retryAt time.Time) error {
	return tx.Do(`UPDATE notification_channels SET failures = ?2 + 1, retry_at = ?3 WHERE channel_no = ?1 AND failures = ?2`,
		channelNo, failures, retryAt)
}

// resumeChannel ends the pause of a channel; with all, the pauses of its messages too, and the oldest goes first.
func resumeChannel(tx *store.Tx, channelNo int64, all bool) error {
	err := tx.Do(`UPDATE notification_channels SET failures = 0, retry_at = NULL WHERE channel_no = ? AND failures > 0`, channelNo)
	if err != nil || !all {
		return err
	}
	return tx.Do(sqlResume, channelNo, tx.Now())
}

const sqlResume = `UPDATE notifications INDEXED BY notifications_due SET next_attempt_at = min(created_at, ?2)
	WHERE channel_no = ?1 AND state = 'pending' AND next_attempt_at > min(created_at, ?2)`

// expireNotifications gives up the pending messages of a channel whose time is over; those that were never tried for the reason.
func expireNotifications(tx *store.Tx, channelNo int64, reason string) error {
	return tx.Do(sqlExpire, channelNo, tx.Now(), reason)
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

// silenceProject gives up the pending messages of a project, and forgets its events.
func silenceProject(tx *store.Tx, projectNo int64, reason string) error {
	if err := tx.Do(`DELETE FROM notification_events WHERE event ->> 'project_no' = ?`, projectNo); err != nil {
		return err
	}
	return tx.Do(`UPDATE notifications SET state = 'dead', next_attempt_at = NULL, last_error = ?, ended_at = ?
		WHERE channel_no IN (SELECT channel_no FROM notification_channels WHERE project_no = ?) AND state = 'pending'`, reason, tx.Now(),
		projectNo)
}

const sqlEndPending = `UPDATE notifications SET state = 'dead', next_attempt_at = NULL, last_error = ?, ended_at = ?
	WHERE channel_no = ? AND state = 'pending'`

// endPending gives up the pending messages of a channel, and forgets its events.
func endPending(tx *store.Tx, channelNo int64, reason string) error {
	if err := tx.Do(`DELETE FROM notification_events WHERE channel_no = ?`, channelNo); err != nil {
		return err
	}
	return tx.Do(sqlEndPending, reason, tx.Now(), channelNo)
}

const sqlPrune = `DELETE FROM notifications WHERE notification_no IN
	(SELECT notification_no FROM notifications WHERE ended_at IS NOT NULL AND ended_at < ? ORDER BY ended_at LIMIT ?)`

// pruneNotifications removes messages that ended before the time, at most limit.
func pruneNotifications(tx *store.Tx, before time.Time, limit int) (int, error) {
	res, err := tx.Exec(sqlPrune, before, limit)
	return int(res.RowsAffected()), err
}

// boundWaits brings forward the messages and channels that are due after the latest time, since the clock was set back.
func boundWaits(tx *store.Tx, latest time.Time) error {
	err := tx.Do(`UPDATE notifications SET next_attempt_at = ? WHERE state = 'pending' AND next_attempt_at > ?`, tx.Now(), latest)
	if err == nil {
		err = tx.Do(`UPDATE notification_channels SET retry_at = ? WHERE retry_at > ?`, tx.Now(), latest)
	}
	return err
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
	return only(queryNotifications(tx, `WHERE n.id = ? AND n.project_no = ?`, id, projectNo))
}

func only[T any](rows []T, err error) (row T, _ error) {
	if len(rows) == 0 {
		return row, cmp.Or[error](err, store.ErrNoRow)
	}
	return rows[0], err
}

// A channel sends by next_attempt_at, and then by number. So the messages about one case stay in order as long as none of them is due
// before an earlier one.

// sqlLater joins each subject `s` of a message to the later messages `later` about it.
const sqlLater = ` notification_subjects s CROSS JOIN notification_subjects l
	ON l.channel_no = s.channel_no AND l.subject = s.subject AND l.notification_no > s.notification_no
	CROSS JOIN notifications later ON later.notification_no = l.notification_no `

// queueBehindEarlier records what a new message is about, and makes it wait for the earlier ones about the same. One that only some
// recipients lack holds nothing back, or the others would wait for those.
func queueBehindEarlier(tx *store.Tx, channelNo, messageNo int64, cases []CaseID) error {
	for _, id := range cases {
		err := tx.Do(`INSERT OR IGNORE INTO notification_subjects (channel_no, subject, notification_no) VALUES (?, ?, ?)`,
			channelNo, id.String(), messageNo)
		if err != nil {
			return err
		}
	}
	return tx.Do(`UPDATE notifications SET next_attempt_at = max(next_attempt_at, coalesce((SELECT max(earlier.next_attempt_at)
		FROM notification_subjects s CROSS JOIN notification_subjects e ON e.channel_no = s.channel_no AND e.subject = s.subject
		CROSS JOIN notifications earlier ON earlier.notification_no = e.notification_no
		WHERE s.notification_no = ?1 AND earlier.state = 'pending' AND earlier.reached = ''), 0))
		WHERE notification_no = ?1 AND state = 'pending'`, messageNo)
}

// holdBackLater keeps the later messages about the same cases behind one whose next attempt is at the time.
func holdBackLater(tx *store.Tx, messageNo int64, until time.Time) error {
	return tx.Do(`WITH RECURSIVE behind (no) AS (SELECT ?1 UNION SELECT later.notification_no FROM behind CROSS JOIN`+sqlLater+`
		WHERE s.notification_no = behind.no AND later.state = 'pending')
		UPDATE notifications SET next_attempt_at = ?2 WHERE notification_no IN behind AND state = 'pending' AND next_attempt_at < ?2`,
		messageNo, until)
}

// sqlIsCase leaves out the subjects of events, since a later message counts other occurrences and replaces none.
const sqlIsCase = ` s.subject NOT GLOB 'event *' `

// hasLater reports whether a later message is about one of the message's cases.
func hasLater(tx store.Reader, messageNo int64) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM`+sqlLater+`WHERE s.notification_no = ? AND later.state <> 'dead' AND`+sqlIsCase+`)`, messageNo)
}

// SQLOvertaken holds for the message d if later messages about all of its cases have been delivered.
const SQLOvertaken = `(SELECT count(*) > 0 AND count(*) = (SELECT count(DISTINCT s.subject) FROM` + sqlLater + `
	WHERE s.notification_no = d.notification_no AND later.state = 'delivered' AND` + sqlIsCase + `)
	FROM notification_subjects s WHERE notification_no = d.notification_no AND` + sqlIsCase + `)`
