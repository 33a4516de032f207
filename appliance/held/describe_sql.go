package held

// What the list of held work and the forecast of a backup both say. They read only columns that every released schema has.
const (
	// SQLCommandSubject is what a row c of commands is about: its schedule, or its target after the task's name if that is known.
	SQLCommandSubject = `coalesce(iif(c.action = 'schedule.fire', CAST(c.payload ->> 'schedule_name' AS TEXT), NULL),
		(SELECT nullif(t.name, '') || ' ' || c.target_id FROM tasks t WHERE c.target_type = 'task' AND t.project_no = c.project_no
			AND t.engine = substr(c.target_id, 1, instr(c.target_id, ':') - 1) AND t.task_id = substr(c.target_id, instr(c.target_id, ':') + 1)),
		c.target_id, c.target_type)`
	// SQLBulkRetryName is the engine and the filter of a row b of bulk_retries.
	SQLBulkRetryName = `b.engine || coalesce(' ' || (SELECT group_concat(key || '=' || value, ' ') FROM json_each(b.filter) WHERE key <> 'engine'), '')`
)

// SQLLostUntil is the end of the time that the last restore or rollback has lost; NULL if there was none.
const SQLLostUntil = `(SELECT max(CAST(value AS INTEGER)) FROM meta WHERE key IN ('` + metaRestored + `', '` + metaRolledBack + `'))`
