package snapshot

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/kernel"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// writeMany writes n files that differ from each other and from those of another edition.
func (r *rig) writeMany(dir string, n int, edition string) {
	for i := range n {
		r.write(fmt.Sprintf("%s/%d", dir, i), fmt.Sprint(edition, i))
	}
}

// rest waits until the files' times are so old that a scan trusts them. It spins, since that takes one tick of the kernel's clock.
func (r *rig) rest() {
	for written := time.Now(); time.Since(written) <= 11*time.Millisecond; {
		runtime.Gosched()
	}
}

func TestAnUnchangedSourceCostsNoReadingAndNoWriting(t *testing.T) {
	r := newRig(t)
	r.writeMany("docs", 20, "first")
	r.rest()
	first := r.runSafely()

	var calls []string
	watch := func(op beneath.Op, path string) error {
		if isWrite(op) || op == beneath.OpRead && !isOurs(path) {
			calls = append(calls, string(op)+" "+path)
		}
		return nil
	}
	r.source = NewSource(beneathtest.Open(t, r.src, watch), r.source.state)
	r.backup = r.backupAt(r.dst, watch)
	testkit.Must(r.backup.Root.Probe(t.Context()))
	calls = nil
	if again := r.run(); again.Recorded || again.Snapshot.Number != first.Number || !again.Safe() {
		t.Errorf("the second run: %+v", again)
	}
	wantEqual(t, "calls", calls)
}

func TestOneEditInALargeDirectoryStoresLittle(t *testing.T) {
	r := newRig(t)
	r.writeMany(".", 3000, "first")
	r.runSafely()
	size := func() int { return len(strings.Join(texts(t, filepath.Join(r.dst, plain.treesDir)), "")) }
	before := size()
	r.write("1500", "edited")
	_, sent := r.runCounting()
	wantEqual(t, "sent", sent, "1500")
	if grown := size() - before; grown > before/3 {
		t.Errorf("the trees have grown from %d by %d bytes", before, grown)
	}
	wantSame(t, "the plain copy", r.src, r.dst)
}

func TestWhatTheDestinationHasIsNotSentAgain(t *testing.T) {
	r := newRig(t)
	r.write("dir/a", "one", "dir/b", "two", "c", "three")
	first := r.runSafely()
	for name, change := range map[string]func(){
		"a rename":    func() { testkit.NoError(t, os.Rename(r.src+"/dir", r.src+"/renamed")) },
		"a duplicate": func() { r.write("d", "one") },
		"a revert":    func() { r.write("c", "other"); r.runSafely(); r.write("c", "three") },
	} {
		change()
		result, sent := r.runCounting()
		wantClean(t, result)
		wantEqual(t, name, sent)
	}
	wantSame(t, "the plain copy", r.src, r.dst)
	wantFiles(t, r.extract(first), "dir/a", "one", "dir/b", "two", "c", "three")
}

func TestOldVersionsArePlainPrivateFilesUnderTheirTimeAndPath(t *testing.T) {
	r := newRig(t)
	r.write("taxes/2026.txt", "draft")
	r.runSafely()
	r.write("taxes/2026.txt", "final")
	r.runSafely()
	wantFiles(t, filepath.Join(r.dst, plain.historyDir), "2027-01-01T010000Z/taxes/2026.txt", "draft")
	if mode := testkit.Must(os.Stat(filepath.Join(r.dst, plain.historyDir))).Mode().Perm(); mode != 0o700 {
		t.Errorf("the history has mode %o", mode)
	}
}

func TestAnEditThatKeepsSizeAndTimeIsAVersion(t *testing.T) {
	r := newRig(t)
	for _, text := range []string{"before", "after!"} {
		r.write("container.hc", text)
		testkit.NoError(t, os.Chtimes(r.src+"/container.hc", r.now, time.Unix(1e9, 0)))
		r.rest()
		r.runSafely()
		wantFiles(t, r.dst, "container.hc", text)
	}
}

func TestHolesStayHoles(t *testing.T) {
	r := newRig(t)
	r.write("disk.img", "start")
	testkit.NoError(t, os.Truncate(r.src+"/disk.img", 8<<20))
	for _, dir := range []string{r.extract(r.runSafely()), r.dst} {
		wantSame(t, "the copy", r.src, dir)
		if blocks := testkit.Must(os.Stat(dir + "/disk.img")).Sys().(*syscall.Stat_t).Blocks; blocks*512 > 1<<20 {
			t.Errorf("%s takes %d blocks", dir, blocks)
		}
	}
}

func TestASourceThatIsALinkIsBackedUpWithItsContent(t *testing.T) {
	real, link := t.TempDir(), filepath.Join(t.TempDir(), "Documents")
	put(t, real, "cv.txt", "text")
	testkit.NoError(t, os.Symlink(real, link))
	r := newRigAt(t, link, t.TempDir())
	r.runSafely()
	wantFiles(t, r.dst, "cv.txt", "text")
}

func TestABackupWritesNothingIntoItsSourceAndNeedsNoRoomThere(t *testing.T) {
	r := newRig(t)
	r.write("a", "one")
	r.rest()
	r.source = NewSource(beneathtest.Open(t, r.src, func(op beneath.Op, path string) error {
		if isWrite(op) {
			t.Errorf("%s %s in the source", op, path)
		}
		return nil
	}), beneathtest.Open(t, t.TempDir(), beneathtest.Always(beneath.OpCreate, "", syscall.ENOSPC)))
	r.runSafely()
	wantFiles(t, r.dst, "a", "one")
}

func TestWhatCannotBeReadKeepsItsVersion(t *testing.T) {
	r := newRig(t)
	r.write("locked/a", "one", "secret", "two", "open", "three")
	r.runSafely()
	r.write("secret", "newer", "never", "read", "open", "edited")
	readable := r.source
	r.source = NewSource(beneathtest.Open(t, r.src, beneathtest.Always(beneath.OpReadDir, "locked", syscall.EACCES),
		beneathtest.Always(beneath.OpRead, "secret", syscall.EIO), beneathtest.Always(beneath.OpOpen, "never", syscall.EACCES)), readable.state)
	result := r.run()
	wantProblems(t, result.Unread, "unreadable locked", "unreadable never", "unreadable secret")
	wantFiles(t, r.dst, "locked/a", "one", "secret", "two", "open", "edited")
	if result.Safe() || r.run().Recorded {
		t.Errorf("%+v", result.Snapshot)
	}
	r.source = readable
	r.runSafely()
}

func TestAMissingMountIsUnreadable(t *testing.T) {
	needs.Root(t)
	r := newRig(t)
	point := filepath.Join(r.src, "media/disk")
	testkit.NoError(t, os.MkdirAll(point, 0o755))
	beneathtest.MountTmpfs(t, point, "size=1m")
	r.write("media/disk/film", "one", "note", "two")
	r.runSafely()
	testkit.NoError(t, kernel.Detach(point))
	r.remove("media")
	r.write("note", "edited")
	for range 2 {
		wantProblems(t, r.run().Unread, "mount_missing media/disk")
		wantFiles(t, r.dst, "media/disk/film", "one", "note", "edited")
	}
	scan := r.scan(ScanOptions{})
	wantClean(t, testkit.Must(r.backup.Take(t.Context(), scan.State, scan, TakeOptions{AcceptMounts: true})))
	wantFiles(t, r.dst, "note", "edited")
}

func TestANewDiskAtTheSourceIsALargeChange(t *testing.T) {
	src := filepath.Join(t.TempDir(), "disk")
	beneathtest.NewDisk(t, "ext4", src)
	r := newRigAt(t, src, t.TempDir())
	r.write("a", "one")
	r.runSafely()
	testkit.NoError(t, r.source.root.Close(), kernel.Detach(src))
	r.source = NewSource(beneathtest.Open(t, src), r.source.state)
	if s := r.runSafely(); s.Pinned != 1 {
		t.Errorf("pinned %d", s.Pinned)
	}
	wantFiles(t, r.dst, "a", "one")
}

func TestThePlainCopyIsRepairedAndOtherProgramsLoseNothing(t *testing.T) {
	r := newRig(t)
	r.write("edited", "one", "deleted", "two", "dir/a", "three", "chmod", "four")
	r.runSafely()
	before := testkit.Must(os.Stat(r.dst + "/edited"))
	put(t, r.dst, "edited", "ONE")
	testkit.NoError(t, os.Chtimes(r.dst+"/edited", r.now, before.ModTime()), os.Remove(r.dst+"/deleted"), os.RemoveAll(r.dst+"/dir"),
		os.Chmod(r.dst+"/chmod", 0o666))
	put(t, r.dst, "dir", "in the way")
	put(t, r.dst, "thumbnail", "added")

	result, sent := r.runCounting()
	if !result.Safe() || result.Recorded {
		t.Errorf("%+v", result)
	}
	wantEqual(t, "sent", sent, "deleted", "dir/a", "edited")
	wantEqual(t, "set aside", result.SetAside, "dir", "edited")
	r.expire(keepNothing)
	wantEqual(t, "set aside", texts(t, filepath.Join(r.dst, plain.setAsideDir)), "ONE", "in the way")
	testkit.NoError(t, os.Remove(r.dst+"/thumbnail"))
	r.runSafely()
	wantSame(t, "the plain copy", r.src, r.dst)
}

func TestACopyByRsyncIsTheFirstSnapshot(t *testing.T) {
	r := newRig(t)
	r.write("same", "one", "edited", "old", "deleted", "last")
	command(t, "rsync", "-a", r.src+"/", r.dst)
	r.write("edited", "new")
	r.remove("deleted")
	result, sent := r.runCounting()
	wantClean(t, result)
	wantEqual(t, "sent", sent, "edited")
	wantSame(t, "the plain copy", r.src, r.dst)
	wantFiles(t, r.extract(r.records()[0]), "same", "one", "edited", "old", "deleted", "last")
	if adopted := r.records()[0]; !adopted.Time.Before(result.Snapshot.Time) {
		t.Errorf("no time selects the copy: it is of %s, and the next snapshot of %s", adopted.Time, result.Snapshot.Time)
	}
}

func TestAnInterruptedFirstRunResumes(t *testing.T) {
	r := newRig(t)
	r.writeMany("docs", 5, "first")
	scan := r.scan(ScanOptions{})
	broken := r.backupAt(r.dst, beneathtest.Always(beneath.OpCreate, plain.recordsDir+"/new", syscall.ENODEV))
	if _, err := broken.Take(t.Context(), scan.State, scan, TakeOptions{}); err == nil {
		t.Fatal("the run was not interrupted")
	}
	r.expire(keepNothing)
	result, sent := r.runCounting()
	wantClean(t, result)
	wantEqual(t, "sent", sent)
}

// forged is an origin that makes its trees by hand.
func forged(t *testing.T, entries ...Entry) *Scan {
	f := newForest(t.Context(), nil, "")
	w := treeWriter{forest: f}
	for _, e := range entries {
		w.add(&e)
	}
	return &Scan{State: State{Tree: w.finish(), Attrs: Attrs{Mode: 0o700}}, pages: f.made, seed: maphash.MakeSeed()}
}

func TestInvalidTreesAreRefused(t *testing.T) {
	file := func(name string) Entry { return Entry{Name: name, Kind: File, Hash: emptyContent} }
	for name, entries := range map[string][]Entry{
		"the parent":           {{Name: "..", Kind: Directory}},
		"a slash":              {file("../outside")},
		"no name":              {file("")},
		"a NUL":                {file(`a\x00b`)},
		"our own directory":    {{Name: beneath.ControlDir, Kind: Directory}},
		"a name twice":         {{Name: "a", Kind: Symlink, Target: "/tmp"}, {Name: "a", Kind: Directory}},
		"names out of order":   {file("b"), file("a")},
		"an unknown kind":      {{Name: "a", Kind: 'x'}},
		"a link to nothing":    {{Name: "a", Kind: Symlink}},
		"a size without bytes": {{Name: "a", Kind: File, Hash: emptyContent, Size: 5}},
		"a mode with a type":   {{Name: "a", Kind: Directory, Attrs: Attrs{Mode: 0o100644}}},
		"a missing tree":       {{Name: "a", Kind: Directory, Hash: Hash{1}}},
	} {
		r, scan := newRig(t), forged(t, entries...)
		if _, err := r.backup.Take(t.Context(), scan.State, scan, TakeOptions{}); err == nil || len(r.records()) > 0 {
			t.Errorf("%s is accepted", name)
		}
		if _, err := Extract(t.Context(), scan, RestoreOptions{Tree: scan.Tree}, beneathtest.Open(t, t.TempDir())); err == nil {
			t.Errorf("%s is extracted", name)
		}
	}
}

func TestAScanServesOnlyItsOwnFiles(t *testing.T) {
	r := newRig(t)
	r.write("public", "one", "token", "secret")
	scan := r.scan(ScanOptions{Ignore: func(path string, _ bool) bool { return path == "token" }})
	wanted := []Wanted{{Path: "token", Size: 6, Hash: sha256.Sum256([]byte("secret"))}, {Path: "public", Size: 3}}
	testkit.NoError(t, scan.Send(t.Context(), wanted, func(file Wanted, c Content) error {
		if c.CopyTo(struct{ io.WriterAt }{}) == nil {
			t.Errorf("%s is served", file.Path)
		}
		return nil
	}))
}

func TestOneRunWritesAtATime(t *testing.T) {
	r := newRig(t)
	r.write("a", "one")
	other, asked := r.backupAt(r.dst), false
	r.backup = r.backupAt(r.dst, beneathtest.At(beneath.OpCreate, plain.recordsDir+"/new", 1, func(string) error {
		_, err := other.Expire(t.Context(), ExpireOptions{Keep: keepNothing})
		asked = errors.Is(err, ErrLocked)
		return nil
	}))
	if r.runSafely(); !asked {
		t.Error("an expiry ran beside the backup")
	}
}

func TestAnAdoptedCopyLeavesItsOtherHardLinksAlone(t *testing.T) {
	r, older, reference := newRig(t), t.TempDir(), t.TempDir()
	r.write("single", "one", "pair", "two", "same", "three")
	testkit.NoError(t, os.Link(r.src+"/pair", r.src+"/twin"))
	for _, line := range [][]string{{"-a", r.src + "/.", r.dst}, {"-a", r.src + "/.", reference}, {"-al", r.dst + "/.", older}} {
		testkit.NoError(t, exec.Command("cp", line...).Run())
	}
	testkit.NoError(t, os.Chmod(r.src+"/single", 0o400), os.Chtimes(r.src+"/pair", time.Time{}, time.Unix(1e9, 0)))
	r.runSafely()
	wantSame(t, "the plain copy", r.src, r.dst)
	wantSame(t, "the older snapshot", reference, older)
}
