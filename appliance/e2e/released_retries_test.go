package e2e

import (
	"slices"
	"testing"
)

// The fixture has a retry by a person, one by a bulk retry and one by a rule. Each must still be known to be about its task's failure.
func TestReleasedRetriesKeepTheirFailures(t *testing.T) {
	t.Parallel()
	const fixture = "schema-31/server.db.gz"
	path := unpackReleased(t, fixture, t.TempDir())
	upgradeReleased(t, fixture, path)
	db := plainSQLite(t, path)
	defer db.Close()
	got := selectTexts(t, db, `SELECT DISTINCT t.task_id FROM task_retries c
		JOIN tasks t ON t.task_id = c.task_id WHERE c.task_finished_at = t.finished_at ORDER BY 1`)
	if want := []string{"broken", "plain", "ruled", "urgent"}; !slices.Equal(got, want) {
		t.Errorf("retries that know their failure: %q, want %q", got, want)
	}
}

func TestReleasedRetriesKeepTheirOutcomes(t *testing.T) {
	t.Parallel()
	const fixture = "schema-56/server.db.gz"
	path := unpackReleased(t, fixture, t.TempDir(), `INSERT INTO commands (id, project_no, target_type, issued_at, dispatched_at,
		completed_at, timeout_at, action, retry_engine, status, succeeded_late, payload, result) SELECT randomblob(16), 1, 'task', 1, 1, 1, 1, * FROM (VALUES
		('retry_task', 'celery', 'timeout', 0, '{"task_id":"x-a"}', NULL),
		('retry_task', 'celery', 'timeout', 1, '{"task_id":"x-b"}', NULL),
		('bulk_retry', 'celery', 'completed', 0, '{"filter":{"task_ids":["x-c","x-d","x-e"]}}',
			'{"capped":false,"new_task_ids":{"x-c":"x-c2"},"failures":{"x-d":"no","x-e":"retry: INDETERMINATE"}}'),
		('retry_task', 'celery', 'completed', 0, '{"task_id":"x-c"}', '{"new_task_id":"x-c3"}'),
		('bulk_retry', 'rq', 'completed', 0, '{"filter":{"task_ids":["x-f","x-g"]}}', '{"source":"ids","note":null,"new_task_ids":["x-f"]}'),
		('bulk_retry', 'rq', 'timeout', 0, '{"filter":{"task_ids":["x-h"]}}', NULL))`)
	upgradeReleased(t, fixture, path)
	db := plainSQLite(t, path)
	defer db.Close()
	got := selectTexts(t, db, `SELECT concat_ws(' ', task_id, state, new_task_id) FROM task_retries WHERE task_id LIKE 'x-%' ORDER BY 1`)
	want := []string{"x-a unconfirmed", "x-b retried", "x-c retried x-c2", "x-c retried x-c3", "x-c2 retried x-c3", "x-d none",
		"x-e unconfirmed", "x-f retried x-f", "x-g none", "x-h unconfirmed"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
