package job

import (
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/term"
	"signalbox/store"
)

// purgeHold is what keeps a due purge waiting for a person. The job itself only checks again at intervals, so its stored reason
// would make the wait look like a retry. The policy or batch is asked as it is now.
func (e *Engine) purgeHold(tx store.Reader, l *Listed) (Hold, error) {
	if e.hold == nil || l.State != stateWaiting || l.Wait != waitBackoff || l.Step != pb.JobStep_JOB_STEP_PURGE {
		return Hold{}, nil
	}
	h, err := e.hold(tx, &l.Job)
	if err != nil || h.Code == "" {
		return Hold{}, err
	}
	return h, nil
}

func (jt *jobTx) advicePurgeHold(h Hold) term.Sentence {
	switch origin := jt.row.Asked().Origin; h.Code {
	case PolicyDisabled:
		return jt.does("To purge it after another retention period, enable the policy: %s.", "policies enable", origin.Policy.String())
	case BatchPaused:
		return jt.does("To purge it, resume the batch: %s.", "batches resume", origin.Batch.String())
	}
	return jt.does("To purge it, resume the queue: %s.", "batches", "resume --all")
}
