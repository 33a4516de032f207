package e2e

import (
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
)

// rebootWith restarts the server and both daemons, with their clocks set by step.
func (r *archiveRig) rebootWith(step time.Duration) {
	r.t.Helper()
	r.nas.Stop()
	r.vault.Stop()
	r.restartWith(func() {
		for _, c := range []*appliancetest.Jump{r.clock, r.nas.clock, r.vault.clock} {
			c.Step(step)
		}
	})
	r.nas.Start()
	r.vault.Start()
}

func (r *archiveRig) passEverywhere(d time.Duration) {
	r.nas.clock.By(d)
	r.vault.clock.By(d)
	r.clock.By(d)
}

// evictForHalfAnHour returns the eviction once the content is in the trash.
func (r *archiveRig) evictForHalfAnHour() string {
	r.t.Helper()
	copied := r.await(r.run("films", fields{"policies": fields{"stage_methods": []string{"copy"}}}).ID, "completed")
	j := r.startJob(r.preview(r.evict(copied.ID, "films", fields{"policies": fields{"trash_retention_seconds": 1800}})))
	return r.awaitWait(j.ID, "retention").ID
}

func (r *archiveRig) wantStillRetained(id string) {
	r.t.Helper()
	r.awaitWait(id, "retention")
	if held := trash(r.t, r.nas); len(held) != 1 {
		r.t.Fatalf("in the trash: %v", held)
	}
}

func startClockArchive(t *testing.T) *archiveRig {
	r := newArchiveRig(t)
	r.nas.Put("content", "films/a", noise(1, 1000))
	r.start()
	return r
}

func TestAnEvictionOutlastsABootIn1970(t *testing.T) {
	t.Parallel()
	r := startClockArchive(t)
	id := r.evictForHalfAnHour()
	const retainUntil = `SELECT CAST(max(retain_until) AS TEXT) FROM archive_jobs`
	before := r.Text(retainUntil)
	behind := time.Since(time.Unix(20, 0))
	r.rebootWith(-behind)
	r.passEverywhere(31 * time.Minute)
	r.wantStillRetained(id)
	wantClockAlerts(t, r.Server, "trouble-clock_behind")
	if after := r.Text(retainUntil); after != before {
		t.Errorf("retain_until changed from %s to %s", before, after)
	}
	r.rebootWith(behind)
	r.passEverywhere(2 * time.Minute)
	r.hurry(id, "completed")
	wantClockAlerts(t, r.Server)
}

func TestTrashFromAClockFarBehindGetsItsFullRetention(t *testing.T) {
	t.Parallel()
	r := startClockArchive(t)
	behind := time.Since(time.Unix(20, 0))
	r.rebootWith(-behind)
	id := r.evictForHalfAnHour()
	r.rebootWith(behind + oneDay) // the machines had been off for a day
	r.passEverywhere(20 * time.Minute)
	r.wantStillRetained(id)
	r.passEverywhere(11 * time.Minute)
	r.hurry(id, "completed")
}

func TestADaemonWithItsClockFarBehindKeepsItsTrash(t *testing.T) {
	t.Parallel()
	r := startClockArchive(t)
	id := r.evictForHalfAnHour()
	r.nas.clock.Step(-200 * oneDay)
	r.passEverywhere(20 * time.Minute)
	r.alerted("clock_skew")
	r.passEverywhere(11 * time.Minute)
	r.nas.awaitTimes("purge: waiting", 1)
	if held := trash(t, r.nas); len(held) != 1 {
		t.Fatalf("in the trash: %v", held)
	}
	r.nas.clock.Step(200 * oneDay)
	r.nas.Restart()
	r.hurry(id, "completed")
}

func TestDaemonsFollowAConfirmedEarlierDate(t *testing.T) {
	needs.WholeSuite(t)
	t.Parallel()
	r := startClockArchive(t)
	r.rebootWith(-200 * oneDay)
	r.Do("POST", "/pruning/resume", nil, http.StatusOK, nil)
	id := r.evictForHalfAnHour()
	r.passEverywhere(31 * time.Minute)
	r.hurry(id, "completed")
}
