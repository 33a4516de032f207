package job

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/held"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/store"
)

// HeldWork holds, after a restore, the evictions that have not removed their source yet and the purges that are due. Such a job is
// reconciled with its daemons as usual, and their report that they went on with it makes it MANUAL. Only RELEASE and PURGE are not sent.
func (e *Engine) HeldWork() held.Source { return heldJobs{e} }

type heldJobs struct{ e *Engine }

func (heldJobs) Hold(tx *store.Tx) error { return holdJobs(tx) }

func (heldJobs) Held(tx store.Reader) ([]held.Item, error) { return selectHeldJobs(tx) }

// Decide skips an eviction by cancelling it, and a purge by putting the content back. If the source cannot do that, the content
// stays in the trash and the job becomes MANUAL.
func (h heldJobs) Decide(tx *store.Tx, it held.Item, d held.Decision) error {
	if on, err := jobOnHold(tx, it.No); err != nil {
		return err
	} else if !on {
		return held.ErrGone
	}
	return h.e.with(tx, it.No, func(jt *jobTx) error {
		if !d.Run {
			return jt.skip(d)
		}
		jt.wakes[jt.row.SourceNo] = true
		return releaseJob(tx, it.No)
	})
}

func (jt *jobTx) skip(d held.Decision) error {
	var ev decide.Event = decide.OperatorCancel{}
	var detail *pb.ErrorDetail
	if jt.row.Committed {
		ev = decide.OperatorRestore{}
		if err := jt.mayRestore(); err != nil {
			detail = &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_MANUAL_REQUIRED,
				Message: "a user skipped the purge after a restore of the server, and the content cannot be restored: " + fault.Message(err)}
			ev = decide.ConflictSeen{Role: pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE, Code: detail.Code}
		}
	}
	by := By{Principal: optional.Value(d.By.UserID), SourceIP: optional.Value(d.By.SourceIP), UserAgent: optional.Value(d.By.UserAgent)}
	return jt.advance(ev, cause{what: "a user skipped it after a restore of the server", detail: detail, by: by})
}

// heldRemoval says why a step that removes content is not sent; "" if the job is not held.
func (jt *jobTx) heldRemoval(row command.Row) (string, error) {
	if row.Step != pb.JobStep_JOB_STEP_RELEASE && row.Step != pb.JobStep_JOB_STEP_PURGE {
		return "", nil
	}
	if replaced := jt.e.o.Replaced; replaced != nil && replaced() {
		return "Another server has taken over: this one removes no content.", nil
	}
	if away, err := registry.DisksAway(jt.rtx); err != nil || !away[jt.row.TargetNo].IsZero() && (row.Step == pb.JobStep_JOB_STEP_PURGE || !jt.row.Committed) {
		return "The disk with the remaining copy is away.", err
	}
	if on, err := jobOnHold(jt.rtx, jt.row.No); err != nil || !on {
		return "", err
	}
	return "The server's database was restored: the job is held until a user runs or skips it.", nil
}

// endedAtSource explains a MANUAL eviction that its source has ended or no longer lists; "" for any other job. Neither report says
// whether the trash was purged or put back.
func (jt *jobTx) endedAtSource() string {
	p := jt.view.Party(pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE)
	if jt.row.State != stateManual || jt.row.Operation != pb.JobOperation_JOB_OPERATION_EVICT || p == nil {
		return ""
	}
	const how = "it has purged the trash, or a user has restored the content or resolved the job."
	daemon := jt.peers[jt.row.SourceNo].Name
	completed := func(p *decide.Participant) bool {
		return p != nil && p.Reported != nil && p.Reported.State == stateCompleted
	}
	// A backup may be older than the commit. If the target then reports first, the job is held before the source is asked.
	committed := jt.row.Committed || completed(jt.view.Party(pb.ParticipantRole_PARTICIPANT_ROLE_TARGET))
	switch {
	case completed(p):
		return "Daemon " + daemon + " has ended the job: " + how
	case p.Absent && committed:
		return "Daemon " + daemon + " no longer lists the job. Unless its own database was lost, " + how
	}
	return ""
}
