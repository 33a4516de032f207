package batch

import (
	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/jobsql"
	"signalbox/store"
)

// selectMembers reads the items of the batch that share files with one.
func selectMembers(tx store.Reader, it *Item) ([]Item, error) {
	if len(it.Agreed.Group) == 0 {
		return nil, nil
	}
	return store.All(tx, scanItem, itemSelect+`WHERE batch_no = ? AND request ->> 'resource_id' IN (SELECT value FROM json_each(?))
		ORDER BY position`, it.BatchNo, store.JSON(it.Agreed.Group))
}

// selectMoveOf finds the item whose transfer or eviction a job is.
func selectMoveOf(tx store.Reader, batchID uuid.UUID, jobNo, parentNo int64) (Item, bool, error) {
	it, err := scanItem(tx.QueryRow(itemSelect+`WHERE job_no IN (?, ?) AND state = 'running'
		AND batch_no = (SELECT batch_no FROM archive_batches WHERE id = ?)`, jobNo, parentNo, batchID))
	ok, err := store.Found(err)
	return it, ok, err
}

// countPending counts the jobs of a source that have not started.
func countPending(tx store.Reader, sourceNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM archive_jobs WHERE `+jobsql.Open+` AND state = ? AND source_daemon_no = ?`,
		int32(pb.JobState_JOB_STATE_PENDING), sourceNo)
}
