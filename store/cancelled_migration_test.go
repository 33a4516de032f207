package store_test

import (
	"testing"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

const beforeCancelledTasks = `
DROP TRIGGER cancelled_tasks_task_deleted;
DROP TRIGGER cancelled_tasks_command_deleted;
DROP TABLE cancelled_tasks;
ALTER TABLE commands DROP COLUMN withdrew_retry;
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1);
INSERT INTO commands (command_no, id, project_no, issued_by, action, target_type, payload, status, issued_at, timeout_at)
	SELECT column1, randomblob(16), 1, column2, 'cancel_task', 'task', json_object('engine', 'celery', 'task_id', column3), 'pending', 1, 1
	FROM (VALUES (1, 'user', 'twice'), (2, 'user', 'twice'), (3, 'user', 'retried since'), (5, NULL, 'by the server'));
INSERT INTO task_retries (project_no, engine, task_id, command_no, named_task_id, state)
	VALUES (1, 'celery', 'retried since', 4, 'retried since', 'retried');
`

func TestUpgradeKeepsEarlierCancels(t *testing.T) {
	t.Parallel()
	script, err := migrations.FS.ReadFile("0087_cancelled_tasks.sql")
	if err != nil {
		t.Fatal(err)
	}
	var cancelled string
	err = storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		if _, err := tx.Exec(beforeCancelledTasks + string(script)); err != nil {
			return err
		}
		return tx.QueryRow(`SELECT group_concat(task_id || ' ' || command_no) FROM cancelled_tasks`).Scan(&cancelled)
	})
	if err != nil || cancelled != "twice 2" {
		t.Errorf("cancelled tasks %q, want twice 2; %v", cancelled, err)
	}
}
