//go:build linux

package work_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/layout"
)

// The corrupt file differs in two blocks, so that a kill can fall between two writes.
var (
	soundBytes   = strings.Repeat("s", 70_000)
	corruptBytes = "x" + soundBytes[2:] + "x"
)

// repairing is a rig before MATERIALIZE of a repair of a file with two names in the copy, one in a read-only directory, and a
// third in a library outside the root.
func repairing(t *testing.T) (r *rig, link string) {
	r = newRig(t)
	t.Cleanup(r.discard)
	r.src.plant(old, "a="+soundBytes, "ro/b+a")
	r.dst.plant(old, "a="+corruptBytes, "ro/b+a")
	link = filepath.Join(r.dst.dir, "film")
	must(t, os.Link(r.dst.at("content", "t/a"), link))
	r.refresh(nil, []string{"a", "ro/b"}, func(plan *pb.Refresh) {
		sum := fmt.Sprintf("%x", sha256.Sum256([]byte(soundBytes)))
		plan.InPlace, plan.Mends = plan.Retired, []*pb.FileFinding{{Path: "t/a", Sha256: sum}, {Path: "t/ro/b", Sha256: sum}}
	})
	return r, link
}

func hasBytes(t *testing.T, name, want string) os.FileInfo {
	t.Helper()
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Fatalf("%s has %.5q, want %.5q: %v", name, got, want, err)
	}
	info, err := os.Stat(name)
	must(t, err)
	return info
}

func TestRepairInPlaceKilledAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r, link := repairing(t)
		r.steps(materialize, verifying)
		hasBytes(t, link, corruptBytes) // up to here the job can be cancelled
		r.survive(stop, commit)
		r.close()
		library := hasBytes(t, link, soundBytes)
		trash := r.dst.at("content", layout.TrashDir(r.def.GetJobId()))
		for _, name := range []string{"t/a", "t/ro/b"} {
			if !os.SameFile(hasBytes(t, r.dst.at("content", name), soundBytes), library) || !library.ModTime().Equal(old) {
				t.Errorf("%s is no longer the library's file, or has the time %v", name, library.ModTime())
			}
			hasBytes(t, filepath.Join(trash, name), corruptBytes)
		}
		if left, _ := filepath.Glob(trash + "/.archive-control/saved-*"); len(left) > 0 {
			t.Errorf("left: %v", left)
		}
		if got := listing(t, r.dst.paths["content"])["t/ro"].mode.Perm(); got != 0o555 {
			t.Errorf("the read-only directory has mode %o", got)
		}
		return r
	})
}

func TestRepairInPlaceKeepsAnEditAtEveryPoint(t *testing.T) {
	atEveryPoint(t, func(stop *stopper) *rig {
		r, link := repairing(t)
		r.steps(materialize, verifying)
		r.until(stop, []pb.JobStep{commit})
		r.restart(nil)
		trash := r.dst.at("content", layout.TrashDir(r.def.GetJobId()))
		library, err := os.Stat(link)
		must(t, err)
		if own, err := os.Stat(r.dst.at("content", "t/a")); err != nil || os.SameFile(own, library) {
			stop.n = 0 // from here on an edit is one of the repaired file
			return r
		}
		edited := "tag" + soundBytes[3:]
		must(t, os.WriteFile(link, []byte(edited), 0))
		_, err = r.run(commit)
		heldFor(t, err, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
		hasBytes(t, link, edited)

		for i, name := range []string{"t/a", "t/ro/b"} { // as the message advises
			must(t, os.Rename(filepath.Join(trash, name), fmt.Sprint(link, i)))
		}
		r.steps(commit)
		hasBytes(t, link, edited)
		hasBytes(t, r.dst.at("content", "t/a"), soundBytes)
		return r
	})
}

func TestRepairInPlaceWithTheTrashOnAnotherDisk(t *testing.T) {
	t.Parallel()
	p := newPooled(t, beneathtest.Mergerfs)
	disk := p.disks[1][1]
	link := filepath.Join(disk, "film")
	prepare := func() {
		p.reset(t, []string{"a=" + soundBytes}, []string{"a=" + corruptBytes})
		must(t, os.Link(disk+"/content/t/a", link))
		p.refresh(nil, []string{"a"}, func(plan *pb.Refresh) {
			plan.InPlace, plan.Mends = plan.Retired, []*pb.FileFinding{{Path: "t/a", Sha256: fmt.Sprintf("%x", sha256.Sum256([]byte(soundBytes)))}}
		})
	}
	for _, want := range []string{soundBytes, corruptBytes} {
		for n, stopped := 1, true; stopped; n += sweep.Length(23, 1) {
			stop := &stopper{n: n}
			prepare()
			if want == soundBytes {
				p.do(stop, materialize, verifying, commit)
				hasBytes(t, p.dst.at("content", layout.TrashDir(p.def.GetJobId())+"/t/a"), corruptBytes)
			} else {
				p.until(stop, []pb.JobStep{materialize})
				p.restart(nil)
				must(t, p.undoTarget())
			}
			p.close()
			left, _ := filepath.Glob(disk + "/content/.archive-control-tmp-*")
			if !os.SameFile(hasBytes(t, link, want), hasBytes(t, disk+"/content/t/a", want)) || len(left) > 0 {
				t.Fatalf("killed at change %d, %s: the link is broken, or names are left: %v", n, stop.what(), left)
			}
			must(t, os.Remove(link))
			stopped = stop.stopped()
		}
	}

	// An orphan cleaner takes the job's link, and the user puts it back.
	prepare()
	p.steps(materialize, verifying)
	pins, _ := filepath.Glob(p.dst.at("content", ".archive-control-tmp-*"))
	if len(pins) != 1 {
		t.Fatalf("pins: %v", pins)
	}
	orphan := filepath.Join(p.mounts[1], "orphan")
	must(t, os.Rename(pins[0], orphan))
	_, err := p.run(commit)
	held(t, err, pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT)
	must(t, os.Rename(orphan, pins[0]))
	p.steps(commit)
	hasBytes(t, link, soundBytes)
}
