//go:build linux

package work_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// syncAudit is a journal that fails the test if an effect is journaled while a directory differs from when it was last synced.
type syncAudit struct {
	daemon.Journal
	side   *side
	synced map[uint64][]string // names, by the directory's inode
}

func auditSyncs(s *side) *syncAudit {
	a := &syncAudit{s.journal, s, map[uint64][]string{}}
	a.eachDir(a.record)
	for id := range s.paths {
		next := s.hooks[id]
		s.hooks[id] = func(op beneath.Op, name string) error {
			if op == beneath.OpSyncDir {
				a.record(s.at(id, name))
			}
			if next != nil {
				return next(op, name)
			}
			return nil
		}
	}
	s.journal = a
	return a
}

func namesIn(dir string) (inode uint64, names []string) {
	var st syscall.Stat_t
	_ = syscall.Lstat(dir, &st)
	list, _ := os.ReadDir(dir)
	for _, e := range list {
		names = append(names, e.Name())
	}
	return st.Ino, names
}

func (a *syncAudit) record(dir string) {
	inode, names := namesIn(dir)
	a.synced[inode] = names
}

func (a *syncAudit) eachDir(do func(dir string)) {
	must(a.side.t, filepath.WalkDir(a.side.dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			do(name)
		}
		return err
	}))
}

func (a *syncAudit) check(when string) {
	a.eachDir(func(dir string) {
		if inode, names := namesIn(dir); !slices.Equal(names, a.synced[inode]) {
			a.side.t.Errorf("%s: %s has %q, and was synced with %q", when, dir, names, a.synced[inode])
			a.record(dir)
		}
	})
}

func (a *syncAudit) Put(ctx context.Context, list ...daemon.JournalEntry) error {
	if e := list[0]; e.State != daemon.Intent {
		a.check(e.Step.String() + " " + string(e.State))
	}
	return a.Journal.Put(ctx, list...)
}

// audited runs steps, and then cancels or closes the job.
func (r *rig) audited(cancel bool, steps ...pb.JobStep) {
	audits := map[*side]*syncAudit{r.src: auditSyncs(r.src), r.dst: auditSyncs(r.dst)}
	for _, step := range steps {
		r.steps(step)
		audits[r.where(step)].check("end of " + step.String())
	}
	for s, a := range audits {
		if cancel {
			must(r.t, s.worker.Undo(r.t.Context(), r.job(s), pb.CleanupPolicy_CLEANUP_POLICY_DISCARD_JOB_FILES))
			a.check("cancelled")
		}
		must(r.t, s.worker.Close(r.t.Context(), r.job(s)))
		a.check("closed")
	}
}

func TestJournalIsNeverAheadOfTheDisk(t *testing.T) {
	for _, c := range scenes {
		r, _, _ := c.prepare(t)
		r.audited(false, plan(r.def)...)
		r, _, _ = c.prepare(t)
		r.audited(true, stage, transfer, materialize, verifying)
	}
	for _, version := range []torrenttest.Version{0, torrenttest.V1} {
		evicting(t, version).audited(false, verifying, release, purge)
		evicting(t, version).audited(false, verifying, release, restore)
	}
}

func TestPurgeRemovesFilesThatCameBack(t *testing.T) {
	r := evicting(t, 0)
	r.steps(verifying, release)
	must(t, r.src.journal.List(t.Context(), func(e daemon.JournalEntry) bool {
		if e.State == daemon.Trashed {
			e.State = daemon.Removed
			must(t, r.src.journal.Put(t.Context(), e))
		}
		return true
	}, release))
	r.steps(purge)
	r.noTrash()
}

func (r *rig) noTrash() {
	r.t.Helper()
	if left, _ := os.ReadDir(r.src.at("content", ".archive-control/trash")); len(left) > 0 {
		r.t.Errorf("the trash still has %v", left)
	}
}

// onDisk prepares a scene whose copy gets inodes of its own.
func (c scene) onDisk(t *testing.T, disk *beneathtest.Disk) *rig {
	r := newRigIn(t, testkit.Must(os.MkdirTemp(disk.Dir, "")))
	c.setup(r)
	r.start()
	c.job(r)
	r.def.Policies.StageMethods, r.def.Policies.KeepFreeBytes = methods{bySparse}, 1
	disk.Sync()
	return r
}

func sceneNamed(name string) scene {
	return scenes[slices.IndexFunc(scenes, func(c scene) bool { return c.name == name })]
}

func TestVerifyReadsTheDevice(t *testing.T) {
	for _, name := range []string{"renamed", "torrent", "fragments"} {
		disk := beneathtest.NewDisk(t, "ext4", t.TempDir())
		r := sceneNamed(name).onDisk(t, disk)
		verifyCounted := func() {
			before := disk.BytesRead()
			r.steps(verifying)
			if read, claimed := disk.BytesRead()-before, r.dst.evidence[verifying].GetVerify().GetBytesRead(); uint64(read) < claimed {
				t.Errorf("%s, %v: %d bytes reported, and the device read %d", name, r.def.GetOperation(), claimed, read)
			}
		}
		r.steps(stage, transfer, materialize)
		verifyCounted()
		r.steps(commit)
		r.close()
		r.evict()
		verifyCounted()
	}
}

func TestDiskThatDropsOutIsNoDamage(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		for n, cut := 1, true; cut; n += sweep.Length(2, 1) {
			disk := beneathtest.NewDisk(t, kind, t.TempDir())
			r := sceneNamed("fragments").onDisk(t, disk)
			r.all()
			r.evict()
			must(t, os.WriteFile(r.dst.at("content", beneath.OwnerFile), []byte("content\n"), 0o600))
			cut = false
			r.dst.hooks["content"] = beneathtest.At(beneath.OpRead, "", n, func(string) error {
				disk.Cut()
				cut = true
				return nil
			})
			if _, err := r.run(verifying); cut {
				r.failed(verifying, err, pb.ErrorCode_ERROR_CODE_UNAVAILABLE)
			}
		}
	}
}

// cutAt runs the job with a power cut at the n-th change, and with another one after its end. The journal loses nothing, as if it
// were on another disk. It reports whether there was such a change.
func (r *rig) cutAt(n int, disk *beneathtest.Disk) bool {
	reboot := func() {
		r.src.end()
		r.dst.end()
		disk.Cut()
		disk.Remount()
		r.restart(nil)
	}
	at, stopped := r.until(&stopper{n: n}, plan(r.def))
	reboot()
	if stopped {
		r.steps(plan(r.def)[at:]...)
	}
	r.close()
	reboot()
	return stopped
}

func TestPowerCutAtEveryPoint(t *testing.T) {
	for name, kind := range map[string]string{"renamed": "ext4", "file by file": "xfs", "torrent": "ext4"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, disk := sceneNamed(name), beneathtest.NewDisk(t, kind, t.TempDir())
			for n, more := 1, true; more; n += sweep.Length(23, 1) {
				r := c.onDisk(t, disk)
				source, target := listing(t, r.src.paths["content"]), listing(t, r.dst.paths["content"])
				more = r.cutAt(n, disk)
				c.check(t, r, source, target)
				r.evict()
				r.cutAt(n, disk)
				same(t, "evicted source", listing(t, r.src.paths["content"]), nil)
				r.noTrash()
				r.noLeftovers()
				if t.Failed() {
					t.Fatalf("cut at change %d", n)
				}
				r.src.end()
				r.dst.end()
				must(t, os.RemoveAll(filepath.Dir(r.src.dir)))
			}
		})
	}
}
