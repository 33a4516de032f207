package snapshot

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/xattr"
)

// editor changes a directory at random. Names and contents come from small sets, so that they meet again.
type editor struct {
	*rand.Rand
	t   testing.TB
	dir string
}

func newEditor(t testing.TB, dir string, seed uint64) *editor {
	return &editor{Rand: rand.New(rand.NewPCG(seed, 84)), t: t, dir: dir}
}

func oneOf[T any](e *editor, values ...T) T { return values[e.IntN(len(values))] }

// pick returns a path of one of some types; "" if there is none.
func (e *editor) pick(types ...fs.FileMode) string {
	var paths []string
	_ = filepath.WalkDir(e.dir, func(path string, d fs.DirEntry, _ error) error {
		if d.Name() == ".archive-control" {
			return fs.SkipDir
		}
		if path != e.dir && slices.Contains(types, d.Type()) {
			paths = append(paths, path)
		}
		return nil
	})
	if len(paths) == 0 {
		return ""
	}
	return oneOf(e, paths...)
}

func (e *editor) file() string      { return e.pick(0) }
func (e *editor) anything() string  { return e.pick(0, fs.ModeDir, fs.ModeSymlink) }
func (e *editor) fileOrDir() string { return e.pick(0, 0, fs.ModeDir) }

func (e *editor) name() string {
	dir := e.pick(fs.ModeDir)
	if dir == "" || e.IntN(3) == 0 {
		dir = e.dir
	}
	return filepath.Join(dir, oneOf(e, "a", "b", "c", "d", "e", "A", "with space", "caf\xe9", `back\slash`, "line\nfeed", "é"))
}

func (e *editor) content() []byte {
	switch e.IntN(8) {
	case 0:
		return nil
	case 1, 2, 3:
		return []byte(oneOf(e, "one", "two", "six"))
	}
	return fmt.Appendf(nil, "%s %d", strings.Repeat("x", e.IntN(5000)), e.Uint64())
}

// edit makes some changes. Those that the file system refuses, such as a rename into itself, are left out.
func (e *editor) edit(n int) {
	changes := []func(){
		e.create, e.create, e.create, e.create, e.mkdir, e.mkdir, e.overwrite, e.overwriteQuietly, e.sparse, e.swap, e.swap, e.splitLink,
		func() { _ = os.Remove(e.anything()) },
		func() { _ = os.RemoveAll(e.anything()) },
		func() { _ = unix.Rename(e.anything(), e.name()) },
		func() { _ = unix.Rename(e.anything(), e.name()) },
		func() { _ = os.Link(e.file(), e.name()) },
		func() { _ = os.Link(e.file(), e.name()) },
		func() { _ = os.Symlink(oneOf(e, "a", "../b", "/etc", "caf\xe9"), e.name()) },
		func() { _ = os.Chmod(e.file(), oneOf[fs.FileMode](e, 0o600, 0o644, 0o755, 0o440)) },
		func() {
			_ = os.Chmod(e.pick(fs.ModeDir), oneOf(e, 0o700, 0o755, 0o555, 0o775|fs.ModeSetgid, 0o777|fs.ModeSticky))
		},
		func() { _ = os.Lchown(e.anything(), e.IntN(3), e.IntN(3)) },
		func() { _ = os.Chtimes(e.fileOrDir(), time.Time{}, time.Unix(e.Int64N(2e9), e.Int64N(1e9))) },
		func() {
			_ = unix.Lsetxattr(e.fileOrDir(), oneOf(e, "user.tag", "user.note"), []byte(oneOf(e, "", "red", "\x00\xff")), 0)
		},
		func() {
			_ = unix.Lsetxattr(e.fileOrDir(), oneOf(e, xattr.AccessACL, xattr.DefaultACL), []byte(e.acl()), 0)
		},
		func() {
			_ = unix.Lremovexattr(e.fileOrDir(), oneOf(e, "user.tag", "user.note", xattr.AccessACL, xattr.DefaultACL))
		},
	}
	for range n {
		oneOf(e, changes...)()
	}
}

// acl gives the owner everything, and one other user something.
func (e *editor) acl() string {
	entry := func(tag, perm byte, id string) string { return string([]byte{tag, 0, perm, 0}) + id }
	const nobody = "\xff\xff\xff\xff"
	return "\x02\x00\x00\x00" + entry(1, 7, nobody) + entry(2, oneOf[byte](e, 4, 6), "\xe9\x03\x00\x00") + entry(4, 0, nobody) +
		entry(0x10, 6, nobody) + entry(0x20, 0, nobody)
}

func (e *editor) create() {
	name := e.name()
	_ = os.RemoveAll(name) // a symbolic link there would lead out of the directory
	if f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644); err == nil {
		testkit.Must(f.Write(e.content()))
		testkit.NoError(e.t, f.Close())
	}
}

func (e *editor) mkdir() {
	name := e.name()
	_ = unix.Unlink(name)
	_ = os.Mkdir(name, 0o755)
}

func (e *editor) overwrite() { _ = os.WriteFile(e.file(), e.content(), 0) }

// overwriteQuietly keeps size and time, as exiftool -P and VeraCrypt do.
func (e *editor) overwriteQuietly() {
	name := e.file()
	if text, _ := os.ReadFile(name); len(text) > 0 {
		before := testkit.Must(os.Stat(name))
		text[0]++
		_ = os.WriteFile(name, text, 0)
		_ = os.Chtimes(name, time.Time{}, before.ModTime())
	}
}

func (e *editor) sparse() {
	if f, err := os.OpenFile(e.file(), os.O_WRONLY, 0); err == nil {
		testkit.Must(f.WriteAt(e.content(), 300_000))
		testkit.NoError(e.t, f.Truncate(700_000), f.Close())
	}
}

func (e *editor) swap() {
	a, b, temp := e.anything(), e.anything(), filepath.Join(e.dir, "swap")
	if !strings.HasPrefix(a, b) && !strings.HasPrefix(b, a) && unix.Rename(a, temp) == nil {
		_ = unix.Rename(b, a)
		_ = unix.Rename(temp, b)
	}
}

// splitLink gives one name a file of its own with the same bytes.
func (e *editor) splitLink() {
	name := e.file()
	if text, err := os.ReadFile(name); err == nil && os.Remove(name) == nil {
		testkit.NoError(e.t, os.WriteFile(name, text, 0o644))
	}
}
