package inventory_test

import (
	"testing"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
)

func TestHistoryOfStorageHasOneRowADayAndIsBounded(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	r := newRig(t)
	d := r.daemon("nas")
	report := func(c *pb.Command, free uint64) {
		d.answer(c, 1).send([]*pb.StorageEntry{{RootId: "films", RootKind: pb.RootKind_ROOT_KIND_CONTENT, TotalBytes: 9, FreeBytes: free}}, true)
	}
	asks := func(want int) {
		t.Helper()
		if n, err := r.inv.AskForStorage(ctx); n != want || err != nil {
			t.Fatalf("asked %d, want %d: %v", n, want, err)
		}
	}
	for _, free := range []uint64{8, 7} {
		c, _ := d.query(scope(pb.InventoryScope_INVENTORY_SCOPE_STORAGE))
		report(c, free)
	}
	asks(0)
	r.clock.Advance(day)
	asks(1)
	asks(0)
	report(d.one(), 5)
	got, err := r.inv.StorageHistory(ctx, d.link.Daemon.ID, 2)
	if err != nil || len(got) != 2 || got[0].Free != 7 || got[1].Free != 5 || got[1].Day.Sub(got[0].Day) != day {
		t.Errorf("history: %v, %v", got, err)
	}
	r.clock.Advance((inventory.HistoryDays - 1) * day)
	asks(1)
	report(d.one(), 3)
	if n := r.count(`SELECT count(*) FROM daemon_storage_days`); n != 2 {
		t.Errorf("%d days are kept, want the last two", n)
	}
}
