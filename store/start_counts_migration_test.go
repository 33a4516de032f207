package store_test

import (
	"io/fs"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

const beforeStartCounts = `
ALTER TABLE tasks DROP COLUMN broker_loss;
ALTER TABLE event_streams DROP COLUMN counting_since;
DROP TABLE event_stream_processes;
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1);
INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at, lost_at, lost_reason, started_at, missed_by)
	SELECT randomblob(16), 1, 'celery', column1, 'n', 'unknown', 'normal', 1, 1, 9, 'in_gap', column2, column3
	FROM (VALUES ('gone', NULL, '7'), ('ran', NULL, NULL), ('started', 2, '41/60'));
`

func TestUpgradeKeepsBrokerLosses(t *testing.T) {
	t.Parallel()
	script, err := migrations.FS.ReadFile("0091_start_counts.sql")
	if err != nil {
		t.Fatal(err)
	}
	var marks string
	err = storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		if _, err := tx.Exec(beforeStartCounts + string(script)); err != nil {
			return err
		}
		return tx.QueryRow(`SELECT group_concat(concat_ws(' ', task_id, 'loss ' || broker_loss, 'missed by ' || missed_by), ', ' ORDER BY task_id)
FROM tasks`).Scan(&marks)
	})
	if want := "gone loss 7, ran, started missed by 41/60"; err != nil || marks != want {
		t.Errorf("marks %q, want %q; %v", marks, want, err)
	}
}

func TestUpgradeKeepsTheMarksOfTasksAndTheStartsOfProcesses(t *testing.T) {
	t.Parallel()
	const before = `
ALTER TABLE event_stream_gaps ADD COLUMN unheard_starts INTEGER;
DROP TABLE event_stream_processes;
CREATE TABLE event_stream_processes (project_no, worker, pid, reported, reported_at, heard_since);
ALTER TABLE workers RENAME COLUMN lists_queues TO idle_at;
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1);
INSERT INTO workers (id, project_no, engine, name, pid, state, metadata, created_at, updated_at)
	VALUES (randomblob(16), 1, 'celery', 'w', 2, 'online', '{"process_started_at":77}', 1, 1);
INSERT INTO event_stream_processes VALUES (1, 'w', 1, 5, 1, 0), (1, 'w', 2, 5, 1, 0);
INSERT INTO tasks (id, project_no, engine, task_id, name, state, priority, created_at, updated_at, lost_at, lost_reason)
	SELECT randomblob(16), 1, 'celery', column1, 'n', 'started', 'normal', 1, 1, 9, column1
	FROM (VALUES ('dropped'), ('process_replaced'), ('worker_exited'), ('worker_restarted'));
`
	script := testkit.Must(migrations.FS.ReadFile(testkit.Must(fs.Glob(migrations.FS, "*_asked_workers.sql"))[0]))
	var got string
	err := storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		if _, err := tx.Exec(before + string(script)); err != nil {
			return err
		}
		return tx.QueryRow(`SELECT (SELECT group_concat(lost_reason, ' ' ORDER BY task_id) FROM tasks) || ' ' ||
(SELECT group_concat(since, ' ' ORDER BY pid) FROM event_stream_processes)`).Scan(&got)
	})
	if want := "overdue worker_gone worker_gone worker_restarted 0 77"; err != nil || got != want {
		t.Errorf("%q, want %q; %v", got, want, err)
	}
}
