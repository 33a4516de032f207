package recovery

// sqlDisabledSince holds if a user has disabled row x since the backup. A migration that does so leaves updated_at as it is.
const sqlDisabledSince = ` f.id = x.id AND f.updated_at > x.updated_at AND x.is_enabled AND NOT f.is_enabled `

const sqlPolicyDisabledSince = ` enabled AND EXISTS (SELECT 1 FROM former.archive_policies f WHERE (f.batch_no, f.name) = (x.batch_no, x.name)
	AND f.updated_at > x.updated_at AND NOT f.enabled AND f.interrupted_at IS NULL) `

// switchRules keep what was turned off from sending or running again. A channel or bridge is also turned off by deleting it,
// so it comes back disabled.
var switchRules = []carryRule{
	{"disabled channel", "disabled channels", "notification_channels.id", `UPDATE main.notification_channels AS x SET is_enabled = 0
		WHERE EXISTS (SELECT 1 FROM former.notification_channels f WHERE` + sqlDisabledSince + `)
		OR is_enabled AND created_at <= KNOWN AND id NOT IN (SELECT id FROM former.notification_channels)
			AND (project_no IS NULL OR project_no IN (SELECT project_no FROM former.projects))` + returning("notification_channel")},
	{"channel with new settings", "channels with new settings", "notification_channels.id", `UPDATE main.notification_channels AS x
		SET target = f.target, sealed = f.sealed FROM former.notification_channels f
		WHERE f.id = x.id AND f.updated_at > x.updated_at AND f.sealed <> x.sealed` + returning("notification_channel")},
	{"disabled rule", "disabled rules", "notification_rules.id", `UPDATE main.notification_rules AS x SET is_enabled = 0
		FROM former.notification_rules f WHERE` + sqlDisabledSince + returning("notification_rule")},
	{"disabled rule", "disabled rules", "automation_rules.id", `UPDATE main.automation_rules AS x SET is_enabled = 0
		FROM former.automation_rules f WHERE` + sqlDisabledSince + returning("automation_rule")},
	{"disabled schedule", "disabled schedules", "schedules.overdue_at", `UPDATE main.schedules AS x
		SET is_enabled = 0, next_run_at = NULL, due_at = NULL, overdue_at = NULL, disabled_reason = f.disabled_reason
		FROM former.schedules f WHERE` + sqlDisabledSince + `AND f.deleted_at IS NULL` + returning("schedule")},

	{"", "", "archive_policies.interrupted_at", `DELETE FROM main.archive_batch_items WHERE state = 'queued'
		AND batch_no IN (SELECT batch_no FROM main.archive_policies x WHERE` + sqlPolicyDisabledSince + `)`},
	{"disabled policy", "disabled policies", "archive_policies.interrupted_at", `UPDATE main.archive_policies AS x
		SET enabled = 0, unmet = 0, unmet_why = '', unmet_since = NULL WHERE` + sqlPolicyDisabledSince + `
		RETURNING 'policy', (SELECT id FROM main.archive_batches b WHERE b.batch_no = archive_policies.batch_no), NULL`},

	{"disabled bridge", "disabled bridges", "bridges.is_behind", `UPDATE main.bridges SET is_enabled = 0, is_behind = 1, revision = revision + 1
		WHERE is_enabled AND created_at <= KNOWN AND id NOT IN (SELECT id FROM former.bridges WHERE is_enabled)` + returning("bridge")},
	{"unpaired room", "unpaired rooms", "bridge_pairs.room_no", `DELETE FROM main.bridge_pairs AS x WHERE created_at <= KNOWN
		AND bridge_no IN (SELECT bridge_no FROM former.bridges) AND pair_no NOT IN (SELECT pair_no FROM former.bridge_pairs)` + sqlRoomStays + `
		RETURNING 'room', (SELECT id FROM main.rooms r WHERE r.room_no = bridge_pairs.room_no), NULL`},
}
