package store_test

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

// Agents write Python's JSON, which may nest deeper than SQLite reads.
func TestUpgradeIndexesRetriesWhateverTheirResult(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		if _, err := tx.Exec(`INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1)`); err != nil {
			return err
		}
		_, err := tx.Exec(`INSERT INTO commands (id, project_no, action, target_type, retry_engine, payload, status, result, issued_at, completed_at, timeout_at)
			VALUES (randomblob(16), 1, 'retry_task', 'task', 'celery', '{"task_id":"t"}', 'completed', ?, 1, 1, 1)`, strings.Repeat("[", 3000)+strings.Repeat("]", 3000))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var n int
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT count(*) FROM task_retries WHERE state = 'retried'`).Scan(&n)
	})
	if err != nil || n != 1 {
		t.Errorf("%d retries, %v", n, err)
	}
}
