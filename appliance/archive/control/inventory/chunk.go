package inventory

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Chunk takes one part of an answer (archive 5.3). A part that no open query of this connection asked for is
// dropped. A faulty answer ends the query and not the connection; the error is Stale for a link that lost its generation,
// or one of the database.
func (i *Inventory) Chunk(ctx context.Context, link archive.Link, c *pb.InventoryChunk) error {
	id, err := uuid.Parse(c.GetQueryId())
	if err != nil || c.GetCommandId() != c.GetQueryId() {
		return nil
	}
	return i.store.Update(ctx, "inventory chunk", func(tx *store.Tx) error {
		if err := i.o.Fence(tx, link); err != nil {
			return err
		}
		r, ok, err := requestOfQuery(tx, link.Daemon.No, id)
		if !ok {
			return err
		}
		return i.take(tx, link, &r, c)
	})
}

func (i *Inventory) take(tx *store.Tx, link archive.Link, r *Request, c *pb.InventoryChunk) error {
	s := accept(r, link.Epoch, c)
	switch {
	case s.verdict == faulty:
		return i.faulted(tx, r, s.error)
	case s.verdict == fail:
		return i.refused(tx, r, s.error)
	case s.verdict == stage || !usedAtOnce(r, c):
		if err := stageChunk(tx, r, link.Generation, c); err != nil {
			return err
		}
	}
	if s.verdict == finish {
		return i.finishPage(tx, link, r, c)
	}
	return i.expectBy(tx, r, ChunkIdle)
}

// usedAtOnce reports whether the last chunk of a page goes into rows of its own in the transaction that takes it. It is not
// staged then, and most answers have no other.
func usedAtOnce(r *Request, last *pb.InventoryChunk) bool {
	return r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES ||
		r.Scope == pb.InventoryScope_INVENTORY_SCOPE_STORAGE && last.GetNextPageToken() == ""
}

// useUp calls fn for the staged chunks of the request, which it deletes, and then for the last one, which was not staged.
func useUp(tx *store.Tx, r *Request, last *pb.InventoryChunk, fn func(*pb.InventoryChunk) error) error {
	if r.Chunks > 1 || r.Page > 0 {
		if err := staged(tx, r.No, fn); err != nil {
			return err
		}
		if err := dropStaged(tx, r.No); err != nil {
			return err
		}
	}
	return fn(last)
}

// finishPage makes a complete page count and asks for the next one, or ends the request.
func (i *Inventory) finishPage(tx *store.Tx, link archive.Link, r *Request, last *pb.InventoryChunk) error {
	if err := i.o.Commands.Close(tx, r.CommandNo); err != nil {
		return err
	}
	r.Entries += r.PageEntries
	if r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
		if err := i.storeResources(tx, r, last); err != nil {
			return err
		}
	}
	if next := last.GetNextPageToken(); next != "" {
		r.Page++
		return i.send(tx, r, next)
	}
	return i.complete(tx, link, r, last)
}

// storeResources replaces the rows of a page's resources.
func (i *Inventory) storeResources(tx *store.Tx, r *Request, last *pb.InventoryChunk) error {
	return useUp(tx, r, last, func(c *pb.InventoryChunk) error {
		if i.o.Absences != nil {
			if err := i.o.Absences.BeforeListed(tx, r.Daemon.No, r.FirstQuery, c.GetResources().GetEntries()); err != nil {
				return err
			}
		}
		for _, s := range c.GetResources().GetEntries() {
			if err := putResource(tx, &Resource{DaemonNo: r.Daemon.No, Summary: s, Revision: r.Revision, FirstQuery: r.FirstQuery,
				SeenAt: tx.Now()}); err != nil {
				return err
			}
		}
		if i.o.OnListed == nil {
			return nil
		}
		return i.o.OnListed(tx, r.Daemon, r.CreatedAt, c.GetResources().GetEntries())
	})
}

// staged calls fn for the staged chunks of the request in order, of which it holds one in memory.
func staged(tx store.Reader, requestNo int64, fn func(*pb.InventoryChunk) error) error {
	for n := 0; ; n++ {
		c, ok, err := selectStaged(tx, requestNo, n)
		if !ok {
			return err
		}
		if err := fn(c); err != nil {
			return err
		}
	}
}

// complete ends a request whose last page has come and puts its result in place of what was known.
func (i *Inventory) complete(tx *store.Tx, link archive.Link, r *Request, last *pb.InventoryChunk) error {
	var err error
	switch r.Scope {
	case pb.InventoryScope_INVENTORY_SCOPE_RESOURCES:
		if err = i.markAbsent(tx, r, last); err == nil && i.o.Absences != nil && len(r.Query.GetFootprints()) > 0 {
			err = i.o.Absences.OnTraced(tx, r.Daemon.No, r.Query, last)
		}
	case pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE:
		err = i.putTree(tx, r)
	case pb.InventoryScope_INVENTORY_SCOPE_STORAGE:
		var entries []*pb.StorageEntry
		err = useUp(tx, r, last, func(c *pb.InventoryChunk) error {
			entries = append(entries, c.GetStorage().GetEntries()...)
			return nil
		})
		if err == nil {
			err = replaceStorage(tx, r.Daemon.No, entries)
		}
	case pb.InventoryScope_INVENTORY_SCOPE_ROUTES:
		if i.o.OnRoutes == nil {
			break
		}
		var routes []*pb.RouteSnapshot
		err = staged(tx, r.No, func(c *pb.InventoryChunk) error {
			routes = append(routes, c.GetRoutes().GetEntries()...)
			return nil
		})
		if err == nil {
			err = i.o.OnRoutes(tx, link, r.No, routes)
		}
	}
	if err != nil {
		return err
	}
	if whole := len(r.Query.GetResourceIds()) == 0 && r.Query.GetFilter() == nil; whole {
		if err := putView(tx, View{DaemonNo: r.Daemon.No, Scope: r.Scope, Epoch: r.Epoch, Revision: r.Revision,
			RequestNo: r.No, Entries: r.Entries, CommittedAt: tx.Now()}, last.GetUnhashed()); err != nil {
			return err
		}
	}
	return i.end(tx, r, nil)
}

// markAbsent marks the resources that the view should have shown and did not.
func (i *Inventory) markAbsent(tx *store.Tx, r *Request, last *pb.InventoryChunk) (err error) {
	var absent, vanished []string
	if r.Full() {
		absent, vanished, err = markAbsent(tx, r.Daemon.No, r.FirstQuery)
	} else if ids := r.Query.GetResourceIds(); len(ids) > 0 && r.Query.GetFilter() == nil {
		absent, vanished, err = markAbsentOnes(tx, r.Daemon.No, r.FirstQuery, ids)
	}
	if err == nil && i.o.Absences != nil {
		err = i.o.Absences.OnVanished(tx, r.Daemon.No, vanished, last.GetUnhashed(), r.Full())
	}
	if err != nil || i.o.OnAbsent == nil {
		return err
	}
	return i.o.OnAbsent(tx, r.Daemon.No, r.CreatedAt, absent)
}

// putTree points the tree of the resource to the chunks that have just become complete.
func (i *Inventory) putTree(tx *store.Tx, r *Request) error {
	c, _, err := selectStaged(tx, r.No, 0)
	if err != nil {
		return err
	}
	former, err := putTree(tx, &Tree{DaemonNo: r.Daemon.No, ResourceID: r.Query.GetResourceIds()[0],
		ContentRevision: r.ContentRevision, Header: c.GetContentTree().GetHeader(), Files: r.Entries, Epoch: r.Epoch,
		Revision: r.Revision, RequestNo: r.No, FetchedAt: tx.Now()})
	if err != nil || former == 0 || former == r.No {
		return err
	}
	return dropStaged(tx, former)
}
