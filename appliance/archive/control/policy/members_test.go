package policy

import (
	"testing"

	"signalbox/appliance/archive/control/copies"
)

// An inventory can show that a folder has left its source before the server has heard that its eviction committed.
func TestAFolderThatIsBeingEvictedIsNotTakenForDeleted(t *testing.T) {
	p := &Policy{No: 1, Enabled: true}
	copied := &copies.Copy{DaemonNo: 2, ResourceID: "copy"}
	larger := &copies.Content{Key: "tree:larger", Copies: []*copies.Copy{copied}}
	orphan := &copies.Comparison{Wish: copies.Wish{ResourceID: "source", CopyDaemonNo: 2, CopyResourceID: "copy"}}
	w := &world{
		members: map[heldKey]member{{p.No, "tree:today"}: {resourceID: "source"}},
		open:    map[string]openJob{"today": {evicts: true}},
		folders: folders{
			byID:    map[spot]copies.Member{spotOf(copied): {Content: larger, Copy: copied}},
			orphans: map[int64][]*copies.Comparison{p.No: {orphan}},
		},
	}
	if changes := w.track(p); len(changes) > 0 {
		t.Fatalf("during the eviction: %+v", changes)
	}
	clear(w.open)
	if changes := w.track(p); len(changes) == 0 || !changes[0].inherited {
		t.Errorf("after the eviction has failed, the copy does not stand in for the folder: %+v", changes)
	}
}
