package job

import (
	"context"
	"maps"
	"strconv"
	"syscall"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Stop is a job that has failed, or goes no further without a person.
type Stop struct {
	ID         uuid.UUID
	Title      string
	Operation  string
	Held       bool // false: failed, or LacksSpace
	LacksSpace bool // it goes on by itself once there is some
	Since      time.Time
	Why        string // may be empty
	Cause      string // a few words, if a disk is at fault
	// CommonCause is Cause without the root, because several roots may share the disk.
	CommonCause string
	// CannotWrite: that disk takes no writes, from this job or another.
	CannotWrite bool

	SourceNo, TargetNo, RouteNo int64 // 0: none
}

// diskFault completes "a disk …", and is empty if the failure is not a disk's.
func diskFault(failure *pb.ErrorDetail) (text string, cannotWrite bool) {
	if failure.GetDetails()["errno"] == strconv.Itoa(int(syscall.EROFS)) {
		return "is read-only", true
	}
	switch failure.GetCode() {
	case pb.ErrorCode_ERROR_CODE_NO_SPACE:
		return "is full", true
	case pb.ErrorCode_ERROR_CODE_READ_ERROR:
		return "cannot be read", false
	case pb.ErrorCode_ERROR_CODE_WRITE_ERROR:
		return "cannot be written", true
	}
	return "", false
}

// withDaemon returns the failure of a cause. If a daemon has reported a disk's fault, it adds whose disk that is.
func (jt *jobTx) withDaemon(c cause) *pb.ErrorDetail {
	no := c.from.Daemon.No
	if text, _ := diskFault(c.detail); text == "" || no == 0 {
		return c.detail
	}
	isRead := c.detail.GetCode() == pb.ErrorCode_ERROR_CODE_READ_ERROR
	if isRead && c.event.GetStep() == pb.JobStep_JOB_STEP_TRANSFER && c.detail.GetDetails()["root_id"] == "" {
		no = jt.row.SourceNo // besides its own roots, the target reads only the source's outbox
	}
	named := proto.CloneOf(c.detail)
	named.Details = map[string]string{}
	maps.Copy(named.Details, c.detail.GetDetails())
	named.Details["daemon"] = jt.peers[no].Name
	return named
}

// setCause names the disk as far as the failure records it.
func (s *Stop) setCause(failure *pb.ErrorDetail) {
	var text string
	text, s.CannotWrite = diskFault(failure)
	daemon, root := failure.GetDetails()["daemon"], failure.GetDetails()["root_id"]
	switch {
	case text != "" && daemon != "":
		s.CommonCause = "a disk at " + daemon + " " + text
	case text != "":
		s.CommonCause = "a disk " + text
	case failure.GetCode() == pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED:
		s.CommonCause = "permission denied"
	}
	s.Cause = s.CommonCause
	if text != "" && daemon != "" && root != "" {
		s.Cause = "the disk of root " + root + " at " + daemon + " " + text
	}
}

func (j *Job) held() bool {
	return j.State == stateManual || j.State == stateWaiting && (j.Wait == waitOperator || j.Wait == waitUnacked)
}

func (j *Job) stop() Stop {
	return Stop{ID: j.ID, Title: j.Title, Operation: operationText(j.Operation), Held: j.held(),
		LacksSpace: j.State == stateWaiting && j.Wait == waitSpace,
		SourceNo:   j.SourceNo, TargetNo: j.TargetNo, RouteNo: j.RouteNo}
}

// Stops lists the jobs that are held or lack space, then those that have failed since the time and were not redone; newest first.
func (e *Engine) Stops(ctx context.Context, since time.Time) ([]Stop, error) {
	return store.Get(ctx, e.o.Store, func(tx store.Reader) ([]Stop, error) { return selectStops(tx, since) })
}

// Find reads a job's row alone. It is zero if there is none.
func (e *Engine) Find(ctx context.Context, id uuid.UUID) (j Job, err error) {
	err = e.o.Store.View(ctx, func(tx store.Reader) (err error) {
		j, _, err = jobByID(tx, id)
		return err
	})
	return j, err
}
