package e2e

import (
	"os"
	"strings"
	"testing"

	"signalbox/transport/api/shape"
)

func (r folderRig) forgets() {
	r.t.Helper()
	r.Do("POST", keepPolicy+"/forget", fields{}, 200, nil)
}

// evictedByPolicy has a policy move the folder Camera.
func evictedByPolicy(t *testing.T) folderRig {
	r := newFolderRig(t)
	r.from.fill("Camera", 5)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
	r.plans("Camera met: 1 copy")
	r.rest()
	r.copyIsCurrent()
	return r
}

func TestForgetKeepsWatchingEvictedFilesInARenamedFolder(t *testing.T) {
	r := evictedByHand(t, "01.jpg", "02.jpg")
	r.plans("Camera met: evicted at from", "Camera met: 2 copies")
	r.whileAway(func() { r.rename(r.to, "Camera", "Old") })
	r.plans("Camera", "Camera met: 2 copies")
	r.forgets()

	r.whileAway(func() { must(t, os.Remove(r.to.at("Old/01.jpg"))) })
	r.plans("Camera unmet: its source was evicted, and the copy at to lacks 1 file (Camera/01.jpg)", "Camera met")
	r.forgets()
	r.plans("Camera met")
	r.alarms(0, 0)

	r.whileAway(func() { r.to.put("Old/02.jpg", encrypted) })
	r.alertsOnce()
}

func TestAPolicyFindsEvictedFilesAfterItsFolderHasRefilled(t *testing.T) {
	r := evictedByPolicy(t)
	r.whileAway(func() { r.rename(r.to, "Camera", "2024") })
	r.from.put("Camera/new.jpg", "a new picture")
	r.plans("Camera met", "Camera met")
	r.rest()
	r.forgets()

	r.whileAway(func() { must(t, os.Remove(r.to.at("2024/01.jpg"))) })
	r.plans("lacks 1 file (Camera/01.jpg)", "Camera met")
}

func TestSortingEvictedFilesLeavesAPolicyMet(t *testing.T) {
	r := evictedByPolicy(t)
	r.whileAway(func() { r.rename(r.to, "Camera/01.jpg", "Camera/best/01.jpg") })
	r.plans("Camera met: evicted at from; its files are in Camera at to")
	r.shows("Camera single")
	r.whileAway(func() { r.rename(r.to, "Camera", "Wedding") })
	r.plans("Camera met: evicted at from; its files are in Wedding at to")
	r.quiet()

	r.whileAway(func() { must(t, os.RemoveAll(r.to.at("Wedding"))) })
	r.plans("Camera unmet")
	r.forgets()
	r.plans()
}

func TestTheAlertAboutAMovedFolderNamesTheLostFiles(t *testing.T) {
	r := movedByHand(t)
	r.whileAway(func() { r.removePictures(1, 2, 3) })
	r.alertsOnce()
	const want = "the copy at to lacks 3 files (evicted as Camera/01.jpg, Camera/02.jpg and 1 more)"
	var reasons string
	for _, c := range r.copiesNow().Items {
		reasons += c.Reason + "\n"
	}
	if !strings.Contains(reasons, want) {
		t.Errorf("reasons %q, want %q", reasons, want)
	}
}
