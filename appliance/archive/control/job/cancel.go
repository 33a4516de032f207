package job

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/decide"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Cancel ends a job that is not committed: nothing that it made stays, and the source is as it was. The job is CANCELLED
// when every daemon has undone its part. Where the cancel comes too late for that, the source is kept all the same: a move gets
// no evict, and an evict restores what it has released. Conflict says why nothing is left to cancel.
func (e *Engine) Cancel(ctx context.Context, id uuid.UUID, reason string, by By) error {
	if len(reason) > maxReason {
		return fault.Field("reason", "must have at most %d bytes", maxReason)
	}
	return e.decision(ctx, id, decide.OperatorCancel{}, cause{what: "cancelled by an operator", reason: reason, by: by})
}

// cancelChained cancels a move whose transfer has completed, by way of its evict.
func (jt *jobTx) cancelChained(c cause) error {
	evict, err := jt.stoppableEvict()
	if err != nil {
		return err
	}
	jt.row.Intent = decide.Stopped
	if err := jt.record(string(decide.CancelAsked), c); err != nil {
		return err
	}
	if err := jt.entry(EntryEvictDropped, 0, 0, map[string]any{"evict_job": evict.ID}); err != nil {
		return err
	}
	if err := updateJob(jt.tx, &jt.row); err != nil {
		return err
	}
	c.what = "its move was cancelled"
	return jt.e.keepSource(jt.tx, evict.No, c)
}

// stoppableEvict returns the evict of a move. Conflict says why a cancel would change nothing about it.
func (jt *jobTx) stoppableEvict() (Job, error) {
	evict, err := ByNo(jt.rtx, jt.row.EvictNo)
	switch {
	case err != nil:
	case evict.State == stateCompleted:
		err = fault.New(fault.Conflict, "the move is complete: job %s has evicted the source", evict.ID)
	case evict.State == stateManual:
		err = fault.New(fault.Conflict, "the evict of the move is held, and deletes nothing unless you resume it: see `signalbox jobs explain %s`", evict.ID)
	case evict.Intent == decide.Stopped || evict.Restore != decide.NoRestore:
		err = fault.New(fault.Conflict, "the move is cancelled already: the source is not evicted")
	case isTerminal(evict.State):
		err = fault.New(fault.Conflict, "the move has ended: its evict, job %s, is %s", evict.ID, stateText(evict.State))
	}
	return evict, err
}

func (e *Engine) keepSource(tx *store.Tx, jobNo int64, c cause) error {
	return e.with(tx, jobNo, func(jt *jobTx) error { return jt.advance(decide.KeepSource{}, c) })
}

// KeepSource is for a batch or policy that is stopped: a move finishes its copy and gets no evict, and an evict is cancelled. It
// reports false for a job that evicts nothing, or whose source is in the trash already. why is a phrase for the job's story.
func (e *Engine) KeepSource(tx *store.Tx, jobNo int64, why string) (bool, error) {
	row, err := ByNo(tx, jobNo)
	if err == nil && row.EvictNo != 0 {
		row, err = ByNo(tx, row.EvictNo)
	}
	evicts := row.Request.EvictAfter || row.Operation == pb.JobOperation_JOB_OPERATION_EVICT && !row.Committed
	if err != nil || !evicts || isTerminal(row.State) || row.Intent == decide.Stopped {
		return false, err
	}
	return true, e.keepSource(tx, row.No, cause{what: why, reason: why})
}

// Hold is why the batch or policy of an evict lets it neither start nor purge. The zero value holds nothing back.
type Hold struct {
	Why       string
	Code      string // what a person has to undo for a purge to go on; "" for other holds
	Permanent bool   // only a decision about the job itself ends it
}

// The codes of a Hold, which are also the reasons why its job waits.
const (
	PolicyDisabled = "policy_disabled"
	BatchPaused    = "batch_paused"
	QueuePaused    = "queue_paused"
)

func (jt *jobTx) heldByOrigin() (Hold, error) {
	if jt.e.o.Hold == nil {
		return Hold{}, nil
	}
	h, err := jt.e.o.Hold(jt.rtx, &jt.row)
	if h.Permanent && jt.row.Intent == decide.Confirmed {
		h = Hold{}
	}
	return h, err
}

// cancelEffect says what a cancel has done or will do where the job's state does not show it; "" otherwise.
func (jt *jobTx) cancelEffect(l *Listed) string {
	j := &jt.row
	if j.Intent != decide.Stopped || isTerminal(j.State) && !j.Committed {
		return ""
	}
	if j.Operation == pb.JobOperation_JOB_OPERATION_EVICT {
		switch {
		case j.Restore != decide.NoRestore:
			return "The cancel came too late to keep the files out of the trash, so they are restored instead of purged."
		case isTerminal(j.State):
			return ""
		case j.State == stateManual:
			return "The evict was cancelled: nothing is deleted from the trash unless you resume it."
		}
		return "The evict is cancelled: files that reach the trash first are not purged."
	}
	var text string
	switch {
	case j.Committed:
		text = fmt.Sprintf("The cancel came too late for the copy, which stays at daemon %s", l.Target.Name)
	case j.Outcome != stateUnknown:
		text = fmt.Sprintf("If daemon %s commits before the cancel reaches it, the copy stays", l.Target.Name)
	default:
		text = fmt.Sprintf("The cancel leaves the copy at daemon %s alone", l.Target.Name)
	}
	switch {
	case j.EvictNo != 0:
		return text + fmt.Sprintf("; it was passed on to the evict, job %s, to keep the source or restore it from the trash.", l.Evict)
	case jt.view.Move:
		return text + "; the source is not evicted."
	case j.Committed:
		return text + "."
	}
	return ""
}
