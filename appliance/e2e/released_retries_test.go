package e2e

import (
	"slices"
	"testing"
)

// The fixture has a retry by a person, one by a bulk retry and one by a rule. Each must still be known to be about its task's failure.
func TestReleasedRetriesKeepTheirFailures(t *testing.T) {
	t.Parallel()
	const fixture = "schema-31/server.db.gz"
	path := unpackReleased(t, fixture, t.TempDir(), `UPDATE bulk_retry_tasks SET is_late = 1`)
	upgradeReleased(t, fixture, path)
	db := plainSQLite(t, path)
	defer db.Close()
	got := selectTexts(t, db, `SELECT DISTINCT t.task_id || iif(c.succeeded_late, ' late', '') FROM commands c
		JOIN tasks t ON t.task_id = c.payload ->> 'task_id' WHERE c.task_finished_at = t.finished_at ORDER BY 1`)
	if want := []string{"broken late", "plain", "ruled", "urgent"}; !slices.Equal(got, want) {
		t.Errorf("retries that know their failure: %q, want %q", got, want)
	}
}
