package scrub

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// checkedFor is how long a comparison with the disk serves routine listings, so that idle disks may sleep.
	checkedFor = 24 * time.Hour
	// keepMissing is how long a copy that is gone is remembered.
	keepMissing = 180 * 24 * time.Hour
	// queueAtOnce bounds the copies that one turn compares before it reads.
	queueAtOnce = 100
	// unlocated stands for the digest of files whose place the backend cannot give.
	unlocated = "unlocated"
)

// difference is how files on disk differ from those that were read.
type difference struct {
	state  pb.ReadState
	path   string     // the first file in that state
	digest string     // of the files as they are
	files  []readFile // those that were read, with the changed ones void
	lost   bool       // one that was not void yet is missing
	bytes  uint64     // of the files that are not changed
}

// compare reads no content. A file that cannot be examined counts as touched: nothing is known against it, or for it.
func (s *Scrubber) compare(rootID string, files []readFile) difference {
	var stats *beneath.Statter
	if root, err := s.o.Roots.Root(rootID); err == nil {
		stats = root.Statter()
		defer stats.Close()
	}
	d, sum := difference{state: asRead, files: slices.Clone(files)}, sha256.New()
	for i, f := range files {
		state, now, lost := f.compare(stats)
		if state != changed {
			d.bytes += uint64(f.Size)
		} else if f.Size != void {
			d.files[i].Size, d.lost = void, d.lost || lost
		}
		if state > d.state {
			d.state, d.path = state, f.path
		}
		fmt.Fprintln(sum, now.Size, now.Mtime, now.Inode, now.Ctime)
	}
	d.digest = fmt.Sprintf("%.12x", sum.Sum(nil))
	return d
}

func (f *readFile) compare(stats *beneath.Statter) (state pb.ReadState, now fileStat, lost bool) {
	examined := false
	if stats != nil {
		st, err := stats.Lstat(f.disk)
		code := beneath.CodeOf(err)
		now, examined = statOf(st), err == nil
		lost = examined && !st.Mode.IsRegular() || beneath.IsNotFound(err) || code == beneath.PathUnsafe || code == beneath.PathConflict
	}
	switch {
	case lost, f.Size == void, examined && (now.Size != f.Size || now.Mtime != f.Mtime):
		return changed, now, lost
	case now != f.fileStat:
		return touched, now, false
	}
	return asRead, now, false
}

// List implements daemon.Scrubs.
func (s *Scrubber) List(ctx context.Context, list func(context.Context) (*backend.Listing, error), only ...string) (*backend.Listing, error) {
	// Read first: a copy that a job adds during the listing is not missing from it.
	expected, err := store.Get(ctx, s.o.Store, func(tx store.Reader) (map[string]int64, error) { return selectExpected(tx, only) })
	if err != nil {
		return nil, err
	}
	l, err := list(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range l.Resources {
		id := m.GetResource().GetResourceId()
		if expected[id] > 0 && !archive.Identified(m.GetResource().GetIdentity()) && l.Former[id] == nil {
			if err := s.recallIdentity(ctx, l, m); err != nil {
				return nil, err
			}
		}
		delete(expected, id)
	}
	return l, s.noteMissing(ctx, expected)
}

// noteMissing ends the readings of the copies that a listing lacks, given with their versions before it, and remembers the files of
// folders. A job that is refreshing one will bring its reading up to date.
func (s *Scrubber) noteMissing(ctx context.Context, missing map[string]int64) error {
	if len(missing) == 0 {
		return nil
	}
	for id := range missing {
		if err := s.amend(ctx, id, func(c *record) (bool, error) { return false, s.noteDeparted(ctx, c, nil) }); err != nil {
			return err
		}
	}
	return s.o.Store.Update(ctx, "scrub.missing", func(tx *store.Tx) error {
		busy, err := daemon.Refreshing(tx)
		if err != nil {
			return err
		}
		for id, version := range missing {
			r, err := selectReadFiles(tx, id)
			if err == nil && r.version == version && !slices.Contains(busy, id) {
				r.become(changed, "")
				r.missingAt, r.Whole, r.Queued, r.Tree, r.due, r.files = tx.Now(), false, "", "", false, nil
				err = s.storeReading(tx, r)
			}
			if err != nil {
				return err
			}
		}
		return deleteMissing(tx, date.Cutoff(s.o.Clock, keepMissing))
	})
}

// recallIdentity keeps a plain tree in the list while it is hashed again only because of new inodes or ctimes. The backend
// does so too, but forgets at a restart, which is when disks are mounted anew.
func (s *Scrubber) recallIdentity(ctx context.Context, l *backend.Listing, m *pb.ResourceSummary) error {
	r, err := s.check(ctx, m)
	if err != nil || r.Tree == "" || r.State == changed || r.Entries != m.GetFileCount() || r.bytes+r.OtherBytes != m.GetLogicalBytes() {
		return err
	}
	if busy, err := view(ctx, s, isRefreshing, r.id); busy || err != nil {
		return err
	}
	was := proto.CloneOf(m)
	was.Resource.Identity.TreeFingerprint, was.CompletedSelectedBytes = r.Tree, m.GetSelectedBytes()
	if l.Former == nil {
		l.Former = map[string]*pb.ResourceSummary{}
	}
	l.Former[r.id] = was
	return nil
}

// Check implements daemon.Scrubs.
func (s *Scrubber) Check(ctx context.Context, list []*pb.ResourceSummary, routine bool) error {
	for i, m := range list {
		if err := s.compareListed(ctx, m); err != nil {
			return err
		}
		r, err := view(ctx, s, selectReading, m.GetResource().GetResourceId())
		if err == nil && r.version > 0 && m.GetContentRootId() != "" && !(routine && s.checkedLately(r, m)) {
			r, err = s.check(ctx, m)
		}
		if err != nil {
			return err
		}
		// Of files that no recorded reading covers nothing can be said.
		if r.version > 0 && (r.Whole || r.State != asRead) {
			m = proto.CloneOf(m)
			m.ReadState, m.ChangedPath, m.ChangeId = r.State, r.Path, r.ChangeID
			list[i] = m
		}
	}
	return noteMounts(s.o.Roots, list)
}

func (s *Scrubber) checkedLately(r *reading, m *pb.ResourceSummary) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, checked := s.checked[r.id]
	return checked && s.o.Clock.Elapsed()-at < checkedFor && !r.relocated(m) && (r.State == changed || !r.reselected(m)) &&
		(r.State == asRead && whole(m) && !r.otherTree(m) || r.State == changed && r.Queued != "")
}

// otherTree reports a folder that is listed with other files than at its last check, whose result says nothing about those.
func (r *reading) otherTree(m *pb.ResourceSummary) bool {
	id := m.GetResource().GetIdentity()
	return id.GetInfohashV1() == "" && id.GetInfohashV2() == "" && r.Whole && id.GetTreeFingerprint() != r.Tree
}

// relocated reports a copy that the backend has in another place now, or was given again.
func (r *reading) relocated(m *pb.ResourceSummary) bool {
	return r.Root != m.GetContentRootId() || r.Dir != m.GetRelativeDir() || r.Added != 0 && r.Added != m.GetAddedAt().GetSeconds()
}

// reselected reports a torrent whose selection is no longer the part that was read.
func (r *reading) reselected(m *pb.ResourceSummary) bool {
	return r.Selection != "" && r.Selection != backend.SelectionToken(m)
}

func (r *reading) located(m *pb.ResourceSummary) {
	r.Root, r.Dir, r.Added = m.GetContentRootId(), m.GetRelativeDir(), m.GetAddedAt().GetSeconds()
}

// whole reports a copy that has all that is selected of it. One that lacks something is not read before that is back.
func whole(m *pb.ResourceSummary) bool {
	return m.GetCompletedSelectedBytes() >= m.GetSelectedBytes() && m.GetBackendState() != pb.BackendState_BACKEND_STATE_ERROR &&
		m.GetBackendState() != pb.BackendState_BACKEND_STATE_CHECKING
}

// check compares a listed copy with its reading, stores the result, and marks the copy for a scrub if it differs.
func (s *Scrubber) check(ctx context.Context, m *pb.ResourceSummary) (*reading, error) {
	id := m.GetResource().GetIdentity()
	isTorrent := id.GetInfohashV1() != "" || id.GetInfohashV2() != ""
	return s.revise(ctx, m.GetResource().GetResourceId(), func(r *reading) error {
		if r.version == 0 {
			return nil
		}
		d := s.compare(r.Root, r.files)
		if r.bytes = d.bytes; !isTorrent && d.state != asRead {
			if busy, err := view(ctx, s, isRefreshing, r.id); busy || err != nil {
				return err
			}
		}
		if !isTorrent || !d.lost && !r.relocated(m) {
			r.located(m)
		} else if err := s.locate(ctx, r, m, &d); err != nil {
			return err
		}
		r.files = d.files
		if !r.missingAt.IsZero() || r.reselected(m) {
			d.state = changed
		}
		switch r.become(d.state, d.path); {
		case d.state != asRead && !whole(m) && isTorrent:
			r.Queued = ""
		case r.isEdited(m):
		case d.state != asRead && d.digest != r.Queued:
			r.Queued, r.due = d.digest, true
		case d.state == asRead && !isTorrent && archive.Identified(id) && r.Whole && r.bytes <= m.GetLogicalBytes():
			r.Tree, r.Entries, r.OtherBytes = id.GetTreeFingerprint(), m.GetFileCount(), m.GetLogicalBytes()-r.bytes
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.checked[r.id] = s.o.Clock.Elapsed()
		return nil
	})
}

// locate asks the backend where a torrent's files are, and compares those: a client may have moved or renamed them, or have
// been given the torrent again over other files.
func (s *Scrubber) locate(ctx context.Context, r *reading, m *pb.ResourceSummary, d *difference) error {
	tree, err := s.o.Content.ContentTree(ctx, r.id, backend.TreeOptions{CachedOnly: true})
	if ctx.Err() != nil || backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE {
		return err
	}
	if err != nil || tree.Location.RootID == "" {
		if r.relocated(m) { // the files that were compared may not be the copy's any more
			*d = difference{state: max(touched, r.State), digest: unlocated, files: r.files}
		}
		return nil
	}
	files, find := slices.Clone(r.files), tree.Places()
	for k := range files {
		if i, listed := find(files[k].path); listed {
			files[k].disk = tree.Files.DiskPath(i)
		}
	}
	*d = s.compare(tree.Location.RootID, files)
	r.located(m)
	r.Root = tree.Location.RootID // it may have moved again since the listing
	return nil
}

// queueDue asks for scrubs of the copies that listings have marked. It looks once more: a listing may have met a job between
// its change of a link and its note of that.
func (s *Scrubber) queueDue(ctx context.Context) error {
	ids, err := store.Get(ctx, s.o.Store, func(tx store.Reader) ([]string, error) { return selectDueReadings(tx, queueAtOnce) })
	for i := 0; i < len(ids) && err == nil; i++ {
		_, err = s.revise(ctx, ids[i], func(r *reading) error {
			if r.State == touched && r.Queued != unlocated && s.compare(r.Root, r.files).state == asRead {
				r.become(asRead, "")
			}
			r.queues, r.due = r.due, false
			return nil
		})
	}
	if len(ids) == queueAtOnce {
		wake.Hint(s.work) // there may be more
	}
	return err
}
