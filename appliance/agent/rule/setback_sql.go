package rule

import (
	"time"

	"signalbox/store"
)

const sqlLatestRunTimes = `SELECT (SELECT max(max((SELECT max(created_at) FROM automation_runs u WHERE u.rule_no = r.rule_no),
coalesce((SELECT max(acted_at) FROM automation_runs u WHERE u.rule_no = r.rule_no AND acted_at IS NOT NULL), 0))) FROM automation_rules r),
(SELECT max(due_at) FROM automation_runs INDEXED BY automation_runs_due WHERE due_at > ? AND state = 'acting' AND action = 'retry' AND NOT on_hold)`

// latestRunTimes returns when a run was last created or acted, and the latest check of a retry that is planned beyond longestPoll.
func latestRunTimes(tx store.Reader) (newest, nextPoll time.Time, err error) {
	err = tx.QueryRow(sqlLatestRunTimes, tx.Now().Add(longestPoll)).Scan(&newest, &nextPoll)
	return newest, nextPoll, err
}

// backdateRuns moves the runs of the future back, and makes all open ones due: each works out its wait anew.
func backdateRuns(tx *store.Tx, by time.Duration) error {
	err := tx.Do(`UPDATE automation_runs SET created_at = created_at - ?2, acted_at = acted_at - ?2, ended_at = min(ended_at - ?2, ?1)
WHERE created_at > ?1 OR acted_at > ?1`, tx.Now(), by.Microseconds())
	if err == nil {
		err = tx.Do(`UPDATE automation_runs SET due_at = ?1 WHERE due_at > ?1 AND NOT on_hold`, tx.Now())
	}
	return err
}
