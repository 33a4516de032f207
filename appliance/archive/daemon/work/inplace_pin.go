package work

import (
	"context"
	"fmt"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// pinName is a hard link that keeps a corrupt inode within reach when the trash is on another disk of a pool, and so gets only a
// copy. It is at the top of the root, because that directory is on the file's disk and belongs to no content.
func pinName(job *daemon.Job, e daemon.JournalEntry) string {
	return fmt.Sprintf("%s-corrupt-%d", moveTemp(job, "."), e.Index)
}

// renameOrPin renames a file with hard links into the trash if it is to be repaired in place, or pins it if the pool refuses.
func (m *build) renameOrPin(ctx context.Context, e daemon.JournalEntry, st beneath.Stat) (renamed bool, err error) {
	if st.Nlink < 2 || !indices(refreshOf(m.job).GetInPlace()).Contains(uint32(e.Index)) {
		return false, nil
	}
	if err := m.to.RenameNoReplace(e.Name, m.to, e.TempName); !beneath.IsCrossDevice(err) {
		return err == nil, err
	}
	if err := notePin(ctx, m.job, e, daemon.Intent); err != nil {
		return false, err
	}
	return false, m.to.Link(e.Name, m.to, pinName(m.job, e))
}

// unpin gives a pinned inode its name back, so that a rollback keeps its hard links. A name that is taken or has lost its
// directory is left to the return of the copy in the trash.
func unpin(ctx context.Context, job *daemon.Job, r *beneath.Root, e daemon.JournalEntry) error {
	pin := pinName(job, e)
	if _, there, err := found(r, pin); err != nil || !there {
		return err
	}
	if err := r.Link(pin, r, e.Name); err != nil && !isTaken(err) && !beneath.IsNotFound(err) && !beneath.IsCrossDevice(err) {
		return err
	}
	if err := notePin(ctx, job, e, daemon.Removed); err != nil {
		return err
	}
	return r.Unlink(pin)
}

// notePin journals whether the hard links of a file still depend on its pin: they do while the entry is an intent.
func notePin(ctx context.Context, job *daemon.Job, e daemon.JournalEntry, state daemon.JournalState) error {
	return job.Journal.Put(ctx, daemon.JournalEntry{Step: retiredStep, Index: thing, RootID: e.RootID, Name: pinName(job, e), State: state})
}

// findPin reports whether a file is pinned. If the pin was taken, by an orphan cleaner for one, the job is held once to say so.
func findPin(ctx context.Context, job *daemon.Job, r *beneath.Root, e daemon.JournalEntry) (bool, error) {
	pin := pinName(job, e)
	if _, there, err := found(r, pin); err != nil || there {
		return there, err
	}
	if noted, _, err := job.Journal.Get(ctx, retiredStep, thing, pin); err != nil || noted.State != daemon.Intent {
		return false, err
	}
	if err := notePin(ctx, job, e, daemon.Removed); err != nil {
		return false, err
	}
	return false, held(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, fmt.Sprintf("the hard links of %s, which the preview lists, are still corrupt: %s was "+
		"removed. Put it back to have them repaired, or link the repaired file again; then resume the job", e.Name, r.Path(pin)), "path", e.Name)
}
