package store_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

// Agent 9 and item 9 have been deleted.
const beforeRoomReceipts = `
INSERT INTO room_agents (room_agent_no, id, name, description, connector_type, connection_model, profile, tools, models, metadata,
		key_hash, key_set_at, created_at, updated_at)
	SELECT column1, randomblob(16), 'bot' || column1, '', 'external', 'always_on', '{}', '[]', '[]', '{}', hex(randomblob(32)), 0, 0, 0
	FROM (VALUES (1), (12));
INSERT INTO rooms (room_no, id, name, description, instructions, channel_type, chat, read_visibility, write_visibility, internal_only,
	created_at, updated_at) VALUES (1, randomblob(16), 'ops', '', '', 'channel_public', 0, 'public', 'public', 0, 0, 0);
INSERT INTO room_items (item_no, room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name, body, automatic, created_at)
	SELECT column1, 1, column1, randomblob(16), 'message', 'person', 1, 'ann', 'Ann', 'hello', 0, 0 FROM (VALUES (1), (2));
INSERT INTO room_members (room_no, room_agent_no, listening, joined_position, joined_at) VALUES (1, 1, 0, 0, 0);
INSERT INTO meta (key, value) SELECT column1, CAST(column2 AS BLOB) FROM (VALUES
	('rooms_receipts:1', '[{"sequence":5,"item_no":1,"room_no":1,"thread_no":1,"connection_id":"c1","thread_posts":2,"room_posts":3},
		{"sequence":6,"item_no":2,"room_no":1,"thread_no":2,"connection_id":"","thread_posts":0,"room_posts":0},
		{"sequence":7,"item_no":9,"room_no":2,"thread_no":9,"connection_id":"c1","thread_posts":0,"room_posts":0}]'),
	('rooms_receipts:12', '[{"sequence":8,"item_no":1,"room_no":1,"thread_no":1,"connection_id":"c2","thread_posts":0,"room_posts":1}]'),
	('rooms_receipts:9', '[{"sequence":1,"item_no":1,"room_no":1,"thread_no":1,"connection_id":"c3","thread_posts":0,"room_posts":0}]'),
	('rooms_other', 'not JSON'));
`

func migrationScript(t *testing.T, pattern string) string {
	names, err := fs.Glob(migrations.FS, pattern)
	if err != nil || len(names) != 1 {
		t.Fatalf("scripts %q; %v", names, err)
	}
	script, err := migrations.FS.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	return string(script)
}

func TestUpgradeMakesOrdersOfReceipts(t *testing.T) {
	t.Parallel()
	_, toOrders, _ := strings.Cut(migrationScript(t, "*_host_orders.sql"), "\n\n") // the database has the new columns
	var orders []string
	err := storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) (err error) {
		if _, err := tx.Exec(beforeRoomReceipts + migrationScript(t, "*_room_receipts.sql") + toOrders); err != nil {
			return err
		}
		orders, err = store.Column[string](tx, `SELECT json_array(room_agent_no, message_no, requester_name, state, host, sequence)
			FROM room_orders ORDER BY order_no`)
		return err
	})
	// Agent 12 has left the room.
	if want := []string{`[1,1,"Ann","running","c1",5]`, `[1,2,"Ann","running","gone",6]`}; err != nil || !slices.Equal(orders, want) {
		t.Errorf("orders %q, %v; want %q", orders, err, want)
	}
}

func TestUpgradeMovesReceiptsOutOfMeta(t *testing.T) {
	t.Parallel()
	script := migrationScript(t, "*_room_receipts.sql")
	var receipts, keys []string
	err := storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) (err error) {
		if _, err := tx.Exec(beforeRoomReceipts + script); err != nil {
			return err
		}
		receipts, err = store.Column[string](tx, `SELECT json_array(room_agent_no, item_no, sequence, connection_id, thread_posts, room_posts)
			FROM room_receipts ORDER BY sequence`)
		if err != nil {
			return err
		}
		keys, err = store.Column[string](tx, `SELECT key FROM meta WHERE key GLOB 'rooms_*'`)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{`[1,1,5,"c1",2,3]`, `[1,2,6,"",0,0]`, `[12,1,8,"c2",0,1]`}
	if !slices.Equal(receipts, want) {
		t.Errorf("receipts %q, want %q", receipts, want)
	}
	if !slices.Equal(keys, []string{"rooms_other"}) {
		t.Errorf("keys in meta %q, want only rooms_other", keys)
	}
}
