package snapshot

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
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
	testkit.NoError(t, os.RemoveAll(filepath.Join(r.dst, HistoryDir)))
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
