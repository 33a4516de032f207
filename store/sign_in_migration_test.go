package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeFindsWhoGaveAMailChannelItsSettings(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	for _, statement := range []string{
		`INSERT INTO projects (id, slug, name, environment, timezone, retention_days, is_active, default_scheduler_owner, created_at, updated_at)
	VALUES (randomblob(16), 'one', 'One', 'production', 'UTC', 10, 1, 'z', 1, 1)`,
		`INSERT INTO notification_channels (id, project_no, name, kind, target, sealed, is_enabled, created_at, updated_at)
			VALUES (zeroblob(16), 1, 'ops', 'email', '', x'', 1, 1, 1), (randomblob(16), 1, 'older than the log', 'email', '', x'', 1, 1, 1)`,
		`INSERT INTO audit_log (event_id, project_no, user_id, action, target_type, target_id, result, outcome, metadata, occurred_at, key_id, mac)
			SELECT randomblob(16), 1, column1, 'notification.channel.' || column2, 'notification_channel',
				'00000000-0000-0000-0000-000000000000', 'success', 'allow', column3, 1, '', zeroblob(32)
			FROM (VALUES ('maker', 'created', '{}'), ('setter', 'updated', '{"fields":["settings"]}'),
				('renamer', 'updated', '{"name":"settings","fields":["name"]}'))`,
	} {
		if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
			_, err := tx.Exec(statement)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	var got string
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT group_concat(settings_by, ',' ORDER BY channel_no) FROM notification_channels`).Scan(&got)
	})
	if err != nil || got != "setter," {
		t.Errorf("%q, %v", got, err)
	}
}
