package work

import (
	"context"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/torrent"
)

// A private tracker may ban an account that seeds one torrent from two machines.

// stopSource ends the seeding of a torrent that a completed transfer has started at its target. The eviction that follows may take
// hours, wait for a person, or never come.
func (w *Worker) stopSource(ctx context.Context, job *daemon.Job) error {
	if !job.Completed || job.Role != pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE || !job.Definition.GetStopSource() {
		return nil
	}
	if err := w.o.Backend.Quiesce(ctx, job.Definition.GetSource().GetResourceId()); backend.CodeOf(err) != pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return err
	}
	return nil
}

const stoppedWarning = "the torrent is private and its copy seeds, so it is stopped here; to seed from here again, stop the copy and start this one"

// staysStopped reports whether RestoreEntry has left the torrent stopped because its copy seeds.
func (w *Worker) staysStopped(ctx context.Context, job *daemon.Job, copySeeds bool) (bool, error) {
	if !copySeeds {
		return false, nil
	}
	about, err := w.o.Backend.Describe(ctx)
	if err != nil || !about.Client {
		return false, err
	}
	raw, err := w.o.Backend.Metainfo(ctx, job.Definition.GetSource().GetResourceId())
	if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND { // the rest of RESTORE reports that
		return false, nil
	} else if err != nil {
		return false, err
	}
	m, err := torrent.Parse(raw)
	return err == nil && m.Private, err
}
