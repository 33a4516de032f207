package e2e

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// restoreDatabase starts the server on a backup.
func (r folderRig) restoreDatabase(file string) {
	// A job at work would be reported as lost, and an eviction is followed by one for the times of the directories.
	r.Do("PATCH", "/archive/queue", fields{"paused": true}, 200, nil)
	r.Eventually("the running jobs to end", func() bool {
		return r.Count(`SELECT count(*) FROM archive_batch_items WHERE state = 'running'`) == 0
	})
	r.rest()
	r.restartWith(func() { restoreFile(r.t, r.Server, file) })
	for _, h := range r.holders {
		h.wire.Retarget(strings.TrimPrefix(r.URL(), "http://"))
		h.Restart()
		r.online(h.machine)
	}
}

const mayBeEvicted = "may have been evicted after the backup"

// forgottenEviction evicts two files of "old" after a backup, and restores that. One more file is new at the source.
func forgottenEviction(t *testing.T) chainRig {
	r := newChainRig(t)
	backup := backUpServer(t, r.Server)
	r.evictFirst("old", "01.jpg", "03.jpg")
	r.restoreDatabase(backup)
	r.whileStopped(func() { r.from.put("old/new.jpg", "a new picture") })
	r.Eventually("the new file", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.to.at("old/new.jpg"))
		return err == nil
	})
	r.rest()
	if _, err := os.Stat(r.to.at("old/03.jpg")); err != nil {
		t.Fatalf("an evicted file has left the copy: %v", err)
	}
	r.plans("old unmet: from lacks 2 files (old/01.jpg, old/03.jpg), which " + mayBeEvicted)
	wantHeld(t, r.Server, "removal old")
	return r
}

func TestFilesEvictedAfterTheBackupCanBeKept(t *testing.T) {
	r := forgottenEviction(t)
	decideHeld(t, r.Server, "/archive/held/skip", 1)
	r.allMet()
	r.whileStopped(func() { must(t, os.Remove(r.from.at("old/05.jpg"))) })
	r.Eventually("a later deletion to reach the last copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.usb.at("old/05.jpg"))
		return err != nil
	})
	r.has(r.to, "old/01.jpg", "the picture old1")
	r.damageCopy()
	r.drawerHold()
}

func TestFilesMissingAfterARestoreCanBeRemoved(t *testing.T) {
	r := forgottenEviction(t)
	decideHeld(t, r.Server, "/archive/held/run", 1)
	r.Eventually("the removal to reach the last copy", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		r.Do("POST", drawerPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.usb.at("old/03.jpg"))
		return err != nil
	})
	r.allMet()
}

func TestAFolderEvictedAfterTheBackupDoesNotCountAsDeleted(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("old", 3)
	r.keeps(expiring)
	r.plans("old met")
	r.whileStopped(func() { r.from.fill("other", 3) })
	r.plans("old met", "other met")
	r.rest()
	backup := backUpServer(t, r.Server)
	r.evictFirst("old")
	r.restoreDatabase(backup)
	r.Eventually("the plan to name the folder", func() bool {
		var plan shape.PolicyPlan
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, &plan)
		return slices.ContainsFunc(plan.Items, func(d shape.PolicyDecision) bool { return strings.Contains(d.Why, mayBeEvicted) })
	})
	wantHeld(t, r.Server, "removal old")
	decideHeld(t, r.Server, "/archive/held/skip", 1)
	r.plans("old met: evicted at from", "other met")

	r.whileStopped(func() {
		r.from.put("old/new.jpg", "the folder refills")
		must(t, os.Remove(r.from.at("other/01.jpg")))
	})
	r.plans("old met: 2 copies", "other met")
	r.has(r.to, "other/01.jpg", "")
	r.Eventually("versions to expire", func() bool {
		r.later(25 * time.Hour)
		r.plans("old met", "other met")
		r.anHourPasses()
		return r.versions("other").Total == 0
	})
	r.has(r.to, "old/01.jpg", "the picture old1")
	wantHeld(t, r.Server)
}
