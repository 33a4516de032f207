package policy

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// countInTrash counts the policy's evicts at the daemon that wait for their purge.
func countInTrash(tx store.Reader, policy, source uuid.UUID) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM archive_jobs WHERE `+jobsql.Open+` AND `+jobsql.Evict+` AND committed = 1 AND restore = 0
		AND request ->> '$.origin.policy' = ? AND request ->> 'source' = ?`, policy.String(), source.String())
}
