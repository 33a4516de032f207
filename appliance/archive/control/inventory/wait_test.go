package inventory_test

import (
	"errors"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// The last chunk is not staged: it must count together with those that were, of its page and of those before.
func TestStorageInChunksAndPages(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	d := r.daemon("nas")
	root := func(id string) []*pb.StorageEntry {
		return []*pb.StorageEntry{{RootId: id, RootKind: pb.RootKind_ROOT_KIND_CONTENT}}
	}
	c, wait := d.query(scope(pb.InventoryScope_INVENTORY_SCOPE_STORAGE))
	a := d.answer(c, 1)
	a.send(root("a"), false)
	last := a.part(root("b"), true)
	last.NextPageToken = "more"
	d.chunk(last)
	d.answer(d.one(), 1).send(root("c"), true)
	handed, err := wait()
	if err != nil {
		t.Fatal(err)
	}
	if stored, err := r.inv.Wait(ctx, handed.RequestNo); err != nil || stored != handed || stored.Entries != 3 {
		t.Errorf("handed over %+v, stored %+v: %v", handed, stored, err)
	}
	if list, err := r.inv.Storage(ctx, d.link.Daemon.ID); err != nil || len(list) != 3 {
		t.Errorf("storage: %v, %v", list, err)
	}
	if n := r.count(`SELECT count(*) FROM inventory_staging`); n != 0 {
		t.Errorf("%d chunks are left", n)
	}
}

func TestWaiterLearnsOfAnUnknownOutcomeAndOfAForgottenDaemon(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	d := r.daemon("nas")
	c, wait := d.query(resourcesQuery)
	r.after.Arm(errors.New("no word of the commit"), 1)
	if err := r.inv.Chunk(ctx, d.link, d.answer(c, 1).part(d.resources("a"), true)); !fault.Is(err, fault.OutcomeUnknown) {
		t.Fatal(err)
	}
	if res, err := wait(); err != nil || res.Entries != 1 {
		t.Errorf("after a commit of unknown outcome: %+v, %v", res, err)
	}
	_, wait = d.query(resourcesQuery)
	if err := r.db.Update(ctx, "forget", func(tx *store.Tx) error { return r.inv.OnForget(tx, d.link.Daemon.No) }); err != nil {
		t.Fatal(err)
	}
	if _, err := wait(); !fault.Is(err, fault.NotFound) {
		t.Errorf("after the daemon was forgotten: %v", err)
	}
}
