package job

import "signalbox/appliance/archive/jobsql"

// SQLSucceeded begins a statement that uses SQLRedone. It names the jobs that have succeeded since the time ?1: those that are
// completed, and evictions that only wait for their retention. It is materialized so that SQLite can index it.
const SQLSucceeded = `WITH succeeded AS MATERIALIZED (
	SELECT CAST(request ->> 'resource_id' AS TEXT) AS resource_id,
		request, coalesce(ended_at, started_at) AS at,
		EXISTS (SELECT 1 FROM archive_previews v WHERE v.job_no = archive_jobs.job_no
			AND v.summary -> 'patterns' IS NULL AND v.summary -> 'by_index' IS NULL) AS whole
	FROM archive_jobs
	WHERE (` + jobsql.Completed + ` OR ` + jobsql.Waiting + ` AND ` + jobsql.ForRetention + ` AND restore = 0)
		AND ended_by_person = 0 AND placeholder = 0
		AND coalesce(ended_at, started_at) >= ?1) `

// SQLRedone is true of a row named failure, with the columns request and ended_at, if a later job has done at least that work.
// Route, destination and policies may differ, because changing them is how a failure is usually fixed.
const SQLRedone = `EXISTS (SELECT 1 FROM succeeded s
	WHERE s.resource_id = failure.request ->> 'resource_id' AND s.at > failure.ended_at
		AND json_extract(s.request, '$.operation', '$.source', '$.target', '$.mend', '$.undoes[0]')
		= json_extract(failure.request, '$.operation', '$.source', '$.target', '$.mend', '$.undoes[0]')
	AND (s.request -> 'requested' IS NULL OR s.request -> 'requested' = failure.request -> 'requested'
		OR s.whole AND failure.request -> 'requested' IS NULL)
	AND (s.request -> 'add_only' IS NULL OR failure.request ->> 'add_only')
	AND (failure.request -> 'evict_after' IS NULL OR s.request ->> 'evict_after')
	AND (failure.request -> 'refresh' IS NULL OR s.request ->> 'refresh'))`
