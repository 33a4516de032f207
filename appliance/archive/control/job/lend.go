package job

import (
	"fmt"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// An eviction reserves the copy that stays until its trash is purged, so that nothing changes or evicts it. A transfer from that
// copy only reads it. While the eviction waits, it therefore lends its reservations at that daemon to such a transfer, and gets
// them back in the transaction in which the transfer releases them. They are never free in between.
// It also lends them to the jobs that copy and evict what its folder is refilled with, since its purge is proven file by file.

// onlyReads reports a job that leaves its source as it is. The adoption of a folder verifies what a backup has added to it.
func (r Request) onlyReads() bool {
	return r.Operation == pb.JobOperation_JOB_OPERATION_TRANSFER ||
		r.Operation == pb.JobOperation_JOB_OPERATION_ADOPT && archive.IsFolderID(r.ResourceID) && len(r.Undoes) == 0
}

// borrows reports whether the job may take a reservation over from its holder.
func (j *Job) borrows(tx store.Reader, r Reservation) (bool, error) {
	if shares, err := SharesFolder(tx, r.JobNo, j.SourceNo, j.Request.ResourceID); shares || err != nil {
		return shares, err
	}
	if !j.Request.onlyReads() || r.DaemonNo != j.SourceNo {
		return false, nil
	}
	return lends(tx, r.JobNo, r.DaemonNo)
}

// lent is why the proof before a purge must wait, nil if it need not: a transfer adds and removes links to the copy, which the
// proof would take for a change.
func (jt *jobTx) lent() (*pb.ErrorDetail, error) {
	id, lent, err := selectBorrower(jt.rtx, jt.row.No, jt.row.TargetNo)
	if !lent {
		return nil, err
	}
	return &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_BUSY, Retryable: true, Message: fmt.Sprintf("job %s is using the remaining copy", id)}, nil
}
