package batch

import (
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/job"
	"signalbox/store"
)

// keepSources has the running items of a batch evict nothing, and returns those that would have.
func (q *Queue) keepSources(tx *store.Tx, batchNo int64, why string) (stopped []Item, err error) {
	running, err := runningItems(tx)
	if err != nil {
		return nil, err
	}
	for _, it := range running {
		if it.BatchNo != batchNo {
			continue
		}
		if ok, err := q.o.Jobs.KeepSource(tx, it.JobNo, why); err != nil {
			return nil, err
		} else if ok {
			stopped = append(stopped, it)
		}
	}
	return stopped, nil
}

// StopStanding empties the queue of a policy and cancels its evicts that are not in the trash yet. Their items are deleted, since
// a cancelled item would keep the policy from evicting that content once it is enabled again.
func (q *Queue) StopStanding(tx *store.Tx, batchNo int64, why string) error {
	stopped, err := q.keepSources(tx, batchNo, why)
	if err != nil {
		return err
	}
	for _, it := range stopped {
		if err := deleteItem(tx, it.No); err != nil {
			return err
		}
	}
	return Drop(tx, batchNo, 0)
}

// RenewRetention is job.Engine.RenewRetention.
func (q *Queue) RenewRetention(tx *store.Tx, policy uuid.UUID) error {
	return q.o.Jobs.RenewRetention(tx, policy)
}

// Hold says what keeps an evict of the queue from starting or from purging: a pause, or the rest of its group.
func Hold(tx store.Reader, j *job.Job) (job.Hold, error) {
	id := j.Request.Origin.Batch
	if id == uuid.Nil {
		return job.Hold{}, nil
	}
	starts := j.State == pb.JobState_JOB_STATE_PENDING
	hold, err := pausedBy(tx, id, starts, j.SourceNo, j.TargetNo)
	if err != nil || hold.Why != "" || !starts {
		return hold, err
	}
	it, ok, err := selectMoveOf(tx, id, j.No, j.ParentNo)
	if err != nil || !ok {
		return hold, err
	}
	wait, err := awaitsGroup(tx, &it)
	return job.Hold{Why: wait.why}, err
}

func pausedBy(tx store.Reader, batchID uuid.UUID, starts bool, daemons ...int64) (job.Hold, error) {
	if paused, err := IsQueuePaused(tx); err != nil || paused {
		return job.Hold{Why: "the queue is paused", Code: job.QueuePaused}, err
	}
	list, err := batchesBetween(tx, batchID, batchID) // none: the batch was pruned before the retention ended
	if err != nil || len(list) > 0 && list[0].State == Started && list[0].Paused {
		return job.Hold{Why: "its batch is paused", Code: job.BatchPaused}, err
	}
	if !starts {
		return job.Hold{}, nil
	}
	machines, err := Machines(tx)
	for _, no := range daemons {
		if m := machines[no]; m != nil && m.Limit == 0 {
			return job.Hold{Why: m.stoppedText()}, err
		}
	}
	return job.Hold{}, err
}

// startEvicts starts the second halves of moves that were held back, and ends those whose group cannot arrive.
func (q *Queue) startEvicts(ctx context.Context) error {
	var due []int64
	var stranded []Item
	if err := q.o.Store.View(ctx, func(tx store.Reader) error {
		waiting, err := itemsWithPendingJob(tx)
		for _, it := range waiting {
			hold, err := pausedBy(tx, it.Request.Origin.Batch, true, it.SourceNo, it.TargetNo)
			if err != nil {
				return err
			}
			switch group, err := awaitsGroup(tx, &it); {
			case err != nil:
				return err
			case group.failed:
				stranded = append(stranded, it)
			case hold.Why == "" && group.why == "":
				due = append(due, it.JobNo)
			}
		}
		return err
	}); err != nil {
		return err
	}
	for _, it := range stranded {
		if err := q.update(ctx, "keep_group", func(tx *store.Tx) error { return q.keepForGroup(tx, it) }); err != nil {
			return err
		}
	}
	for _, no := range due {
		if err := q.o.Jobs.StartEvict(ctx, no); err != nil {
			return err
		}
	}
	return nil
}
