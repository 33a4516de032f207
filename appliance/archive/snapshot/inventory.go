package snapshot

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot/table"
)

// inventory says where contents were seen. A row is only a lead: whoever follows it checks the file's stamp.
type inventory struct {
	shown   table.Table[location] // by hash: files that stay where they are
	spare   table.Table[location] // by hash: files that may be moved
	unknown table.Table[location] // by size: files that have no stamp

	dirs    []string
	numbers map[string]uint32 // of dirs
	names   []byte            // each ends with NUL

	searched searchDepth
	pinned   string // an area whose files are not spare; "": none
}

// location is a path in eight bytes, since an inventory may have millions.
type location struct{ dir, name uint32 }

type searchDepth int

const (
	searchedAreas searchDepth = iota + 1
	searchedAll
)

func (v *inventory) number(dir string) uint32 {
	number, known := v.numbers[dir]
	if !known {
		if v.numbers == nil {
			v.numbers = map[string]uint32{}
		}
		dir, number = strings.Clone(dir), uint32(len(v.dirs))
		v.dirs, v.numbers[dir] = append(v.dirs, dir), number
	}
	return number
}

func (v *inventory) location(path string) location {
	dir, name := split(path)
	at := location{v.number(dir), uint32(len(v.names))}
	v.names = append(append(v.names, name...), 0)
	return at
}

func (v *inventory) path(at location) string {
	name := v.names[at.name:]
	return join(v.dirs[at.dir], string(name[:bytes.IndexByte(name, 0)]))
}

func isOurs(path string) bool { return strings.HasPrefix(path, beneath.ControlDir+"/") }

func sizeKey(size int64) key { return keyOf(sha256.Sum256(strconv.AppendInt(nil, size, 10))) }

func (v *inventory) tableFor(path string) *table.Table[location] {
	if isOurs(path) && (v.pinned == "" || !strings.HasPrefix(path, v.pinned)) {
		return &v.spare
	}
	return &v.shown
}

// record notes where a content lies.
func (v *inventory) record(path string, h Hash) {
	if h != emptyContent {
		v.tableFor(path).Add(keyOf(h), v.location(path))
	}
}

// recordMove takes the name of the old row over where it can, so that moving a million files takes no more memory.
func (v *inventory) recordMove(from, to string, h Hash) {
	at, known := v.forget(from, h)
	dir, name := split(to)
	if _, old := split(from); !known || old != name {
		v.record(to, h)
		return
	}
	v.tableFor(to).Add(keyOf(h), location{v.number(dir), at.name})
}

// forget drops the newest lead to a content if that is the path. Others are dropped when they are followed.
func (v *inventory) forget(path string, h Hash) (location, bool) {
	for _, leads := range []*table.Table[location]{&v.spare, &v.shown} {
		if at := leads.Get(keyOf(h)); at != nil && v.path(*at) == path {
			return leads.Pop(keyOf(h))
		}
	}
	return location{}, false
}

// renameDir keeps the leads to the files in one directory true.
func (v *inventory) renameDir(from, to string) {
	if number, known := v.numbers[from]; known {
		v.dirs[number] = to
		delete(v.numbers, from)
	}
}

func (v *inventory) lists(h Hash) bool {
	return v.shown.Get(keyOf(h)) != nil || v.spare.Get(keyOf(h)) != nil
}

// survey enters the files below a directory. It reads none.
func (w *workdir) survey(path string) error {
	dir, err := w.root.Sub(path)
	if err != nil {
		return ignoreAbsent(err)
	}
	defer dir.Close()
	return ignoreAbsent(dir.ReadDir("", func(e beneath.Entry) error {
		child := join(path, e.Name)
		switch {
		case w.ctx.Err() != nil:
			return context.Cause(w.ctx)
		case child == beneath.ControlDir || !isOurs(child) && w.isTaken(child):
			return nil
		case e.Type.IsDir():
			return w.survey(child)
		}
		st, err := dir.Lstat(e.Name)
		if err != nil || !st.Mode.IsRegular() {
			return ignoreAbsent(err)
		}
		if known, ok := w.stamps.Get(stampOf(child, st)); ok {
			w.record(child, known.Hash)
		} else {
			w.unknown.Add(sizeKey(st.Size), w.location(child))
		}
		return nil
	}))
}

// ignoreAbsent passes over what is gone, and over what other programs have put where we may not look.
func ignoreAbsent(err error) error {
	if code := beneath.CodeOf(err); code == beneath.NotFound || code == beneath.PermissionDenied || code == beneath.PathUnsafe ||
		code == beneath.FilesystemLimit {
		return nil
	}
	return err
}

// search surveys what has not been surveyed, down to a depth.
func (w *workdir) search(depth searchDepth) error {
	var dirs []string
	if w.searched < searchedAreas {
		dirs = append(dirs, w.areas...)
	}
	if w.searched < searchedAll && depth == searchedAll {
		dirs = append(dirs, "")
	}
	w.searched = max(w.searched, depth)
	for _, dir := range dirs {
		if err := w.survey(dir); err != nil {
			return err
		}
	}
	return nil
}

// hashFromDisk reads a file past the cache, and returns it as it was before that.
func (w *workdir) hashFromDisk(reading *beneath.ReadBack, path string) (Hash, *beneath.Stat, error) {
	f, err := reading.Open(path)
	if err != nil {
		return Hash{}, nil, err
	}
	defer f.Close()
	h, err := hashFile(w.ctx, f, f.Opened.Size, w.wait)
	return h, &f.Opened, err
}

// reread hashes a file whatever its stamp says. One that cannot be read gets the zero hash, and so matches nothing.
func (w *workdir) reread(path string) (Hash, error) {
	if w.readBack == nil {
		w.readBack = w.root.ReadBackOwn(beneath.ManyFiles)
	}
	h, st, err := w.hashFromDisk(w.readBack, path)
	if err != nil {
		h = Hash{}
		if code := beneath.CodeOf(err); ignoreAbsent(err) != nil && code != beneath.ReadError && code != beneath.UnsupportedFormat &&
			!errors.Is(err, ErrChanged) {
			return h, err
		}
	}
	if st != nil {
		if known, _ := w.stamps.Get(stampOf(path, *st)); known.Hash != h {
			w.stamps.Put(stampOf(path, *st), stamped{Hash: h})
		}
	}
	return h, nil
}

// has reports whether a file has a content, by its stamp or else by reading it.
func (w *workdir) has(path string, st *beneath.Stat, h Hash, size int64) (bool, error) {
	if st == nil || !st.Mode.IsRegular() || st.Size != size {
		return false, nil
	}
	stamp := stampOf(path, *st)
	known, ok := w.stamps.Get(stamp)
	if w.exact { // a source's cache has the earlier hash of a corrupt file
		if found, isCorrupt := w.stamps.Get(corruptStamp(stamp)); isCorrupt {
			known = found
		}
	}
	if ok || size == 0 {
		return size == 0 || known.Hash == h, nil
	}
	found, err := w.reread(path)
	return found == h, err
}

// identify reads the files of a size that have no stamp, until one has the content.
func (w *workdir) identify(h Hash, size int64) (found bool, err error) {
	for w.unknown.Len() > 0 {
		at, ok := w.unknown.Pop(sizeKey(size))
		if !ok {
			break
		}
		read, err := w.reread(w.path(at))
		if w.record(w.path(at), read); err != nil || read == h {
			return err == nil, err
		}
	}
	return false, nil
}

func (w *workdir) identifyAll(h Hash, size int64) error {
	for {
		if found, err := w.identify(h, size); !found {
			return err
		}
	}
}

// holds reports a content that need not be fetched. It walks the history only if the cache has seen the content, so it can miss
// one after the cache was lost.
func (w *workdir) holds(e *Entry) (bool, error) {
	if !w.lists(e.Hash) && w.searched == 0 && w.stamps.MayHaveUnseen(e.Hash) {
		if err := w.search(searchedAreas); err != nil {
			return false, err
		}
	}
	if w.lists(e.Hash) {
		return true, nil
	}
	return w.identify(e.Hash, e.Size)
}

// follow returns the first lead of a table that is still true, and drops those before it. It returns "" if there is none.
func (w *workdir) follow(leads *table.Table[location], h Hash, size int64) (string, *beneath.Stat, error) {
	for at := leads.Get(keyOf(h)); at != nil; at = leads.Get(keyOf(h)) {
		path := w.path(*at)
		st, err := w.lstat(path)
		if ignoreAbsent(err) != nil {
			return "", nil, err
		}
		if has, err := w.has(path, st, h, size); has || err != nil {
			return path, st, err
		}
		leads.Pop(keyOf(h))
	}
	return "", nil, nil
}

var errNowhere = fmt.Errorf("%w: no file has this content", ErrDamaged)

// locate finds a content wherever it lies, a spare file first.
func (w *workdir) locate(h Hash, size int64) (string, *beneath.Stat, error) {
	for {
		for _, leads := range []*table.Table[location]{&w.spare, &w.shown} {
			if path, st, err := w.follow(leads, h, size); path != "" || err != nil {
				return path, st, err
			}
		}
		found, err := w.identify(h, size)
		if err == nil && !found {
			if w.searched == searchedAll {
				return "", nil, errNowhere
			}
			err = w.search(w.searched + 1)
		}
		if err != nil {
			return "", nil, err
		}
	}
}

// locateSound is locate for a file that has the content on the disk now. corrupt, if set, gets each file that should have had it.
func (w *workdir) locateSound(h Hash, size int64, corrupt func(path string) error) (string, error) {
	for {
		path, _, err := w.locate(h, size)
		if err != nil {
			return "", err
		}
		if found, err := w.reread(path); found == h || err != nil {
			return path, err
		}
		w.forget(path, h)
		if corrupt != nil {
			if err := corrupt(path); err != nil {
				return "", err
			}
		}
	}
}

// leads returns every path that a table has for a content.
func (w *workdir) leads(t *table.Table[location], h Hash) (paths []string) {
	for at := range t.Values(keyOf(h)) {
		paths = append(paths, w.path(at))
	}
	return paths
}

// openContent opens a file that has the wanted content, as far as its stamp tells or, with Verify, a reading.
func (w *workdir) openContent(file Wanted) (*beneath.File, error) {
	path, err := "", error(nil)
	if file.Verify {
		path, err = w.locateSound(file.Hash, file.Size, nil)
	} else {
		path, _, err = w.locate(file.Hash, file.Size)
	}
	if err != nil {
		return nil, err
	}
	return w.root.Open(path)
}

// send copies contents within the directory.
func (w *workdir) send(ctx context.Context, files []Wanted, receive func(Wanted, Content) error) error {
	return sendFiles(ctx, files, w.openContent, receive)
}
