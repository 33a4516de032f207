package e2e

import (
	"testing"
)

// The copy counts as wholly read afterwards, and an eviction takes what the job has requested.
func TestARefreshReadsAllIfItsPreviewSaidSo(t *testing.T) {
	r := newSharedFolderRig(t)
	r.from.fill("photos", 3)
	r.await(r.startJob(r.copying("photos", nil)).ID, "completed")
	r.rest()
	r.from.Put("content", "photos/new", []byte("new"))

	r.whileRestarting(func() { r.Write(`UPDATE archive_copies SET whole_at = NULL, verified_files = 0, scrubbed_at = NULL`) })
	preview := r.preview(r.transfer("photos", fields{"refresh": true, "destination": fields{"root": "to-content"}, "policies": fields{"keep_free_bytes": 1}}))
	r.whileRestarting(func() { r.Write(`UPDATE archive_copies SET whole_at = verified_at`) }) // as when a scrub ends
	refresh := r.await(r.startJob(preview).ID, "completed")
	r.rest()

	eviction := r.preview(r.evict(refresh.ID, "photos", fields{"allow_library_links": true}))
	r.awaitWait(r.startJob(eviction).ID, "retention")
	if left := listing(t, r.from.Path("content", "")); len(left) > 0 {
		t.Errorf("the eviction has left %v", left)
	}
}
