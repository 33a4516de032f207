package work

import (
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/verify"
)

// While qBittorrent takes a torrent, it moves files with excluded names aside, and changes their mtimes when they are selected
// again. A complete AddStopped undoes both. After an interrupted one, only the journal knows how the files were.

// restartAdd takes an interrupted addition out of such a client and puts the files back, so that VERIFY finds what MATERIALIZE
// published and the client changes nothing while it is read. The intent stays: the torrent is still the job's to remove.
func (w *Worker) restartAdd(ctx context.Context, job *daemon.Job) error {
	e, known, err := registered(ctx, job)
	if err != nil || !known || e.State != daemon.Intent || e.Method != newHere {
		return err
	}
	client, ok := w.o.Backend.(backend.Unadder)
	about, err := w.o.Backend.Describe(ctx)
	if err != nil || !ok || about.AsideDir == "" {
		return err
	}
	switch r, err := w.ownContent(ctx, job); {
	case err != nil:
		return err
	case r == nil:
	case atWork(r) || !atDestination(job, r):
		return nil // a user has started or moved it; AddStopped decides
	default:
		if _, err := client.UndoAdd(ctx, r.GetResource().GetResourceId(), job.ID.String()); err != nil {
			return err
		}
	}
	return w.reclaim(ctx, job, true)
}

// reclaim gives the published files their names back once a client no longer has their torrent. With mtimes, a file also gets
// its mtime back if its digest shows that nothing else has changed.
func (w *Worker) reclaim(ctx context.Context, job *daemon.Job, mtimes bool) error {
	about, err := w.o.Backend.Describe(ctx)
	if err != nil || !about.Client {
		return err
	}
	root, _, err := w.contentRoot(job)
	if err != nil {
		return err
	}
	known, err := load(ctx, job, pb.JobStep_JOB_STEP_MATERIALIZE)
	if err != nil {
		return err
	}
	c, asides := checker{w: w}, map[string]bool{}
	for _, e := range known {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if e.Index == thing || e.State != daemon.Published {
			continue
		}
		asides[path.Join(path.Dir(e.Name), about.AsideDir)] = true
		st, err := moveBack(root, e, about)
		if err == nil && mtimes && st.Mode.IsRegular() && sameInode(e, st) && st.MtimeNS != e.MtimeNs {
			var unchanged bool
			if unchanged, err = c.unchanged(ctx, root, e.Name, e, st); unchanged {
				err = unlessRefused(root.SetTime(e.Name, time.Unix(0, e.MtimeNs)))
			}
		}
		if err != nil {
			return err
		}
	}
	for dir := range asides {
		if _, delivered := known[dir]; !delivered && about.AsideDir != "" {
			_ = root.Rmdir(dir) // if it is there and empty
		}
	}
	return nil
}

// moveBack looks for the inode of a missing file under the names that the client may have given it. It describes what has the
// entry's name afterwards, if anything does.
func moveBack(root *beneath.Root, e daemon.JournalEntry, about backend.Description) (beneath.Stat, error) {
	if st, there, err := reached(root, e.Name); there || err != nil {
		return st, err
	}
	plain := strings.TrimSuffix(e.Name, about.IncompleteSuffix)
	aside := path.Join(path.Dir(plain), about.AsideDir, path.Base(plain))
	for _, name := range []string{aside, aside + about.IncompleteSuffix, plain, plain + about.IncompleteSuffix} {
		if st, _, _ := reached(root, name); !sameInode(e, st) && !movedTo(e, st) { // a name that cannot be examined, as one too long, is not it
			continue
		}
		if err := root.RenameNoReplace(name, root, e.Name); err != nil {
			return beneath.Stat{}, err
		}
		return root.Lstat(e.Name)
	}
	return beneath.Stat{}, nil
}

// rereadAfterAdd reads the files again whose ctime has moved while such a client took the torrent. The backend may have set their
// mtime back, which would hide a write. The result then describes them as they are, so the new copy does not count as touched.
func (w *Worker) rereadAfterAdd(ctx context.Context, root *beneath.Root, name func(int) string, r *verify.Result) error {
	if about, err := w.o.Backend.Describe(ctx); err != nil || about.AsideDir == "" {
		return err
	}
	now := map[int]beneath.Stat{}
	var due []int
	for i := range r.Files {
		if f := &r.Files[i]; f.Digested && f.Stat.Mode.IsRegular() {
			// A missing file, or another size or mtime, is for the checks that follow.
			if st, err := root.Lstat(name(i)); err == nil && st.Unchanged(f.Stat) && st.CtimeNS != f.Stat.CtimeNS {
				now[i], due = st, append(due, i)
			}
		}
	}
	if _, err := disk.WaitForAge(ctx, w.o.Clock, len(due), func(k int) hashcache.Key { return hashcache.KeyOf(now[due[k]]) }); err != nil {
		return err
	}
	c := checker{w: w}
	for _, i := range due {
		digest, err := c.digest(ctx, root, name(i), now[i])
		if err != nil {
			return err
		}
		if digest != fmt.Sprintf("%x", r.Files[i].SHA256) {
			return failure(pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE, name(i)+" was written to while the torrent client took the torrent", "path", name(i))
		}
		r.Files[i].Stat = now[i]
	}
	return nil
}
