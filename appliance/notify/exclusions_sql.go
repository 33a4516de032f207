package notify

import "signalbox/store"

func selectExclusions(tx store.Reader, ruleNo int64) ([]ExcludedProject, error) {
	return store.All(tx, func(row *store.Row) (p ExcludedProject, err error) {
		err = row.Scan(&p.No, &p.ID, &p.Slug)
		return p, err
	}, `SELECT project_no, p.id, p.slug FROM notification_rule_exclusions CROSS JOIN projects p USING (project_no) WHERE rule_no = ?`, ruleNo)
}

func replaceExclusions(tx *store.Tx, r Rule) error {
	_, err := tx.Exec(`DELETE FROM notification_rule_exclusions WHERE rule_no = ?`, r.No)
	for i := 0; err == nil && i < len(r.Excluded); i++ {
		_, err = tx.Exec(`INSERT OR IGNORE INTO notification_rule_exclusions (rule_no, project_no) VALUES (?, ?)`, r.No, r.Excluded[i].No)
	}
	return err
}
