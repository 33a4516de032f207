//go:build linux

package work_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/needs"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// heedModes makes the rest of the test obey permission bits, also when root runs it. Its thread ends with it.
func heedModes(t *testing.T) {
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var caps [2]unix.CapUserData
	must(t, unix.Capget(&header, &caps[0]))
	caps[0].Effective &^= 1 << unix.CAP_DAC_OVERRIDE
	must(t, unix.Capset(&header, &caps[0]))
}

// discard removes both machines, read-only directories too.
func (r *rig) discard() {
	r.src.end()
	r.dst.end()
	dir := filepath.Dir(r.src.dir)
	_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			err = os.Chmod(name, 0o700)
		}
		return err
	})
	_ = os.RemoveAll(dir)
}

// plant makes names below the directory t: "a/" is a directory, "a=text" a file, "a>text" a symbolic link, "a+b" a further name
// of b. The directory ro is read-only, and everything has the date.
func (s *side) plant(date time.Time, names ...string) {
	for _, spec := range names {
		i := strings.IndexAny(spec+"=", "=>+")
		name := s.at("content", "t/"+spec[:i])
		must(s.t, os.MkdirAll(filepath.Dir(name), 0o755))
		switch {
		case i == len(spec):
			must(s.t, os.Mkdir(name, 0o750))
		case spec[i] == '=':
			must(s.t, os.WriteFile(name, []byte(spec[i+1:]), 0o644))
		case spec[i] == '>':
			must(s.t, os.Symlink(spec[i+1:], name))
		default:
			must(s.t, os.Link(s.at("content", "t/"+spec[i+1:]), name))
		}
	}
	ts, err := unix.TimeToTimespec(date)
	if err != nil {
		s.t.Skip("this system cannot set the date")
	}
	for name, l := range listing(s.t, s.paths["content"]) {
		if !l.mode.IsDir() && date.Year() != old.Year() {
			continue // the backend waits before it reads a file of a far date
		}
		must(s.t, unix.UtimesNanoAt(unix.AT_FDCWD, s.at("content", name), []unix.Timespec{ts, ts}, unix.AT_SYMLINK_NOFOLLOW))
		if filepath.Base(name) == "ro" {
			must(s.t, os.Chmod(s.at("content", name), 0o555))
		}
	}
}

// portrait is a listing with all that rsync -aH keeps, and without inodes.
func (s *side) portrait() map[string]line {
	all := listing(s.t, s.paths["content"])
	names := map[uint64]int{}
	for _, l := range all {
		names[l.inode]++
	}
	for name, l := range all {
		var st unix.Stat_t
		must(s.t, unix.Lstat(s.at("content", name), &st))
		l.link, l.inode = fmt.Sprint(l.link, " ", st.Uid, st.Gid, st.Mtim, names[l.inode]), 0
		all[name] = l
	}
	return all
}

// wholeTree makes the job one that knows of directories.
func (r *rig) wholeTree() {
	r.def.Tree = &pb.TreePlan{SourceShapeRevision: r.tree(r.src, r.resource).Header.GetShapeRevision(), AllDirectories: true}
}

// evictingTree is a rig whose EVICT is verified, of a tree with all kinds of names. The fifo is left out.
func evictingTree(t *testing.T, date time.Time, fifo bool) *rig {
	r := newRig(t)
	t.Cleanup(r.discard)
	if fifo {
		must(t, os.MkdirAll(r.src.at("content", "t/ro"), 0o755))
		must(t, unix.Mkfifo(r.src.at("content", "t/ro/fifo"), 0o600))
	}
	for _, s := range []*side{r.src, r.dst} {
		s.plant(date, "ro/a=12345", "ro/empty/", "b+ro/a", "out>/x", "deep/ro/Icon\r=1")
	}
	r.start()
	r.adopt("t")
	r.all()
	r.transfer("t")
	r.wholeTree()
	r.evict()
	r.steps(verifying)
	return r
}

// atEveryPoint calls try with a stopper for each change in turn, until one run is not stopped.
func atEveryPoint(t *testing.T, try func(stop *stopper) *rig) {
	t.Parallel()
	heedModes(t)
	for n := 1; ; n += stride() {
		stop := &stopper{n: n}
		try(stop).discard()
		if t.Failed() {
			t.Fatalf("stopped at change %d, %s", n, stop.what())
		}
		if !stop.stopped() {
			return
		}
	}
}

// survive runs the steps, and after the kill the rest of them.
func (r *rig) survive(stop *stopper, list ...pb.JobStep) {
	r.t.Helper()
	at, stopped := r.until(stop, list)
	r.restart(nil)
	if stopped {
		r.steps(list[at:]...)
	}
}

func TestTreeIsReleasedAndRestoredAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r := evictingTree(t, old, true)
		had := r.src.portrait()
		r.survive(stop, release, restore)
		r.close()
		same(t, "restored", r.src.portrait(), had)
		r.noLeftovers()
		return r
	})
}

func TestTreeIsReleasedAndPurgedAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r := evictingTree(t, old, true)
		had := listing(t, r.src.paths["content"])
		r.survive(stop, release, purge)
		r.close()
		same(t, "left", listing(t, r.src.paths["content"]), map[string]line{"t": had["t"], "t/ro": had["t/ro"], "t/ro/fifo": had["t/ro/fifo"]})
		r.noLeftovers()
		if e := r.src.evidence[purge].GetPurge(); e.GetEntriesRemoved() != 4 || e.GetBytesFreed() != 8 {
			t.Errorf("an inode counts once: %v", e)
		}
		return r
	})
}

func TestRestoreOfAReleaseThatWasCutShort(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r := evictingTree(t, old, true)
		had := r.holdings()
		r.until(stop, []pb.JobStep{release})
		r.restart(nil)
		r.steps(restore)
		same(t, "restored", r.holdings(), had)
		return r
	})
}

func TestRestoreKeepsTheDatesOfDirectories(t *testing.T) {
	for _, year := range []int{1601, 1970, 2400} {
		for _, lost := range []bool{false, true} {
			r := evictingTree(t, time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), false)
			had := r.src.portrait()
			r.steps(release)
			same(t, "released", r.src.portrait(), nil)
			if lost {
				r.next()
			}
			r.steps(restore)
			if lost { // only the journal knows that they were read-only
				must(t, os.Chmod(r.src.at("content", "t/ro"), 0o555))
				must(t, os.Chmod(r.src.at("content", "t/deep/ro"), 0o555))
			}
			same(t, fmt.Sprint(year, lost), r.src.portrait(), had)
		}
	}
}

func TestReleaseRefusesAnotherShape(t *testing.T) {
	r := evictingTree(t, old, false)
	must(t, os.Mkdir(r.src.at("content", "t/new"), 0o755))
	had := r.src.portrait()
	r.fails(release, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
	same(t, "refused", r.src.portrait(), had)
}

func TestReleaseKeepsTheOnlyCopyOfLinks(t *testing.T) {
	r := newRig(t)
	r.src.plant(old, "only>/x")
	r.dst.paths["content"] = r.src.paths["content"]
	r.start()
	r.adopt("t")
	r.all()
	r.wholeTree()
	r.evict()
	r.steps(verifying)
	r.fails(release, pb.ErrorCode_ERROR_CODE_UNSAFE_STATE)
}

func TestReleaseRefusesBeforeItsRecordWhatItCannotMove(t *testing.T) {
	for _, c := range []struct {
		name, dir string
		code      pb.ErrorCode
	}{
		{"directory of another user", "t/d", pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED},
		{"trash of another user", ".archive-control/trash", pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED},
		{"another file system", "t/d", pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			dir := r.src.at("content", c.dir)
			must(t, os.MkdirAll(dir, 0o755))
			if c.code == pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT {
				beneathtest.MountTmpfs(t, dir, "mode=0755,size=1m")
			} else {
				needs.Root(t)
				must(t, os.Chown(dir, 4711, 4711))
			}
			r.src.plant(old, "a=a", "d/b=b")
			r.dst.plant(old, "a=a", "d/b=b")
			r.start()
			r.adopt("t")
			r.all()
			r.transfer("t")
			r.wholeTree()
			r.evict()
			r.steps(verifying)
			had := r.src.portrait()
			heedModes(t)
			if d := r.fails(release, c.code); r.src.record != nil || d.GetDetails()["path"] != c.dir {
				t.Errorf("%v, with the record %v", d, r.src.record)
			}
			same(t, "refused", r.src.portrait(), had)
		})
	}
}

func TestReleaseKeepsAFileEditedWhileTheTreeIsListed(t *testing.T) {
	r := evictingTree(t, old, false)
	r.src.reached = func(point string) {
		if point == "release: listed" {
			must(t, os.WriteFile(r.src.at("content", "t/b"), []byte("54321"), 0o644))
		}
	}
	r.fails(release, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
}
