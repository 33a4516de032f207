package job

import (
	"context"
	"strconv"
	"syscall"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Stop is a job that has failed, or goes no further without a person.
type Stop struct {
	ID         uuid.UUID
	Title      string
	Operation  string
	Held       bool      // false: failed, or LacksSpace
	LacksSpace bool      // it goes on by itself once there is some
	Since      time.Time // only Stops sets this, Why and Cause
	Why        string    // may be empty
	Cause      string    // a few words, if a disk is at fault
	// CannotWrite: that disk takes no writes, from this job or another.
	CannotWrite bool

	SourceNo, TargetNo, RouteNo int64 // 0: none
}

func diskCause(failure *pb.ErrorDetail) (cause string, cannotWrite bool) {
	if failure.GetDetails()["errno"] == strconv.Itoa(int(syscall.EROFS)) {
		return "a disk is read-only", true
	}
	switch failure.GetCode() {
	case pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED:
		return "permission denied", false
	case pb.ErrorCode_ERROR_CODE_NO_SPACE:
		return "a disk is full", true
	case pb.ErrorCode_ERROR_CODE_READ_ERROR:
		return "a disk cannot be read", false
	case pb.ErrorCode_ERROR_CODE_WRITE_ERROR:
		return "a disk cannot be written", true
	}
	return "", false
}

func (j *Job) held() bool {
	return j.State == stateManual || j.State == stateWaiting && (j.Wait == waitOperator || j.Wait == waitUnacked)
}

// failed leaves out a job that a person has abandoned: they know.
func (j *Job) failed() bool { return j.State == stateFailed && !j.ByPerson }

func (j *Job) stop() Stop {
	return Stop{ID: j.ID, Title: j.Title, Operation: operationText(j.Operation), Held: j.held(),
		LacksSpace: j.State == stateWaiting && j.Wait == waitSpace,
		SourceNo:   j.SourceNo, TargetNo: j.TargetNo, RouteNo: j.RouteNo}
}

// tellStop tells people of a job that has just failed or come to be held.
func (jt *jobTx) tellStop(was *Job) error {
	if j := &jt.row; j.held() && !was.held() || j.failed() && !was.failed() {
		return jt.e.o.People.Stopped(jt.tx, j.stop())
	}
	return nil
}

// Stops lists up to limit jobs: those that are held or lack space, then those that have failed since the time and were not redone; newest first.
func (e *Engine) Stops(ctx context.Context, since time.Time, limit int) (list []Stop, err error) {
	err = e.o.Store.View(ctx, func(tx store.Reader) error {
		list, err = selectStops(tx, since, limit)
		return err
	})
	return list, err
}

// Find reads a job's row alone. It is zero if there is none.
func (e *Engine) Find(ctx context.Context, id uuid.UUID) (j Job, err error) {
	err = e.o.Store.View(ctx, func(tx store.Reader) (err error) {
		j, _, err = jobByID(tx, id)
		return err
	})
	return j, err
}
