package job

import (
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// IsMoved reports whether an eviction has taken the source of a transfer to the trash.
func (e *Engine) IsMoved(ctx context.Context, transfer uuid.UUID) (is bool, err error) {
	err = e.o.Store.View(ctx, func(tx store.Reader) error {
		return tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM archive_jobs WHERE parent_job_no = (SELECT job_no FROM archive_jobs WHERE id = ?)
			AND operation = ? AND (`+jobsql.Completed+` OR `+jobsql.Open+` AND committed))`,
			transfer, int32(pb.JobOperation_JOB_OPERATION_EVICT)).Scan(&is)
	})
	return is, err
}
