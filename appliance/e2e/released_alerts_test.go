package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
)

// 0.4.0 had reported a failing channel and a room agent. Its other alerts never arrived, and its agent left with the server.
func TestAnUpgradeKeepsWhatWasReported(t *testing.T) {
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
	summaries := slices.DeleteFunc(slices.Clone(subjects), func(subject string) bool { return !strings.Contains(subject, "from before the upgrade") })
	all := strings.Join(subjects, "\n")
	if len(summaries) != 1 || strings.Contains(all, "is not listening") || strings.Count(all, "tasks.add") > 1 {
		t.Errorf("messages: %q", subjects)
	}
}

// 0.4.0 had reported that the policy code cannot be met, and that slides has held a refresh.
func TestAnUpgradeRepeatsNoAlertOfAPolicy(t *testing.T) {
	t.Parallel()
	c, _ := releasedConfig(t)
	unpackReleased(t, "schema-79/server.db.gz", c.DataDir, `UPDATE notification_rules SET is_enabled = trigger = 'needs_attention'`,
		`UPDATE notification_channels SET is_enabled = 1, failures = 9, retry_at = unixepoch('2027-01-01 03:00') * 1000000`,
		`UPDATE notifications SET state = 'delivered', last_error = NULL WHERE subject LIKE '%code: archive policy%'`,
		`INSERT INTO archive_policy_reported SELECT batch_no, name FROM archive_policies WHERE name = 'code'`,
		`INSERT INTO archive_held_refreshes SELECT batch_no, resource_id, 2, content, (SELECT max(preview_no) FROM archive_previews),
			'it would remove or replace 18 of 20 files', unmet_since, 0
			FROM archive_policies JOIN archive_policy_content USING (batch_no) WHERE name = 'slides'`,
		`DELETE FROM daemon_resources WHERE daemon_no = 2 AND name = 'slides'`, // or the hold would have nothing left to refresh
		`INSERT INTO notifications (id, project_no, rule_no, channel_no, trigger, subject, body, collected, state, expires_at, created_at, ended_at)
			SELECT randomblob(16), project_no, rule_no, channel_no, trigger, 'slides (slides): archive policy has held a refresh',
				json_set(body, '$.data.condition', 'refresh_held', '$.text', 'slides (slides): archive policy has held a refresh'),
				1, state, expires_at, created_at, ended_at FROM notifications WHERE subject LIKE '%code: archive policy%'`)
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2027, 1, 1, 1, 45, 0, 0, time.UTC)),
		appliancetest.WithConfig(func(own *config.Config) { own.DataDir = c.DataDir }))
	for range 2 {
		for range 36 {
			s.Clock.Advance(5 * time.Second)
			s.Appliance().CheckConditions(t.Context())
		}
		s.Restart()
	}
	sent := s.Text(`SELECT group_concat(body ->> 'text', char(10)) FROM notifications WHERE body ->> '$.data.phase' IS NOT NULL`)
	if strings.Contains(sent, "is blocked") || strings.Contains(sent, "on hold") {
		t.Errorf("messages: %s", sent)
	}
	open := s.Text(`SELECT coalesce(group_concat(condition ORDER BY condition), '') FROM notification_cases
		WHERE channel_no = 1 AND is_open AND condition IN ('policy_unmet', 'refresh_held')`)
	if open != "policy_unmet,refresh_held" {
		t.Errorf("the channel is owed an all-clear for %q", open)
	}
}
