//go:build linux

package work_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend/disk"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// The file t/sub/a is to be a link to member/a. The pool would create t on disk 1.
func TestTwinsAreStoredOnceOnMergerfs(t *testing.T) {
	for name, c := range map[string]struct {
		member, work int       // their disks
		dirs         [2]string // what else each disk has
		links        uint32
	}{
		"work area on another disk":       {member: 1, links: 1},
		"more space on another disk":      {dirs: [2]string{1: "member"}, links: 1},
		"both on another disk":            {work: 1, links: 1},
		"destination on both disks":       {work: 1, dirs: [2]string{"t", "t"}, links: 1},
		"destination only on another one": {work: 1, dirs: [2]string{1: "t"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPooled(t, beneathtest.Mergerfs)
			behind := func(disk int, name string) string { return filepath.Join(p.disks[1][disk], "content", name) }
			prepare := func() {
				p.reset(t, []string{"sub/a=12345", "own=1"}, nil)
				must(t, os.Remove(behind(0, beneath.ControlDir)))
				for _, dir := range []string{behind(c.work, beneath.ControlDir), behind(c.member, "member"), behind(0, c.dirs[0]), behind(1, c.dirs[1])} {
					must(t, os.MkdirAll(dir, 0o755))
				}
				must(t, os.WriteFile(behind(c.member, "member/a"), []byte("12345"), 0o644))
				must(t, os.Chtimes(behind(c.member, "member/a"), old, old))
				p.rig.copyTree("t/sub/a")
				p.def.Baseline.HeldBy = []*pb.GroupMember{{ResourceId: p.find(p.dst, "member"), Files: []*pb.SharedFiles{{First: 1, Count: 1}}}}
				p.steps(stage, transfer)
			}
			check := func(stop *stopper, links uint32) {
				t.Helper()
				p.close()
				p.noLeftovers()
				for name := range p.files(p.dst) {
					if strings.Contains(name, disk.TempPrefix) {
						t.Errorf("%s is left", name)
					}
				}
				if names := uint32(p.dst.stat("member/a").Nlink); names != 1+links || t.Failed() {
					t.Fatalf("the member's file has %d names, want %d; killed at %q", names, 1+links, stop.what())
				}
			}
			for n := sweep.Length(len(name), 1); ; n += sweep.Length(19, 1) {
				prepare()
				stop := &stopper{n: n}
				p.do(stop, materialize)
				p.do(nil, verifying)
				check(stop, c.links)
				if m := p.dst.evidence[materialize].GetMaterialize().GetMethods(); m["HARDLINK"] != c.links {
					t.Fatalf("methods %v; killed at %q", m, stop.what())
				}

				prepare()
				stop = &stopper{n: n}
				p.until(stop, []pb.JobStep{materialize})
				p.restart(nil)
				must(t, p.undoTarget())
				if check(stop, 0); !stop.stopped() {
					return
				}
			}
		})
	}
}

func TestNewLinkInAFolderIsStoredOnceOnMergerfs(t *testing.T) {
	t.Parallel()
	p := newPooled(t, beneathtest.Mergerfs)
	p.reset(t, nil, []string{"a=12345"})
	p.src = newSide(t, tempDir(t), "content", "outbox", "metainfo") // a pool would hide its links
	p.dst.shared["box"] = p.src.paths["outbox"]
	p.src.plant(old, "a=12345", "sub/b+a", "sub/c+a")
	p.rig.copyTree("t/a").all()
	if p.forget(); p.dst.stat("t/a").Nlink != 3 {
		t.Errorf("the file has %d names", p.dst.stat("t/a").Nlink)
	}
}
