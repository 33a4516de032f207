package archivesim

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

// A step can be cancelled between its last look at its context and the making of its event. That event would have the step's
// command and the cancel's state, which control does not take.
func TestCancelledStepMakesNoEvent(t *testing.T) {
	j := newJob(&pb.AssignJob{})
	step := &pb.Command{CommandId: "step"}
	work, _, _ := j.lease(t.Context(), step, pb.JobState_JOB_STATE_RUNNING, pb.JobStep_JOB_STEP_STAGE)
	if e, _ := j.next(work, step, pb.JobEventKind_JOB_EVENT_KIND_STEP_STARTED, nil); e.GetSequence() != 1 {
		t.Fatalf("the first event is %v", e)
	}
	(&Daemon{ctx: t.Context()}).cancel(j, &pb.Command{CommandId: "cancel"})
	if e, _ := j.next(work, step, pb.JobEventKind_JOB_EVENT_KIND_PROGRESS, nil); e != nil || j.cursorNow().GetLastEventSequence() != 1 {
		t.Errorf("after the cancel: %v", e)
	}
}
