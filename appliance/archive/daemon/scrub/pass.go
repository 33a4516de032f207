package scrub

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/store"
)

// saveEvery is how much reading a kill costs at most.
const saveEvery = 15 * time.Second

// pass is one run of a scrub, from the stored place to the end or an interruption.
type pass struct {
	*Scrubber
	*record
	storing context.Context // outlives an interruption
	root    *beneath.Root
	disk    *beneath.ReadBack
	buf     []byte
	savedAt time.Time
	alarmed bool
	// tree is the backend's, once a file was lost, and find gives the place of a file in it.
	tree *backend.Tree
	find func(path string) (int, bool)
}

// scrub reads a copy until reading ends. What is wrong with the copy goes into its record; an error is the database's.
func (s *Scrubber) scrub(ctx, reading context.Context, c *record) error {
	p := &pass{Scrubber: s, record: c, storing: context.WithoutCancel(ctx), savedAt: s.o.Clock.Now()}
	err := p.run(reading)
	switch {
	case errors.Is(err, errReplaced):
	case err == nil:
		err = p.conclude(reading)
	case reading.Err() != nil:
		err = p.save(paused, nil)
	case errors.Is(err, errGone):
		if err = s.noteDeparted(p.storing, c, nil); err == nil {
			p.state, p.files = state{V1: p.V1, V2: p.V2, Tree: p.Tree, Gone: true}, nil
			err = p.save(ended, p.putFiles)
		}
	default:
		p.Problem = backend.Detail(err).GetMessage()
		s.o.Trouble(err)
		err = p.save(troubled, nil)
	}
	if errors.Is(err, errReplaced) {
		return nil
	}
	return err
}

var errGone = errors.New("the backend no longer has the resource")

func (p *pass) run(ctx context.Context) (err error) {
	if p.Place == nil {
		if err := p.begin(ctx); err != nil {
			return err
		}
	}
	if p.root, err = p.o.Roots.Root(p.Root); err != nil {
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			p.Place = nil // the root is no longer configured: the next try asks the backend
		}
		return err
	}
	p.Problem, p.buf = "", beneath.UncachedBuffer(chunkBytes)
	p.disk = p.root.ReadBack()
	if !p.plain() && slices.ContainsFunc(p.files, func(f file) bool { return f.SHA256 == "" }) {
		err = p.byPieces(ctx)
	} else {
		err = p.byDigests(ctx)
	}
	if errors.Is(err, errMoved) {
		p.Place, p.tree = nil, nil
		return p.run(ctx)
	}
	return err
}

// begin stores the beginning of a scrub, with how each file is before any is read. A failure leaves the record as it was.
func (p *pass) begin(ctx context.Context) error {
	next := *p.record
	if err := p.update(ctx, &next); err != nil {
		return err
	}
	root, err := p.o.Roots.Root(next.Root)
	if err != nil {
		return err
	}
	next.Place, next.Gone, next.Problem = &place{Began: p.o.Clock.Now()}, false, ""
	stats := root.Statter()
	defer stats.Close()
	for i := range next.files {
		f := &next.files[i]
		f.Began = fileStat{Size: void}
		if st, err := stats.Lstat(f.Disk); err == nil {
			f.Began = statOf(st)
		}
	}
	*p.record = next
	return p.save(paused, p.putFiles)
}

// update makes a copy of the record that of the resource as it is now.
func (p *pass) update(ctx context.Context, next *record) (err error) {
	var tree *backend.Tree
	if p.asRecorded() {
		// A torrent can only be hashed whole, which may take longer than the hours last; its record needs no hashing.
		tree, err = p.o.Content.ContentTree(ctx, p.id, backend.TreeOptions{CachedOnly: true})
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_BUSY {
			return nil
		}
	}
	if tree == nil {
		if tree, err = p.look(ctx); err != nil {
			return err
		}
	}
	if tree.Location.RootID == "" {
		return errGone
	}
	root, err := p.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	if tree.IsFolder() {
		err = p.noteDeparted(ctx, next, tree)
	} else {
		err = p.addFilesThatWereRead(ctx, next, tree)
	}
	if err != nil {
		return err
	}
	next.Findings = map[string]finding{}
	for path, f := range p.Findings {
		f.Earlier = true
		next.Findings[path] = f
	}
	_, err = next.follow(root, tree, nil)
	return err
}

// addFilesThatWereRead adds the files that a job has read whole and that the torrent client no longer counts as complete. A source
// has no record before its first scrub, so a file in which the client found a bad piece would pass for a download.
func (s *Scrubber) addFilesThatWereRead(ctx context.Context, c *record, tree *backend.Tree) error {
	r, err := view(ctx, s, selectReadFiles, c.id)
	if err != nil {
		return err
	}
	lacking := map[string]int64{}
	for _, e := range regularFiles(tree) {
		if e.GetSelected() && e.GetCompletedBytes() < e.GetLogicalBytes() {
			lacking[e.GetPath()] = int64(e.GetLogicalBytes())
		}
	}
	for _, f := range c.files {
		delete(lacking, f.Path)
	}
	for _, f := range r.files {
		if lacking[f.path] == f.Size {
			c.files = append(c.files, file{Path: f.path, Disk: f.disk, Size: f.Size, Mtime: f.Mtime})
		}
	}
	return nil
}

// look asks the backend, which hashes the files whose inodes have changed: that too is reading for a scrub.
func (p *pass) look(ctx context.Context) (*backend.Tree, error) {
	tree, err := p.o.Content.ContentTree(ctx, p.id, backend.TreeOptions{BytesPerSecond: p.limit.Rate(), RereadEdges: true})
	if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return nil, errGone
	}
	return tree, err
}

// asRecorded reports a whole torrent without findings whose files all have their places, sizes and times.
func (p *pass) asRecorded() bool {
	if p.plain() || p.Partial || p.Selection != "" || p.Gone || len(p.Findings) > 0 || len(p.files) == 0 {
		return false
	}
	root, err := p.o.Roots.Root(p.Root)
	return err == nil && !slices.ContainsFunc(p.files, func(f file) bool {
		st, err := root.Lstat(f.Disk)
		return err != nil || !f.as(st)
	})
}

// errMoved begins a scrub anew whose content has got another place since it began.
var errMoved = errors.New("the content has moved")

// lost decides about a file that is not where it was. The whole resource may have been moved or given up, or its disk be away.
func (p *pass) lost(ctx context.Context, f *file) error {
	if _, err := p.o.Roots.Root(p.Root); err != nil {
		return err
	}
	if p.tree == nil {
		tree, err := p.look(ctx)
		if err != nil {
			return err
		}
		p.tree, p.find = tree, tree.Places()
		if tree.Location.RootID != p.Root {
			return errMoved
		}
	}
	if i, listed := p.find(f.Path); listed && p.tree.Files.DiskPath(i) != f.Disk {
		return errMoved
	}
	p.found(f, pb.FindingKind_FINDING_KIND_REMOVED)
	return nil
}

// found notes what is wrong with a file. The first rot of a copy is stored, and so told, at once.
func (p *pass) found(f *file, kind pb.FindingKind) {
	if archive.IsRot(kind) && (!p.isRotten(f.Path) || p.Findings[f.Path].Listed) {
		p.o.Rotten(p.id, f.Path)
		if !p.alarmed {
			p.alarmed, p.savedAt = true, time.Time{}
		}
	}
	p.Place.Spoilt = true
	x := finding{Kind: kind, Writable: kind == pb.FindingKind_FINDING_KIND_ROTTEN && writable(p.root, f)}
	// The revision of a plain tree covers its bytes; that of a torrent only sizes and mtimes.
	if b := f.Began; archive.IsRot(kind) && !p.plain() && b.Size > 0 {
		x.FoundState = daemon.FileState(beneath.Stat{Size: b.Size, MtimeNS: b.Mtime, Ino: uint64(b.Inode), CtimeNS: b.Ctime})
	}
	p.setFinding(f, x)
}

// progressed is called whenever the place is one to go on from.
func (p *pass) progressed() error {
	if p.o.Clock.Now().Sub(p.savedAt).Abs() < saveEvery {
		return nil
	}
	return p.save(paused, nil)
}

// outcome is how a run has ended.
type outcome int

const (
	paused outcome = iota
	troubled
	ended
)

// save stores how far the scrub is. with is more for the same transaction, or nil.
func (p *pass) save(how outcome, with func(*store.Tx) error) error {
	p.savedAt = p.o.Clock.Now()
	return p.o.Store.Update(p.storing, "scrub.place", func(tx *store.Tx) error {
		p.changed(tx, p.id)
		if err := updateRecord(tx, p.record, how); err != nil || with == nil {
			return err
		}
		return with(tx)
	})
}

func (p *pass) putFiles(tx *store.Tx) error { return putFiles(tx, p.record) }

// conclude ends a scrub that has been through all files. If all were good, they are the copy's reading as they were when it began.
func (p *pass) conclude(ctx context.Context) error {
	p.findLinks(ctx)
	var begun []readFile
	for _, f := range slices.SortedFunc(slices.Values(p.files), byPath) {
		if f.Size > 0 && !(p.plain() && isLitter(f.Path)) {
			begun = append(begun, readFile{f.Path, f.Disk, f.Began})
		}
	}
	d, good := p.compare(p.Root, begun), !p.Place.Spoilt // a long scrub does not see a write into a file that it has passed
	// An edit of a plain tree that was there at the beginning is part of the identity, and its bytes were read like all others.
	if good && d.state != changed && !p.Partial {
		p.ReadAt = p.Place.Began
	}
	maps.DeleteFunc(p.Findings, func(_ string, f finding) bool { return f.Earlier })
	p.Place, p.EndedAt = nil, p.o.Clock.Now()
	if good {
		return p.save(ended, func(tx *store.Tx) error {
			r, err := selectReadFiles(tx, p.id)
			if err != nil {
				return err
			}
			r.Sent = r.Sent || p.Sent
			r.renew(backend.Location{RootID: p.Root, Dir: p.Dir}, p.Selection, !p.Partial, d)
			return p.storeReading(tx, r)
		})
	}
	// Files in which it has found a fault are not to be queued again as they are.
	if _, err := p.revise(p.storing, p.id, func(r *reading) error {
		if now := p.compare(r.Root, r.files); d.state == asRead && now.state != asRead {
			r.Queued, r.due = now.digest, false
		}
		return nil
	}); err != nil {
		return err
	}
	return p.save(ended, nil)
}
