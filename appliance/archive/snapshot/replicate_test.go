package snapshot

import (
	"os"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot/retention"
)

func TestACopyOfACopyHasItsSnapshots(t *testing.T) {
	r, second := newRig(t), newRig(t)
	replicate := func() *Snapshot {
		return wantClean(t, testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())))
	}
	r.write("a", "one", "film", "evicted")
	first, before := r.runSafely(), preserve(t, r.src)
	if copied := replicate(); !copied.Time.Equal(first.Time) {
		t.Errorf("the copy is dated %v", copied.Time)
	}
	testkit.Must(r.backup.Evict(t.Context(), "job", []string{"film"}))
	r.remove("film")
	r.write("brief", "came and went")
	r.runSafely()
	r.remove("brief")
	r.write("a", "two")
	r.runSafely()
	r.expire(retention.Rule{Versions: time.Nanosecond})
	put(t, r.dst, "foreign", "not in any snapshot")

	newest := replicate()
	wantFiles(t, second.dst, "a", "two", "film", "evicted")
	wantSame(t, "the first snapshot", before, second.extract(second.records()[0]))
	wantEqual(t, "versions", second.versions("brief"), "came and went")
	testkit.NoError(t, os.Remove(second.dst+"/a"))
	if replicate().Number != newest.Number {
		t.Error("a snapshot was copied twice")
	}
	wantFiles(t, second.dst, "a", "two", "film", "evicted")
}

func TestAReplicaGetsTheKeptVersionOfWhatIsUnreadable(t *testing.T) {
	r, second := newRig(t), newRig(t)
	r.write("locked/a", "only in the backup", "open", "1")
	r.runSafely()
	r.source = NewSource(beneathtest.Open(t, r.src, beneathtest.Always(beneath.OpReadDir, "locked", syscall.EIO)), r.source.state)
	r.run()
	r.expire(keepOnlyDeleted)
	wantFiles(t, r.dst, "locked/a", "only in the backup", "open", "1")
	testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader()))
	wantFiles(t, second.dst, "locked/a", "only in the backup", "open", "1")
}

func TestOneDamagedOldTreeDoesNotStopReplication(t *testing.T) {
	r, second := newRig(t), newRig(t)
	r.write("a", "one")
	old := r.runSafely()
	r.write("a", "two")
	r.runSafely()
	put(t, r.dst, r.reader().forest(t.Context()).pagePath(old.Tree), "garbage")
	if testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())).HistoryDamage == nil {
		t.Error("the gap is not reported")
	}
	wantFiles(t, second.dst, "a", "two")
}

func TestAReplicaFetchesADeletedFileOnceItHasRoom(t *testing.T) {
	r, second := newRig(t), newRig(t)
	r.write("a", "one")
	r.runSafely()
	testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader()))
	r.write("brief", "came and went")
	r.runSafely()
	r.remove("brief")
	r.runSafely()
	second.backup.KeepFree = 1 << 60
	wantProblems(t, testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())).Unread, "no_room brief")
	second.backup.KeepFree = 0
	wantClean(t, testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())))
	second.wantVersion("brief", "came and went")
}

func TestANewCopyOfACopyNeedsNoApprovalsOfThePast(t *testing.T) {
	r, second := newRig(t), newRig(t)
	for _, edition := range []string{"first", "retagged"} {
		r.writeMany("docs", 20, edition)
		testkit.Must(r.backup.Approve(t.Context(), r.runSafely().Number))
	}
	wantClean(t, testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())))
	wantSame(t, "the plain copy", r.src, second.dst)

	r.backup.ChangeLimit = 100
	r.writeMany("docs", 20, "encrypted")
	r.runSafely()
	if testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())).Snapshot.Pinned == 0 {
		t.Error("the other destination has decided for this one")
	}
}
