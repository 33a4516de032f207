package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

const beforeNoReviewTrigger = `
INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1);
INSERT INTO notification_rules (id, project_no, name, trigger, pattern, group_seconds, is_enabled, created_at, updated_at)
	SELECT randomblob(16), 1, column1, column1, '', 60, 1, 1, 1 FROM (VALUES ('automation_review'), ('automation_stopped'));
`

func TestUpgradeDeletesOnlyTheRulesForReviews(t *testing.T) {
	t.Parallel()
	script := testkit.Must(migrations.FS.ReadFile("0153_no_review_trigger.sql"))
	var left string
	err := storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
		if err := tx.Do(beforeNoReviewTrigger + string(script)); err != nil {
			return err
		}
		return tx.QueryRow(`SELECT group_concat(name) FROM notification_rules`).Scan(&left)
	})
	if err != nil || left != "automation_stopped" {
		t.Errorf("left: %q; %v", left, err)
	}
}
