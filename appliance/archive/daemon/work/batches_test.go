//go:build linux

package work_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/daemon"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/files/layout"
)

const oneBatch = 100

// copyingMany has every step write new inodes.
func copyingMany(t *testing.T, dir string) *rig {
	root := testkit.Must(beneath.Open(dir, beneath.Options{}))
	defer root.Close()
	probe := root.Flusher("")
	if probe == nil {
		t.Skip("this file system or kernel syncs file by file")
	}
	probe.Close()
	r := newRigIn(t, dir)
	for i := range oneBatch {
		r.src.put(fmt.Sprintf("notes/%03d", i), fmt.Append(nil, "note ", i), 0o644)
	}
	r.start()
	r.transfer("notes")
	r.def.Policies.StageMethods, r.def.Policies.MaterializeMethods, r.def.Policies.KeepFreeBytes = methods{bySparse}, methods{bySparse}, 1
	return r
}

func TestManyFilesShareTheirFlushes(t *testing.T) {
	r := copyingMany(t, tempDir(t))
	var flushes atomic.Int64
	count := func(op beneath.Op, _ string) error {
		if op == beneath.OpSync {
			flushes.Add(1)
		}
		return nil
	}
	r.src.hooks["outbox"], r.dst.hooks["content"] = count, count
	for _, step := range plan(r.def) {
		r.steps(step)
		if n := flushes.Swap(0); n > 10 {
			t.Errorf("%v flushed %d times", step, n)
		}
	}
}

func TestASharedFlushThatFailsEndsTheStep(t *testing.T) {
	r := copyingMany(t, tempDir(t))
	failOnce := func() beneath.Hook {
		var failed atomic.Bool
		return func(op beneath.Op, name string) error {
			if op == beneath.OpSync && name == "" && !failed.Swap(true) {
				return syscall.EIO
			}
			return nil
		}
	}
	r.src.hooks["outbox"], r.dst.hooks["content"] = failOnce(), failOnce()
	r.fails(stage, pb.ErrorCode_ERROR_CODE_WRITE_ERROR)
	r.attempt = 2
	r.steps(stage, transfer)
	r.fails(materialize, pb.ErrorCode_ERROR_CODE_WRITE_ERROR)
	same(t, "the target", listing(t, r.dst.paths["content"]), nil)
}

// cuttingJournal cuts the power as soon as it has the first files that a step has made.
type cuttingJournal struct {
	daemon.Journal
	disk *beneathtest.Disk
	made []daemon.JournalEntry
}

func (j *cuttingJournal) Put(ctx context.Context, list ...daemon.JournalEntry) error {
	if e := list[0]; j.made == nil && e.State != daemon.Intent && len(list) == oneBatch {
		j.made = list
		j.disk.Cut()
	}
	return j.Journal.Put(ctx, list...)
}

func TestASharedFlushSurvivesAPowerCut(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		disk := beneathtest.NewDisk(t, kind, t.TempDir())
		r := copyingMany(t, testkit.Must(os.MkdirTemp(disk.Dir, "")))
		remount := func() {
			r.src.end()
			r.dst.end()
			disk.Remount()
			r.start()
		}
		r.steps(stage)
		disk.Cut()
		remount()
		if staged, err := layout.Verify(t.Context(), r.jobDir(r.src, "outbox", ""), nil); err != nil || staged.Files != oneBatch {
			t.Fatalf("staged on %s: %+v, %v", kind, staged, err)
		}
		r.steps(transfer)
		journal := &cuttingJournal{Journal: r.dst.journal, disk: disk}
		r.dst.journal = journal
		if _, err := r.run(materialize); err == nil || journal.made == nil {
			t.Fatalf("MATERIALIZE was not cut: %v", err)
		}
		remount()
		for _, e := range journal.made {
			if got, err := os.ReadFile(r.dst.at(e.RootID, e.TempName)); !strings.HasPrefix(string(got), "note ") {
				t.Fatalf("built on %s: %s has %q (%v)", kind, e.Name, got, err)
			}
		}
	}
}
