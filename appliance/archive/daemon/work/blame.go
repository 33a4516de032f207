package work

import (
	"errors"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/wire/valid"
)

// advise adds the machine to the message of a step that failed, and what to do about a damaged copy.
func (w *Worker) advise(t *daemon.Task, err error) error {
	var step *daemon.StepError
	var hold *daemon.Held
	var d *pb.ErrorDetail
	switch {
	case errors.As(err, &hold):
		d = hold.Detail
	case errors.As(err, &step):
		d = step.Detail
	default:
		return err
	}
	if w.o.Name != "" {
		d.Message = "daemon " + w.o.Name + ": " + d.Message
	}
	if d.Code == pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE && t.Execute.GetStep() == pb.JobStep_JOB_STEP_VERIFY &&
		t.Job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_EVICT {
		d.Message += "; keep the source's copy, and unless somebody changed this one on purpose, check its disk and copy the file again"
	}
	d.Message = archive.Clip(d.Message, valid.MaxErrorMessage)
	return err
}

// touched is a clause for content that has changed.
func touched(tree *backend.Tree) string {
	if name := tree.Header.GetTouchedLast(); name != "" {
		return " (the file touched last is " + name + ")"
	}
	return ""
}
