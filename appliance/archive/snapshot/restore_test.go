package snapshot

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

func TestWhatARestoreTouches(t *testing.T) {
	unchanged := []string{"cache.tmp", "ignored"}
	for name, c := range map[string]struct {
		paths  []string
		remove bool
		want   []string
	}{
		"everything":              {nil, false, []string{"dir/a", "old", "dir/gone", "old", "dir/new", "new", "top", "old"}},
		"everything, with delete": {nil, true, []string{"dir/a", "old", "dir/gone", "old", "top", "old"}},
		"a directory":             {[]string{"dir"}, false, []string{"dir/a", "old", "dir/gone", "old", "dir/new", "new", "top", "new"}},
		"a directory with delete": {[]string{"dir"}, true, []string{"dir/a", "old", "dir/gone", "old", "top", "new"}},
		"a deleted file":          {[]string{"dir/gone"}, true, []string{"dir/a", "new", "dir/gone", "old", "dir/new", "new", "top", "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.write("top", "old", "dir/a", "old", "dir/gone", "old")
			s := r.runSafely()
			r.remove("dir/gone")
			r.write("top", "new", "dir/a", "new", "dir/new", "new", "cache.tmp", "ignored")
			before := preserve(t, r.src)
			ignore := func(path string, _ bool) bool { return path == "cache.tmp" }
			wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs, Paths: c.paths, Delete: c.remove, Ignore: ignore}))
			wantFiles(t, r.src, slices.Concat(c.want, unchanged)...)
			wantProblems(t, testkit.Must(r.source.Undo(t.Context(), "1")))
			wantSame(t, "after the undo", before, r.src)
		})
	}
}

func TestARestoreKeepsWhatWasEditedAfterItsPreview(t *testing.T) {
	r := newRig(t)
	r.write("restored", "old", "bystander", "old")
	s := r.runSafely()
	r.write("restored", "new")
	before := preserve(t, r.src)
	plan := testkit.Must(r.source.PlanRestore(t.Context(), r.reader(), RestoreOptions{Tree: s.Tree, Attrs: s.Attrs}))
	var previewed []string
	testkit.NoError(t, plan.Changes(t.Context(), func(c Change) error {
		previewed = append(previewed, c.Path)
		return nil
	}))
	wantEqual(t, "the preview", previewed, "restored")
	wantSame(t, "after the preview", before, r.src)

	r.write("restored", "newer", "bystander", "newer")
	wantProblems(t, testkit.Must(plan.Apply(t.Context(), "1")))
	wantFiles(t, r.src, "restored", "old", "bystander", "newer")
	wantFiles(t, filepath.Join(r.src, RestoresDir, "1", replacedDir), "restored", "newer")
}

func TestAFileStaysIfItsOldVersionIsLost(t *testing.T) {
	r := newRig(t)
	r.write("a", "old")
	s := r.runSafely()
	r.write("a", "new")
	r.runSafely()
	testkit.NoError(t, os.RemoveAll(filepath.Join(r.dst, plain.historyDir)))
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs}), "damaged a")
	wantFiles(t, r.src, "a", "new")
}

func TestARestoreReachesIntoAnotherMount(t *testing.T) {
	r := newRig(t)
	testkit.NoError(t, os.Mkdir(r.src+"/disk", 0o755))
	beneathtest.MountTmpfs(t, r.src+"/disk", "size=1m")
	r.write("disk/a", "old")
	s, before := r.runSafely(), preserve(t, r.src)
	r.write("disk/a", "new")
	after := preserve(t, r.src)
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs}))
	wantSame(t, "restored", before, r.src)
	wantProblems(t, testkit.Must(r.source.Undo(t.Context(), "1")))
	wantSame(t, "undone", after, r.src)
}

func TestRestoresThatAreRefused(t *testing.T) {
	r := newRig(t)
	r.write("a", "one")
	s := r.runSafely()
	plan := func(path string) (*Restore, error) {
		return r.source.PlanRestore(t.Context(), r.reader(), RestoreOptions{Tree: s.Tree, Paths: []string{path}})
	}
	if _, err := plan("absent"); !errors.Is(err, ErrNoPath) {
		t.Errorf("a path that the snapshot lacks: %v", err)
	}
	if _, err := plan("../a"); err == nil {
		t.Error("a path outside is accepted")
	}
	testkit.Must(testkit.Must(plan("a")).Apply(t.Context(), "used"))
	for _, id := range []string{"used", "", "..", "a/b"} {
		if _, err := testkit.Must(plan("a")).Apply(t.Context(), id); err == nil {
			t.Errorf("the ID %q is accepted", id)
		}
	}
	if _, err := Extract(t.Context(), r.reader(), RestoreOptions{Tree: s.Tree}, r.source.root); err == nil {
		t.Error("a directory with files is extracted into")
	}
	wantEqual(t, "an extracted directory", []int{len(testkit.Must(os.ReadDir(r.extract(s))))}, 1)
}

func TestAnUndoLeavesWhatTheRestoreDidNotTouch(t *testing.T) {
	r := newRig(t)
	r.write("locked/a", "old", "b", "old")
	s := r.runSafely()
	r.write("locked/a", "new work", "b", "new")
	readable := r.source
	r.source = NewSource(beneathtest.Open(t, r.src, beneathtest.Always(beneath.OpReadDir, "locked", syscall.EACCES)), readable.state)
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs}), "unreadable locked")
	wantProblems(t, testkit.Must(readable.Undo(t.Context(), "1")))
	wantFiles(t, r.src, "locked/a", "new work", "b", "new")
}

func TestARestoreAndItsUndoLeaveAnIgnoredFile(t *testing.T) {
	r := newRig(t)
	r.write(".env", "old")
	s := r.runSafely()
	r.write(".env", "new")
	ignore := func(path string, _ bool) bool { return path == ".env" }
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs, Ignore: ignore}))
	wantFiles(t, r.src, ".env", "new")
	wantProblems(t, testkit.Must(r.source.Undo(t.Context(), "1")))
	wantFiles(t, r.src, ".env", "new")
}

func TestAnUndoRejoinsAHardLink(t *testing.T) {
	r := newRig(t)
	r.write("library/film", "old")
	testkit.NoError(t, os.Link(r.src+"/library/film", r.src+"/seeding"))
	s := r.runSafely()
	r.write("library/film", "new")
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Paths: []string{"library"}}))
	wantProblems(t, testkit.Must(r.source.Undo(t.Context(), "1")))
	if !os.SameFile(testkit.Must(os.Stat(r.src+"/library/film")), testkit.Must(os.Stat(r.src+"/seeding"))) {
		t.Error("the two names are separate files")
	}
}

func TestAFileWithABadSectorCanBeRestored(t *testing.T) {
	r := newRig(t)
	r.write("photo", "good")
	s := r.runSafely()
	bad := testkit.Must(os.Stat(r.src + "/photo"))
	r.source = NewSource(beneathtest.Open(t, r.src, func(op beneath.Op, path string) error {
		if st, err := os.Stat(filepath.Join(r.src, path)); op == beneath.OpRead && err == nil && os.SameFile(st, bad) {
			return syscall.EIO
		}
		return nil
	}), r.source.state)
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Paths: []string{"photo"}}))
}

func TestARestoreWithoutRoomLeavesNoPathEmpty(t *testing.T) {
	r := newRigAt(t, beneathtest.Tmpfs(t, 9<<20), t.TempDir())
	twin := strings.Repeat("1", 3<<20)
	r.write("a", twin, "b", twin)
	s := r.runSafely()
	r.write("a", "new a", "b", "new b")
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs}), "no_room b")
	wantFiles(t, r.src, "a", twin, "b", "new b")
}

func TestARestoreLeavesTheStateDirectory(t *testing.T) {
	r := newRig(t)
	testkit.NoError(t, os.Mkdir(r.src+"/state", 0o700))
	r.source = NewSource(r.source.root, beneathtest.Open(t, r.src+"/state"))
	r.write("a", "one")
	r.rest()
	s := r.runSafely()
	wantProblems(t, r.restore("1", RestoreOptions{Tree: s.Tree, Attrs: s.Attrs, Delete: true}))
	_, err := os.Stat(r.src + "/state")
	testkit.NoError(t, err)
}
