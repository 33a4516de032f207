package config

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

const historySizeKey = "agent.history_size_limit"

// retention has the settings by which something is pruned, apart from the size limit. A higher number keeps more.
func (c *Config) retention() map[string]int {
	return map[string]int{
		"agent.event_retention_days":             c.Agent.EventRetentionDays,
		"agent.success_retention_days":           cmp.Or(c.Agent.SuccessRetentionDays, math.MaxInt),
		"agent.audit_retention_days":             c.Agent.AuditRetentionDays,
		"agent.notification_retention_days":      c.Agent.NotificationRetentionDays,
		"agent.stale_prune_days":                 cmp.Or(c.Agent.StalePruneDays, math.MaxInt),
		"schedules.fires_retention_days":         c.Schedules.FiresRetentionDays,
		"schedules.pending_fires_retention_days": c.Schedules.PendingFiresRetentionDays,
		"room.retained_events":                   c.Room.RetainedEvents,
		"room.retained_age":                      int(c.Room.RetainedAge.Std().Seconds()),
		"backup.keep_daily":                      c.Backup.KeepDaily,
		"backup.keep_weekly":                     c.Backup.KeepWeekly,
		"backup.keep_monthly":                    c.Backup.KeepMonthly,
	}
}

// KeepsLess returns the settings of former that c replaces with one that may prune more.
func (c *Config) KeepsLess(former *Config) []Entry {
	now, then := c.retention(), former.retention()
	return slices.DeleteFunc(Show(former, nil), func(e Entry) bool {
		if e.Key == historySizeKey { // what "auto" and "" come to depends on the disk, so any other limit may be lower
			return c.Agent.HistorySizeLimit == former.Agent.HistorySizeLimit || SizeLimit(c.Agent.HistorySizeLimit) == LimitOff
		}
		return now[e.Key] >= then[e.Key]
	})
}

// ToConfirm returns the settings that do the most harm when they are stale: what is pruned, and who gets in.
func (c *Config) ToConfirm() []Entry {
	retention := c.retention()
	return slices.DeleteFunc(Show(c, nil), func(e Entry) bool {
		_, prunes := retention[e.Key]
		admits := e.Key == "sign_in.passwords" || strings.HasSuffix(e.Key, "_allowlist")
		return !prunes && !admits && e.Key != historySizeKey
	})
}
