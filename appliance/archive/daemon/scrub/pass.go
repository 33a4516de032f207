package scrub

import (
	"context"
	"errors"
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
	storing   context.Context // outlives an interruption
	root      *beneath.Root
	disk      *beneath.ReadBack
	buf       []byte
	savedAt   time.Time
	alarmed   bool
	storeRead func(*store.Tx) error // stores the reading, once all was found good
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
		return nil
	case err == nil:
		if err = p.conclude(reading); err == nil {
			err = p.save(ended)
		}
	case reading.Err() != nil:
		err = p.save(paused)
	case errors.Is(err, errGone):
		if err = s.noteDeparted(p.storing, c, nil); err != nil {
			break
		}
		p.state, p.pending = state{V1: p.V1, V2: p.V2, Tree: p.Tree, Gone: true}, pending{replaceAll: true}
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
	p.disk = p.root.ReadBack()
	var ofTorrent []file
	if !p.plain() {
		if ofTorrent, err = p.access(ctx).filter(p.record, everyFile); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(ofTorrent, func(f file) bool { return f.SHA256 == "" }) {
		err = p.byPieces(ctx, ofTorrent)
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
	if p.asRecorded(ctx) {
		// A torrent can only be hashed whole, which may take longer than the hours last; its record needs no hashing.
		tree, err = p.o.Content.ContentTree(ctx, p.id, backend.TreeOptions{CachedOnly: true})
		if backend.CodeOf(err) == pb.ErrorCode_ERROR_CODE_BUSY {
			root, err := p.o.Roots.Root(p.Root)
			if err != nil {
				return err
			}
			return p.start(root, func(next *record, noteStat func(*file)) error { return p.access(ctx).edit(next, noteStat) })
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
	if tree.Header.GetResource().GetIdentity().GetTreeFingerprint() != p.Tree {
		if err := p.noteDeparted(ctx, p.record, tree); err != nil {
			return err
		}
	}
	return p.start(root, func(next *record, noteStat func(*file)) error {
		next.Findings = map[string]finding{}
		for path, f := range p.Findings {
			f.Earlier = true
			next.Findings[path] = f
		}
		f := follower{access: p.access(ctx), record: next, root: root, tree: tree, visit: noteStat}
		_, err := f.follow(p.withFilesThatWereRead(f.access, tree))
		return err
	})
}

// start stores the beginning of a scrub. list gives noteStat each file, to note how it is before any is read. A failure leaves the
// record as it was.
func (p *pass) start(root *beneath.Root, list func(next *record, noteStat func(*file)) error) error {
	next := *p.record
	next.Place, next.Gone, next.Problem = &place{Began: p.o.Clock.Now()}, false, ""
	stats := root.Statter()
	err := list(&next, func(f *file) {
		f.Began = fileStat{Size: void}
		if st, err := stats.Lstat(f.Disk); err == nil {
			f.Began = statOf(st)
		}
	})
	stats.Close()
	if err != nil {
		return err
	}
	*p.record = next
	return p.save(paused)
}

// withFilesThatWereRead adds to the recorded files those that a job has read whole and that the torrent client no longer counts as
// complete. A source has no record before its first scrub, so a file in which the client found a bad piece would pass for a download.
func (p *pass) withFilesThatWereRead(a access, tree *backend.Tree) parts {
	if tree.IsFolder() {
		return a.parts(p.record)
	}
	return func(do func(part) error) error {
		files, err := a.filter(p.record, everyFile)
		if err != nil {
			return err
		}
		lacking := map[string]int64{}
		for i := range tree.Files.Len() {
			if e := tree.Files.Entry(i); e.GetSelected() && e.GetCompletedBytes() < e.GetLogicalBytes() && tree.Header.GetTorrent() != nil {
				lacking[e.GetPath()] = int64(e.GetLogicalBytes())
			}
		}
		for _, f := range files {
			delete(lacking, f.Path)
		}
		if len(lacking) > 0 {
			err = a.readFiles(p.id)(func(f readFile) error {
				if size, ok := lacking[f.path]; ok && size == f.Size {
					files = append(files, file{Path: f.path, Disk: f.disk, Size: f.Size, Mtime: f.Mtime})
				}
				return nil
			})
		}
		if err != nil {
			return err
		}
		return do(part{files: files, unsaved: true})
	}
}

// look asks the backend, which hashes the files whose inodes have changed: that too is reading for a scrub.
func (p *pass) look(ctx context.Context) (*backend.Tree, error) {
	return p.o.Content.ContentTree(ctx, p.id, backend.TreeOptions{BytesPerSecond: p.limit.Rate(), RereadEdges: true})
}

// asRecorded reports a whole torrent without findings whose files all have their places, sizes and times.
func (p *pass) asRecorded(ctx context.Context) bool {
	if p.plain() || p.Partial || p.Selection != "" || p.Gone || len(p.Findings) > 0 {
		return false
	}
	files, err := p.access(ctx).filter(p.record, everyFile)
	if err != nil || len(files) == 0 {
		return false
	}
	root, err := p.o.Roots.Root(p.Root)
	return err == nil && !slices.ContainsFunc(files, func(f file) bool {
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
		return putFiles(tx, p.record)
	})
	if err == nil {
		p.savedAt = p.o.Clock.Now()
		p.pending = pending{}
	}
	return err
}
