package e2e

import (
	"os"
	"testing"

	"signalbox/transport/api/shape"
)

// transferInto copies the new folder "holiday" from the target into the source's directory "photos".
func (r folderRig) transferInto() {
	r.t.Helper()
	r.to.put("holiday/a", "beach")
	r.between(r.to, r.from)
	var p archivePreview
	r.Eventually("a preview that passes", func() bool {
		p = r.preview(r.transfer("holiday", map[string]any{
			"destination": map[string]any{"root": "from-content", "dir": "photos"},
			"policies":    map[string]any{"keep_free_bytes": 1, "stage_methods": []string{"copy_sparse"}},
		}))
		return p.Error == nil || p.Error.Code != "busy"
	})
	r.await(r.startJob(p).ID, "completed")
}

// copiesANewPhoto adds a file beside the transferred folder and waits for its copy.
func (r folderRig) copiesANewPhoto() {
	r.t.Helper()
	r.from.put("photos/new.jpg", "new")
	r.Eventually("the new file at the target", func() bool {
		r.copiesNow(r.from.machine, r.to.machine)
		_, err := os.Stat(r.to.at("photos/new.jpg"))
		return err == nil
	})
	r.shows("holiday safe", "photos safe")
	r.has(r.from, "photos/holiday/a", "beach")
	r.quiet()
}

func TestFilesBesideATransferredFolderAreCopiedAndRestored(t *testing.T) {
	r := startFolderRig(t, true)
	r.transferInto()
	must(t, os.RemoveAll(r.to.at("holiday")))
	r.shows("holiday single")
	r.keeps(refreshing)
	r.shows("holiday safe")

	r.copiesANewPhoto()
	sameTree(t, r.to.at("photos/holiday"), r.from.at("photos/holiday"))

	must(t, os.RemoveAll(r.from.at("photos")))
	r.restoreDirectory(shape.NewRestore{Path: r.from.at("")})
	r.has(r.from, "photos/new.jpg", "new")
	r.has(r.from, "photos/holiday/a", "beach")
}

func TestAFolderIsStillCopiedAfterATransferIntoIt(t *testing.T) {
	r := startFolderRig(t, true, func(r *folderRig) { r.from.put("photos/old.jpg", "old") })
	r.keeps(refreshing)
	r.shows("photos safe")
	r.transferInto()

	r.copiesANewPhoto()
	r.has(r.to, "photos/old.jpg", "old")
}
