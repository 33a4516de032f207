package store_test

import (
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/store"
	"signalbox/store/storetest"
)

// Two rooms, a hole in a numbering, a command, and items whose times ran ahead of the clock.
const eventsOfSchema7 = `
INSERT INTO rooms (id, name, description, instructions, channel_type, chat, read_visibility, write_visibility, internal_only,
	created_at, updated_at) SELECT randomblob(16), column1, '', '', 'group', 0, 'public', 'public', 0, 1, 1 FROM (VALUES ('a'), ('b'));
INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name, body, automatic, created_at)
	SELECT column1, column2, randomblob(16), column3, 'person', 1, 'p', 'alice', 'hello', 0, column4 FROM (VALUES
		(1, 1, 'room_join', 1000), (1, 2, 'message', 2000), (2, 1, 'message', 2500), (1, 3, 'command', 3000), (1, 4, 'message', 4000));
INSERT INTO room_events VALUES (1, 7, 1, 1, 3, 1, NULL, 1000), (1, 8, 2, 1, 1, 0, NULL, 1001), (1, 9, 3, 2, 1, 1, NULL, 2500),
	(1, 12, 4, 1, 2, 0, '["reset",""]', 2600), (2, 1, 2, 1, 1, 1, NULL, 1001)`

func TestUpgradeKeepsEveryEvent(t *testing.T) {
	t.Parallel()
	events := func(db *store.DB, from string) (rows []string) {
		t.Helper()
		if err := db.View(t.Context(), func(tx store.Reader) (err error) {
			rows, err = store.Column[string](tx, `SELECT json_array(room_agent_no, sequence, item_no, room_no, kind, flag, command,
				queued_at) FROM `+from+` ORDER BY room_agent_no, sequence`)
			return err
		}); err != nil {
			t.Fatal(err)
		}
		return rows
	}
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(eventsOfSchema7)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	before := events(old, "room_events")
	if after := events(storetest.Reopen(t, old), "room_events_unrolled"); len(before) != 5 || !slices.Equal(after, before) {
		t.Errorf("events are\n%v, were\n%v", after, before)
	}
}

func TestUpgradeCountsEarlierMentionsAsHandled(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	old := storetest.Open(t, storetest.AtSchema7(t))
	if err := old.Update(t.Context(), "fill", func(tx *store.Tx) error {
		_, err := tx.Exec(eventsOfSchema7 + `;
			INSERT INTO room_agents (id, name, description, connector_type, connection_model, profile, tools, models, metadata,
				key_hash, key_set_at, created_at, updated_at)
			VALUES (randomblob(16), 'bot', '', '', 'always_on', '{}', '[]', '[]', '{}', hex(randomblob(32)), 0, 0, 0)`)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var got string
	err := storetest.Reopen(t, old).View(t.Context(), func(tx store.Reader) error {
		return tx.QueryRow(`SELECT group_concat(room_agent_no || ':' || sequence) FROM room_handled`).Scan(&got)
	})
	if err != nil || got != "1:9" {
		t.Errorf("handled: %q, %v", got, err)
	}
}
