package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeLeavesRoomGroupsAtTheTop(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO room_groups (id, name, description, created_at) VALUES (randomblob(16), 'wood', '', 1)`)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var name string
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT name FROM room_groups WHERE color = '' AND parent_no IS NULL`).Scan(&name)
	})
	if err != nil || name != "wood" {
		t.Errorf("group %q, %v", name, err)
	}
}
