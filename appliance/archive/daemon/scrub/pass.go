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

// errReplaced ends a scrub of a record that a commit has replaced.
var errReplaced = errors.New("the copy was committed again")

// pass is one run of a scrub, from the stored place to the end or an interruption.
type pass struct {
	*Scrubber
	*record
	storing   context.Context // outlives an interruption
	root      *beneath.Root
	buf       []byte
	savedAt   time.Time
	newFiles  bool // the files are to be stored too
	alarmed   bool
	storeRead func(*store.Tx) error // stores the reading, once all was found good
	tree      map[string]string     // where the backend has each file, once one was lost
}

// scrub reads a copy until reading ends. What is wrong with the copy goes into its record; an error is the database's.
func (s *Scrubber) scrub(ctx, reading context.Context, c *record) error {
	p := &pass{Scrubber: s, record: c, storing: context.WithoutCancel(ctx), savedAt: s.o.Clock.Now()}
	err := p.run(reading)
	switch {
	case errors.Is(err, errReplaced):
		return nil
	case err == nil:
		p.findLinks(reading)
		if err = p.noteFindings(); err == nil {
			p.conclude()
			err = p.save(ended)
		}
	case reading.Err() != nil:
		err = p.save(paused)
	case errors.Is(err, errGone):
		p.state, p.files, p.newFiles = state{V1: p.V1, V2: p.V2, Tree: p.Tree, Gone: true}, nil, true
		err = p.save(ended)
	default:
		p.Problem = backend.Detail(err).GetMessage()
		s.o.Trouble(err)
		err = p.save(troubled)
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
	if slices.ContainsFunc(p.files, func(f file) bool { return f.SHA256 == "" }) && !p.plain() {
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

// begin looks at the resource as it is now.
func (p *pass) begin(ctx context.Context) error {
	var tree *backend.Tree
	var err error
	if p.asRecorded() {
		// A torrent can only be hashed whole, which may take longer than the hours last; its record needs no hashing.
		tree, err = p.o.Content.ContentTree(ctx, p.id, backend.TreeOptions{CachedOnly: true})
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_BUSY {
			root, err := p.o.Roots.Root(p.Root)
			if err != nil {
				return err
			}
			p.Place, p.Problem, p.newFiles = &place{Began: p.o.Clock.Now()}, "", true
			p.noteStats(root)
			return p.save(paused)
		}
	}
	if tree == nil {
		tree, err = p.look(ctx)
	}
	if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND || err == nil && tree.Location.RootID == "" {
		return errGone
	}
	if err != nil {
		return err
	}
	root, err := p.o.Roots.Root(tree.Location.RootID)
	if err != nil {
		return err
	}
	next := *p.record // a failure leaves the record as it was
	next.Findings = map[string]finding{}
	for path, f := range p.Findings {
		f.Earlier = true
		next.Findings[path] = f
	}
	if next.files, err = p.withFilesThatWereRead(ctx, tree); err != nil {
		return err
	}
	if _, err := next.follow(root, tree, func(int) (string, bool) { return "", false }); err != nil {
		return err
	}
	next.Place, next.Gone, next.Problem = &place{Began: p.o.Clock.Now()}, false, ""
	next.noteStats(root)
	*p.record, p.newFiles = next, true
	return p.save(paused)
}

// withFilesThatWereRead adds to the recorded files those that a job has read whole and that the torrent client no longer counts as
// complete. A source has no record before its first scrub, so a file in which the client found a bad piece would pass for a download.
func (p *pass) withFilesThatWereRead(ctx context.Context, tree *backend.Tree) ([]file, error) {
	lacking := map[string]int64{}
	for i := range tree.Files.Len() {
		if e := tree.Files.Entry(i); e.GetSelected() && e.GetCompletedBytes() < e.GetLogicalBytes() && tree.Header.GetTorrent() != nil {
			lacking[e.GetPath()] = int64(e.GetLogicalBytes())
		}
	}
	for _, f := range p.files {
		delete(lacking, f.Path)
	}
	files := slices.Clip(p.files)
	err := p.o.Store.View(ctx, func(tx store.Reader) error {
		if len(lacking) == 0 {
			return nil
		}
		read, err := selectReadFiles(tx, p.id)
		for _, f := range read {
			if size, ok := lacking[f.path]; ok && size == f.Size {
				files = append(files, file{Path: f.path, Disk: f.disk, Size: f.Size, Mtime: f.Mtime})
			}
		}
		return err
	})
	return files, err
}

// look asks the backend, which hashes the files whose inodes have changed: that too is reading for a scrub.
func (p *pass) look(ctx context.Context) (*backend.Tree, error) {
	return p.o.Content.ContentTree(ctx, p.id, backend.TreeOptions{BytesPerSecond: p.limit.Rate(), RereadEdges: true})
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
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
			return errGone
		}
		if err != nil {
			return err
		}
		p.tree = map[string]string{}
		for i := range tree.Files.Len() {
			p.tree[tree.Files.Entry(i).GetPath()] = tree.Files.DiskPath(i)
		}
		if tree.Location.RootID != p.Root {
			return errMoved
		}
	}
	if disk, listed := p.tree[f.Path]; listed && disk != f.Disk {
		return errMoved
	}
	p.found(f, pb.FindingKind_FINDING_KIND_REMOVED)
	return nil
}

// found notes what is wrong with a file. The first rot of a copy is stored, and so told, at once.
func (p *pass) found(f *file, kind pb.FindingKind) {
	if archive.IsRot(kind) && (!archive.IsRot(p.Findings[f.Path].Kind) || p.Findings[f.Path].Listed) {
		p.o.Rotten(p.id, f.Path)
		if !p.alarmed {
			p.alarmed, p.savedAt = true, time.Time{}
		}
	}
	p.note(f, kind)
	p.Place.Spoilt = true
	x := p.Findings[f.Path]
	x.Writable = kind == pb.FindingKind_FINDING_KIND_ROTTEN && writable(p.root, f)
	// The revision of a plain tree covers its bytes; that of a torrent only sizes and mtimes.
	if b := f.Began; archive.IsRot(kind) && !p.plain() && b.Size > 0 {
		x.FoundState = daemon.FileState(beneath.Stat{Size: b.Size, MtimeNS: b.Mtime, Ino: uint64(b.Inode), CtimeNS: b.Ctime})
	}
	p.Findings[f.Path] = x
}

// progressed is called whenever the place is one to go on from.
func (p *pass) progressed() error {
	if p.o.Clock.Now().Sub(p.savedAt).Abs() < saveEvery {
		return nil
	}
	return p.save(paused)
}

// conclude ends a scrub that has been through all files.
func (p *pass) conclude() {
	maps.DeleteFunc(p.Findings, func(_ string, f finding) bool { return f.Earlier })
	// An edit of a plain tree that was there at the beginning is part of the identity, and its bytes were read like all others.
	if !p.Place.Spoilt && p.noteReading() && !p.Partial {
		p.ReadAt = p.Place.Began
	}
	p.Place, p.EndedAt = nil, p.o.Clock.Now()
}

// noteReading has the files stored as read, and reports whether they still are those: a long scrub does not see a write into
// a file that it has passed.
func (p *pass) noteReading() bool {
	files, known := p.readFiles()
	if !known {
		return true
	}
	d := p.compare(p.Root, files)
	p.storeRead = func(tx *store.Tx) error {
		r, err := selectReading(tx, p.id)
		if err != nil {
			return err
		}
		r.files = files
		r.renew(backend.Location{RootID: p.Root, Dir: p.Dir}, p.Selection, !p.Partial, d)
		return p.storeReading(tx, r, true)
	}
	return d.state != changed
}

// noteFindings keeps files in which the scrub has found a fault from being queued again as they are.
func (p *pass) noteFindings() error {
	files, known := p.readFiles()
	if !p.Place.Spoilt || !known || p.compare(p.Root, files).state != asRead {
		return nil
	}
	_, err := p.revise(p.storing, p.id, func(r *reading) (bool, error) {
		if d := p.compare(r.Root, r.files); d.state != asRead {
			r.Queued, r.due = d.digest, false
		}
		return false, nil
	})
	return err
}

// outcome is how a run has ended.
type outcome int

const (
	paused outcome = iota
	troubled
	ended
)

func (p *pass) save(how outcome) error {
	err := p.o.Store.Update(p.storing, "scrub.place", func(tx *store.Tx) error {
		if ok, err := updateRecord(tx, p.record, how); err != nil || !ok {
			if err == nil {
				err = errReplaced
			}
			return err
		}
		p.changed(tx, p.id)
		if p.storeRead != nil {
			if err := p.storeRead(tx); err != nil {
				return err
			}
		}
		if p.newFiles {
			return putFiles(tx, p.record)
		}
		return nil
	})
	if err == nil {
		p.savedAt, p.newFiles = p.o.Clock.Now(), false
	}
	return err
}
