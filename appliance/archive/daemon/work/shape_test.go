//go:build linux

package work_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon/work"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// everyKind is a rig with a tree of every kind of name, and two file systems between its machines.
func everyKind(t *testing.T) *rig {
	r := newRig(t)
	t.Cleanup(r.discard)
	r.src.plant(old, "a=12345", "ro/b+a", "ro/c+a", "ro/empty/", "out>../../x\n", "ro/Icon\r=1")
	must(t, os.Chmod(r.src.at("content", "t/a"), 0o440))
	r.dst.hooks["receive"] = elsewhere
	return r
}

// copyTree starts the machines and writes the definition of a TRANSFER of t, of which the target has the files named.
func (r *rig) copyTree(present ...string) *rig {
	r.start()
	r.transfer("t")
	r.wholeTree()
	var set []uint32
	files := r.tree(r.src, r.resource).Files
	for i := range files.Len() {
		if f := files.Entry(i); slices.Contains(present, f.GetPath()) {
			set = append(set, f.GetIndex())
		}
	}
	r.def.Baseline.Present = archive.Indices(set...).Message()
	return r
}

func (s *side) stat(name string) (st unix.Stat_t) {
	s.t.Helper()
	must(s.t, unix.Lstat(s.at("content", name), &st))
	return st
}

func (s *side) hasModes(want map[string]uint32) {
	s.t.Helper()
	for name, mode := range want {
		if got := s.stat(name).Mode & 0o7777; got != mode {
			s.t.Errorf("%s has mode %04o, want %04o", name, got, mode)
		}
	}
}

var treeCopies = map[string]func(*rig) *rig{
	"whole": func(r *rig) *rig { return r.copyTree() },
	"one file system": func(r *rig) *rig {
		delete(r.dst.hooks, "receive")
		return r.copyTree()
	},
	"into a read-only copy": func(r *rig) *rig {
		r.dst.plant(old, "ro/b=12345")
		must(r.t, os.Chmod(r.dst.at("content", "t/ro/b"), 0o440))
		return r.copyTree("t/ro/b")
	},
}

func TestTreeCopyAtEveryPoint(t *testing.T) {
	for name, job := range treeCopies {
		each := func(what string, try func(r *rig, stop *stopper) (arrives bool)) {
			t.Run(name+"/"+what, func(t *testing.T) {
				atEveryPoint(t, func(stop *stopper) *rig {
					r := job(everyKind(t))
					source, want := r.src.portrait(), r.dst.portrait()
					if try(r, stop) {
						want = source
					}
					r.restart(nil)
					r.close()
					same(t, "source", r.src.portrait(), source)
					same(t, "target", r.dst.portrait(), want)
					r.noLeftovers()
					return r
				})
			})
		}
		each("killed", func(r *rig, stop *stopper) bool {
			r.survive(stop, plan(r.def)...)
			return true
		})
		each("failed", func(r *rig, stop *stopper) bool {
			r.steps(stage, transfer)
			stop.once = true
			r.restart(stop)
			for _, step := range []pb.JobStep{materialize, verifying, commit} {
				if _, err := r.run(step); err != nil {
					r.steps(step)
				}
			}
			return true
		})
		each("cancelled", func(r *rig, stop *stopper) bool {
			r.steps(stage, transfer)
			r.until(stop, []pb.JobStep{materialize, verifying})
			r.restart(nil)
			must(r.t, r.undoTarget())
			return false
		})
	}
}

// NFS cannot rename without replacing.
func TestTreeCopyToAShareKilledAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r := everyKind(t).copyTree()
		r.dst.hooks["content"] = beneathtest.Always(beneath.OpRename, "", syscall.EINVAL)
		r.def.Baseline.FilesystemProfile.SupportsNoreplaceRename = false
		r.steps(stage, transfer)
		r.survive(stop, materialize, verifying, commit)
		r.close()
		same(t, "target", r.dst.portrait(), r.src.portrait())
		return r
	})
}

func TestOnlyTheDeltaIsCarriedAndEachInodeOnce(t *testing.T) {
	for _, c := range []struct {
		has, present []string
		payload      uint64
	}{
		{nil, nil, 6},
		{[]string{"ro/c=12345"}, []string{"t/ro/c"}, 1},
		{[]string{"ro/c=12345"}, nil, 6},
		{[]string{"a=12345", "ro/b+a", "ro/c+a", "out>../../x\n", "ro/Icon\r=1"}, []string{"t/a", "t/ro/b", "t/ro/c", "t/out", `t/ro/Icon\x0d`}, 0},
	} {
		r := everyKind(t)
		must(t, os.Chmod(r.src.at("content", "t/a"), 0o644))
		r.dst.plant(old, c.has...)
		r.copyTree(c.present...)
		var reads atomic.Int32
		r.src.hooks["content"] = func(op beneath.Op, _ string) error {
			if op == beneath.OpRead {
				reads.Add(1)
			}
			return nil
		}
		r.all()
		same(t, "target", r.dst.portrait(), r.src.portrait())
		carried, verified := r.dst.evidence[transfer].GetTransfer().GetLogicalBytes(), r.dst.evidence[verifying].GetVerify().GetBytesRead()
		if carried != c.payload || verified != 6 || reads.Load() != 0 { // the source was hashed before
			t.Errorf("with %q: %d bytes carried, %d verified, %d reads at the source", c.present, carried, verified, reads.Load())
		}
	}
}

func TestSelectionTakesTheDirectoriesAboveIt(t *testing.T) {
	r := everyKind(t).copyTree()
	r.def.Requested, r.def.Tree.AllDirectories = archive.Indices(4).Message(), false
	r.all()
	r.dst.hasModes(map[string]uint32{"t/ro": 0o555, "t/ro/c": 0o440})
	if got := r.dst.portrait(); len(got) != 3 {
		t.Errorf("the target has %v", got)
	}
}

func TestTorrentKeepsItsAttributes(t *testing.T) {
	r := newRig(t)
	r.torrent(torrenttest.Options{Version: torrenttest.Hybrid, Name: "t"}, entries())
	must(t, os.Chmod(r.src.at("content", "t/a"), 0o710))
	r.src.plant(old)
	r.dst.hooks["receive"] = elsewhere
	r.copyTree().all()
	same(t, "target", r.dst.portrait(), r.src.portrait())
}

func TestConfiguredModesLeaveTheSourceAlone(t *testing.T) {
	for _, list := range []methods{nil, {byRename}, {byLink}} {
		for _, hook := range []beneath.Hook{nil, elsewhere} {
			r := everyKind(t)
			r.dst.hooks["receive"] = hook
			r.dst.options = func(o *work.Options) { o.FileMode, o.DirMode = 0o660, 0o770 }
			source := r.src.portrait()
			r.copyTree().def.Policies.MaterializeMethods = list
			r.all()
			same(t, "source", r.src.portrait(), source)
			r.dst.hasModes(map[string]uint32{"t/a": 0o660, "t/ro/c": 0o660, "t/ro": 0o770, "t/ro/empty": 0o770})
		}
	}
}

func TestOwnersAreKeptAsFarAsTheDaemonMay(t *testing.T) {
	needs.Root(t)
	foreign := func(t *testing.T) *rig {
		r := everyKind(t)
		for name := range r.src.portrait() {
			must(t, os.Lchown(r.src.at("content", name), 4711, 4712))
		}
		must(t, errors.Join(unix.Chmod(r.src.at("content", "t/a"), 0o6055), unix.Chmod(r.src.at("content", "t/ro/empty"), 0o1055)))
		return r.copyTree()
	}
	t.Run("root", func(t *testing.T) {
		r := foreign(t)
		r.all()
		same(t, "target", r.dst.portrait(), r.src.portrait())
	})
	t.Run("a staged copy is not copied again", func(t *testing.T) {
		r := foreign(t)
		delete(r.dst.hooks, "receive")
		r.def.Policies.StageMethods = methods{bySparse}
		r.steps(plan(r.def)...)
		same(t, "target", r.dst.portrait(), r.src.portrait())
		if r.dst.stat("t/ro/Icon\r").Ino != inode(t, r.jobDir(r.src, "outbox", "payload/00000002")) {
			t.Error("the file takes its space twice")
		}
	})
	t.Run("another user", func(t *testing.T) {
		const user, unchanged = 4713, ^uintptr(0)
		r := foreign(t)
		r.steps(stage, transfer)
		must(t, filepath.WalkDir(filepath.Dir(r.dst.dir), func(name string, _ fs.DirEntry, err error) error {
			return errors.Join(err, os.Lchown(name, user, -1))
		}))
		runtime.LockOSThread() // for good: the raw call changes this thread alone, which ends with the test
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, unchanged, user, unchanged); errno != 0 {
			t.Fatal(errno)
		}
		defer unix.RawSyscall(unix.SYS_SETRESUID, unchanged, 0, unchanged)
		r.dst.start(nil)
		r.steps(materialize, verifying, commit)
		r.dst.hasModes(map[string]uint32{"t/a": 0o455, "t/ro": 0o555, "t/ro/empty": 0o1555})
		if st := r.dst.stat("t/a"); st.Uid != user || st.Nlink != 3 {
			t.Errorf("t/a is %+v", st)
		}
	})
}

func TestFileSystemThatKeepsLess(t *testing.T) {
	r := everyKind(t).copyTree()
	r.dst.hooks["content"] = func(op beneath.Op, name string) error {
		info, err := os.Lstat(r.dst.at("content", name))
		if op == beneath.OpLink || (op == beneath.OpChmod || op == beneath.OpSetTime) && err == nil && !info.Mode().IsRegular() {
			return syscall.EPERM
		}
		return nil
	}
	r.all()
	copied(t, listing(t, r.dst.paths["content"]), listing(t, r.src.paths["content"]))
	r.dst.hasModes(map[string]uint32{"t/ro/c": 0o440})
	if n := r.dst.stat("t/ro/c").Nlink; n != 1 {
		t.Errorf("%d names without hard links", n)
	}
}

func TestVerifyProvesTheShape(t *testing.T) {
	for _, c := range []struct {
		name, says string
		change     func(name string) error
	}{
		{"t/empty", "is missing", os.Remove},
		{"t/link", "leads to a and must lead to ./a", func(name string) error { return errors.Join(os.Remove(name), os.Symlink("a", name)) }},
	} {
		t.Run(c.says, func(t *testing.T) {
			r := newRig(t)
			r.src.plant(old, "a=1", "b+a", "link>./a", "empty/")
			r.dst.hooks["receive"] = elsewhere
			r.copyTree().steps(stage, transfer, materialize)
			must(t, c.change(r.dst.at("content", c.name)))
			if d := r.fails(verifying, pb.ErrorCode_ERROR_CODE_INTEGRITY_FAILURE); !strings.Contains(d.GetMessage(), c.name+" "+c.says) {
				t.Error(d.GetMessage())
			}
		})
	}
}

func TestStageRefusesAnotherShape(t *testing.T) {
	for _, during := range []bool{false, true} {
		r := everyKind(t).copyTree()
		change := func(string) { must(t, os.MkdirAll(r.src.at("content", "t/new"), 0o755)) }
		if r.src.reached = change; !during {
			change("")
		}
		r.fails(stage, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
		r.noLeftovers()
	}
}

func TestLinksAtTheTargetAreNotFollowed(t *testing.T) {
	for link, code := range map[string]pb.ErrorCode{"ro>../other": beneath.PathUnsafe, "ro/empty>../../other": beneath.PathUnsafe,
		"ro/b>../../other/b": beneath.PathConflict} {
		r := everyKind(t)
		r.dst.plant(old, "../other/b=12345", link)
		had := r.dst.portrait()
		r.copyTree().steps(stage, transfer)
		r.fails(materialize, code)
		same(t, link, r.dst.portrait(), had)
	}
}
