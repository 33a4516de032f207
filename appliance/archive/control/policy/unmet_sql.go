package policy

import (
	"signalbox/store"
)

func selectShortfalls(tx store.Reader) (map[int64]map[string]Shortfall, error) {
	all := map[int64]map[string]Shortfall{}
	return all, store.Each(tx, func(row *store.Row) error {
		var (
			policyNo int64
			x        Shortfall
		)
		err := row.Scan(&policyNo, &x.Name, &x.Verdict, &x.Kind, &x.Why, &x.Since, &x.SourceNo, &x.TargetNo, &x.jobNo, &x.Job, &x.IsBackup)
		if all[policyNo] == nil {
			all[policyNo] = map[string]Shortfall{}
		}
		all[policyNo][x.Name] = x
		return err
	}, `SELECT s.batch_no, s.name, s.verdict, s.kind, s.why, s.since, s.source_no, s.target_no, s.job_no, j.id, s.is_backup
		FROM archive_policy_shortfalls s LEFT JOIN archive_jobs j USING (job_no)`)
}

func updateShortfalls(tx *store.Tx, policyNo int64, changed []Shortfall, gone []string) error {
	for _, x := range changed {
		err := tx.Do(`INSERT OR REPLACE INTO archive_policy_shortfalls (batch_no, name, verdict, kind, why, since, source_no, target_no, job_no,
			is_backup) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
			policyNo, x.Name, string(x.Verdict), string(x.Kind), x.Why, x.Since, x.SourceNo, x.TargetNo, x.jobNo, x.IsBackup)
		if err != nil {
			return err
		}
	}
	for _, name := range gone {
		if err := tx.Do(`DELETE FROM archive_policy_shortfalls WHERE batch_no = ? AND name = ?`, policyNo, name); err != nil {
			return err
		}
	}
	return nil
}
