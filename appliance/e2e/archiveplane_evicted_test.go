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
	r.keeps(addingOnly)
	r.plans("Camera met")
	request := fields{"policies": fields{"trash_retention_seconds": 0}}
	if len(files) > 0 {
		request["files"] = files
	}
	r.await(r.startJob(r.preview(r.evict(r.lastJob(), "Camera", request))).ID, "completed")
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
