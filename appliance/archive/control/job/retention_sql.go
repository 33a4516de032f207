package job

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectOverdue lists the evictions of a policy whose trash is past its retention.
func selectOverdue(tx store.Reader, policy uuid.UUID) ([]int64, error) {
	return store.Column[int64](tx, `SELECT job_no FROM archive_jobs WHERE `+jobsql.Open+` AND `+jobsql.Evict+` AND restore = 0 AND retain_until <= ?
		AND request ->> '$.origin.policy' = ?`, tx.Now(), policy.String())
}
