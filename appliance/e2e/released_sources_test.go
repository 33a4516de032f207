package e2e

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

func TestReleasedCopiesFindTheirSources(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	const fixture = "schema-79/server.db.gz"
	// clone copies the rows of a table, and changes the copies.
	clone := func(table, where, set string) string {
		return `CREATE TEMP TABLE t AS SELECT * FROM ` + table + ` WHERE ` + where + `; UPDATE t SET ` + set + `;
			INSERT INTO ` + table + ` SELECT * FROM t; DROP TABLE t;`
	}
	const id, uuid = `x'99999999999999999999999999999999'`, `'99999999-9999-9999-9999-999999999999'`
	secondMachine := clone("daemons", "name = 'nas'", "daemon_no = 99, name = 'desk', id = "+id) +
		clone("daemon_storage", "daemon_no = 1", "daemon_no = 99") +
		clone("archive_mirrors", "path = 'media/code'", "source_daemon_no = 99") +
		clone("archive_batches", "batch_no = (SELECT batch_no FROM archive_policies WHERE name = 'code')", "batch_no = 99, id = "+id) +
		clone("archive_policies", "name = 'code'", "batch_no = 99, name = 'desk', rule = json_set(rule, '$.source', "+uuid+")") +
		clone("archive_jobs", "title = 'code'", "job_no = job_no + 99, id = randomblob(16), source_daemon_no = 99, "+
			"request = json_set(request, '$.source', "+uuid+", '$.origin.policy', "+uuid+")")
	relayed := clone("archive_mirrors", "source_daemon_no = 99", "daemon_no = 99, source_daemon_no = 1") +
		clone("archive_jobs", "source_daemon_no = 99", "job_no = job_no + 99, id = randomblob(16), source_daemon_no = 1, target_daemon_no = 99")

	for name, c := range map[string]struct{ change, sources, mixed string }{
		"as it was":          {`SELECT 1`, "nas:media", ""},
		"a deleted folder":   {`DELETE FROM daemon_resources WHERE daemon_no = 1`, "nas:media", ""},
		"a root that's gone": {`DELETE FROM daemon_resources WHERE daemon_no = 1; DELETE FROM daemon_storage WHERE daemon_no = 1`, "nas:", ""},
		"two machines":       {secondMachine, "nas:media desk:media", `"nas:media/code" and "desk:media/code"`},
		"one relays another": {secondMachine + relayed, "nas:media desk:media", ""},
	} {
		path := unpackReleased(t, fixture, t.TempDir(), c.change)
		upgradeReleased(t, fixture, path)
		db := plainSQLite(t, path)
		sources := selectTexts(t, db, `SELECT d.name || ':' || m.source_dir FROM archive_mirrors m JOIN daemons d ON d.daemon_no = m.source_daemon_no
			WHERE m.daemon_no = 2 AND m.path = 'media/code' ORDER BY m.rowid`)
		mixed := selectTexts(t, db, `SELECT sources FROM archive_mixed_copies`)
		if strings.Join(sources, " ") != c.sources || strings.Join(mixed, "; ") != c.mixed {
			t.Errorf("%s: the sources are %q, and mixed are %q", name, sources, mixed)
		}
		must(t, db.Close())
	}
}
