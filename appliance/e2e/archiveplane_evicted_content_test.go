package e2e

import (
	"os"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// lastCopyGets waits until a file has reached the end of the chain, or has left it.
func (r chainRig) lastCopyGets(name, want string) {
	r.t.Helper()
	r.Eventually(name+" at the last copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, nil)
		got, _ := os.ReadFile(r.usb.at(name))
		return string(got) == want
	})
	r.rest()
}

func TestEvictedFilesAreGuardedInARenamedCopy(t *testing.T) {
	r := newChainRig(t)
	r.evictFirst("old")
	r.Do("POST", keepPolicy+"/disable", fields{}, 200, nil) // or it would put the old name back
	r.changeCopy(func() { r.rename(r.to, "old", "sorted") })
	r.name = "sorted"
	r.lastCopyGets("sorted/03.jpg", "the picture old3")
	r.damageCopy()
	if why := r.drawerHold().Why; !strings.Contains(why, "after their eviction, 2 files (sorted/01.jpg, sorted/03.jpg)") {
		t.Errorf("the hold says %q", why)
	}
}

func TestEvictedFilesAreGuardedAfterAMoveWithinTheCopy(t *testing.T) {
	r := newChainRig(t)
	r.evictFirst("old", "01.jpg", "03.jpg")
	r.changeCopy(func() {
		r.rename(r.to, "old/01.jpg", "old/best/01.jpg")
		r.rename(r.to, "old/03.jpg", "old/best/03.jpg")
	})
	r.Do("POST", drawerPolicy+"/approve", fields{"previews": []string{r.drawerHold().PreviewID}}, 200, nil)
	r.name = "old/best"
	r.lastCopyGets("old/best/03.jpg", "the picture old3")
	r.damageCopy()
	r.drawerHold()
}

func TestADuplicateOfAnEvictedFileNeedsNoApproval(t *testing.T) {
	r := newChainRig(t)
	r.evictFirst("old", "01.jpg")
	r.whileStopped(func() {
		r.from.fill("album", 10)
		r.from.put("album/best.jpg", "the picture old1")
		r.from.put("old/twin.jpg", "the picture old1")
	})
	for _, name := range []string{"album/best.jpg", "old/twin.jpg"} {
		r.lastCopyGets(name, "the picture old1")
		r.whileStopped(func() { r.from.put(name, "an ordinary edit") })
		r.lastCopyGets(name, "an ordinary edit")
	}
}

// expiringRig has the folders "2025", or another name, and "other". Their versions expire after a day.
func expiringRig(t *testing.T, name string) folderRig {
	r := newSharedFolderRig(t)
	r.from.fill(name, 5)
	r.keeps(expiring)
	r.plans(name + " met")
	r.rest()
	return r
}

// copyGets waits until a file has reached the copy.
func (r folderRig) copyGets(name, want string) {
	r.t.Helper()
	r.Eventually(name+" at the copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		got, _ := os.ReadFile(r.to.at(name))
		return string(got) == want
	})
	r.rest()
}

// daysPassUntil lets the daily expiry run until something is so.
func (r folderRig) daysPassUntil(what string, done func() bool) {
	r.t.Helper()
	r.Eventually(what, func() bool {
		r.later(25 * time.Hour)
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		r.anHourPasses()
		return done()
	})
}

// outlastsAnOrdinaryVersion fails unless the folder "2025" keeps its one version while a later one in another folder expires.
func (r folderRig) outlastsAnOrdinaryVersion() {
	r.t.Helper()
	r.whileStopped(func() { r.from.fill("other", 2) })
	r.copyGets("other/00.jpg", "the picture other0")
	r.whileStopped(func() { r.from.put("other/00.jpg", "edited") })
	r.copyGets("other/00.jpg", "edited")
	r.daysPassUntil("the ordinary version to expire", func() bool { return r.versions("other").Total == 0 })
	if n := r.versions("2025").Total; n != 1 {
		r.t.Fatalf("%d versions are left, want the last copy of the evicted file", n)
	}
}

func TestTheVersionOfAnEvictedFileOutlastsARename(t *testing.T) {
	r := expiringRig(t, "2024")
	r.evictFirst("2024", "01.jpg")
	r.whileStopped(func() {
		r.to.Stop()
		r.rename(r.from, "2024", "2025")
		r.rename(r.to, "2024", "2025")
		r.from.put("2025/01.jpg", "another picture")
		r.to.Start()
		r.online(r.to.machine)
	})
	var preview string
	r.Eventually("the hold", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		for _, d := range plan.Items {
			if len(d.Held) > 0 && d.Step == nil {
				preview = d.Held[0].PreviewID
			}
		}
		return preview != ""
	})
	r.Do("POST", keepPolicy+"/approve", fields{"previews": []string{preview}}, 200, nil)
	r.copyGets("2025/01.jpg", "another picture")
	r.outlastsAnOrdinaryVersion()
	wantHeld(t, r.Server)
}

// nameReusedAfterTheBackup has a new file replace one whose eviction a restore has lost.
func nameReusedAfterTheBackup(t *testing.T) (r folderRig, backup string) {
	r = expiringRig(t, "2025")
	backup = backUpServer(t, r.Server)
	r.evictFirst("2025", "01.jpg")
	r.whileStopped(func() { r.from.put("2025/01.jpg", "another picture") })
	r.restoreDatabase(backup)
	r.copyGets("2025/01.jpg", "another picture")
	return r, backup
}

func TestAVersionThatMayBeEvictedExpiresOnlyOnceApproved(t *testing.T) {
	r, _ := nameReusedAfterTheBackup(t)
	r.outlastsAnOrdinaryVersion()
	wantHeld(t, r.Server, "removal 2025")
	decideHeld(t, r.Server, "/archive/held/run", 1)
	r.daysPassUntil("the version to expire", func() bool { return r.versions("2025").Total == 0 })
	wantHeld(t, r.Server)
}

func TestAVersionFromAForgottenRefreshCanBeKept(t *testing.T) {
	r, backup := nameReusedAfterTheBackup(t)
	r.restoreDatabase(backup)
	r.daysPassUntil("the version to come due", func() bool {
		var all shape.Held
		r.Do("GET", "/held", nil, 200, &all)
		return len(all.Items) > 0 || r.versions("2025").Total == 0
	})
	wantHeld(t, r.Server, "removal 2025")
	decideHeld(t, r.Server, "/archive/held/skip", 1)
	r.outlastsAnOrdinaryVersion()
	wantHeld(t, r.Server)
}

func TestForgottenEvictionsAreGuardedBehindAPolicyThatDoesNotRefresh(t *testing.T) {
	r := newChainRig(t)
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh = false })
	r.plans("old met")
	r.rest()
	backup := backUpServer(t, r.Server)
	r.evictFirst("old", "01.jpg", "03.jpg")
	r.restoreDatabase(backup)
	r.Eventually("the first comparison", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		return r.Count(`SELECT count(*) FROM archive_restored_mirrors WHERE NOT compared`) == 0
	})
	r.changeCopy(func() { must(t, os.Remove(r.to.at("old/03.jpg"))) })
	r.lastCopyGets("old/03.jpg", "")
	if r.Count(`SELECT count(*) FROM archive_guarded_versions WHERE instr(files, CAST('03.jpg' AS BLOB))`) != 1 {
		t.Error("the last version of the evicted file would expire")
	}
}
