package broker

import "signalbox/store"

func selectReportStatus(tx store.Reader, projectNo int64) (s ReportStatus, err error) {
	err = tx.QueryRow(`SELECT problem, lost, lost_at FROM report_queues WHERE project_no = ?`, projectNo).Scan(&s.Problem, &s.Lost, &s.LostAt)
	return s, store.NoRowIsZero(err)
}

func setReportProblem(tx *store.Tx, projectNo int64, problem string) error {
	return tx.Do(`INSERT INTO report_queues (project_no, problem) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET problem = ?2`, projectNo, problem)
}

func countLostReports(tx *store.Tx, projectNo int64, n int) error {
	if n == 0 {
		return nil
	}
	return tx.Do(`INSERT INTO report_queues (project_no, lost, lost_at) VALUES (?1, ?2, ?3)
ON CONFLICT DO UPDATE SET lost = lost + ?2, lost_at = ?3`, projectNo, n, tx.Now())
}
