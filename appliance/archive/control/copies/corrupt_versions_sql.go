package copies

import "signalbox/store"

func selectCorruptVersions(tx store.Reader, limit int) ([]CorruptVersions, error) {
	return store.All(tx, func(row *store.Row) (v CorruptVersions, err error) {
		var report []byte
		if err := row.Scan(&v.DaemonID, &report, &v.Since); err != nil {
			return v, err
		}
		v.Report, err = readReport(report)
		return v, err
	}, `SELECT d.id, c.report, c.versions_corrupt_since
		FROM archive_copies c CROSS JOIN daemon_resources r USING (daemon_no, resource_id) CROSS JOIN daemons d USING (daemon_no)
		WHERE c.versions_corrupt_since IS NOT NULL AND r.absent = 0 ORDER BY c.versions_corrupt_since LIMIT ?`, limit)
}
