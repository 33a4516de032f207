package daemon

import (
	"context"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// find is the view for a query about a few resources, as jobs ask them, at the revision of the last scan. It is nil when the query
// takes a scan: only that can tell whether the inventory is still the one that a page or an expected revision belongs to.
func (t *stream) find(ctx context.Context, at place) (*backend.Listing, error) {
	d, q := t.s.d, t.query
	finder, ok := d.o.Inventory.(backend.Finder)
	wanted, narrow := wantedBy(q)
	if !ok || !narrow || at.revision != 0 || q.GetExpectedRevision() != 0 {
		return nil, nil
	}
	if q.GetScope() == pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE && archive.IsFolderID(wanted.IDs[0]) {
		var err error // its tree is a look at all of its files
		t.revision, err = d.inventoryRevision(ctx)
		return &backend.Listing{}, err
	}
	find := func(ctx context.Context) (*backend.Listing, error) { return finder.FindResources(ctx, wanted) }
	var list *backend.Listing
	var err error
	if d.o.Scrubs != nil && len(wanted.IDs) > 0 {
		list, err = d.o.Scrubs.List(ctx, find, wanted.IDs...)
	} else {
		list, err = find(ctx)
	}
	if err != nil || len(list.Resources) > int(max(q.GetPageSize(), 1)) {
		return nil, err
	}
	t.revision, err = d.inventoryRevision(ctx)
	return list, err
}

// wantedBy narrows a query. A user's filter is not narrowed: it may name only one hash of a torrent that has two.
func wantedBy(q *pb.InventoryQuery) (w backend.Wanted, narrow bool) {
	switch f := q.GetFilter(); {
	case len(q.GetResourceIds()) > 0:
		return backend.Wanted{IDs: q.GetResourceIds()}, true
	case q.GetPurpose() != pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT:
		return w, false
	case f.GetIdentity() != nil:
		return backend.Wanted{Identity: f.GetIdentity()}, true
	default:
		return backend.Wanted{Text: f.GetText()}, f.GetText() != ""
	}
}
