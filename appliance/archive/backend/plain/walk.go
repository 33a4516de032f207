package plain

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/verify"
)

// maxOthers bounds the directories and uncarried entries of one tree.
const maxOthers = 800_000

// walker fills the snapshot of a plain tree. Trouble with one entry becomes that entry's note.
type walker struct {
	*snapshot
	unreadable map[hashcache.Key]error
	aside      func(path string, st beneath.Stat) bool // may be nil
	lstat      func(name string) (beneath.Stat, error) // for the entries of the directory at hand; nil: the root's
}

// readTree lists a top-level entry without following links, sorted by path.
func (b *Backend) readTree(ctx context.Context, s *snapshot) error {
	w := walker{snapshot: s, unreadable: b.failures.get(s.res.id).files, aside: b.unrest.asideIn(s, b.o.Clock.Now())}
	if err := w.add(ctx, &diskFile{path: s.res.name}); err != nil {
		return err
	}
	if isLink := len(s.files) == 1 && s.files[0].path == s.res.name && s.files[0].stat.Mode&fs.ModeSymlink != 0; isLink != s.res.link {
		return &beneath.Error{Code: beneath.NotFound, Op: beneath.OpVerify, Path: s.res.top(), Err: fs.ErrNotExist} // another resource has its name
	}
	s.files, s.others = byPath(s.files), byPath(s.others)
	s.groupLinks()
	s.leaveOutDatabases()
	return nil
}

// byPath sorts. A directory that changes while it is read may give a name twice.
func byPath(list []*diskFile) []*diskFile {
	slices.SortFunc(list, func(a, b *diskFile) int { return strings.Compare(a.path, b.path) })
	return slices.CompactFunc(list, func(a, b *diskFile) bool { return a.path == b.path })
}

// add enters what stands at f.path, and all below it.
func (w walker) add(ctx context.Context, f *diskFile) (err error) {
	name := w.diskName(f)
	if w.lstat == nil {
		w.lstat = w.root.Lstat
	}
	if f.stat, err = w.lstat(name); err != nil {
		return err
	}
	f.there = true
	switch {
	case f.stat.Mode.IsDir():
		return w.addDir(ctx, f)
	case f.stat.Mode.IsRegular():
		if err := w.unreadable[hashcache.KeyOf(f.stat)]; err != nil {
			return w.leave(f, extras{reason: whyUnreadable(f, err)})
		}
		if w.aside != nil && w.aside(f.path, f.stat) {
			return w.leave(f, keepsChanging)
		}
		f.kind, f.logical, f.completed = archivepb.FileKind_FILE_KIND_REGULAR, f.stat.Size, f.stat.Size
	case f.stat.Mode&fs.ModeSymlink != 0:
		text, err := w.root.Readlink(name)
		if err != nil {
			return err
		}
		if pathrule.CheckLinkText(text) != nil {
			return w.leave(f, extras{reason: "a symbolic link whose text is too long"})
		}
		f.kind, f.known = archivepb.FileKind_FILE_KIND_SYMLINK, true
		f.setExtra(w.resolve(f.path, text))
	default:
		return w.leave(f, extras{reason: specialKind(f.stat)})
	}
	f.selected = true
	return w.addFile(new(*f))
}

func (w walker) addFile(f *diskFile) error {
	if len(w.files) == archive.MaxFolderFiles {
		return w.tooMany(archive.MaxFolderFiles, "files")
	}
	w.files = append(w.files, f)
	return nil
}

func (w walker) addDir(ctx context.Context, dir *diskFile) error {
	var names []string
	err := w.root.ReadDir(w.res.onDisk(dir.path), func(e beneath.Entry) error {
		if names = append(names, e.Name); len(names) > archive.MaxFolderFiles+maxOthers {
			return w.tooMany(archive.MaxFolderFiles, "files")
		}
		return nil
	})
	if err != nil {
		return err
	}
	var done func()
	if w.lstat, done, err = w.root.LstatIn(w.res.onDisk(dir.path)); err != nil {
		return err
	}
	defer done()
	slices.Sort(names)
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.addChild(ctx, dir.path+"/"+name); err != nil {
			return err
		}
	}
	dir.kind = archivepb.FileKind_FILE_KIND_DIRECTORY
	return w.addOther(dir)
}

func (w walker) addChild(ctx context.Context, p string) error {
	if w.res.holdsOthers() && w.res.leftOut[w.res.onDisk(p)] {
		return nil
	}
	if pathrule.CheckSpelled(p) != nil { // only a length can be wrong with what a file system gave
		return w.leave(&diskFile{path: shortened(p)}, extras{reason: "its path or name is too long, and is shortened here"})
	}
	f := diskFile{path: p}
	err := w.add(ctx, &f)
	switch {
	case beneath.IsNotFound(err):
		return nil // gone since its directory was read
	case verify.IsUnreadable(err), beneath.CodeOf(err) == beneath.PathUnsafe:
		return w.leave(&f, extras{reason: whyUnreadable(&f, err)})
	}
	return err
}

// shortened names what no message can name: as many of its directories as fit, and a digest that tells it from others.
func shortened(p string) string {
	sum := sha256.Sum256([]byte(p))
	tail := fmt.Sprintf("/...%x", sum[:8])
	return p[:strings.LastIndexByte(p[:min(len(p), pathrule.MaxPath-len(tail))], '/')] + tail
}

// leave enters something that cannot be carried.
func (w walker) leave(f *diskFile, why extras) error {
	f.kind = archivepb.FileKind_FILE_KIND_UNCARRIED
	f.setExtra(why)
	if f.there && f.stat.Mode.IsRegular() {
		f.logical = f.stat.Size
	}
	return w.addOther(f)
}

func (w walker) addOther(f *diskFile) error {
	if len(w.others) == maxOthers {
		return w.tooMany(maxOthers, "directories and special files")
	}
	w.others = append(w.others, new(*f))
	return nil
}

func (w walker) tooMany(most int, what string) error {
	name := shown(w.res.name)
	return backend.Fail("LIMIT_EXCEEDED", "%s has more than %d %s; split it into several directories at the top of its root", name, most, what).
		With("path", name)
}

// resolve gives a link its target, a path from the save directory, if its text leads below the top of the tree.
func (w walker) resolve(link, text string) extras {
	x := extras{text: text}
	target := path.Join(path.Dir(link), text)
	switch {
	case path.IsAbs(text) || !strings.HasPrefix(target+"/", w.res.name+"/"):
		x.reason = "a symbolic link that leads out of the tree: the link is copied, not what it leads to"
	case target != w.res.name && pathrule.CheckSpelled(target) == nil:
		x.target = target
	}
	return x
}

func specialKind(s beneath.Stat) string {
	switch s.UnixMode & syscall.S_IFMT {
	case syscall.S_IFSOCK:
		return "a socket"
	case syscall.S_IFIFO:
		return "a named pipe (fifo)"
	}
	return "a device"
}

// readDirectories enters the directories above those files of a torrent that are there.
func (s *snapshot) readDirectories() error {
	seen := map[string]bool{".": true}
	for i := range s.files {
		for dir := path.Dir(s.files[i].path); s.files[i].there && !seen[dir]; dir = path.Dir(dir) {
			seen[dir] = true
			stat, err := s.root.Lstat(join(s.res.dir, dir))
			if err != nil && !beneath.IsNotFound(err) {
				return err
			}
			if stat.Mode.IsDir() {
				s.others = append(s.others, &diskFile{path: dir, kind: archivepb.FileKind_FILE_KIND_DIRECTORY, there: true, stat: stat})
			}
		}
	}
	s.others = byPath(s.others)
	return nil
}
