package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// copiedByHand has the folder Camera with 5 files at both daemons, and no policy.
func copiedByHand(t *testing.T) folderRig {
	r := newSharedFolderRig(t)
	r.from.fill("Camera", 5)
	r.await(r.startJob(r.preview(r.transfer("Camera", fields{"destination": fields{"root": "to-content"},
		"policies": fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}}}))).ID, "completed")
	r.rest()
	r.copyIsCurrent()
	return r
}

// movedByHand has evicted and purged the source too.
func movedByHand(t *testing.T) folderRig {
	r := copiedByHand(t)
	r.evictFirst("Camera")
	r.copyIsCurrent()
	return r
}

// copyIsCurrent waits until the server has no more questions about the copy, whose daemon has just checked its files.
func (r folderRig) copyIsCurrent() {
	r.t.Helper()
	r.Eventually("the inventory to be current", func() bool {
		return r.copiesNow(r.to.machine).Unhashed == 0 && r.Count(`SELECT count(*) FROM archive_copies WHERE outdated > 0`) == 0
	})
	r.copiesNow(r.to.machine)
}

// unattended changes the copy, and waits until scheduled listings have shown that and the server has judged it.
func (r folderRig) unattended(change func()) {
	r.t.Helper()
	const listed = `SELECT count(*) FROM daemon_resources JOIN daemons d USING (daemon_no) WHERE d.name = 'to' AND absent = 0`
	var before string
	for _, c := range r.copiesNow().Items {
		if len(c.Copies) > 0 {
			before += c.Key
		}
	}
	change()
	r.Eventually("the change to be listed", func() bool {
		if r.Count(listed+` AND instr(?, tree) = 0`, before) > 0 {
			return true
		}
		switch {
		case r.Count(`SELECT count(*) FROM inventory_requests WHERE state = 'open'`) > 0:
		case r.Count(listed) == 0: // it is being hashed, and the server asks again after a pause
			r.clock.By(time.Second)
		default:
			r.to.clock.By(5 * time.Second)
			r.clock.By(5 * time.Minute)
		}
		return false
	})
	r.Eventually("the verdict", func() bool { return r.Count(`SELECT count(*) FROM archive_absences WHERE state = 'unconfirmed'`) == 0 })
}

func (r folderRig) removePictures(numbers ...int) {
	for _, i := range numbers {
		must(r.t, os.Remove(r.to.at(fmt.Sprintf("Camera/%02d.jpg", i))))
	}
}

func TestAScheduledListingNoticesThatACopyHasShrunk(t *testing.T) {
	r := copiedByHand(t)
	r.unattended(func() { r.removePictures(1, 2, 3) })
	// Its source has the files, so the next scrub may have ended the alert already.
	r.Eventually("the alert", func() bool { return strings.Contains(r.logs.String(), "is no longer complete") })
}

func TestAMovedFolderThatLosesFilesRaisesAnAlert(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(folderRig){
		"removed":     func(r folderRig) { r.removePictures(1, 2, 3) },
		"overwritten": func(r folderRig) { r.to.put("Camera/01.jpg", "encrypted, and a little larger") },
		"locked": func(r folderRig) {
			r.removePictures(1)
			r.to.put("Camera/01.jpg.locked", "encrypted, and a little larger")
		},
		"more added than removed": func(r folderRig) {
			r.removePictures(1, 2)
			r.to.fill("Camera/new", 5)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := movedByHand(t)
			r.unattended(func() { damage(r) })
			r.alarms(0, 1)
		})
	}
}

func TestAMovedFolderMayBeSortedAndExtended(t *testing.T) {
	r := movedByHand(t)
	r.unattended(func() { r.to.fill("Camera/new", 2) })
	r.unattended(func() { r.rename(r.to, "Camera/01.jpg", "Camera/new/best.jpg") })
	r.alarms(0, 0)
	r.neverAlarmed()
}

func TestTheAlertAboutEvictedFilesEndsWhenTheyReturnOrAreDismissed(t *testing.T) {
	r := movedByHand(t)
	key := r.copiesNow().Items[0].Key
	r.unattended(func() { r.to.put("Camera/01.jpg", "encrypted, and a little larger") })
	r.unattended(func() { r.to.put("Camera/a.jpg", "a new picture") })
	r.alarms(0, 1)

	r.Do("POST", "/copies/"+key+"/dismiss", nil, 204, nil)
	r.unattended(func() { r.to.put("Camera/b.jpg", "another new picture") })
	r.alarms(0, 0)

	r.unattended(func() { r.to.put("Camera/02.jpg", "encrypted, and a little larger") })
	r.alarms(0, 1)
	r.unattended(func() { r.to.put("Camera/found.jpg", "the picture Camera2") })
	r.Eventually("the alert to end", func() bool { return r.Metric("signalbox_archive_missing_copies") == 0 })
}
