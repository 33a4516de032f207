package decide

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// The last copy is never deleted (3.2). targetChecked is the only place that commands a PURGE, so each one rests on a
// content tree that has just arrived. No proof is kept for later: a PURGE that is interrupted is taken back, and the next
// one needs its own.

// PurgeDue reports whether the retention is over and the trash is still to be emptied.
func (j *Job) PurgeDue() bool { return j.Step() == purge && j.RetentionOver }

// AwaitsTargetCheck reports whether only the answer to CheckTarget stands between the job and its PURGE.
func (j *Job) AwaitsTargetCheck() bool {
	return j.State == running && j.PurgeDue() && j.executing() == nil
}

// proveTarget has the target read its copy when the last reading is too old, and then asks for its content tree.
func (c *change) proveTarget() {
	if !c.job.VerifyFresh {
		c.execute(target, verify)
		return
	}
	c.do(CheckTarget{})
}

func (c *change) targetChecked(e TargetChecked) error {
	switch {
	case !c.job.AwaitsTargetCheck():
		return c.refuse("purged")
	case e.Code == codeNone:
		c.execute(source, purge)
	case archive.Retryable(e.Code):
		c.wait(waitBackoff, e.Code)
	default:
		c.holdLastCopy(e.Code)
	}
	return nil
}

// holdLastCopy holds a job whose target no longer has the content.
func (c *change) holdLastCopy(code pb.ErrorCode) {
	c.manual(code)
	c.holdAll()
	c.do(Alert{archive.AlertLastCopy, target, code})
}
