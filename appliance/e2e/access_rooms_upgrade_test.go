package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/access"
)

// What the upgrade changes in the released databases: a viewer's key, and rooms with a grant or a private channel.
const (
	roomsClosed = `UPDATE api_keys SET scopes = replace(scopes, '"queues:read","rooms:read"', '"public-rooms:read","queues:read"') WHERE name = 'wall';
		UPDATE rooms SET write_visibility = 'private' WHERE name = 'ops'`
	bridgedClosed     = `UPDATE rooms SET write_visibility = 'private' WHERE name = 'plaza'`
	withoutUnreviewed = `ALTER TABLE api_keys DROP COLUMN unreviewed`
)

func TestUpgradeClosesWhatWasOpenByDefault(t *testing.T) {
	t.Parallel()
	const viewer = `["agents:read","archive:read","commands:read","home:read","notifications:read","projects:read","queues:read",` +
		`"rooms:read","schedules:read","tasks:read","workers:read"]`
	usual, err := json.Marshal(slices.Sorted(slices.Values(access.DefaultScopes(access.Viewer))))
	must(t, err)
	keys := []struct {
		role, scopes string
		unreviewed   bool
		want         string // "": all but rooms:read
	}{
		{"viewer", viewer, false, string(usual)},
		{"viewer", `["rooms:read","tasks:read"]`, false, `["rooms:read","tasks:read"]`},
		{"viewer", `["rooms:read","tasks:read"]`, true, `["public-rooms:read","tasks:read"]`},
		{"operator", `["rooms:write"]`, true, `["rooms:write"]`},
		{"viewer", `["admin:*"]`, true, ""},
		{"admin", `["admin:*"]`, false, `["admin:*"]`},
	}
	statements := []string{
		`INSERT INTO notification_channels (id, project_no, name, kind, target, sealed, is_enabled, created_at, updated_at)
			VALUES (randomblob(16), 1, 'new', 'room', 'awaits, mentioning bot', x'00', 0, 1, 1)`}
	for i, k := range keys {
		statements = append(statements, fmt.Sprintf(`INSERT INTO api_keys (id, name, prefix, key_hash, role, scopes, created_by, created_at, unreviewed)
			VALUES (randomblob(16), 'key %d', 'z4k_', hex(randomblob(32)), '%s', '%s', 'local', 1, %t)`, i, k.role, k.scopes, k.unreviewed))
	}
	for name, channel := range map[string]string{"labelled": "channel_private", "awaits": "channel_public", "alerted": "channel_public"} {
		statements = append(statements, `INSERT INTO rooms (id, name, description, instructions, channel_type, chat, read_visibility,
			write_visibility, internal_only, created_at, updated_at)
			VALUES (randomblob(16), '`+name+`', '', '', '`+channel+`', 0, 'public', 'public', 0, 1, 1)`)
	}
	statements = append(statements, `INSERT INTO room_items (room_no, position, id, kind, sender_kind, sender_no, sender_id, sender_name, body,
		automatic, request_id, request_digest, created_at) SELECT room_no, 1, randomblob(16), 'message', 'platform', 0, 'signalbox', 'signalbox',
		'failed', 0, 'notification:1', randomblob(32), 1 FROM rooms WHERE name = 'alerted'`)
	c, _ := releasedConfig(t)
	unpackReleased(t, "schema-120/server.db.gz", c.DataDir, statements...)
	s := serveReleased(t, c)

	for i, k := range keys {
		got := s.Text(fmt.Sprintf(`SELECT scopes FROM api_keys WHERE name = 'key %d'`, i))
		isSpelledOut := strings.Contains(got, `"tasks:write"`) && !strings.Contains(got, `"rooms:read"`) && !strings.Contains(got, "admin")
		if k.want == "" && !isSpelledOut || k.want != "" && got != k.want {
			t.Errorf("%+v has %s", k, got)
		}
	}
	for name, want := range map[string]string{"labelled": "private/private", "awaits": "public/private", "alerted": "public/private",
		"ops": "public/private", "annex": "public/public"} { // ops has a grant
		if got := s.Text(`SELECT read_visibility || '/' || write_visibility FROM rooms WHERE name = '` + name + `'`); got != want {
			t.Errorf("room %s is %s, want %s", name, got, want)
		}
	}
}
