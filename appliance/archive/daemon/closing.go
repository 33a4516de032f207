package daemon

import (
	"context"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// closingPatience is how long a query waits for a job's files to be removed before it is BUSY, checking every closingPoll.
	closingPatience = 2 * time.Second
	closingPoll     = 20 * time.Millisecond
)

// awaitUnstaged waits until no job that has ended is removing what it staged of the resource. CloseJob is acknowledged before
// that, and a tree of that moment would count the job's links among the names of each file.
func (d *Daemon) awaitUnstaged(ctx context.Context, resourceID string) error {
	for waited := time.Duration(0); ; waited += closingPoll {
		job, err := d.unstaging(ctx, resourceID)
		if err != nil || job == uuid.Nil {
			return err
		}
		if waited >= closingPatience {
			return refuse(pb.ErrorCode_ERROR_CODE_BUSY, "job %s is still removing the files that it staged", job)
		}
		if !loop.Sleep(ctx, d.o.Clock, closingPoll) {
			return context.Cause(ctx)
		}
	}
}

// unstaging finds such a job. One whose removal fails is not waited for: its links stay, and the tree says so.
func (d *Daemon) unstaging(ctx context.Context, resourceID string) (job uuid.UUID, err error) {
	err = d.o.Store.View(ctx, func(tx store.Reader) error {
		ids, err := closingJobs(tx)
		if err != nil {
			return err
		}
		for _, id := range ids {
			row, _, err := selectJob(tx, id)
			if err != nil {
				return err
			}
			staged := row.Definition.GetSource().GetResourceId() == resourceID || archive.FindMember(row.Definition.GetBaseline().GetGroup(), resourceID) != nil
			if row.Role == pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE && staged && !d.failing(id) {
				job = id
			}
		}
		return nil
	})
	return job, err
}

func (d *Daemon) failing(job uuid.UUID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[job]
	return r != nil && r.failed
}
