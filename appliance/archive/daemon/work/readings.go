package work

import (
	"context"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/archive/files/verify"
	"signalbox/appliance/kit/loop"
)

// Readings records which files a verification has read, so that it ends when they change (archive 11.4).
type Readings interface {
	// Verified is given the files that VERIFY found good, by path, as they were when it opened them.
	Verified(ctx context.Context, tree *backend.Tree, read map[string]beneath.Stat) error
	// Staged is given a torrent before STAGE reads the files of some indices.
	Staged(ctx context.Context, tree *backend.Tree, sent func(index uint32) bool) error
	// StagedFolder is Staged for a plain tree. It fails if one of those files is corrupt.
	StagedFolder(ctx context.Context, tree *backend.Tree, sent func(index uint32) bool) error
	// Relinked is given files before and after this daemon added or removed a name.
	Relinked(ctx context.Context, before, after []hashcache.Key) error
	// Unlinked is given files as they are after the source of their job removed its names.
	Unlinked(ctx context.Context, now []hashcache.Key) error
}

// verified records a VERIFY that has succeeded.
func (w *Worker) verified(ctx context.Context, tree *backend.Tree, c verify.Content, r *verify.Result) error {
	if w.o.Readings == nil {
		return nil
	}
	read := map[string]beneath.Stat{}
	for i := range r.Files {
		switch f := &r.Files[i]; {
		case f.State != verify.Complete && f.State != verify.Unproven || !f.Stat.Mode.IsRegular():
		case c.Torrent != nil:
			read[c.Torrent.Files[i].Path] = f.Stat
		default:
			read[c.Files[i].Path] = f.Stat
		}
	}
	return w.o.Readings.Verified(ctx, tree, read)
}

// noteSent records the files of a torrent that is being sent: the VERIFY at the target counts as evidence for them too. Of a plain
// tree it records the digests, which later tell corruption from edits.
func (s *staging) noteSent(ctx context.Context) error {
	if s.w.o.Readings == nil || !s.tree.Header.GetMetainfoAvailable() && !s.sendsFolder() {
		return nil
	}
	want := requestedSet(s.job)
	if s.sendsFolder() {
		return s.w.o.Readings.StagedFolder(ctx, s.tree, want.Contains)
	}
	return s.w.o.Readings.Staged(ctx, s.tree, want.Contains)
}

// sendsFolder reports a transfer of a plain tree. A repair does not count, because its target checks what it receives.
func (s *staging) sendsFolder() bool {
	return s.tree.Header.GetTorrent() == nil && s.tree.Digest != nil && !mends(s.job)
}

// asHashed refuses a file of a plain tree whose bytes are not those that the backend has hashed. Bit rot moves no ctime, and the
// target would verify the corrupt bytes against a manifest made from them.
func (s *staging) asHashed() error {
	if !s.sendsFolder() {
		return nil
	}
	for _, f := range s.manifest.Files {
		e := s.tree.Files.Entry(s.place[f.GetIndex()])
		want, got := e.GetSha256(), f.GetSha256()
		if want != "" && got != "" && got != want {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, e.GetPath()+" is corrupt at the source: its bytes have changed although "+
				"nothing wrote to it; nothing was sent", "path", e.GetPath(), "expected", want, "found", got)
		}
	}
	return nil
}

const (
	// sourcePatience is how long a target waits for the source to remove the job's directory, looking every sourcePoll.
	sourcePatience = 5 * time.Second
	sourcePoll     = 20 * time.Millisecond
)

// followSourceLinks is for a copy that was linked out of a shared outbox on its own file system. The source removes its names
// as the job closes, which moves the ctime of every file. Without this, each such copy would be read a second time; so it is
// if the source is late.
func (w *Worker) followSourceLinks(ctx context.Context, job *daemon.Job) error {
	if w.o.Readings == nil || !job.Committed {
		return nil
	}
	carried, err := job.Evidence(ctx, pb.JobStep_JOB_STEP_TRANSFER)
	if err != nil || !strings.Contains(carried.GetTransfer().GetCarrierDetail(), methodName(pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK)) {
		return err
	}
	linked, err := journaled(ctx, job, func(e daemon.JournalEntry) bool {
		return e.State == daemon.Published && e.Method == pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK
	}, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil || len(linked) == 0 || !w.awaitSource(ctx, job) {
		return err
	}
	for some := range slices.Chunk(linked, hashcache.MaxBatch) {
		var now []hashcache.Key
		for _, e := range some {
			if root, err := w.o.Roots.Root(e.RootID); err == nil {
				if st, mine, _ := ours(root, e.Name, e); mine {
					now = append(now, hashcache.KeyOf(st))
				}
			}
		}
		if err := w.o.Readings.Unlinked(ctx, now); err != nil {
			return err
		}
	}
	return nil
}

// awaitSource reports whether the job's directories have left the shared outbox.
func (w *Worker) awaitSource(ctx context.Context, job *daemon.Job) bool {
	outbox, err := w.o.Roots.Shared(archive.SharedMarker(job.Route))
	if err != nil {
		return false
	}
	for range sourcePatience / sourcePoll {
		if dirs, err := layout.JobDirs(outbox, job.ID.String()); len(dirs) == 0 || !loop.Sleep(ctx, w.o.Clock, sourcePoll) {
			return err == nil && len(dirs) == 0
		}
	}
	return false
}
