package snapshot

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot/retention"
)

// neighbour is another source whose backup has a name in the same root.
func neighbour(t *testing.T, root, name string) *rig {
	r := newRigAt(t, tempDir(t), root)
	r.backup.Name = name
	return r
}

func (r *rig) wantShows(names ...string) {
	r.t.Helper()
	wantEqual(r.t, "shown", testkit.Must(Shown(r.t.Context(), r.backup.Root, r.backup.Name)), names...)
}

func TestTheSecondSourceGetsANameWhenTheFirstGivesItUp(t *testing.T) {
	root := tempDir(t)
	a, b := neighbour(t, root, "a"), neighbour(t, root, "b")
	a.write("2025/one", "same", "2025/two", "of a", "own", "a")
	b.write("2025/one", "same", "2025/three", "of b")
	a.runSafely()
	for range 2 {
		result := b.run()
		if wantProblems(t, result.NotShown, "taken 2025"); !result.Safe() {
			t.Fatalf("%+v", result)
		}
		a.runSafely()
		wantFiles(t, root, "2025/one", "same", "2025/two", "of a", "own", "a")
	}
	a.wantShows("2025", "own")
	b.wantShows()
	wantEqual(t, "the history of b", texts(t, filepath.Join(root, HistoryDir("b"))), "of b", "same")

	a.remove("2025")
	a.runSafely()
	a.expire(keepNothing)
	if _, sent := b.runCounting(); len(sent) > 0 {
		t.Errorf("sent %q", sent)
	}
	wantFiles(t, root, "2025/one", "same", "2025/three", "of b", "own", "a")
	wantEqual(t, "names", testkit.Must(Names(a.backup.Root)), "a", "b")
}

func TestANamedBackupLeavesTheRestOfItsRootAlone(t *testing.T) {
	r := neighbour(t, tempDir(t), "a")
	for _, name := range []string{"manual/file", "films/torrent/1", "seeds/torrent/1", "docs/old"} {
		put(t, r.dst, name, name)
	}
	testkit.NoError(t, os.Chmod(r.dst, 0o751))
	r.backup.Occupied = func(path string) bool { return strings.HasSuffix(path, "/torrent") }
	r.write("films/ours", "films/torrent/1", "films/torrent/1", "other bytes", "seeds", "a file", "docs/new", "manual/file")
	result := r.run()
	wantProblems(t, result.NotShown, "taken films/torrent", "taken seeds")
	wantFiles(t, r.dst, "manual/file", "manual/file", "films/torrent/1", "films/torrent/1", "seeds/torrent/1", "seeds/torrent/1",
		"films/ours", "films/torrent/1", "docs/new", "manual/file")
	wantSame(t, "the snapshot", r.src, r.extract(result.Snapshot))
	wantFiles(t, r.extract(r.records()[0]), "docs/old", "docs/old")
	if mode := testkit.Must(os.Stat(r.dst)).Mode().Perm(); mode != 0o751 {
		t.Errorf("the root has the mode %o", mode)
	}
}

func TestANameIsThatOfOneDirectory(t *testing.T) {
	for _, name := range []string{"a/b", "..", "line\nfeed"} {
		r := neighbour(t, t.TempDir(), name)
		_, failure := r.reader().Records()
		if _, err := r.backup.Expire(t.Context(), ExpireOptions{Keep: retention.Rule{}}); err == nil || failure == nil || len(testkit.Must(os.ReadDir(r.dst))) > 0 {
			t.Errorf("%q: %v, %v", name, err, failure)
		}
	}
}

func TestWhatARunDoesNotCoverStays(t *testing.T) {
	r := newRig(t)
	r.write("dir/ours", "one", "dir/theirs/file", "two", "dir/gone", "three")
	r.runSafely()
	r.remove("dir")
	r.write("dir/ours", "edited")
	testkit.NoError(t, os.Remove(r.dst+"/dir/theirs/file"))
	o := TakeOptions{Outside: func(path string, _ bool) bool { return path == "dir/theirs" }}
	result := r.runWith(o)
	wantProblems(t, result.Unread)
	wantProblems(t, result.Damaged, "damaged dir/theirs/file")

	r.write("dir/theirs/file", "two")
	r.runSafely()
	r.remove("dir")
	wantFiles(t, r.extract(wantClean(t, r.runWith(o))), "dir/theirs/file", "two")
	r.expire(keepNothing)
	wantFiles(t, r.dst, "dir/theirs/file", "two")
}

func TestARunLearnsOfAnEvictionElsewhere(t *testing.T) {
	r := newRig(t)
	r.writeMany("films", 20, "film")
	r.write("note", "text")
	r.runSafely()
	r.remove("films")
	if r.runSafely().Pinned == 0 {
		t.Fatal("the removal is no large change")
	}
	r.write("films/3", "a reused name")
	o := TakeOptions{Evicted: []Evicted{{"job", []string{"films", "absent"}}, {"late", []string{"later"}}}}
	s := wantClean(t, r.runWith(o))
	r.write("later", "not evicted")
	wantClean(t, r.runWith(o))
	r.remove("later")
	wantClean(t, r.runWith(o))
	r.expire(keepNothing)
	if shown := files(t, r.dst); s.Pinned != 0 || len(shown) != 21 || shown["films/3"] != "a reused name" {
		t.Fatalf("pinned %d, and the copy has %q", s.Pinned, shown)
	}
	r.wantVersion("films/3", "film3")
}

// BenchmarkAnEditAmongEvictions has 2,000 folders of one file, evicted one by one or not at all.
func BenchmarkAnEditAmongEvictions(b *testing.B) {
	needs.Linux(b)
	for _, evictions := range []int{0, 2000} {
		b.Run(fmt.Sprint(evictions), func(b *testing.B) {
			r := newRig(b)
			var o TakeOptions
			for i := range 2000 {
				if r.write(fmt.Sprint(i, "/file"), fmt.Sprint(i)); i < evictions {
					o.Evicted = append(o.Evicted, Evicted{fmt.Sprint(i), []string{fmt.Sprint(i)}})
				}
			}
			r.runSafely()
			for _, e := range o.Evicted {
				r.remove(e.ID)
			}
			wantClean(b, r.runWith(o))
			for b.Loop() {
				r.write("note", r.now.String())
				r.runSafely()
			}
		})
	}
}

// TestModelOfASharedRoot has two backups, whose names meet all the time, run and die in turns beside a torrent.
func TestModelOfASharedRoot(t *testing.T) {
	seeds(t, sweep.Length(sweep.Size(2, 8), 300), func(t *testing.T, seed uint64) {
		root := tempDir(t)
		put(t, root, "a/b/film", "one")
		torrent := preserve(t, root+"/a/b")
		both := []*model{newModel(t, 2*seed, root), newModel(t, 2*seed+1, root)}
		for i, m := range both {
			m.backup.Name, m.backup.Occupied = fmt.Sprint(i), func(path string) bool { return path == "a/b" }
		}
		for step := range sweep.Size(6, 16) {
			what, i := fmt.Sprint("step ", step), both[0].IntN(2)
			m, other := both[i], both[1-i]
			theirs := other.shownFiles()
			scan := m.change(1 + m.IntN(30))
			if m.killed(1+m.IntN(200), m.taking(scan)); m.IntN(3) == 0 {
				m.killed(1+m.IntN(30), m.expiring(retention.Rule{Versions: 3 * time.Hour, Deleted: 6 * time.Hour}))
			} else {
				m.wantItsPartShown(what, scan)
			}
			if now := other.shownFiles(); !maps.Equal(theirs, now) {
				t.Fatalf("%s: the files of the other backup were %q, and are %q", what, theirs, now)
			}
			wantSame(t, what+": the torrent", torrent, root+"/a/b")
		}
		for i, m := range both {
			m.wantItsPartShown("at the end", m.change(0))
			alone := m.backupAt(preserve(t, root))
			for _, name := range append(testkit.Must(Shown(t.Context(), alone.Root, both[1-i].backup.Name)), "a/b") {
				if name != "a" || !slices.Contains(testkit.Must(Shown(t.Context(), alone.Root, m.backup.Name)), "a") {
					openUp(alone.Root.Dir())
					testkit.NoError(t, os.RemoveAll(alone.Root.Path(pathrule.Raw(name))))
				}
			}
			testkit.NoError(t, os.RemoveAll(alone.Root.Path(Dir(both[1-i].backup.Name))))
			shared := m.backup.Root
			m.backup.Root = alone.Root
			m.wantRestorable("without its neighbours", 100)
			m.backup.Root = shared
		}
	})
}

// shownFiles describes all under the names that the backup shows, so that any change is seen.
func (m *model) shownFiles() map[string]string {
	all := map[string]string{}
	for _, name := range testkit.Must(Shown(m.t.Context(), m.backup.Root, m.backup.Name)) {
		if _, err := m.backup.Root.Lstat(name); err == nil {
			all[name] = command(m.t, "find", filepath.Join(m.dst, pathrule.Raw(name)), "-printf", "%p %i %C@\n")
		}
	}
	return all
}

// wantItsPartShown runs a backup. Each name at the top is then another's, or has what the source has.
func (m *model) wantItsPartShown(what string, scan *Scan) {
	m.t.Helper()
	result := m.take(scan)
	if !result.Safe() || result.Snapshot.Tree != scan.Tree || len(result.SetAside) > 0 {
		m.t.Fatalf("%s: %+v", what, result)
	}
	options := []string{"-aHAXnci", "--modify-window=-1", "--filter=-x system.*", "--exclude=/a/b"}
	for _, p := range result.NotShown {
		if p.Cause != Taken {
			m.t.Fatalf("%s: %+v", what, p)
		}
	}
	for _, name := range testkit.Must(Shown(m.t.Context(), m.backup.Root, m.backup.Name)) {
		from := filepath.Join(m.states[stateKey{scan.Tree, scan.Attrs}], pathrule.Raw(name))
		if slices.ContainsFunc(result.NotShown, func(p Problem) bool { return p.Path == name }) {
			continue
		}
		if out := command(m.t, "rsync", append(options, "--delete", from, m.dst+"/")...); out != "" {
			m.t.Fatalf("%s: rsync finds in %s:\n%s", what, name, out)
		}
	}
}
