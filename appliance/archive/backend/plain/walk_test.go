//go:build linux

package plain

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/archive/wire/valid"
)

// hooked is a backend with the files t/a, t/d/b and t/z, whose root has the hooks.
func hooked(t *testing.T, hooks ...beneath.Hook) *dirs {
	d := setup(t, func(o *Options) { o.Roots[0].Dir = beneathtest.Open(t, o.Roots[0].Dir.Dir(), hooks...) })
	for _, name := range []string{"t/a", "t/d/b", "t/z"} {
		write(t, d.root+"/"+name, []byte(name))
	}
	return d
}

// entriesOf gives all entries by path, and checks what holds for any tree.
func entriesOf(t *testing.T, tree *backend.Tree) map[string]*archivepb.FileEntry {
	t.Helper()
	out := map[string]*archivepb.FileEntry{}
	for _, list := range []backend.FileList{tree.Files, tree.Others} {
		for i := range list.Len() {
			e := list.Entry(i)
			if err := valid.Message(e); err != nil || int(e.Index) != len(out) || out[e.Path] != nil {
				t.Fatalf("entry %d: %v: %v", len(out), e, err)
			}
			out[e.Path] = e
		}
	}
	return out
}

func TestOddEntriesAreListed(t *testing.T) {
	t.Parallel()
	link := func(text string) func(string) error {
		return func(top string) error { return os.Symlink(text, top+"/l") }
	}
	node := func(name string, kind uint32) func(string) error {
		return func(top string) error { return syscall.Mknod(top+"/"+name, kind|0o600, 0) }
	}
	for name, c := range map[string]struct {
		make             func(top string) error
		hook             beneath.Hook
		path, kind, note string
	}{
		"link up":           {link("../../x"), nil, "t/l", "symlink", "leads out"},
		"link absolute":     {link("/t/a"), nil, "t/l", "symlink", "leads out"},
		"link sideways":     {link("../t2/f"), nil, "t/l", "symlink", "leads out"},
		"link too long":     {link(strings.Repeat("\n", 1025)), nil, "t/l", "uncarried", "too long"},
		"pipe":              {node("p", syscall.S_IFIFO), nil, "t/p", "uncarried", "pipe"},
		"socket":            {node("p", syscall.S_IFSOCK), nil, "t/p", "uncarried", "socket"},
		"icon":              {node("Icon\r", 0), nil, `t/Icon\x0d`, "regular", "its name"},
		"not UTF-8":         {node("\xff", 0), nil, `t/\xff`, "regular", "its name"},
		"backslash":         {node(`..\x`, 0), nil, `t/..\x5cx`, "regular", "its name"},
		"private file":      {nil, beneathtest.Always(beneath.OpOpen, "t/a", syscall.EACCES), "t/a", "uncarried", "permission denied (mode"},
		"bad sector":        {nil, beneathtest.Always(beneath.OpRead, "t/a", syscall.EIO), "t/a", "uncarried", "input/output error"},
		"bad inode":         {nil, beneathtest.Always(beneath.OpStat, "t/a", syscall.EUCLEAN), "t/a", "uncarried", "needs cleaning"},
		"private directory": {nil, beneathtest.Always(beneath.OpReadDir, "t/d", syscall.EACCES), "t/d", "uncarried", "a directory that"},
		"bad directory":     {nil, beneathtest.Always(beneath.OpReadDir, "t/d", syscall.EIO), "t/d", "uncarried", "input/output error"},
	} {
		t.Run(name, func(t *testing.T) {
			var d *dirs
			if c.hook != nil {
				d = hooked(t, c.hook)
			} else {
				d = hooked(t)
				must(t, c.make(d.root+"/t"))
			}
			write(t, d.metainfo+"/s.torrent", makeTorrent("s", 1)) // its content is searched for in the tree
			tree := d.read(t, "t")
			all := entriesOf(t, tree)
			if e := all[c.path]; archive.Word(e.GetKind()) != c.kind || !strings.Contains(e.GetNote(), c.note) || e.GetSymlinkTarget() != "" {
				t.Errorf("%s: %v", c.path, e)
			}
			if all["t/z"].GetSha256() != fmt.Sprintf("%x", sha256.Sum256([]byte("t/z"))) {
				t.Errorf("its neighbour: %v", all["t/z"])
			}
			l, err := d.ListResources(t.Context())
			must(t, err)
			if r := l.Resources[1]; r.ContentRevision != tree.Header.ContentRevision || r.NotedCount != 1 || (r.UncarriedCount == 1) != (c.kind == "uncarried") {
				t.Errorf("listed as %v", r)
			}
		})
	}
}

func TestPathsTooLongAreNamed(t *testing.T) {
	t.Parallel()
	d := hooked(t)
	long := "/" + strings.Repeat("\n", 250) // a thousand bytes when spelled
	write(t, d.root+"/t"+strings.Repeat(long, 5)+"1", nil)
	write(t, d.root+"/t"+strings.Repeat(long, 5)+"2", nil)
	entriesOf(t, d.read(t, "t"))
	if r := d.only(t); r.UncarriedCount != 2 || r.FileCount != 3 {
		t.Errorf("%v", r)
	}
}

func TestOddTopsAreListed(t *testing.T) {
	t.Parallel()
	d := hooked(t, beneathtest.Always(beneath.OpReadDir, "t", syscall.EACCES))
	write(t, d.root+"/\xff/f", nil)
	write(t, d.root+"/c:d", nil)
	must(t, os.Mkdir(d.root+"/empty", 0o755), os.Mkdir(d.root+"/run", 0o755), syscall.Mkfifo(d.root+"/run/p", 0o600),
		os.Mkdir(d.root+"/lost+found", 0o700))
	seen := map[string]bool{"": true}
	for _, name := range []string{`\xff`, "c:d", "empty", "run"} {
		tree := d.read(t, name)
		id := tree.Header.Resource.Identity.TreeFingerprint
		if seen[id] || entriesOf(t, tree)[name] == nil {
			t.Errorf("%s: %v", name, tree)
		}
		seen[id] = true
	}
	wantList(t, d, `tree \xff main: NOT_MANAGED`, "tree c:d main: NOT_MANAGED", "tree empty main: NOT_MANAGED", "tree run main: NOT_MANAGED", "tree t main: ERROR")
	if !slices.ContainsFunc(d.list(t), func(r *archivepb.ResourceSummary) bool { return strings.Contains(r.Problem, "t: permission denied") }) {
		t.Error("no problem is told")
	}
	write(t, d.root+"/below/a\n/f", nil)
	_, err := d.AddStopped(t.Context(), backend.Addition{Name: `a\x0a`, Location: backend.Location{RootID: "main", Dir: "below"}})
	must(t, err)
}

func TestShapeCoversWhatTheRevisionLeavesOut(t *testing.T) {
	t.Parallel()
	d := hooked(t)
	top := d.root + "/t"
	rewrite(t, top+"/a", nil)
	rewrite(t, top+"/z", nil)
	must(t, os.Symlink("a", top+"/l"))
	last := d.read(t, "t")
	for name, change := range map[string]func(){
		"file mode":      func() { must(t, syscall.Chmod(top+"/d/b", 0o4711)) },
		"directory mode": func() { must(t, syscall.Chmod(top+"/d", 0o1777)) },
		"directory time": func() { must(t, os.Chtimes(top+"/d", time.Time{}, time.Unix(5, 0))) },
		"directory":      func() { must(t, os.Mkdir(top+"/e", 0o755)) },
		"pipe":           func() { must(t, syscall.Mkfifo(top+"/p", 0o600)) },
		"link text":      func() { must(t, os.Remove(top+"/l"), os.Symlink("./a", top+"/l")) },
		"hard link":      func() { must(t, os.Remove(top+"/z"), os.Link(top+"/a", top+"/z")) },
		"name outside":   func() { must(t, os.Link(top+"/d/b", d.root+"/outside")) },
	} {
		change()
		now := d.read(t, "t")
		same := name == "directory time" || name == "name outside"
		if now.Header.ContentRevision != last.Header.ContentRevision || (now.Header.ShapeRevision == last.Header.ShapeRevision) != same {
			t.Errorf("%s: %v after %v", name, now.Header, last.Header)
		}
		last = now
	}
	e := entriesOf(t, last)
	got := fmt.Sprintf("%o %o %d %s %s %d%d%d", e["t/d/b"].Ownership.Mode, e["t/d"].Ownership.Mode, e["t/d"].Mtime.Seconds, e["t/l"].LinkText,
		e["t/l"].SymlinkTarget, e["t/a"].LinkGroup, e["t/z"].LinkGroup, e["t/d/b"].LinkGroup)
	if got != "4711 1777 5 ./a t/a 110" {
		t.Error(got)
	}
}

func TestDirectoriesOfATorrent(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	torrenttest.Lay(t, d.root+"/s", files(1))
	write(t, d.root+"/s/subtitles/x", nil)
	write(t, d.metainfo+"/s.torrent", makeTorrent("s", 1))
	tree, err := d.ContentTree(t.Context(), d.only(t).Resource.ResourceId, backend.TreeOptions{})
	must(t, err)
	if e := entriesOf(t, tree); len(e) != 5 || e["s"].GetOwnership() == nil || e["s/d"].GetMtime() == nil || tree.Header.ShapeRevision != "" {
		t.Errorf("%v", e)
	}
}

func TestWhatVanishesIsLeftOut(t *testing.T) {
	t.Parallel()
	for op, name := range map[beneath.Op]string{beneath.OpStat: "t/a", beneath.OpReadDir: "t/d", beneath.OpReadlink: "t/l", beneath.OpOpen: "t/z"} {
		var d *dirs
		d = hooked(t, beneathtest.At(op, name, 1, func(string) error { return os.RemoveAll(d.root + "/" + name) }))
		must(t, os.Symlink("a", d.root+"/t/l"))
		if tree := d.read(t, "t"); entriesOf(t, tree)[name] != nil || tree.Files.Len() != 3 {
			t.Errorf("before %s: %v", op, tree.Header)
		}
	}
	wantList(t, hooked(t, beneathtest.Always(beneath.OpStat, "t", syscall.ENOENT)))
}

func TestAnInodeIsReadOnce(t *testing.T) {
	t.Parallel()
	var reads atomic.Int64
	d := setup(t, func(o *Options) { counting(o, t, o.Roots[0].Dir.Dir(), &reads) })
	write(t, d.root+"/t/a", []byte("x"))
	must(t, os.Link(d.root+"/t/a", d.root+"/t/b"))
	tree := d.read(t, "t")
	if e := entriesOf(t, tree); reads.Load() != 1 || e["t/a"].Sha256 != e["t/b"].Sha256 {
		t.Errorf("%d reads: %v", reads.Load(), e)
	}
	c, err := d.Check(t.Context(), archive.FolderID("main", "t"), nil)
	if err != nil || c.Err != nil || reads.Load() != 2 || c.ContentRevision != tree.Header.ContentRevision {
		t.Errorf("%d reads: %v, %v", reads.Load(), c, err)
	}
}

func TestUnreadableFilesAreTriedAgain(t *testing.T) {
	t.Parallel()
	d := hooked(t, beneathtest.Fail(beneath.OpRead, "t/a", 1, syscall.EIO))
	d.read(t, "t")
	if tree, err := d.ContentTree(t.Context(), archive.FolderID("main", "t"), backend.TreeOptions{CachedOnly: true}); err != nil || tree.Files.Len() != 2 {
		t.Fatal(tree, err)
	}
	d.clock.Advance(readAgainAfter)
	_, err := d.ContentTree(t.Context(), archive.FolderID("main", "t"), backend.TreeOptions{CachedOnly: true})
	if backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_BUSY || d.read(t, "t").Files.Len() != 3 {
		t.Errorf("the file is still left out: %v", err)
	}
}

func TestAReadingThatFailedIsTold(t *testing.T) {
	t.Parallel()
	d := hooked(t, beneathtest.Always(beneath.OpRead, "t/a", syscall.ESTALE))
	code := func(cached bool) string {
		_, err := d.ContentTree(t.Context(), archive.FolderID("main", "t"), backend.TreeOptions{CachedOnly: cached})
		return archive.Word(backend.CodeOf(err))
	}
	got := []string{code(false), d.only(t).Problem, code(true), code(true)}
	if !slices.Equal(got, []string{"unavailable", "read t/a: stale file handle", "unavailable", "busy"}) {
		t.Errorf("%q", got)
	}
}

func TestAFileThatNeverRestsIsSetAside(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	write(t, d.root+"/t/photo", []byte("still"))
	for n := range maxStrikes + 1 {
		write(t, d.root+"/t/log", make([]byte, n))
		d.only(t)
		d.read(t, "t")
	}
	write(t, d.root+"/t/log", make([]byte, 100))
	if r := d.only(t); r.ContentRevision == "" || r.FileCount != 1 || r.UncarriedCount != 1 {
		t.Errorf("while it grows: %v", r)
	}
	d.clock.Advance(restTime)
	if files := d.read(t, "t").Files.Len(); files != 2 {
		t.Errorf("at rest the folder has %d files", files)
	}
}

func TestLinksAndSpecialFilesAtTheTopAreTold(t *testing.T) {
	t.Parallel()
	d := setup(t, nil)
	write(t, d.metainfo+"/show.torrent", makeTorrent("show", 1))
	torrenttest.Lay(t, d.root+"/tv/show", files(1))
	must(t, os.Symlink("tv/show", d.root+"/show"), os.Symlink(t.TempDir(), d.root+"/link"), syscall.Mkfifo(d.root+"/pipe", 0o600),
		os.Symlink("tv", d.root+"/lost+found"))
	wantList(t, d, "torrent show main:tv STOPPED_INCOMPLETE", "tree link main: NOT_MANAGED", "tree pipe main: ERROR")
	l, err := d.ListResources(t.Context())
	must(t, err)
	for _, r := range l.Resources[1:] {
		id, name := r.Resource.ResourceId, r.Resource.Identity.DisplayName
		isLink := name == "link"
		if strings.Contains(r.Problem, "fifo") == isLink || archive.IsLink(r) != isLink || !archive.Identified(r.Resource.Identity) {
			t.Errorf("listed as %v", r)
		}
		if _, err := d.ContentTree(t.Context(), id, backend.TreeOptions{}); (err == nil) != isLink || !isLink && backend.Detail(err).Message != r.Problem {
			t.Errorf("the tree of %s: %v", name, err)
		}
		if _, err := d.ContentTree(t.Context(), archive.FolderID("main", name), backend.TreeOptions{}); backend.CodeOf(err) != archivepb.ErrorCode_ERROR_CODE_NOT_FOUND {
			t.Errorf("the content that stood at %s: %v", name, err)
		}
	}
}
