package e2e

import (
	"fmt"
	"os"
	"testing"

	"signalbox/transport/api/shape"
)

// sortings take evicted pictures out of Camera. Each leaves 01.jpg in the folder holidays.
var sortings = map[string]func(folderRig){
	"a few into a new folder": func(r folderRig) {
		r.whileAway(func() { r.rename(r.to, "Camera/01.jpg", "holidays/01.jpg") })
	},
	"all into two folders": func(r folderRig) {
		r.whileAway(func() { r.to.fill("family", 9) })
		r.whileAway(func() {
			r.rename(r.to, "Camera/00.jpg", "holidays/00.jpg")
			r.rename(r.to, "Camera/01.jpg", "holidays/01.jpg")
			r.rename(r.to, "Camera", "family/2019")
		})
	},
	"copied first and deleted later": func(r folderRig) {
		r.whileAway(func() { r.to.put("holidays/01.jpg", "the picture Camera1") })
		r.whileAway(func() { r.removePictures(1) })
	},
	"all to other disks": func(r folderRig) {
		r.whileAway(func() {
			r.to.addRoots(r.t)
			for _, i := range []int{0, 2, 3, 4} {
				r.to.Put("pics", fmt.Sprintf("part%d/a.jpg", i), fmt.Append(nil, "the picture Camera", i))
			}
			r.to.put("holidays/01.jpg", "the picture Camera1")
			must(r.t, os.RemoveAll(r.to.at("Camera")))
		})
	},
}

func TestEvictedFilesAreCheckedWhereTheyWereSortedTo(t *testing.T) {
	t.Parallel()
	for name, sort := range sortings {
		t.Run(name, func(t *testing.T) {
			r := movedByHand(t)
			sort(r)
			r.neverAlarmed()
			r.whileAway(func() { r.to.put("holidays/01.jpg", encrypted) })
			r.alertsOnce()
		})
		t.Run(name+" under a policy", func(t *testing.T) {
			r := evictedByPolicy(t)
			sort(r)
			r.plans("Camera met: evicted at from; its files are in ")
			r.neverAlarmed()
			r.whileAway(func() { r.to.put("holidays/01.jpg", encrypted) })
			r.plans(lostEvictedFile)
		})
	}
}

func TestForgetKeepsWatchingEvictedFilesThatWereSortedOut(t *testing.T) {
	r := evictedByPolicy(t)
	r.whileAway(func() {
		r.removePictures(1)
		r.rename(r.to, "Camera/02.jpg", "holidays/02.jpg")
		r.to.fill("Camera/new", 2)
	})
	r.plans(lostEvictedFile)
	r.forgets()
	r.alarms(0, 0)
	r.whileAway(func() { r.to.put("holidays/02.jpg", encrypted) })
	r.alertsOnce()
}

func TestTheAlertEndsWhenAnEvictedFileTurnsUpInAnotherFolder(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { r.removePictures(1) })
	r.alertsOnce()
	r.whileAway(func() { r.to.put("found/a.jpg", "the picture Camera1") })
	r.Eventually("the alert to end", func() bool { return r.Metric("signalbox_archive_missing_copies") == 0 })
}

func TestTheSearchForEvictedFilesSeesEveryFolder(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { r.rename(r.to, "Camera", "2024") })
	r.whileAway(func() { r.to.put("2024/notes", "so that it has another fingerprint") })
	r.whileAway(func() {
		for i := range 20 {
			r.to.fill(fmt.Sprint("later", i), 1)
		}
	})
	r.upgraded(`DELETE FROM archive_absences`)
	r.neverAlarmed()
	r.whileAway(func() { r.to.put("2024/01.jpg", encrypted) })
	r.alertsOnce()
}

func TestEvictedFilesThatAreNowhereAfterTheUpgradeAreReported(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { r.rename(r.to, "Camera", "2024") })
	r.whileAway(func() { must(t, os.RemoveAll(r.to.at("2024"))) })
	r.asReleased(`DELETE FROM archive_evicted_checks; DELETE FROM archive_absences`)
	r.Eventually("the alert", func() bool { return r.Metric("signalbox_archive_lost_copies") == 1 })
	r.dismissMissing()
}

func TestAPolicyMissesEvictedLinks(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("Camera", 3)
	r.from.fill("Camera/rome", 2)
	r.from.put("Camera/rome/empty", "")
	must(t, os.Symlink("00.jpg", r.from.at("Camera/rome/best")))
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
	r.plans("Camera met: 1 copy")
	r.rest()
	r.copyIsCurrent()

	r.whileAway(func() { r.rename(r.to, "Camera/rome", "Camera/italy") })
	r.plans("Camera met: evicted at from; its files are in Camera at to")
	r.whileAway(func() { r.rename(r.to, "Camera/italy", "holidays/2019") })
	r.plans("Camera met: evicted at from; its files are in Camera and holidays at to")
	r.whileAway(func() {
		must(t, os.Remove(r.to.at("holidays/2019/best")))
		r.rename(r.to, "holidays/2019/empty", "holidays/another empty file")
	})
	r.plans("Camera unmet: its source was evicted, and the copy at to lacks 1 file (Camera/rome/best)")
}

func TestSortingAwayEmptyFilesAndLitterRaisesNoAlert(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("Camera", 2)
	r.from.put("Camera/empty", "")
	r.from.put("Camera/.DS_Store", "view")
	r.await(r.startJob(r.copying("Camera", nil)).ID, "completed")
	r.rest()
	r.evictFirst("Camera")
	r.copyIsCurrent()
	r.whileAway(func() {
		r.to.put("2024/a.jpg", "the picture Camera0")
		r.to.put("2025/b.jpg", "the picture Camera1")
		must(t, os.RemoveAll(r.to.at("Camera")))
	})
	r.neverAlarmed()
	r.whileAway(func() { r.to.put("2025/b.jpg", encrypted) })
	r.alertsOnce()
}

func TestAnEvictedFileThatIsEvictedOnwardIsNotMissed(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { r.rename(r.to, "Camera", "Rome") })
	r.between(r.to, r.from)
	back := r.await(r.startJob(r.copying("Rome", nil)).ID, "completed")
	r.rest()
	r.await(r.startJob(r.preview(r.evict(back.ID, "Rome", fields{"policies": fields{"trash_retention_seconds": 0}}))).ID, "completed")
	r.judged()
	r.neverAlarmed()
}
