package e2e

import (
	"strings"
	"testing"
)

func TestWordsAroundAnEditedTorrent(t *testing.T) {
	t.Parallel()
	r := newSafeRig(t, inClients)
	r.link(r.from, "library")
	p := r.preview(r.evict(r.transferID, "pack", map[string]any{"allow_library_links": true}))
	r.warns(p, "1 file has other names", true)

	r.tag(r.from.Path("content", "pack/c"), true)
	id := r.await(r.startJob(p).ID, "failed").ID
	r.explained(id, "The job has failed.", "save the edited file elsewhere", "signalbox copies show")
	if next := r.job(id).Explanation.NextAction; strings.Contains(next, "jobs preview") {
		t.Errorf("the advice is a preview, which does not read the source: %s", next)
	}
}
