package work

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/arrival"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/files/layout"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
)

// lookAgain is how long TRANSFER waits before it looks again at a job directory that is not complete: network file
// systems tell nobody when a name appears.
const lookAgain = 5 * time.Second

// transfer brings the job directory into the receive root (archive 3.2, 6.1).
func (w *Worker) transfer(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	if t.Execute.GetStepAttempt() > 1 {
		if err := w.keepsFree(t.Job); err != nil {
			return nil, err
		}
	}
	kind := t.Job.Route.GetKind()
	if kind == pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY || t.Way == pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY {
		return w.transferShared(ctx, t)
	}
	if c := w.o.Carriers[t.Way]; c != nil {
		return w.fetch(ctx, t, c, t.Limit)
	}
	return nil, failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, fmt.Sprintf("routes of kind %v are not known here", kind))
}

// keepsFree stops a further attempt from taking the space that is to stay free. The preflight has seen only to the first.
func (w *Worker) keepsFree(job *daemon.Job) error {
	to, id, err := w.receiveRoot(job)
	if err != nil {
		return err
	}
	_, free, err := to.Space()
	if keep := job.Definition.GetPolicies().GetKeepFreeBytes(); err == nil && free <= keep {
		return failure(pb.ErrorCode_ERROR_CODE_NO_SPACE, fmt.Sprintf("receive root %s has %s, and %s are to stay free", id, human.Size(free), human.Size(keep)),
			"root_id", id)
	}
	return err
}

// transferShared copies from the shared outbox: by link or clone on one file system, otherwise by bytes, each file going
// on where an earlier attempt ended.
func (w *Worker) transferShared(ctx context.Context, t *daemon.Task) (*pb.StepEvidence, error) {
	from, err := w.o.Roots.Shared(archive.SharedMarker(t.Job.Route))
	if err != nil {
		return nil, err
	}
	to, toID, err := w.receiveRoot(t.Job)
	if err != nil {
		return nil, err
	}
	if d, i := from.Identity(); sameDirectory(to, d, i) {
		return nil, failure(pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("the shared outbox is the receive root %q itself: they must be two directories",
			toID), "root_id", toID)
	}
	if err := w.awaitSeal(ctx, t, from); err != nil {
		return nil, err
	}
	s := &share{reached: w.o.Reached, from: from, methods: map[pb.MaterializeMethod]int{}}
	if !w.o.CopyShared {
		s.whole = shareMethods[:2]
	}
	return w.fetch(ctx, t, s, t.Limit)
}

// sameDirectory reports whether the root is the directory of that device and inode.
func sameDirectory(r *beneath.Root, device, inode uint64) bool {
	d, i := r.Identity()
	return d == device && i == inode
}

// awaitSeal waits until this machine sees the two files that the source has written last (archive 9 row 15).
func (w *Worker) awaitSeal(ctx context.Context, t *daemon.Task, r *beneath.Root) error {
	dir, err := jobDir(t.Job, t.Execute.GetTransfer().GetJobDir())
	if err != nil {
		return err
	}
	for {
		_, marker, err1 := found(r, path.Join(dir, layout.MarkerFile))
		_, manifest, err2 := found(r, path.Join(dir, layout.ManifestFile))
		if err := cmp.Or(err1, err2); err != nil || marker && manifest {
			return err
		}
		if err := r.Verify(); err != nil {
			return err
		}
		w.o.Reached("transfer: waiting")
		if !loop.Sleep(ctx, w.o.Clock, lookAgain) {
			return context.Cause(ctx)
		}
	}
}

// share is the Carrier of one run of TRANSFER over a shared directory. It reads each byte of data once, and makes no digest: VERIFY
// does, of what the disk gives back.
type share struct {
	reached func(point string)
	from    *beneath.Root
	limit   *copyfile.Bucket
	buf     []byte
	whole   []pb.MaterializeMethod // tried before the bytes are copied
	methods map[pb.MaterializeMethod]int
}

// shareMethods are those of a shared directory, the best first (archive 6.1). All but the last make a file in one piece.
var shareMethods = []pb.MaterializeMethod{pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK, pb.MaterializeMethod_MATERIALIZE_METHOD_REFLINK,
	pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE}

// Carry implements Carrier.
func (s *share) Carry(ctx context.Context, d *Delivery) (string, error) {
	at := path.Join(layout.Jobs, d.JobDir)
	dir, err := d.Begin(func(name string, limit int64) ([]byte, error) { return s.from.ReadFile(path.Join(at, name), limit) })
	if err == nil {
		err = dir.Settle(ctx)
	}
	if err != nil {
		return "", err
	}
	s.limit = copyfile.All(d.Limits...)
	s.buf = make([]byte, s.limit.Step())
	s.reached("transfer: intent")
	for i, f := range dir.Files() {
		if ctx.Err() != nil {
			return "", context.Cause(ctx)
		}
		if err := s.bring(ctx, dir, i, layout.OnDisk(s.from, at, f.Name)); err != nil {
			return "", err
		}
	}
	return s.detail(len(dir.Files())), nil
}

// bring makes a file whole.
func (s *share) bring(ctx context.Context, dir *arrival.Dir, i int, from string) error {
	file := dir.Files()[i]
	check := func(st beneath.Stat) error {
		if st.Size != file.Bytes {
			return failure(pb.ErrorCode_ERROR_CODE_MANIFEST_INVALID, fmt.Sprintf("%s has %d bytes, the manifest says %d", file.Name, st.Size, file.Bytes),
				"path", file.Name)
		}
		return nil
	}
	err := dir.Place(i, func(root *beneath.Root, name string) error {
		r, err := copyfile.Place(ctx, s.from, from, root, name, s.whole, copyfile.Options{SkipDigest: true, Check: check})
		if err == nil {
			s.methods[r.Method]++
		}
		return err
	})
	if dir.Whole(i) || err != nil && !beneath.IsUnsupported(err) {
		return err
	}
	f, err := s.from.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	before, err := f.Stat()
	if err == nil {
		err = check(before)
	}
	if err != nil {
		return err
	}
	want, err := dir.Want(i)
	if err != nil {
		return err
	}
	w, err := dir.Begin(i, want.From)
	if err != nil {
		return err
	}
	if err := s.copy(ctx, w, f, before, want.From); err != nil {
		return cmp.Or(w.Close(), err) // what the disk has lost counts most
	}
	s.methods[shareMethods[2]]++
	return w.End()
}

// copy writes the runs of data from an offset on.
func (s *share) copy(ctx context.Context, w *arrival.Writer, f *beneath.File, before beneath.Stat, at int64) (err error) {
	changed := func() error {
		return failure(pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT, f.Name()+" changed while it was read", "path", f.Name())
	}
	for end := at; at < before.Size; {
		if at >= end {
			if at, end, err = f.NextData(at, before.Size); err != nil {
				return err
			}
			continue
		}
		p := s.buf[:min(end-at, int64(len(s.buf)))]
		if err := cmp.Or(s.limit.Wait(ctx, len(p)), context.Cause(ctx)); err != nil {
			return err
		}
		if _, err := f.ReadAt(p, at); err == io.EOF {
			return changed()
		} else if err != nil {
			return err
		}
		if err := w.WriteAt(p, at); err != nil {
			return err
		}
		at += int64(len(p))
	}
	after, err := f.Stat()
	if err == nil && !after.Unchanged(before) {
		return changed()
	}
	return err
}

// detail says how the files came.
func (s *share) detail(files int) string {
	text := "shared directory:"
	for _, m := range shareMethods {
		if n := s.methods[m]; n > 0 {
			text += fmt.Sprintf(" %s %d", methodName(m), n)
			files -= n
		}
	}
	if files > 0 {
		text += fmt.Sprintf(" %d had come before", files)
	}
	return text
}
