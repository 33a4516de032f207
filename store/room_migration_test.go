package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeRetiresTheNumbersOfDeletedAgents(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO audit_log (event_id, target_type, result, outcome, occurred_at, key_id, mac, action, metadata)
			SELECT randomblob(16), 'room_agent', 'success', 'allow', 1, 'k', randomblob(32), * FROM (VALUES
				('room_agent.deleted', '{"name":"bot"}'), ('room_agent.deleted', '{"name":"bot"}'), ('room_agent.deleted', '{}'),
				('room_agent.deleted', 'damaged'), ('room_agent.registered', '{"name":"other"}'))`)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var got string
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT group_concat(name || ' ' || head) FROM room_retired_numbers`).Scan(&got)
	})
	if err != nil || got != "bot 1099511627776" {
		t.Errorf("retired: %q, %v", got, err)
	}
}
