package store_test

import (
	"testing"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

// The first bulk retry has two unconfirmed retries, one that failed for certain, and one that timed out. Its first command also
// has a row for the task that an earlier retry made, which must not count. The second has only a certain failure.
const beforeUnconfirmedCounts = `
DROP INDEX commands_cancels;
ALTER TABLE bulk_retries DROP COLUMN unconfirmed;
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1);
INSERT INTO bulk_retries (project_no, engine, filter, request, total, failed, is_open, created_at)
	VALUES (1, 'celery', '{}', zeroblob(32), 4, 3, 0, 1), (1, 'celery', '{}', zeroblob(32), 1, 1, 0, 1);
INSERT INTO bulk_retry_tasks (bulk_retry_no, position, task_id, task_name, command_no, status)
	VALUES (1, 1, 'a', 'n', 1, 'failed'), (1, 2, 'b', 'n', 2, 'failed'), (1, 3, 'c', 'n', 3, 'failed'), (1, 4, 'd', 'n', 4, 'timeout'),
	(2, 1, 'a', 'n', 5, 'failed');
INSERT INTO task_retries (project_no, engine, task_id, command_no, named_task_id, state)
	SELECT 1, 'celery', * FROM (VALUES ('a', 1, 'a', 'unconfirmed'), ('made from a', 1, 'a', 'unconfirmed'), ('b', 2, 'b', 'unconfirmed'),
	('c', 3, 'c', 'none'), ('d', 4, 'd', 'unconfirmed'), ('a', 5, 'a', 'none'));
`

func TestUpgradeCountsTheUnconfirmedRetriesOfBulkRetries(t *testing.T) {
	t.Parallel()
	script, err := migrations.FS.ReadFile("0085_unconfirmed_retries_and_cancels.sql")
	if err != nil {
		t.Fatal(err)
	}
	var counts string
	err = storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		if _, err := tx.Exec(beforeUnconfirmedCounts + string(script)); err != nil {
			return err
		}
		return tx.QueryRow(`SELECT group_concat(unconfirmed ORDER BY bulk_retry_no) FROM bulk_retries`).Scan(&counts)
	})
	if err != nil || counts != "2,0" {
		t.Errorf("unconfirmed retries %q, want 2,0; %v", counts, err)
	}
}
