package snapshot

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/archive/snapshot/retention"
)

var thin = retention.Rule{Thin: true}

// edits takes a snapshot of each text.
func (r *rig) edits(path string, texts ...string) {
	for _, text := range texts {
		r.write(path, text)
		r.runSafely()
	}
}

func (r *rig) daysPass(n int) { r.now = r.now.AddDate(0, 0, n) }

func TestThinningKeepsWhatALargeChangeHadPinnedForThreeMonths(t *testing.T) {
	r := newRig(t)
	r.writeMany("docs", 20, "first")
	r.edits("cv", "first", "thinned", "the last good one")
	r.writeMany("docs", 20, "encrypted")
	r.edits("cv", "encrypted")
	testkit.Must(r.backup.Approve(t.Context(), r.runSafely().Number))
	r.edits("cv", "newest")
	r.daysPass(80)
	r.expire(thin)
	wantEqual(t, "versions", r.versions("cv"), "first", "the last good one", "encrypted", "newest")
	r.daysPass(20)
	r.expire(thin)
	wantEqual(t, "later", r.versions("cv"), "first", "newest")
}

func TestTheSnapshotOfAnEvictionStaysUntilThatIsForgotten(t *testing.T) {
	r := newRig(t)
	r.write("film", "evicted")
	r.edits("cv", "first", "at the eviction")
	testkit.Must(r.backup.Evict(t.Context(), "job", []string{"film"}))
	r.edits("cv", "later", "newest")
	r.expire(keepNothing)
	wantEqual(t, "versions", r.versions("cv"), "at the eviction", "newest")
	r.runWith(TakeOptions{Forget: []string{"job"}})
	r.expire(keepNothing)
	wantEqual(t, "afterwards", r.versions("cv"), "newest")
}

func TestDaysEndWhereTheSnapshotsWereTaken(t *testing.T) {
	r := newRig(t)
	r.now = time.Date(2027, 1, 1, 20, 30, 0, 0, time.FixedZone("", -8*3600))
	r.edits("cv", "21:30", "22:30", "23:30", "00:30", "01:30")
	r.now = r.now.UTC().AddDate(0, 0, 5)
	r.expire(thin)
	wantEqual(t, "versions", r.versions("cv"), "21:30", "23:30", "01:30")
}

func TestAReplicaOfAThinnedBackupHasTheLastVersionOfADeletedFile(t *testing.T) {
	r, second := newRig(t), newRig(t)
	r.write("stays", "text")
	r.edits("cv", "first", "last")
	r.remove("cv")
	r.runSafely()
	r.daysPass(5)
	wantEqual(t, "expired", r.expire(thin), 2)
	wantClean(t, testkit.Must(second.backup.Replicate(t.Context(), r.records(), r.reader())))
	second.now = r.now
	second.expire(keepOnlyDeleted)
	wantEqual(t, "versions", second.versions("cv"), "last")
}

func TestADryRunChangesNothingAndSaysWhatExpiryFrees(t *testing.T) {
	for _, offline := range []bool{false, true} {
		m := newModel(t, 1, tempDir(t))
		for range 12 {
			m.take(m.change(10))
		}
		dry := m.backupAt(m.dst, func(op beneath.Op, name string) error {
			if isWrite(op) && filepath.Base(name) != "lock" && op != beneath.OpSync {
				t.Errorf("%v %s", op, name)
			}
			return nil
		})
		o := ExpireOptions{Keep: keepNothing, Offline: offline, DryRun: true}
		said, before := testkit.Must(dry.Expire(t.Context(), o)), len(files(t, filepath.Join(m.dst, plain.historyDir)))
		o.DryRun = false
		done := testkit.Must(m.backup.Expire(t.Context(), o))
		gone := before - len(files(t, filepath.Join(m.dst, plain.historyDir)))
		if gone == 0 || said.Files != gone || said.Bytes != done.Bytes || len(said.Records) != len(done.Records) {
			t.Errorf("it said %+v, did %+v, and %d files have gone", said, done, gone)
		}
		m.wantRestorable("afterwards", 1)
	}
}

func TestAnOfflineExpiryLeavesTheDaemonsCacheAlone(t *testing.T) {
	r := newRig(t)
	r.edits("cv", "first", "second")
	testkit.NoError(t, os.Remove(filepath.Join(r.dst, plain.stampsFile)))
	b := &Backup{Root: beneathtest.Open(t, r.dst), Now: r.backup.Now}
	done := testkit.Must(b.Expire(t.Context(), ExpireOptions{Keep: keepNothing, Offline: true}))
	if _, err := os.Stat(filepath.Join(r.dst, plain.stampsFile)); done.Files != 1 || err == nil {
		t.Errorf("%+v, %v", done, err)
	}
}
