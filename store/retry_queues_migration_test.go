package store_test

import (
	"testing"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

const beforeRetryQueues = `
DROP INDEX task_retries_by_name;
ALTER TABLE task_retries DROP COLUMN task_name;
ALTER TABLE task_retries DROP COLUMN task_queue;
ALTER TABLE cancelled_tasks DROP COLUMN watched_since;
ALTER TABLE cancelled_tasks DROP COLUMN known_start;
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	SELECT randomblob(16), column1, column1, 'production', 'UTC', 10, 1, 'z', 1, 1 FROM (VALUES ('one'), ('two'));
INSERT INTO tasks (id, project_no, engine, task_id, name, queue, state, priority, created_at, updated_at)
	SELECT randomblob(16), column1, column2, column3, column4, column5, 'failure', 'normal', 1, 1 FROM (VALUES
	(2, 'celery', 'moved', 'of another project', 'us'), (1, 'rq', 'moved', 'of another engine', 'us'), (1, 'celery', 'moved', 'pay', 'eu'),
	(1, 'celery', 'no queue', 'mail', NULL), (1, 'celery', 'ancestor', 'pay', 'eu'), (1, 'rq', 'same id', 'pay', 'eu'),
	(1, 'celery', 'failed', 'pay', 'eu'));
INSERT INTO task_retries (project_no, engine, task_id, command_no, named_task_id, new_task_id, state)
	SELECT 1, column1, column2, column3, column4, column5, 'retried' FROM (VALUES
	('celery', 'moved', 1, 'moved', 'a'), ('celery', 'no queue', 2, 'no queue', 'b'), ('celery', 'ancestor', 1, 'moved', 'a'),
	('rq', 'same id', 3, 'same id', 'same id'), ('celery', 'failed', 4, 'failed', NULL), ('celery', 'deleted', 5, 'deleted', 'c'));
`

func TestUpgradeKeepsTheQueuesOfEarlierRetries(t *testing.T) {
	t.Parallel()
	script, err := migrations.FS.ReadFile("0099_retry_queues_missed_cancels.sql")
	if err != nil {
		t.Fatal(err)
	}
	var evidence string
	err = storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		if _, err := tx.Exec(beforeRetryQueues + string(script)); err != nil {
			return err
		}
		return tx.QueryRow(`SELECT group_concat(task_id || ': ' || task_name || ' on ' || coalesce(task_queue, '?'), ', ' ORDER BY task_id)
			FROM task_retries WHERE task_name IS NOT NULL`).Scan(&evidence)
	})
	if want := "moved: pay on eu, no queue: mail on ?"; err != nil || evidence != want {
		t.Errorf("%q, want %q; %v", evidence, want, err)
	}
}
