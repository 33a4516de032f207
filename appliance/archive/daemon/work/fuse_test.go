//go:build linux

package work_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest/sweep"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
)

// pooled is a rig whose machines each have their roots on a FUSE mount. On mergerfs the daemon's own directories are on the first
// disk and the content is on the second, so that by default no rename between them works.
type pooled struct {
	*rig
	mounts []string
	disks  [2][]string
}

func newPooled(t *testing.T, command []string) *pooled {
	p, dir := &pooled{}, t.TempDir()
	for i, name := range []string{"a", "b"} {
		p.mounts = append(p.mounts, filepath.Join(dir, name))
		must(t, os.Mkdir(p.mounts[i], 0o755))
		p.disks[i] = beneathtest.MountFUSE(t, p.mounts[i], command)
	}
	return p
}

// reset empties both machines, and plants the trees behind the mounts.
func (p *pooled) reset(t *testing.T, source, target []string) {
	if p.rig != nil {
		p.src.end()
		p.dst.end()
	}
	for i, disks := range p.disks {
		for _, root := range []string{"content", "outbox", "metainfo", "receive"} {
			must(t, os.RemoveAll(filepath.Join(p.mounts[i], root)))
		}
		for _, own := range []string{"content/" + beneath.ControlDir, "outbox", "receive"} {
			must(t, os.MkdirAll(filepath.Join(disks[0], own), 0o755))
		}
		behind := newSide(t, disks[len(disks)-1], "content")
		if names := [][]string{source, target}[i]; names != nil {
			behind.plant(old, names...)
		}
	}
	p.rig = newRigIn(t, filepath.Dir(p.mounts[0]))
}

// forget makes the kernel drop what it has cached of the mounts, as it does under memory pressure.
func (p *pooled) forget() {
	for _, dir := range p.mounts {
		must(p.t, unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_NOSUID|unix.MS_NODEV, ""))
	}
}

// do runs the steps, of which the stopper kills one, with cold caches before each.
func (p *pooled) do(stop *stopper, steps ...pb.JobStep) {
	p.t.Helper()
	if stop != nil {
		at, stopped := p.until(stop, steps)
		if p.restart(nil); !stopped {
			return
		}
		steps = steps[at:]
	}
	for _, step := range steps {
		p.forget()
		p.steps(step)
	}
}

// files are the names of a machine's content with their bytes.
func (p *pooled) files(s *side) map[string]line {
	p.forget()
	all := listing(p.t, s.paths["content"])
	for name, l := range all {
		l.inode = 0
		all[name] = l
	}
	return all
}

func (p *pooled) copyTree() {
	p.rig.copyTree()
	p.def.Baseline.FilesystemProfile.SupportsNoreplaceRename = false
}

var poolTree = []string{"a=12345", "sub/b+a", "sub/c=other", "sub/empty/", "out>../x"}

func TestJobsOnFUSE(t *testing.T) {
	for name, command := range map[string][]string{"mergerfs": beneathtest.Mergerfs, "mergerfs with use_ino": beneathtest.MergerfsIno,
		"mergerfs with use_ino alone": {"mergerfs", "-o", "use_ino"}, "bindfs": beneathtest.Bindfs, "no chmod": beneathtest.NoChmod} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPooled(t, command)
			// Each scene is played whole, and killed at a sample of its changes.
			play := func(what string, scene func(stop *stopper)) {
				for n := sweep.Length(3*len(name), 1); ; n += sweep.Length(97, 1) {
					stop := &stopper{n: n}
					scene(stop)
					p.forget()
					p.close()
					p.noLeftovers()
					if t.Failed() {
						t.Fatalf("%s: killed at change %d, %s", what, n, stop.what())
					}
					if !stop.stopped() {
						return
					}
				}
			}
			play("copy", func(stop *stopper) {
				p.reset(t, poolTree, nil)
				p.copyTree()
				p.do(stop, plan(p.def)...)
				same(t, "copy", p.files(p.dst), p.files(p.src))
			})
			play("cancel", func(stop *stopper) {
				p.reset(t, poolTree, []string{"sub/empty/", "theirs=1"})
				had := p.files(p.dst)
				p.copyTree()
				p.do(nil, stage, transfer)
				p.until(stop, []pb.JobStep{materialize})
				p.restart(nil)
				p.forget()
				must(t, p.undoTarget())
				same(t, "cancelled", p.files(p.dst), had)
			})
			play("cancelled refresh", func(stop *stopper) {
				p.reset(t, poolTree, []string{"a=old", "sub/empty/"})
				had := p.files(p.dst)
				p.refresh(nil, []string{"a"})
				p.until(stop, []pb.JobStep{materialize})
				p.restart(nil)
				must(t, p.undoTarget())
				same(t, "cancelled", p.files(p.dst), had)
			})
			for _, last := range []pb.JobStep{purge, restore} {
				play(last.String(), func(stop *stopper) {
					p.reset(t, poolTree, nil)
					p.copyTree()
					p.all()
					want := p.files(p.src)
					p.evict()
					p.def.Eviction.AllowLibraryLinks = p.src.roots["content"].NumbersNames()
					p.do(nil, verifying)
					p.do(stop, release, last)
					same(t, "copy", p.files(p.dst), want)
					if last == purge {
						clear(want)
					}
					same(t, "source", p.files(p.src), want)
				})
			}
		})
	}
}

// Attributes that the kernel has cached must not hide what another program did behind the mount, or through another name.
func TestEvictionOnFUSESeesOtherPrograms(t *testing.T) {
	for want, meddle := range map[pb.ErrorCode]func(disk string) error{
		pb.ErrorCode_ERROR_CODE_UNSAFE_STATE: func(disk string) error { return os.Link(disk+"/content/t/a", disk+"/library") },
		pb.ErrorCode_ERROR_CODE_STALE_FINGERPRINT: func(disk string) error {
			if err := os.WriteFile(disk+"/content/t/a", []byte("54321"), 0o644); err != nil {
				return err
			}
			return os.Chtimes(disk+"/content/t/a", old, old)
		},
	} {
		p := newPooled(t, beneathtest.Mergerfs)
		p.reset(t, []string{"a=12345"}, nil)
		p.copyTree()
		p.all()
		p.evict()
		p.steps(verifying)
		p.src.reached = func(point string) {
			if point == "release: listed" {
				must(t, meddle(p.disks[0][1]))
			}
		}
		p.fails(release, want)
	}
}

// Without inode numbers, a file that somebody else puts in the way has only the work area to tell it from the job's.
func TestRollbackOnFUSELeavesAnEqualFileOfSomebodyElse(t *testing.T) {
	p := newPooled(t, beneathtest.Mergerfs)
	p.reset(t, []string{"a=12345"}, nil)
	p.copyTree()
	p.steps(stage, transfer)
	p.dst.reached = func(point string) {
		if point == "materialize: built" {
			p.dst.plant(old, "a=12345")
		}
	}
	p.fails(materialize, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT)
	same(t, "theirs", p.files(p.dst), p.files(p.src))
}

// A file that is written to while it is copied to the trash stays where it is.
func TestMoveByCopyKeepsAWrite(t *testing.T) {
	r := evicting(t, 0)
	r.steps(verifying)
	edited := ""
	r.src.hooks["content"] = func(op beneath.Op, name string) error {
		_, name, trashed := strings.Cut(name, r.def.GetJobId()+"/")
		if op != beneath.OpRename || !trashed {
			return nil
		}
		if edited == "" {
			edited = r.src.at("content", name)
			return syscall.EXDEV
		}
		return os.WriteFile(edited, []byte("edited"), 0o644) // the copy is complete, and about to get its name
	}
	r.fails(release, pb.ErrorCode_ERROR_CODE_PATH_CONFLICT)
	if got, err := os.ReadFile(edited); string(got) != "edited" {
		t.Errorf("%q, %v", got, err)
	}
}

// A file that another torrent keeps using is copied to the trash where a pool refuses the link.
func TestMemberIsReleasedByCopy(t *testing.T) {
	r, _ := evictingWithTwin(t)
	had := r.holdings()
	r.src.hooks["content"] = beneathtest.Always(beneath.OpLink, "", syscall.EXDEV)
	r.steps(release)
	if _, err := os.Stat(r.inTrash("shows/c.bin")); err != nil {
		t.Error(err)
	}
	r.steps(restore)
	same(t, "restored", r.holdings(), had)
}
