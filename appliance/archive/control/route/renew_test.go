package route_test

import (
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestARouteThatADaemonDroppedIsReplacedUnlessAUserMadeIt(t *testing.T) {
	t.Parallel()
	for name, isReplaced := range map[string]bool{archive.AutoRouteName("desk", "nas"): true, "home": false} {
		r := made(t)
		r.exec(`UPDATE archive_routes SET name = ?`, name)
		r.t_.send(r.t_.next(&pb.Command{}, pb.RouteState_ROUTE_STATE_REMOVED))
		list, err := r.routes.List(ctx, false)
		if err != nil || len(list) != 1 {
			t.Fatalf("%s: %v, %v", name, list, err)
		}
		if got := list[0]; got.Name != name || (got.ID != r.id) != isReplaced || got.Failed() == isReplaced {
			t.Errorf("%s: %+v", name, got.Route)
		}
	}
}
