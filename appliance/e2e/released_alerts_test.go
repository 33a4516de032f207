package e2e

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
)

// 0.4.0 had reported a failing channel and a room agent. Its other alerts never arrived, and its agent left with the server.
func TestAnUpgradeKeepsWhatWasReported(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	c, _ := releasedConfig(t)
	unpackReleased(t, "schema-79/server.db.gz", c.DataDir, `UPDATE notification_rules SET is_enabled = trigger = 'needs_attention'`,
		// The channel's pause keeps the messages in the outbox.
		`UPDATE notification_channels SET is_enabled = 1, failures = 9, retry_at = unixepoch('2027-01-01 03:00') * 1000000`)
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2027, 1, 1, 1, 45, 0, 0, time.UTC)),
		appliancetest.WithConfig(func(own *config.Config) { own.DataDir = c.DataDir }))
	for range 2 {
		for range 36 {
			s.Clock.Advance(5 * time.Second)
			s.Appliance().CheckConditions(t.Context())
		}
		s.Restart()
	}
	subjects := strings.Split(s.Text(`SELECT group_concat(subject, char(10)) FROM notifications WHERE body ->> '$.data.phase' IS NOT NULL`), "\n")
	t.Logf("%q", subjects)
	all := strings.Join(subjects, "\n")
	if all == "" || strings.Contains(all, "is not listening") || strings.Count(all, "tasks.add") > 1 {
		t.Errorf("messages: %q", subjects)
	}
}
