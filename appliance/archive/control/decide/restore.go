package decide

import (
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// Restore is how far an EVICT is with putting its content back; the values are those of the column archive_jobs.restore.
// It never goes back, so a job that was once asked to restore never purges.
type Restore int

// The values of Restore. A job that is Restored ends as CANCELLED: nothing was given up.
const (
	NoRestore Restore = iota
	Restoring
	Restored
)

// String is the word of the API; "" for NoRestore.
func (r Restore) String() string { return [...]string{"", "asked", "done"}[r] }

// Step returns the active step of a job whose plan has the given one next.
func (r Restore) Step(planned pb.JobStep) pb.JobStep {
	switch r {
	case Restoring:
		return restoreStep
	case Restored:
		return noStep
	}
	return planned
}

// leftOut reports whether the job goes on without the participant. Content is wanted back most when its target is dead, so
// a restore neither waits for the target nor listens to it. It is told when the job has ended.
func (j *Job) leftOut(role pb.ParticipantRole) bool {
	return role == target && j.Restore != NoRestore && !terminal(j.State)
}

// stateForDaemons is the state that daemons are sent. To them a committed job cannot be cancelled: a restored one has
// completed its last step.
func (j *Job) stateForDaemons() pb.JobState {
	if j.State == cancelled && j.Restore == Restored {
		return completed
	}
	return j.State
}

// MayRestore says why the job's content cannot be put back; nil when it can.
func (j *Job) MayRestore() error {
	switch {
	case j.Operation != pb.JobOperation_JOB_OPERATION_EVICT && !j.Placeholder:
		return fault.New(fault.Conflict, "the job is no eviction and has no trash: `signalbox jobs list --operation evict` has those that do")
	case j.Restore == Restored && terminal(j.State):
		return fault.New(fault.Conflict, "the content is restored already")
	case j.State == completed && !j.EndedByPerson:
		return fault.New(fault.Conflict, "the trash is purged: copy the content back from the target with `signalbox jobs transfer SOURCE RESOURCE TARGET`")
	case !j.Committed && terminal(j.State) && !j.EndedByPerson:
		return fault.New(fault.Conflict, "the job has ended without putting anything into the trash")
	case terminal(j.State) || j.Placeholder || j.Undone || j.Party(source) != nil && j.Party(source).Closed:
		return fault.New(fault.Conflict, "the source no longer takes commands for the job: what it released and has neither purged nor "+
			"restored is in trash/%s of its content root's .archive-control, or of root.state_dir if that is set, under its own names; "+
			"move it back by hand", j.ID)
	case !j.Committed && (j.State != manual || !j.commitSent(source)):
		return fault.New(fault.Conflict, "nothing is in the trash yet: `signalbox jobs cancel %s` keeps the content where it is", j.ID)
	}
	return nil
}

// any active, released | operator restores | RUNNING | RESTORE at the source in the place of PURGE
func (c *change) restoreJob() error {
	j := &c.job
	if err := j.MayRestore(); err != nil {
		return err
	}
	if j.Restore == Restoring && (j.State == running || j.State == stalled) {
		return nil
	}
	c.beginRestore()
	return nil
}

func (c *change) beginRestore() {
	j := &c.job
	wasHeld := j.State == manual
	j.State, j.Kept, j.Wait, j.Code = running, noState, 0, codeNone
	j.Restore, j.Committed, j.Failures, j.Allowance = max(j.Restore, Restoring), true, 0, archive.StepAttempts
	c.do(Audit{RestoreAsked})
	c.withdrawSteps()
	c.leaveOut(c.party(target))
	if p := c.party(source); wasHeld {
		c.dropRows(source, archive.ReconcileJob) // a HOLD
		p.Resuming, p.Decided = true, false
		if j.releasing(p) {
			c.resumeParty(p)
		} else {
			c.reconcile(c.rejoining(p))
		}
	}
}

// leaveOut ends all that is open with a participant, without waiting for its answer.
func (c *change) leaveOut(p *Participant) {
	c.each(p.Role, func(r *Command) {
		switch {
		case r.unclosed():
			c.retire(r)
		case r.unacked():
			c.supersede(r)
		case r.Kind == archive.RequestJobSnapshot && r.Status == Accepted:
			c.closeLease(r)
		}
	})
	p.Decided, p.Resuming, p.Expecting = p.Online, false, false
	c.do(DropAside{p.Role})
}

// releasing reports whether the daemon says that it is inside a RELEASE, past the commit point. That lease cannot be
// retired: it runs to its end first.
func (j *Job) releasing(p *Participant) bool {
	k := p.Reported
	return k != nil && k.Committed && slices.ContainsFunc(j.Commands, func(r Command) bool {
		return r.Step == release && r.open() && slices.Contains(k.Open, r.ID)
	})
}

// rejoining makes the ReconcileJob that gives a daemon control's view of the job, whatever it has forgotten or gone on
// with. That is no guess here: RESTORE goes by what lies in the trash, and replaces and deletes nothing.
func (c *change) rejoining(p *Participant) Reconcile {
	a := c.resumption(p, codeManual, c.retireSet(p.Role, p.Reported)...)
	p.Committed, p.CommitEvidence = a.Authoritative.Committed, a.Authoritative.CommitEvidence
	if p.Absent {
		a.Disposition, a.Expected = restore, Position{}
	}
	return a
}

// rejoins brings a daemon back into a job that restores, and reports whether it had to: a source that was held, or a target
// that was left out while it was held or at work, and could not close the job and remove its files like that.
func (d *decision) rejoins() bool {
	j, p, k := &d.job, d.p, d.k
	if j.Restore == NoRestore || j.EndedByPerson || k != nil && (k.Ended() || k.Definition != j.Definition) {
		return false
	}
	needed := p.Resuming && !j.releasing(p)
	if p.Role == target {
		needed = k != nil && !k.Committed && (k.State == manual || len(k.Open) > 0 || k.OutboxFirst != 0)
	}
	if !needed {
		return false
	}
	a := d.rejoining(p)
	if d.refusedAgain(a.Disposition, a.Expected, a.Retire) {
		return false
	}
	d.dropRows(p.Role, archive.CloseJob)
	d.reconcile(a)
	return true
}
