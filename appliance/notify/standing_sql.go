package notify

import "signalbox/store"

func selectReports(tx store.Reader) (reports, error) {
	all := reports{}
	return all, store.Each(tx, func(row *store.Row) error {
		var k reportKey
		var r report
		err := row.Scan(&k.ruleNo, &k.condition, &k.key, &r.stage, &r.at)
		all[k] = r
		return err
	}, `SELECT rule_no, condition, key, stage, notified_at FROM notification_conditions`)
}

// putReport reports whether the case, or its stage, is new to the rule.
func putReport(tx *store.Tx, k reportKey, stage string) (bool, error) {
	res, err := tx.Exec(`INSERT INTO notification_conditions (rule_no, condition, key, stage, notified_at) VALUES (?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET stage = excluded.stage, notified_at = excluded.notified_at WHERE stage <> excluded.stage`,
		k.ruleNo, k.condition, k.key, stage, tx.Now())
	return res.RowsAffected() == 1, err
}

func deleteReport(tx *store.Tx, k reportKey) error {
	_, err := tx.Exec(`DELETE FROM notification_conditions WHERE rule_no = ? AND condition = ? AND key = ?`, k.ruleNo, k.condition, k.key)
	return err
}
