package store_test

import (
	"io/fs"
	"testing"

	"signalbox/store"
	"signalbox/store/migrations"
	"signalbox/store/storetest"
)

const beforeErasuresByMessage = `
DROP TABLE room_attachments;
DROP TABLE room_erasures;
CREATE TABLE room_erasures (erasure_no INTEGER PRIMARY KEY, sha256 BLOB);
CREATE INDEX room_items_with_files ON room_items (room_no) WHERE attachments IS NOT NULL;
INSERT INTO rooms (id, name, description, instructions, channel_type, chat, read_visibility, write_visibility, internal_only,
	created_at, updated_at) VALUES (zeroblob(16), 'plaza', '', '', 'channel_public', 0, 'public', 'public', 0, 1, 1);
INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name, body, automatic, created_at,
	revision, attachments)
SELECT 1, column1, randomblob(16), 'message', 'person', 1, '', 'Ada', '', 0, 1, column2, column3
FROM (VALUES (1, 0, '[{"mxc":"a"},{"mxc":"b"},{"mxc":"a"}]'), (2, 1, NULL), (3, 0, '[{"mxc":"a"}]'));
`

func TestUpgradeLinksErasuresAndFilesToMessages(t *testing.T) {
	t.Parallel()
	names, _ := fs.Glob(migrations.FS, "*_erasures_by_message.sql")
	script, err := migrations.FS.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	for unfinished, want := range map[string]string{"": "", "INSERT INTO room_erasures DEFAULT VALUES;": "0,2"} {
		var erasing, files string
		err := storetest.Open(t).Update(t.Context(), "upgrade", func(tx *store.Tx) error {
			if _, err := tx.Exec(beforeErasuresByMessage + unfinished + string(script)); err != nil {
				return err
			}
			return tx.QueryRow(`SELECT (SELECT concat(group_concat(item_no ORDER BY item_no)) FROM room_erasures),
				group_concat(item_no || media ORDER BY item_no, media) FROM room_attachments`).Scan(&erasing, &files)
		})
		if err != nil || erasing != want || files != "1a,1b,3a" {
			t.Errorf("erasing %q, want %q; files %q; %v", erasing, want, files, err)
		}
	}
}
