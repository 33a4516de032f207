package store_test

import (
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

func TestUpgradeEndsAStreakAtAnotherSender(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(`INSERT INTO rooms (room_no, id, name, description, instructions, channel_type, chat, read_visibility, write_visibility,
			internal_only, created_at, updated_at) VALUES (1, randomblob(16), 'plaza', '', '', 'channel_public', 0, 'public', 'public', 0, 0, 0)`)
		if err != nil {
			return err
		}
		_, err = tx.Exec(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400)
			INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name, body, automatic, created_at)
			SELECT 1, i, randomblob(16), 'message', iif(i = 150, 'agent', 'person'), 1, '', 'ann', 'hello', 0, i FROM n`)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var streaks string
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT group_concat(position || ':' || streak, ' ' ORDER BY position) FROM room_items WHERE streak > 0`).Scan(&streaks)
	})
	if err != nil || streaks != "100:99 250:99 350:199" {
		t.Errorf("streaks %q, %v", streaks, err)
	}
}
