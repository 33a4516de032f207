package snapshot

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"hash/maphash"
	"io"
	"slices"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
)

// scanner walks a directory once.
type scanner struct {
	ScanOptions
	ctx      context.Context
	root     *beneath.Root
	stamps   *stamps
	captures *captures // nil: files are taken as they lie on the disk
	only     pathSet
	readBack *beneath.ReadBack // if set, files are read past the cache

	skipDev, skipIno uint64 // the state directory, in case it lies inside

	forest *forest
	scan   *Scan
	unread problems
	links  map[beneath.FileID]linkGroup // of files that have names which are not yet met
}

type linkGroup struct {
	id    uint64
	names uint32
}

func newScanner(ctx context.Context, root *beneath.Root, stamps *stamps, o ScanOptions) *scanner {
	if o.Ignore == nil {
		o.Ignore = func(string, bool) bool { return false }
	}
	f := newForest(ctx, nil, "")
	return &scanner{ScanOptions: o, ctx: ctx, root: root, stamps: stamps, only: pathSet{"": true}, forest: f, unread: problems{},
		links: map[beneath.FileID]linkGroup{}, scan: &Scan{pages: f.made, captured: map[string]Hash{}, seed: maphash.MakeSeed()}}
}

func (s *scanner) run() (*Scan, error) {
	before, err := s.mounts()
	if err != nil {
		return nil, err
	}
	st, err := s.root.Lstat("")
	if err != nil {
		return nil, err
	}
	top := Entry{Kind: Directory, Attrs: attrsOf(st)}
	if s.scan.Corrupt, err = s.directory("", &top); err != nil {
		return nil, err
	}
	if s.scan.Mounts, err = s.mounts(); err != nil {
		return nil, err
	}
	for path, identity := range s.scan.Mounts {
		if before[path] != identity {
			s.unread.add(Problem{Path: path, Cause: Unreadable, Detail: "it was mounted during the scan"})
		}
	}
	s.scan.Tree, s.scan.Attrs, s.scan.Unread = top.Hash, top.Attrs, s.unread.sorted()
	slices.Sort(s.scan.served)
	return s.scan, nil
}

func (s *scanner) mounts() (map[string]string, error) {
	return s.root.MountIdentities(func(path string) bool {
		for ; path != ""; path, _ = split(path) {
			if s.Ignore(path, true) {
				return true
			}
		}
		return false
	})
}

// listing is a directory that is being scanned.
type listing struct {
	*beneath.Root
	path  string
	names []string
	// covered has the files that a capture of their database stands for.
	covered map[string]bool
}

func (l *listing) has(name string) bool {
	_, found := slices.BinarySearch(l.names, name)
	return found
}

func (s *scanner) list(path string) (*listing, error) {
	root, err := s.root.Sub(path)
	if err != nil {
		return nil, err
	}
	dir := &listing{Root: root, path: path}
	err = root.ReadDir("", func(e beneath.Entry) error {
		child := join(path, e.Name)
		if _, above := s.only[child]; (above || s.only.covers(path)) && child != beneath.ControlDir && !s.Ignore(child, e.Type.IsDir()) {
			dir.names = append(dir.names, e.Name)
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	slices.Sort(dir.names)
	dir.names = slices.Compact(dir.names) // a name that is replaced during the listing can come twice
	return dir, nil
}

// directory completes the entry of a directory, and returns the tree of its corrupt files.
func (s *scanner) directory(path string, self *Entry) (corrupt Hash, err error) {
	dir, err := s.list(path)
	if err != nil {
		return Hash{}, err
	}
	defer dir.Close()
	if err := readXattrs(dir.Root, ".", self); err != nil {
		return Hash{}, err
	}
	sound, changed := treeWriter{forest: s.forest}, treeWriter{forest: s.forest}
	for _, name := range dir.names {
		if dir.covered[name] {
			continue
		}
		e := Entry{Name: name}
		found, err := s.entry(dir, &e)
		switch {
		case s.ctx.Err() != nil:
			return Hash{}, context.Cause(s.ctx)
		case beneath.IsNotFound(err): // deleted since the listing
		case err != nil:
			s.unread.add(unreadProblem(join(path, name), err))
		case e.Kind != 0:
			sound.add(&e)
			if found != (Hash{}) {
				e.Hash = found
				changed.add(&e)
			}
		}
	}
	self.Hash = sound.finish()
	return changed.finish(), nil
}

func unreadProblem(path string, err error) Problem {
	if p, _ := problemOf(path, err); p.Cause == Busy || p.Cause == Damaged {
		return p
	}
	return Problem{Path: path, Cause: Unreadable, Detail: err.Error()}
}

// entry fills in e, and leaves its kind 0 if it is not recorded. corrupt is what the tree of corrupt files has in the place of e.Hash.
func (s *scanner) entry(dir *listing, e *Entry) (corrupt Hash, err error) {
	path := join(dir.path, e.Name)
	if len(path) > pathrule.MaxPath {
		return Hash{}, fmt.Errorf("its path has more than %d bytes", pathrule.MaxPath)
	}
	st, err := dir.Lstat(e.Name)
	if err != nil || st.Dev == s.skipDev && st.Ino == s.skipIno {
		return Hash{}, err
	}
	e.Kind, e.Attrs = kindOf(st), attrsOf(st)
	switch e.Kind {
	case Directory:
		return s.directory(path, e)
	case Symlink:
		e.Target, err = dir.Readlink(e.Name)
		return Hash{}, err
	case File:
		if corrupt, err = s.file(dir, path, st, e); err == nil {
			e.LinkGroup = s.linkGroup(path, st)
			s.scan.served = append(s.scan.served, s.scan.fileID(path, e.Hash))
		}
		if corrupt != (Hash{}) {
			s.scan.served = append(s.scan.served, s.scan.fileID(path, corrupt))
		}
		return corrupt, err
	}
	return Hash{}, nil // a socket, pipe or device
}

func readXattrs(dir *beneath.Root, name string, e *Entry) error {
	set, err := dir.Xattrs(name)
	if len(set) > 0 {
		e.Xattrs = Xattrs(set.Encode())
	}
	if len(e.Xattrs) > MaxPageBytes/2 {
		return fmt.Errorf("its extended attributes have more than %d bytes", MaxPageBytes/2)
	}
	return err
}

// linkGroup goes by a file's first path and not by its inode, so that a restored directory has the same tree.
func (s *scanner) linkGroup(path string, st beneath.Stat) uint64 {
	if st.Nlink < 2 {
		return 0
	}
	id := s.root.FileID(path, st)
	group, met := s.links[id]
	if !met {
		sum := fnv.New64a()
		sum.Write([]byte(path))
		group.id = max(1, sum.Sum64())
	}
	if group.names++; group.names < st.Nlink {
		s.links[id] = group
	} else {
		delete(s.links, id)
	}
	return group.id
}

// corruptStamp is where the cache has the bytes that a scrub has found under a stamp.
func corruptStamp(stamp key) key { return combine(stamp, key{}) }

func (s *scanner) file(dir *listing, path string, st beneath.Stat, e *Entry) (corrupt Hash, err error) {
	e.Size = st.Size
	stamp := stampOf(path, st)
	known, isKnown := s.stamps.Get(stamp)
	if known.Attrs != attrsSum(e) { // otherwise it had none, and setting one would have moved the ctime
		if err := readXattrs(dir.Root, e.Name, e); err != nil {
			return Hash{}, err
		}
	}
	found, isCorrupt := s.stamps.Get(corruptStamp(stamp))
	if !isCorrupt {
		if captured, err := s.captureIfKnownBusy(dir, path, st, e); captured || err != nil {
			return Hash{}, err
		}
	}
	var scrub Part
	if isKnown && (s.Scrub == nil || !s.Scrub.has(known.Hash)) {
		e.Hash = known.Hash
		return found.Hash, nil
	} else if isKnown {
		scrub = *s.Scrub
	}
	r, err := s.read(dir, path, st, scrub)
	if e.Hash = r.hash; r.changed || r.inUse {
		return Hash{}, s.captureWhileWritten(dir, path, st, e, r, err)
	}
	switch {
	case err != nil:
		return Hash{}, err
	case isKnown && known.Hash != e.Hash:
		corrupt, e.Hash = e.Hash, known.Hash
	}
	if r.settled {
		s.stamps.Put(stamp, stamped{Hash: e.Hash, Attrs: attrsSum(e)})
		s.stamps.Put(corruptStamp(stamp), stamped{Hash: corrupt})
	}
	return corrupt, nil
}

// reading is the result of hashing a file.
type reading struct {
	hash    Hash
	changed bool // while it was read
	inUse   bool // a program may write it through a mapping, which moves no time
	settled bool // before it was read
}

func (s *scanner) read(dir *listing, path string, st beneath.Stat, scrub Part) (r reading, err error) {
	r.settled = isSettled(st)
	f, err := s.open(dir, path)
	if err != nil {
		return r, err
	}
	defer f.Close()
	if r.hash, err = hashFile(s.ctx, f, st.Size, scrub.Wait); err != nil {
		r.changed = errors.Is(err, ErrChanged)
		return r, err
	}
	after, err := f.Stat()
	r.changed, r.inUse = err == nil && stampOf(path, after) != stampOf(path, st), f.InUse()
	return r, err
}

type openFile interface {
	io.ReaderAt
	io.Closer
	Stat() (beneath.Stat, error)
	InUse() bool
}

func (s *scanner) open(dir *listing, path string) (openFile, error) {
	if s.readBack != nil {
		return s.readBack.Open(path)
	}
	_, name := split(path)
	return dir.Open(name)
}

// isSettled reports that any later write moves a file's ctime. Two writes get the same within a tick of the kernel, or within two
// seconds on FAT and some shares.
func isSettled(st beneath.Stat) bool {
	tick := 10 * time.Millisecond
	if st.CtimeNS%int64(tick) == 0 {
		tick = 2 * time.Second
	}
	return time.Since(time.Unix(0, st.CtimeNS)).Abs() > tick
}
