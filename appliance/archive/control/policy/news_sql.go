package policy

import "signalbox/store"

// selectReported reads, by policy, the names of the content that was reported as unmet.
func selectReported(tx store.Reader) (map[int64]map[string]bool, error) {
	all := map[int64]map[string]bool{}
	return all, store.Each(tx, func(row *store.Row) error {
		var policyNo int64
		var name string
		err := row.Scan(&policyNo, &name)
		if all[policyNo] == nil {
			all[policyNo] = map[string]bool{}
		}
		all[policyNo][name] = true
		return err
	}, `SELECT batch_no, name FROM archive_policy_reported`)
}

func insertReported(tx *store.Tx, policyNo int64, names []string) error {
	for _, name := range names {
		if _, err := tx.Exec(`INSERT OR IGNORE INTO archive_policy_reported (batch_no, name) VALUES (?, ?)`, policyNo, name); err != nil {
			return err
		}
	}
	return nil
}

func deleteReported(tx *store.Tx, policyNo int64, names []string) error {
	for _, name := range names {
		if _, err := tx.Exec(`DELETE FROM archive_policy_reported WHERE batch_no = ? AND name = ?`, policyNo, name); err != nil {
			return err
		}
	}
	return nil
}

func clearReported(tx *store.Tx, policyNo int64) error {
	_, err := tx.Exec(`DELETE FROM archive_policy_reported WHERE batch_no = ?`, policyNo)
	return err
}
