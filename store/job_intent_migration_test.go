package store_test

import (
	"io/fs"
	"strings"
	"testing"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

// Operations: 1 transfer, 3 evict. States: 30 running, 40 waiting, 90 completed.
var jobsBeforeIntent = []string{
	`INSERT INTO archive_jobs (job_no, id, operation, parent_job_no, state, title, request, created_at)
	SELECT column1, unhex(printf('%032x', column1)), column2, column3, column4, column5, '{}', 1 FROM (VALUES
		(1, 1, NULL, 30, 'cancelled move'), (2, 1, NULL, 90, 'moved, cancelled'), (3, 3, 2, 40, 'its evict'), (4, 3, 2, 40, 'an evict by hand'),
		(5, 1, NULL, 90, 'moved'), (6, 3, 5, 40, 'wanted evict'), (7, 3, 5, 40, 'cancelled evict'), (8, 3, 5, 40, 'resumed evict'),
		(9, 1, NULL, 30, 'move of a cancelled batch'))`,
	`INSERT INTO archive_timeline (job_no, event, detail, at, state) SELECT *, 1, 30 FROM (VALUES
		(1, 'decision', '{"decision":"job.cancel"}'), (1, 'decision', '{"decision":"job.resume"}'),
		(2, 'decision', '{"decision":"job.cancel"}'), (2, 'decision', '{"decision":"job.cancel_withdrawn"}'),
		(2, 'move', '{"evict_job":"00000000-0000-0000-0000-000000000003"}'), (3, 'decision', '{"decision":"job.start"}'),
		(5, 'move', '{"evict_job":"00000000-0000-0000-0000-000000000006"}'), (7, 'decision', '{"decision":"job.cancel"}'),
		(8, 'decision', '{"decision":"job.cancel"}'), (8, 'decision', '{"decision":"job.resume"}'))`,
	`INSERT INTO archive_batches (id, operation, title, state, hours, wish, created_by, created_at) VALUES (randomblob(16), 'move', '', 'cancelled', '', '{}', '', 1)`,
	`INSERT INTO archive_batch_items (batch_no, position, name, state, source_daemon_no, target_daemon_no, operation, request, content, bytes, root_id,
		root_bytes, agreed, detail, job_no) VALUES (1, 1, '', 'running', 1, 2, 1, '{}', '', 0, '', 0, '{}', '', 9)`,
}

// TestUpgradeHonoursEarlierCancels runs the statements of the script that fill its new columns.
func TestUpgradeHonoursEarlierCancels(t *testing.T) {
	t.Parallel()
	names, _ := fs.Glob(migrations.FS, "*_job_intent.sql")
	script, err := migrations.FS.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	statements := jobsBeforeIntent
	for s := range strings.SplitSeq(string(script), ";\n") {
		if at := strings.Index(s, "UPDATE archive_jobs"); at >= 0 {
			statements = append(statements, s[at:])
		}
	}
	var stopped, chained string
	if err := storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		for _, s := range statements {
			if _, err := tx.Exec(s); err != nil {
				return err
			}
		}
		return tx.QueryRow(`SELECT group_concat(title, '; ' ORDER BY job_no) FILTER (WHERE intent = 1),
			group_concat(job_no || '>' || evict_job_no, ' ' ORDER BY job_no) FROM archive_jobs`).Scan(&stopped, &chained)
	}); err != nil {
		t.Fatal(err)
	}
	if stopped != "cancelled move; its evict; cancelled evict; move of a cancelled batch" || chained != "2>3 5>6" {
		t.Errorf("stopped: %s\nchained: %s", stopped, chained)
	}
}
