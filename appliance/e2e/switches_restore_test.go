package e2e

import (
	"errors"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/ops/recovery"
	"signalbox/store"
)

const sqlSwitchedOn = `SELECT concat_ws(' ', (SELECT sum(is_enabled) FROM notification_channels), (SELECT sum(is_enabled) FROM notification_rules),
	(SELECT sum(is_enabled) FROM automation_rules), (SELECT sum(is_enabled) FROM schedules), (SELECT sum(enabled) FROM archive_policies),
	(SELECT sum(is_enabled) FROM bridges), (SELECT count(*) FROM bridge_pairs))`

// No server runs here, because the fixture's channels and bridge lead nowhere.
func TestWhatWasTurnedOffStaysOffAfterARestore(t *testing.T) {
	t.Parallel()
	const (
		fixture = "schema-120/server.db.gz"
		turnOn  = `UPDATE notification_channels SET is_enabled = 1; UPDATE bridges SET is_enabled = 1`
		off     = ` SET is_enabled = 0, updated_at = updated_at + 1`
		turnOff = `UPDATE notification_channels` + off + `; UPDATE notification_rules` + off + `; UPDATE automation_rules` + off + `;
			UPDATE schedules` + off + `, next_run_at = NULL; UPDATE archive_policies SET enabled = 0, updated_at = updated_at + 1;
			DELETE FROM bridge_pairs`
	)
	for change, want := range map[string]string{turnOn: "2 2 2 2 4 1 1", turnOff: "0 0 0 0 0 0 0"} {
		backup, path := unpackReleased(t, fixture, t.TempDir(), turnOn), unpackReleased(t, fixture, t.TempDir(), change)
		testkit.Must(store.Restore(t.Context(), backup, path, time.Now(), new(recovery.Carryover).Apply))
		db := plainSQLite(t, path)
		var got string
		must(t, errors.Join(db.QueryRow(sqlSwitchedOn).Scan(&got), db.Close()))
		if got != want {
			t.Errorf("channels, their rules, automation rules, schedules, policies, bridges and pairs: %s, want %s", got, want)
		}
	}
}

func TestARestoreSendsNothingToAFormerReceiver(t *testing.T) {
	t.Parallel()
	const channels = "/api/v1/projects/default/notifications/channels"
	r := newAccessRig(t, appliancetest.Start(t))
	for _, name := range []string{"deleted", "disabled", "moved", "same"} {
		r.create(name, "local", "POST "+channels+` {"name":"`+name+`","kind":"webhook","settings":{"url":"https://old.example.org"}}`)
	}
	backup := backUpServer(t, r.Server)
	r.want(204, "local", "DELETE "+channels+"/$deleted")
	r.want(200, "local", "PATCH "+channels+`/$disabled {"is_enabled":false}`)
	r.want(200, "local", "PATCH "+channels+`/$moved {"settings":{"url":"https://new.example.org"}}`)
	restoreServer(t, r.Server, backup)
	got := r.Text(`SELECT group_concat(name || ' ' || target, ', ' ORDER BY name) FROM notification_channels WHERE is_enabled`)
	if got != "moved https://new.example.org, same https://old.example.org" {
		t.Errorf("enabled: %s", got)
	}
}
