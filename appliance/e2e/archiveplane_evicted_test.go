package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

// evictedByHand has a policy copy the folder Camera, and then evicts and purges the named files, or all.
func evictedByHand(t *testing.T, files ...string) folderRig {
	r := newFolderRig(t)
	r.from.fill("Camera", 5)
	r.keeps(refreshing)
	r.plans("Camera met")
	request := fields{"policies": fields{"trash_retention_seconds": 0}}
	if len(files) > 0 {
		request["files"] = files
	}
	r.await(r.startJob(r.preview(r.evict(mirrorRig(r).lastJob(), "Camera", request))).ID, "completed")
	return r
}

const lostEvictedFile = "Camera unmet: its source was evicted, and the copy at to lacks 1 file (Camera/01.jpg)"

func TestEvictedFilesOfAWholeFolderAreChecked(t *testing.T) {
	r := evictedByHand(t)
	r.plans("Camera met: evicted at from; it stays at to")
	r.shows("Camera kept")
	r.quiet()

	r.to.clock.By(2 * time.Minute) // the scrub of a copy that has shrunk waits for a minute without job steps
	must(t, os.Remove(r.to.at("Camera/01.jpg")))
	r.plans(lostEvictedFile)
	r.shows("Camera incomplete: no copy has all of its evicted files")
	r.Eventually("the attention entry", func() bool {
		var status shape.Status
		r.Do("GET", "/status", nil, 200, &status)
		return len(status.Attention) > 0
	})

	r.Do("POST", keepPolicy+"/forget", fields{}, 200, nil)
	r.plans()
	r.shows("Camera single")
}

func TestEvictedFilesOfPartOfAFolderAreChecked(t *testing.T) {
	r := evictedByHand(t, "01.jpg")
	r.plans("Camera met: evicted at from", "Camera met: 2 copies")

	r.to.clock.By(2 * time.Minute) // the scrub of a copy that has shrunk waits for a minute without job steps
	must(t, os.Remove(r.to.at("Camera/01.jpg")))
	r.plans(lostEvictedFile, "Camera met")
	r.shows("Camera incomplete")

	r.Do("POST", keepPolicy+"/forget", fields{}, 200, nil)
	r.plans("Camera met")
	r.shows(": 2 copies")
}

func TestEvictedFilesFollowTheSourceOnceRestored(t *testing.T) {
	r := newFolderRig(t)
	r.from.fill("project", 5)
	r.keeps(func(rule *shape.PolicyRule) {
		rule.Copies, rule.GiveUp = 1, &shape.PolicyGiveUp{RetentionSeconds: new(int64(0))}
	})
	r.plans("project met: 1 copy")
	r.rest()
	r.keeps(func(rule *shape.PolicyRule) { rule.Copies, rule.Refresh, rule.GiveUp = 2, true, nil })

	r.restore(shape.NewRestore{Path: "project"})
	must(t, os.Remove(r.from.at("project/02.jpg")))
	r.from.put("project/01.jpg", "edited")
	r.plans("project met: 2 copies")
	r.has(r.to, "project/01.jpg", "edited")
	r.has(r.to, "project/02.jpg", "the picture project2")
	if n := r.versions("project").Total; n != 1 {
		t.Errorf("%d versions, want 1", n)
	}
}

func TestEvictedFilesStayProtectedUnlessRestoredInPlace(t *testing.T) {
	r := evictedByHand(t, "01.jpg", "02.jpg")
	r.plans("Camera met", "Camera met")
	r.restore(shape.NewRestore{Path: "Camera/01.jpg"})
	r.from.put("Camera/01.jpg", "edited")
	r.plans("Camera met: evicted at from", "Camera met: 2 copies")
	r.has(r.to, "Camera/01.jpg", "edited")

	r.restore(shape.NewRestore{Path: "Camera/02.jpg", Beside: true})
	r.from.put("Camera/02.jpg", "another picture")
	r.plans("has evicted files under the names of 1 file (Camera/02.jpg)", "Camera met")
	r.has(r.to, "Camera/02.jpg", "the picture Camera2")
}

func TestAScrubDoesNotEndTheAlertAboutAMovedFolder(t *testing.T) {
	for _, scrubFirst := range []bool{false, true} {
		t.Run(fmt.Sprint("scrub first: ", scrubFirst), func(t *testing.T) {
			r := evictedByHand(t)
			r.Do("DELETE", keepPolicy, nil, 204, nil)
			key := r.settles("Camera single", r.nas, r.vault).Items[0].Key

			must(t, os.Remove(r.to.at("Camera/01.jpg")))
			listed := key
			if !scrubFirst {
				r.shows("Camera single", "Camera incomplete")
				listed = r.copiesNow(r.vault).Items[0].Key
			}
			r.Do("POST", "/copies/"+listed+"/scrub", fields{}, 202, nil)
			r.Eventually("the scrub", func() bool {
				return r.Count(`SELECT count(*) FROM archive_copies WHERE instr(report, CAST('01.jpg' AS BLOB))`) > 0
			})
			r.copiesNow(r.vault)
			r.shows("Camera single", "Camera incomplete")
			r.alarms(0, 1)

			r.Do("POST", "/copies/"+key+"/dismiss", nil, 204, nil)
			r.shows("Camera single")
			r.alarms(0, 0)
		})
	}
}
