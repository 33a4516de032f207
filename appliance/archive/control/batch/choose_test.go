package batch

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

func TestEveryGapOfAPreviewIsAnnounced(t *testing.T) {
	r := newRig(t, []string{"alpha"})
	warned := func(id string, want ...string) {
		t.Helper()
		var b Batch
		r.must(r.db.View(t.Context(), func(tx store.Reader) (err error) { b, err = find(tx, id); return err }))
		for _, words := range want {
			if got := b.Sums.Warnings; len(got) != len(want) || !strings.Contains(fmt.Sprint(got), words) {
				t.Errorf("warnings %v, want %q", got, want)
			}
		}
	}
	warned(r.preview("nas", "attic", nil))

	// Too much to wait for; alpha has been listed since.
	leftOut, err := archive.Stored(&pb.Unhashed{Count: 5, Resources: []*pb.UnhashedResource{
		{ResourceId: "tree:1", Name: "huge", ContentRootId: "media", LogicalBytes: 1 << 40},
		{ResourceId: r.resources[0].GetResource().GetResourceId(), Name: "alpha", ContentRootId: "media"}}})
	r.must(err)
	r.exec(`INSERT INTO daemon_views VALUES (1, ?, x'', 1, 1, 1, 1, ?)`, int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES), leftOut)
	r.resources = append(r.resources, resource("", "", "elsewhere"))
	id := r.preview("nas", "attic", nil)
	r.says(id, "alpha", Queued, "")
	r.says(id, "huge", Refused, "is still hashing it")
	warned(id, "3 more resources", "1, such as elsewhere")

	r.resources = append(r.resources, resource("media", "", "huge"))
	r.resources[2].Resource.ResourceId = "tree:1"
	again, err := r.Retry(t.Context(), id, "ann")
	r.must(err)
	r.rest()
	if it := r.item(again.String(), "huge"); it.State != Queued {
		t.Errorf("once it is hashed: %+v", it)
	}
}
