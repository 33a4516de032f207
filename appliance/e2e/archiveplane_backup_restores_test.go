package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/frame"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/api/shape"
)

func TestADiskInItsDrawerHoldsUpNoRestore(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.fill("the first version")
	s.Start()
	r.add(s, true)
	r.to = r.serve(archive.Directory{Machine: "desk", Path: "/usb"}, "", func(path string) daemonconfig.Example {
		return daemonconfig.Example{Destination: path}
	})
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	r.to.Start()
	r.add(s, true)
	r.are(verified, verified)
	r.idle()
	want := listing(t, s.Path("content", "2025"))

	r.to.Stop()
	must(t, os.Rename(r.to.path, r.to.path+".drawer"))
	must(t, os.Mkdir(r.to.path, 0o755))
	r.to.Start()
	r.awaitMissingRoot()
	must(t, os.RemoveAll(s.Path("content", "2025")))
	s.Put("content", "other/a", []byte("or the disk would seem to be new"))
	r.restoreDirectory(shape.NewRestore{Path: s.path})
	sameListing(t, listing(t, s.Path("content", "2025")), want)
}

// withTwoDestinations backs a directory up to the NAS, and then to a disk that becomes r.to. So that disk has had the later jobs.
func withTwoDestinations(t *testing.T, script string) (r *backupRig, s, nas *backupEnd) {
	r = newBackupRig(t)
	nas = r.to
	s = r.folder("desk", "/docs")
	s.shell(t, script)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.to = r.serve(archive.Directory{Machine: "desk", Path: "/usb"}, "", func(path string) daemonconfig.Example {
		return daemonconfig.Example{Destination: path}
	})
	r.to.Options.Dialer = mounting{r.to.Options.Dialer}
	r.to.Start()
	r.add(s, true)
	r.are(verified, verified)
	r.idle()
	return r, s, nas
}

func (s *backupEnd) shell(t *testing.T, script string) {
	t.Helper()
	c := exec.Command("sh", "-ec", script)
	c.Dir = s.path
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// awaitFile waits for a path at a destination, and for the end of the job that brings it.
func (r *backupRig) awaitFile(path string) {
	r.t.Helper()
	r.Eventually(path, func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		_, err := os.Stat(path)
		return err == nil && r.Count(`SELECT count(*) FROM archive_jobs WHERE ended_at IS NULL`) == 0
	})
}

func TestADiskThatTookOnlyTheRansomNoteIsNotTheLatestCopy(t *testing.T) {
	r, s, _ := withTwoDestinations(t, `mkdir book; for i in 1 2 3 4 5 6 7 8; do seq $i 300 > book/c$i.txt; done`)
	r.goesOffline(r.to.machine)
	s.shell(t, `echo 'a week of work' >> book/c1.txt; seq 300 > book/c9.txt`)
	r.are(verified, "at_risk")
	want := originalRoot(t, s.path)

	s.Stop()
	s.shell(t, `for f in book/*; do head -c 3000 /dev/urandom > $f; done; echo pay > book/README`)
	s.Start()
	r.to.Start()
	r.awaitFile(r.to.path + "/desk/docs/book/README")
	r.awaitShortfalls("held", 2)

	r.restoreDirectory(shape.NewRestore{Path: s.path})
	sameRoot(t, s.path, want, "--exclude=README", "--omit-dir-times")
}

func TestADiskThatMissedARenameIsNotTheLatestCopy(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir school inbox other; echo a > school/a; echo b > inbox/b; echo c > other/c`)
	r.goesOffline(r.to.machine)
	s.Stop()
	s.shell(t, `mv school Schule; rm inbox/b`)
	s.Start()
	r.awaitFile(nas.Path("content", "desk/docs/Schule/a"))
	r.awaitRecordOf(s.path, nas.Path("content", "desk/docs"), "/archive/folders/check", []string{"inbox"})
	want, then := originalRoot(t, s.path), shape.At(r.clock.Now())
	r.to.Start()
	r.awaitFile(r.to.path + "/desk/docs/Schule/a")

	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: then, Beside: true})
	beside, err := filepath.Glob(s.path + "/restored-*")
	must(t, err)
	sameRoot(t, beside[0], want)
}

func TestARestoredFileSharesNoBytesWithAnOldVersion(t *testing.T) {
	r := newFolderRig(t)
	r.from.shell(t, `mkdir school; echo A > school/doc`)
	r.keeps(withoutLimit)
	r.plans("school met")
	first := r.today()
	r.whileStopped(func() { r.from.shell(t, `echo B >> school/doc`) })
	r.plans("school met")
	second := r.today()
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil)
	for _, d := range []rootOfDay{first, second} {
		r.restore(shape.NewRestore{Path: r.from.at("school/doc"), AsOf: d.at})
	}
	r.rest()
	r.from.shell(t, `echo C >> school/doc; ! grep -rx C .archive-control/trash`)
}

func TestDeletedLooseFilesAreNoFailedDisk(t *testing.T) {
	r := newBackupRig(t)
	s := r.folder("desk", "/docs")
	s.shell(t, `for d in a b c; do mkdir $d; for i in 1 2 3; do echo $d$i > $d/$i; done; done; for i in 1 2 3 4 5; do echo $i > $i.txt; done`)
	s.Start()
	r.add(s, true)
	r.are(verified)
	r.idle()
	s.shell(t, `rm *.txt`)
	r.Eventually("the deletions to be judged", func() bool {
		r.Do("POST", "/archive/folders/check", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_policy_content WHERE fate <> ''`) == 5
	})
	if f := r.onlyFolder(); f.State != "safe" {
		t.Errorf("%s: %s", f.State, f.Reason)
	}
}

func TestADiskInItsDrawerWithAnOldNameFailsNoRestore(t *testing.T) {
	r, s, nas := withTwoDestinations(t, `mkdir films other; echo a > films/a; echo c > other/c`)
	r.awaitRecordOf(s.path, nas.Path("content", "desk/docs"), "/archive/folders/check", nil)
	want, then := originalRoot(t, s.path), shape.At(r.clock.Now())
	r.goesOffline(r.to.machine)
	s.shell(t, `mv films movies`)
	r.awaitFile(nas.Path("content", "desk/docs/movies/a"))
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: then, Delete: true})
	sameRoot(t, s.path, want)
}

func TestOneRestoreEndsTheHoldsOfBothDestinations(t *testing.T) {
	r, s, _ := withTwoDestinations(t, `mkdir letters mail; for i in 1 2 3 4 5 6; do seq $i 99 | tee letters/$i.txt mail/$i.txt > $i.txt; done`)
	want, then := originalRoot(t, s.path), shape.At(r.clock.Now())
	s.Stop()
	s.shell(t, `for f in *.txt */*.txt; do head -c 2000 /dev/urandom > $f; mv $f $f.locked; done; echo pay > README`)
	s.Start()
	r.are("at_risk: an unusual change", "at_risk: an unusual change")
	r.idle()
	r.restoreDirectory(shape.NewRestore{Path: s.path, AsOf: then, Delete: true})
	sameEntries(t, s.path, want)
	r.are(verified, verified)
}

// TestARestoreWaitsForADaemonThatIsSlowToList has a daemon as busy as it may be just after another restore.
func TestARestoreWaitsForADaemonThatIsSlowToList(t *testing.T) {
	r, s := backedUp(t, twoFolders)
	want := originalRoot(t, s.path)
	s.shell(t, `rm letters/1.txt`)
	r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
	var slow atomic.Value
	s.onReceive(func(_ *heldConn, f *frame.Frame) bool {
		q := f.Envelope.GetCommand().GetInventoryQuery()
		if q.GetScope() == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES && q.GetPurpose() == pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW {
			slow.CompareAndSwap(nil, q.GetQueryId())
		}
		return true
	})
	s.onSend(func(_ *heldConn, e *pb.Envelope) bool { return slow.Load() != e.GetInventoryChunk().GetQueryId() })
	r.restoreDirectory(shape.NewRestore{Path: s.path, Delete: true})
	sameRoot(t, s.path, want, "--omit-dir-times")
}

func TestARestoreDoublesNoMailThatWasReadOrFlagged(t *testing.T) {
	const read = `mv new/1700000001.a.desk cur/1700000001.a.desk:2,S; `
	for _, top := range []string{".", "Maildir"} {
		for name, c := range map[string]struct{ since, want string }{
			"flagged, deleted and new": {`mv cur/1700000002.b.desk:2,S cur/1700000002.b.desk:2,RS; rm cur/*.c.desk*
				echo e > new/1700000005.e.desk`, "a b c d e"},
			"one read and one deleted": {read + `rm new/*.d.desk`, "a b c d"},
			"all read":                 {read + `mv new/1700000004.d.desk cur/1700000004.d.desk:2,S; rm cur/*.c.desk*`, "a b c d"},
			"marked as new":            {`mv cur/1700000002.b.desk:2,S new/1700000002.b.desk; rm cur/*.c.desk*`, "a b c d"},
			"read and encrypted":       {read + `echo X > cur/1700000001.a.desk:2,S`, "a b c d"},
		} {
			t.Run(top+"/"+name, func(t *testing.T) {
				r, s := backedUp(t, `mkdir -p `+top+`; cd `+top+`; mkdir cur new tmp
					echo a > new/1700000001.a.desk; echo b > cur/1700000002.b.desk:2,S
					echo c > cur/1700000003.c.desk:2,S; echo d > new/1700000004.d.desk`)
				r.passes(time.Second)
				request := shape.NewRestore{Path: s.path, AsOf: shape.At(r.clock.Now())}
				r.Do("POST", "/archive/policies/desk.docs/disable", fields{}, 200, nil)
				s.shell(t, `cd `+top+`; `+c.since)

				r.restoreDirectory(request)
				s.shell(t, `cd `+top+`; find cur new -type f | xargs grep -h '[a-z]' | sort | xargs | tee /dev/stderr | grep -qx '`+c.want+`'`)
			})
		}
	}
}
