package decide

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// The last copy is never deleted (archive 10.2). targetChecked is the only place that commands a PURGE, so each one rests on a
// content tree that has just arrived. No proof is kept for later: a PURGE that is interrupted is taken back, and the next
// one needs its own.

// PurgeDue reports whether the retention is over and the trash is still to be emptied.
func (j *Job) PurgeDue() bool { return j.Step() == purge && j.RetentionOver && !j.StartsCopy }

// AwaitsTargetCheck reports whether only the answer to CheckTarget stands between the job and its PURGE.
func (j *Job) AwaitsTargetCheck() bool {
	return j.State == running && j.PurgeDue() && j.executing() == nil
}

// proveTarget has the target read its copy when the last reading is too old, and then asks for its content tree. After a
// failure the tree comes first as well: asking for it uses up no attempts, and a disk may be away for weeks.
func (c *change) proveTarget() {
	if !c.job.VerifyFresh && c.job.Failures == 0 && !c.job.CopyLent {
		c.execute(target, verify)
		return
	}
	c.do(CheckTarget{})
}

func (c *change) targetChecked(e TargetChecked) error {
	switch {
	case !c.job.AwaitsTargetCheck():
		return c.refuse("purged")
	case e.Unwanted:
		c.conflict(source, codeCancelled)
	case archive.Retryable(e.Code):
		c.wait(waitBackoff, e.Code)
	case e.Reread, !c.job.VerifyFresh && c.job.Failures > 0:
		c.execute(target, verify)
	case e.Code == codeNone:
		c.execute(source, purge)
	default:
		c.holdLastCopy(e.Code)
	}
	return nil
}

// targetDisconnected stops a PURGE: most would be over before a target that has died is found offline.
func (c *change) targetDisconnected() {
	j := &c.job
	if r := j.executing(); r != nil && r.Step == purge && (j.State == running || j.State == stalled) {
		c.takeBack(r)
	}
}

// holdLastCopy holds a job whose target no longer has the content.
func (c *change) holdLastCopy(code pb.ErrorCode) {
	c.manual(code)
	c.holdAll()
	c.do(Alert{archive.AlertLastCopy, target, code})
}
