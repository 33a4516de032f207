package plain

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/files/verify"
)

// maxOthers bounds the directories and uncarried entries of one tree.
const maxOthers = 800_000

// walker fills the snapshot of a plain tree. Trouble with one entry becomes that entry's note.
type walker struct {
	*snapshot
	unreadable map[hashcache.Key]error
	memory     *memory
	cache      hashcache.Cache
	now        time.Time
	lstat      func(name string) (beneath.Stat, error) // for the entries of the directory at hand
}

// readTree lists a top-level entry without following links, sorted by path.
func (b *Backend) readTree(ctx context.Context, s *snapshot) error {
	w := walker{snapshot: s, memory: b.memory(s.res.id), cache: b.o.Cache, now: b.o.Clock.Now(), lstat: s.Root.Lstat}
	w.memory.mu.Lock()
	w.unreadable = w.memory.unreadable
	w.memory.mu.Unlock()
	if err := w.add(ctx, &content.File{Path: s.res.name}); err != nil {
		return err
	}
	if isLink := len(s.Files) == 1 && s.Files[0].Path == s.res.name && s.Files[0].Stat.Mode&fs.ModeSymlink != 0; isLink != s.res.link {
		return &beneath.Error{Code: beneath.NotFound, Op: beneath.OpVerify, Path: s.res.top(), Err: fs.ErrNotExist} // another resource has its name
	}
	s.Files, s.Others = byPath(s.Files), byPath(s.Others)
	s.groupLinks()
	s.leaveOutDatabases()
	return nil
}

// byPath sorts. A directory that changes while it is read may give a name twice.
func byPath(list []*content.File) []*content.File {
	slices.SortFunc(list, func(a, b *content.File) int { return strings.Compare(a.Path, b.Path) })
	return slices.CompactFunc(list, func(a, b *content.File) bool { return a.Path == b.Path })
}

// add enters what stands at f.Path, and all below it.
func (w walker) add(ctx context.Context, f *content.File) (err error) {
	name := w.DiskPath(f)
	if f.Stat, err = w.lstat(name); err != nil {
		return err
	}
	f.There = true
	switch {
	case f.Stat.Mode.IsDir():
		return w.addDir(ctx, f)
	case f.Stat.Mode.IsRegular():
		if err := w.unreadable[f.Key()]; err != nil {
			return w.leave(f, content.Extras{Reason: whyUnreadable(f, err)})
		}
		if aside, err := w.isAside(ctx, f); aside {
			return cmp.Or(err, w.leave(f, keepsChanging))
		}
		f.Kind, f.Logical, f.Good = content.Regular, f.Stat.Size, f.Stat.Size
	case f.Stat.Mode&fs.ModeSymlink != 0:
		text, err := w.Root.Readlink(name)
		if err != nil {
			return err
		}
		if pathrule.CheckLinkText(text) != nil {
			return w.leave(f, content.Extras{Reason: "a symbolic link whose text is too long"})
		}
		f.Kind = content.Symlink
		f.SetExtra(w.resolve(f.Path, text))
	default:
		return w.leave(f, content.Extras{Reason: specialKind(f.Stat)})
	}
	f.Selected = true
	return w.addFile(new(*f))
}

func (w walker) addFile(f *content.File) error {
	if len(w.Files) == archive.MaxFolderFiles {
		return w.tooMany(archive.MaxFolderFiles, "files")
	}
	w.Files = append(w.Files, f)
	return nil
}

func (w walker) addDir(ctx context.Context, dir *content.File) error {
	var names []string
	err := w.Root.ReadDir(w.res.onDisk(dir.Path), func(e beneath.Entry) error {
		if names = append(names, e.Name); len(names) > archive.MaxFolderFiles+maxOthers {
			return w.tooMany(archive.MaxFolderFiles, "files")
		}
		return nil
	})
	if err != nil {
		return err
	}
	var done func()
	if w.lstat, done, err = w.Root.LstatIn(w.res.onDisk(dir.Path)); err != nil {
		return err
	}
	defer done()
	slices.Sort(names)
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.addChild(ctx, dir.Path+"/"+name); err != nil {
			return err
		}
	}
	dir.Kind = content.Directory
	return w.addOther(dir)
}

func (w walker) addChild(ctx context.Context, p string) error {
	if w.res.holdsOthers() && w.res.leftOut[w.res.onDisk(p)] {
		return nil
	}
	if pathrule.CheckSpelled(p) != nil { // only a length can be wrong with what a file system gave
		return w.leave(&content.File{Path: shortened(p)}, content.Extras{Reason: "its path or name is too long, and is shortened here"})
	}
	f := content.File{Path: p}
	err := w.add(ctx, &f)
	switch {
	case beneath.IsNotFound(err):
		return nil // gone since its directory was read
	case verify.IsUnreadable(err), beneath.CodeOf(err) == beneath.PathUnsafe:
		return w.leave(&f, content.Extras{Reason: whyUnreadable(&f, err)})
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
func (w walker) leave(f *content.File, why content.Extras) error {
	f.Kind = content.Uncarried
	f.SetExtra(why)
	if f.There && f.Stat.Mode.IsRegular() {
		f.Logical = f.Stat.Size
	}
	return w.addOther(f)
}

func (w walker) addOther(f *content.File) error {
	if len(w.Others) == maxOthers {
		return w.tooMany(maxOthers, "directories and special files")
	}
	w.Others = append(w.Others, new(*f))
	return nil
}

func (w walker) tooMany(most int, what string) error {
	name := shown(w.res.name)
	return backend.Fail("LIMIT_EXCEEDED", "%s has more than %d %s; split it into several directories at the top of its root", name, most, what).
		With("path", name)
}

// resolve gives a link its target, a path from the save directory, if its text leads below the top of the tree.
func (w walker) resolve(link, text string) content.Extras {
	x := content.Extras{Text: text}
	target := path.Join(path.Dir(link), text)
	switch {
	case path.IsAbs(text) || !strings.HasPrefix(target+"/", w.res.name+"/"):
		x.Reason = "a symbolic link that leads out of the tree: the link is copied, not what it leads to"
	case target != w.res.name && pathrule.CheckSpelled(target) == nil:
		x.Target = target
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

// whyUnreadable is the note of an entry that the file system does not give.
func whyUnreadable(f *content.File, err error) string {
	why := folder.NoteUnreadable
	if f.Stat.Mode.IsDir() {
		why = folder.NoteUnreadableDirectory
	}
	var errno syscall.Errno
	if errors.As(err, &errno) {
		why += ": " + errno.Error()
	}
	if errno == syscall.EACCES && f.There {
		why += fmt.Sprintf(" (mode %04o, owner %d:%d)", f.Stat.Mode.Perm(), f.Stat.UID, f.Stat.GID)
	}
	return why
}
