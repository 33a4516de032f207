package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

// trashRoom is how many evictions the queue keeps open in a rig of newSmallTrashRig.
const trashRoom = 14

func newSmallTrashRig(t *testing.T) *archiveRig {
	return newArchiveRig(t, configure(func(c *config.Config) { c.Archive.MaxActiveJobs = 16 }))
}

// fillTrash returns the first of the evictions.
func (r *archiveRig) fillTrash(retention time.Duration) string {
	first := r.inTrash("a", retention)
	for i := 1; i < trashRoom; i++ {
		r.inTrash(fmt.Sprintf("%c", 'a'+i), retention)
	}
	return first
}

// startBatch moves or evicts one folder of nas.
func (r *archiveRig) startBatch(operation, name string) string {
	var b shape.Batch
	r.Do("POST", "/batches", fields{"operation": operation, "source": r.nas.ID, "target": r.vault.ID,
		"select": fields{"names": []string{name}}, "policies": fields{"keep_free_bytes": 1}}, 202, &b)
	r.Eventually("the preview", func() bool {
		r.Do("GET", "/batches/"+b.ID, nil, 200, &b)
		return b.State != "previewing"
	})
	r.Do("POST", "/batches/"+b.ID+"/start", fields{}, 200, nil)
	return b.ID
}

func TestBatchSaysThatAFullTrashStopsItsEvictions(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	const advice = "raise archive.max_active_jobs"
	r := newSmallTrashRig(t)
	r.start()
	r.copied(r.putFolder("videos"))
	first := r.fillTrash(48 * time.Hour)
	path := "/batches/" + r.startBatch("evict", "videos")
	var b shape.Batch
	r.Do("GET", path, nil, 200, &b)
	if !strings.Contains(b.Reason, advice) {
		t.Errorf("the batch says %q", b.Reason)
	}
	if !r.statusSays(advice) {
		t.Error("the status does not give the cause")
	}

	r.Do("POST", path+"/pause", fields{}, 200, nil)
	if r.statusSays(advice) {
		t.Error("the status lists a paused batch")
	}
	r.Do("POST", path+"/resume", fields{}, 200, nil)
	r.restoring(first)()
	r.Eventually("the batch to finish", func() bool {
		r.hurryItems()
		r.Do("GET", path, nil, 200, &b)
		return b.State == "finished"
	})
	if r.statusSays(advice) {
		t.Error("the status lists a finished batch")
	}
}

func TestStatusLeavesOutABatchWhoseWaitEndsSoon(t *testing.T) {
	needs.WholeSuite(t)
	needs.Time(t)
	t.Parallel()
	r := newSmallTrashRig(t)
	r.start()
	r.fillTrash(30 * time.Minute)
	r.resource(r.nas, r.putFolder("videos"))
	r.startBatch("move", "videos")
	if r.statusSays("archive.max_active_jobs") {
		t.Error("the status lists the batch")
	}
}
