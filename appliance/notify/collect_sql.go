package notify

import (
	"time"

	"signalbox/store"
)

// collects is what one transaction collects for notifications: a row is written once, however many occurrences it counts.
type collects struct {
	all   []*collect
	known map[collectKey]*collect
}

type collectKey struct {
	ruleNo int64
	key    string
}

type collect struct {
	Collected
	count       int64
	first, last time.Time
}

func (c *collect) merge(o *collect) {
	c.count += o.count
	c.Sample = o.Sample // the newest
	if o.first.Before(c.first) {
		c.first = o.first
	}
	if o.last.After(c.last) {
		c.last = o.last
	}
}

// add counts c under its rule and key.
func (x *collects) add(c *collect) {
	k := collectKey{c.RuleNo, c.Key}
	if known := x.known[k]; known != nil {
		known.merge(c)
		return
	}
	if x.known == nil {
		x.known = map[collectKey]*collect{}
	}
	x.known[k] = c
	x.all = append(x.all, c)
}

// collectInGroup counts an occurrence in its group when the transaction's function has returned. A group that is new speaks at
// once, the group of all others after the rule's group time. Beyond Most groups of the rule, it is counted in the group of "".
// A rule that is gone, turned off or of an archived project changes nothing.
func collectInGroup(tx *store.Tx, c Collected) error {
	held, fresh := store.Local[collects](tx)
	if fresh {
		tx.AtEnd(func() error { return flushCollected(tx, held) })
	}
	held.add(&collect{Collected: c, count: 1, first: c.At, last: c.At})
	return nil
}

func flushCollected(tx *store.Tx, held *collects) error {
	var rest collects // of rules that have as many groups as they may
	full := map[int64]bool{}
	for _, c := range held.all {
		known, err := countInGroup(tx, c)
		if err != nil {
			return err
		}
		if known {
			continue
		}
		if !full[c.RuleNo] {
			var groups int
			if err := tx.QueryRow(sqlGroups, c.RuleNo).Scan(&groups); err != nil {
				return err
			}
			full[c.RuleNo] = groups >= c.Most
		}
		if full[c.RuleNo] {
			c.Key = ""
			rest.add(c)
			continue
		}
		if err := insertGroup(tx, c); err != nil {
			return err
		}
	}
	for _, c := range rest.all {
		known, err := countInGroup(tx, c)
		if err == nil && !known {
			err = insertGroup(tx, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

const sqlGroups = `SELECT count(*) FROM notification_groups WHERE rule_no = ?`

const sqlCount = `UPDATE notification_groups SET collected = collected + ?6,
	first_at = CASE WHEN collected = 0 THEN ?3 ELSE min(first_at, ?3) END,
	last_at = CASE WHEN collected = 0 THEN ?7 ELSE max(last_at, ?7) END, sample = ?4,
	is_told = CASE WHEN collected = 0 AND due_at <= ?5 THEN 0 ELSE is_told END -- to be forgotten: it is new
	WHERE rule_no = ?1 AND group_key = ?2`

// countInGroup counts in a group that is there.
func countInGroup(tx *store.Tx, c *collect) (known bool, err error) {
	sample, err := c.Sample()
	if err != nil {
		return false, err
	}
	res, err := tx.Exec(sqlCount, c.RuleNo, c.Key, c.first, string(sample), tx.Now(), c.count, c.last)
	return res.RowsAffected() == 1, err
}

// insertGroup makes the group, if its rule is there and speaks.
func insertGroup(tx *store.Tx, c *collect) error {
	sample, err := c.Sample()
	if err != nil {
		return err
	}
	res, err := tx.Exec(`INSERT INTO notification_groups (rule_no, group_key, collected, is_told, first_at, last_at, sample, due_at)
		SELECT rule_no, ?2, ?6, 0, ?3, ?7, ?4, CASE WHEN ?2 = '' THEN ?5 + 1000000 * group_seconds ELSE ?5 END
		FROM notification_rules JOIN projects USING (project_no) WHERE rule_no = ?1 AND is_enabled = 1 AND is_active = 1`, c.RuleNo, c.Key,
		c.first, string(sample), tx.Now(), c.count, c.last)
	if err == nil && res.RowsAffected() == 1 {
		tx.Hint(c.Fresh)
	}
	return err
}
