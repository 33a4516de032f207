package batch

import (
	"context"
	"fmt"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/store"
)

// groupWait is why a move may not evict its source yet. The zero value holds nothing back.
type groupWait struct {
	why    string
	failed bool // waiting does not help
}

// awaitsGroup keeps the source of a move until the members of its group have arrived. Those that the preview refused or a user
// cancelled are not waited for: they stay, with their files.
func awaitsGroup(tx store.Reader, it *Item) (wait groupWait, err error) {
	members, err := selectMembers(tx, it)
	if err != nil {
		return wait, err
	}
	for _, m := range members {
		arrived, err := hasArrived(tx, &m)
		switch {
		case err != nil:
			return wait, err
		case arrived, m.State == Refused, m.State == Cancelled:
		case m.State == Failed:
			return groupWait{fmt.Sprintf("%s, which shares its files, could not be copied", m.Name), true}, nil
		default:
			wait.why = fmt.Sprintf("%s, which shares its files, has not arrived yet", m.Name)
		}
	}
	if wait.why == "" {
		return wait, nil
	}
	if full, err := fullOfPending(tx, it.SourceNo); err != nil || full {
		return groupWait{}, err
	}
	return wait, nil
}

func hasArrived(tx store.Reader, it *Item) (bool, error) {
	if it.Request.Operation != transferJob || it.State == Done || it.State == Skipped {
		return true, nil
	}
	if it.JobNo == 0 {
		return false, nil
	}
	j, err := job.ByNo(tx, it.JobNo)
	return j.Operation == evictJob || j.State == pb.JobState_JOB_STATE_COMPLETED, err
}

// fullOfPending reports a source where waiting evictions leave no room for the transfer that they wait for. A group that is larger
// than archive.max_active_jobs allows must go in parts.
func fullOfPending(tx store.Reader, sourceNo int64) (bool, error) {
	machines, err := Machines(tx)
	source := machines[sourceNo]
	if err != nil || source == nil || source.Most == 0 {
		return false, err
	}
	pending, err := countPending(tx, sourceNo)
	return pending >= source.roomForTrash(), err
}

// bringMembersForward has the rest of a group go next, so that few evictions wait at a time.
func bringMembersForward(tx *store.Tx, it *Item) error {
	members, err := selectMembers(tx, it)
	if err != nil {
		return err
	}
	for _, m := range slices.Backward(members) {
		if m.State != Queued {
			continue
		}
		if err := moveItem(tx, &m, true); err != nil {
			return err
		}
	}
	return nil
}

// refusalForGroup holds back a move of which only the eviction is left; nil if it may start.
func (q *Queue) refusalForGroup(ctx context.Context, it *Item) (*pb.ErrorDetail, error) {
	if it.Request.Operation != evictJob || len(it.Agreed.Group) == 0 {
		return nil, nil
	}
	wait, err := store.Get(ctx, q.o.Store, func(tx store.Reader) (groupWait, error) { return awaitsGroup(tx, it) })
	if err != nil || wait.why == "" {
		return nil, err
	}
	return &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_BUSY, Retryable: !wait.failed, Message: "the source stays: " + wait.why}, nil
}

// keepForGroup ends a move whose eviction has not started, because a member of its group has failed.
func (q *Queue) keepForGroup(tx *store.Tx, it Item) error {
	wait, err := awaitsGroup(tx, &it)
	if err != nil || !wait.failed {
		return err
	}
	if kept, err := q.o.Jobs.KeepSource(tx, it.JobNo, wait.why); err != nil || !kept {
		return err
	}
	it.end(Failed, "copied, but the source was not evicted: "+wait.why, tx.Now())
	_, err = updateItem(tx, &it, Running)
	return err
}
