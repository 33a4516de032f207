package e2e

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/jobsql"
	"signalbox/transport/api/shape"
)

func TestAnEmptiedRootIsNoticedBesideAFullOne(t *testing.T) {
	r := newTwoRootRig(t)
	for _, name := range []string{"a", "b", "c"} {
		r.from.fill(name, 1)
	}
	r.from.Put("pics", "x/1", []byte("one"))
	r.from.Put("pics", "y/2", []byte("two"))
	r.keeps(addingOnly)
	r.plans("a met", "b met", "c met", "x met", "y met")
	r.whileStopped(func() {
		must(t, os.RemoveAll(r.from.Path("pics", "x")))
		must(t, os.RemoveAll(r.from.Path("pics", "y")))
	})
	r.plans("x unmet", "y unmet", "a met", "b met", "c met")
}

func TestFilesEvictedByHandBeforeTheUpgradeAreChecked(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("camera", 3)
	r.keeps(addingOnly)
	r.plans("camera met")
	r.from.put("camera/late.jpg", "the last picture")
	r.Do("POST", keepPolicy+"/disable", "{}", 200, nil)
	policies := fields{"keep_free_bytes": 1, "stage_methods": []string{"copy"}, "trash_retention_seconds": 0}
	request := r.transfer("camera", fields{"evict_after": true, "destination": fields{"root": "to-content"}, "policies": policies})
	r.await(r.startJob(r.preview(request)).ID, "completed")
	r.Eventually("the eviction", func() bool {
		return r.Count(`SELECT count(*) FROM archive_jobs WHERE `+jobsql.Evict+` AND `+jobsql.Completed) == 1
	})
	r.from.put("camera/next.jpg", "the folder refills")
	r.asReleased(`DELETE FROM archive_given_up; DELETE FROM archive_comparisons WHERE job_no <> 0`)
	r.keeps(addingOnly)
	r.Eventually("the new file", func() bool {
		r.Do("POST", keepPolicy+"/dry-run", nil, 200, nil)
		_, err := os.Stat(r.to.at("camera/next.jpg"))
		return err == nil && r.Count(`SELECT count(*) FROM archive_jobs WHERE ended_at IS NULL`) == 0
	})
	must(t, os.Remove(r.to.at("camera/late.jpg")))
	r.plans("camera unmet: its source was evicted, and the copy at to lacks 1 file (camera/late.jpg)", "camera met")

	r.Do("POST", keepPolicy+"/forget", "{}", 200, nil)
	r.restartWith(func() {})
	r.online(r.from.machine)
	r.online(r.to.machine)
	r.plans("camera met")
}

// newTwinRootRig has the roots docs and pics on both machines.
func newTwinRootRig(t *testing.T) folderRig {
	needs.Time(t)
	r := startFolderRig(t, true, func(r *folderRig) {
		r.from.addRoots(t)
		r.to.addRoots(t)
	})
	r.between(r.to, r.from)
	r.between(r.from, r.to)
	return r
}

func TestFilesThatCannotBeReadNeedAttentionUntilTheyAreIgnored(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 3)
	r.from.fill("photos/private", 2)
	r.from.beforeFiles(func(root string, op beneath.Op, name string) error {
		if root == "from-content" && op == beneath.OpOpen && strings.HasSuffix(name, "private/00.jpg") {
			return syscall.EACCES
		}
		return nil
	})
	r.keeps(addingOnly)
	r.plans("photos unmet: daemon from cannot read photos/private/00.jpg")
	r.has(r.to, "photos/private/01.jpg", "the picture photos/private1")
	r.needsAttention("is blocked")
	r.keeps(func(rule *shape.PolicyRule) { rule.Refresh, rule.Ignore = true, &[]string{"private/"} })
	r.plans("met: copied")
}
