package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
)

// mends reports a refresh that replaces rotten files and changes nothing else (archive 11.3).
func mends(job *daemon.Job) bool { return len(refreshOf(job).GetMends()) > 0 }

// keptByRepair reports a file that the repair of a torrent leaves alone. The torrent's pieces prove it, and not the source's
// digest: the source may be corrupt in just this file.
func keptByRepair(job *daemon.Job, m *pb.TransferManifest, f *pb.ManifestFile) bool {
	return mends(job) && m.GetTorrent() != nil && f.GetAction() == pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET &&
		job.Definition.GetPolicies().GetPartfileMode() != pb.PartfileMode_PARTFILE_MODE_DROP
}

// provenGood holds what the source has just read against the digests that the rotten files had: its copy may be rotten too.
// A file of a torrent that has no digest is proven by VERIFY, and the rollback puts the old one back.
func (m *build) provenGood() error {
	if !mends(m.job) {
		return nil
	}
	read := make(map[string]string, len(m.files))
	for _, f := range m.files {
		read[f.file.GetPath()] = f.file.GetSha256()
	}
	for _, f := range refreshOf(m.job).GetMends() {
		got, carried := read[f.GetPath()]
		if !carried || got != f.GetSha256() && (f.GetSha256() != "" || m.manifest.GetTorrent() == nil) {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, fmt.Sprintf("the source's %s is not what this copy had either, so "+
				"nothing was replaced; scrub the source, and repair from another copy", f.GetPath()), "path", f.GetPath(), "expected", f.GetSha256(), "found", got)
		}
	}
	return nil
}

// asScrubbed makes sure that a torrent's file is the damaged version that the preview spoke of, and not an edit that kept the
// mtime. It returns the digest to compare if the file is touched later: the scrub's, else the one given.
func (m *build) asScrubbed(ctx context.Context, path, name string, st beneath.Stat, digest string) (string, error) {
	list := refreshOf(m.job).GetMends()
	i := slices.IndexFunc(list, func(f *pb.FileFinding) bool { return f.GetPath() == path })
	if i < 0 || list[i].GetFoundState() == "" {
		return digest, nil
	}
	want := list[i].GetFoundSha256()
	if list[i].GetFoundState() == daemon.FileState(st) {
		return cmp.Or(want, digest), nil
	}
	if want != "" {
		c := checker{w: m.w}
		if got, err := c.digest(ctx, m.to, name, st); err != nil || got == want {
			return want, err
		}
	}
	return "", failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, name+" was written to or touched after the scrub that found it "+
		"damaged, so nothing was replaced; if it was edited, save it elsewhere; then scrub the copy again and repair it", "path", name)
}

// stopSeeding has a torrent client let go of the rotten files. COMMIT starts it again; after a failure it stays stopped.
func (m *build) stopSeeding(ctx context.Context, tree *backend.Tree) error {
	if !mends(m.job) || !archive.Runs(tree.Header.GetBackendState()) {
		return nil
	}
	return m.w.o.Backend.Quiesce(ctx, refreshOf(m.job).GetResourceId())
}

// committed tells what the job has proven of the content, for the scrubs to come.
func (w *Worker) committed(ctx context.Context, job *daemon.Job, tree *backend.Tree) error {
	if w.o.Committed == nil {
		return nil
	}
	if undoes(job) {
		return w.committedUndo(ctx, job, tree)
	}
	if job.Definition.GetOperation() == pb.JobOperation_JOB_OPERATION_ADOPT {
		want := requestedSet(job)
		return w.o.Committed(ctx, tree, func(i int) (string, bool) {
			return "", !tree.Header.GetMetainfoAvailable() || want.Contains(tree.Files.Entry(i).GetIndex())
		})
	}
	known, err := load(ctx, job, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil {
		return err
	}
	return w.o.Committed(ctx, tree, func(i int) (string, bool) {
		if e := known[tree.Files.DiskPath(i)]; e.Index != thing && e.State == daemon.Published {
			return e.SHA256, true
		}
		return "", false
	})
}
