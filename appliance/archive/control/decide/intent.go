package decide

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// Intent is whether the job is still wanted; the values are those of the column archive_jobs.intent. A commit can overtake a
// cancel and take the job out of CANCELLING, so the state alone would forget that somebody said stop.
type Intent int

// The values of Intent.
const (
	AsRequested Intent = iota
	// Stopped: the job deletes nothing at the source. A move gets no evict; an evict is cancelled, or restores what it has released.
	Stopped
	// Confirmed: a user resumed an evict that was held after a stop, which overrides the stop.
	Confirmed
)

func (j *Job) evicts() bool { return j.Operation == pb.JobOperation_JOB_OPERATION_EVICT }

func (c *change) cancelJob() error {
	j := &c.job
	repeated, s := j.Intent == Stopped, j.effective()
	pastUndoing := s == cancelling || s == manual || j.Committed
	switch {
	case j.Move && repeated && (pastUndoing || terminal(s)):
		return fault.New(fault.Conflict, "the move is cancelled already: the source is not evicted")
	case terminal(s):
		return c.refuse("cancelled")
	case j.State == pending || j.State == preflight:
		c.cancelUnassigned()
	case j.Move && pastUndoing, j.evicts() && s == cancelling && j.Outcome == failed && !repeated:
		// The job may yet go forward. Only the intent changes.
	case s == cancelling:
		return fault.New(fault.Conflict, "the job is being cancelled already")
	case s == manual:
		return c.refuse("cancelled")
	case j.Committed && j.evicts() && j.Restore == NoRestore:
		return fault.New(fault.Conflict, "the job is committed: the content is in the trash, and `signalbox jobs restore %s` restores it", j.ID)
	case j.Committed:
		return fault.New(fault.Conflict, "the job is committed: it can only go forward")
	default: // ASSIGNING, RUNNING, STALLED, WAITING; not committed | operator cancels | CANCELLING (CANCELLED) | wind-down
		c.startWindDown(cancelled, codeCancelled)
	}
	j.Intent = Stopped
	c.actions = append([]Action{Audit{CancelAsked}}, c.actions...) // the story tells the cause before its effects
	return nil
}

// PENDING, PREFLIGHT | operator cancels | CANCELLED | release reservation
func (c *change) cancelUnassigned() { c.endUnassigned(cancelled, codeCancelled) }

// endUnassigned ends a job that no daemon has, so there is nobody to wait for.
func (c *change) endUnassigned(state pb.JobState, code pb.ErrorCode) {
	j := &c.job
	j.State, j.Code = state, code
	for _, role := range j.roles() {
		j.Party(role).Closed = true
	}
	c.do(Release{})
}

// keepSource only notes the intent: settle acts on it.
func (c *change) keepSource() error {
	if terminal(c.job.State) {
		return c.refuse("stopped")
	}
	c.job.Intent = Stopped
	c.do(Audit{EvictCancelled})
	return nil
}

// settleStoppedEvict takes an evict back from wherever the stop finds it, and reports whether that moved the job.
func (c *change) settleStoppedEvict() bool {
	j := &c.job
	if j.Intent != Stopped || !j.evicts() || j.Restore != NoRestore {
		return false
	}
	switch s := j.effective(); {
	case s == cancelling || s == manual || terminal(s):
		return false
	case j.State == pending || j.State == preflight:
		c.cancelUnassigned()
	case !j.Committed:
		c.startWindDown(cancelled, codeCancelled)
	case j.SourceRestores && j.MayRestore() == nil:
		c.beginRestore()
	case j.Step() == purge:
		c.conflict(source, codeCancelled)
	default: // RELEASE runs to its end first
		return false
	}
	return true
}
