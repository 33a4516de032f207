package inventory_test

import (
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

// TestOvertakenAnswerReplacesNothing: whoever asked later must still find that its request saw the resource.
func TestOvertakenAnswerReplacesNothing(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	d := r.daemon("nas")
	earlier, _ := d.query(resourcesQuery)
	one := scope(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES)
	one.ResourceIds = []string{"a"}
	later, wait := d.query(one)
	d.answer(later, 2).send(d.resources("a"), true)
	d.answer(earlier, 1).send(d.resources("a"), true)
	res, err := wait()
	if err != nil {
		t.Fatal(err)
	}
	if row, err := r.inv.Resource(ctx, d.link.Daemon.ID, "a"); err != nil || row.Absent || row.FirstQuery < res.FirstQuery || row.Revision != 2 {
		t.Errorf("%+v after %+v: %v", row, res, err)
	}
}
