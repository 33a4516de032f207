package inventory

import (
	"context"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// bytesOf is the form in which messages are stored.
func bytesOf(m proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}

// Chunk takes one part of an answer (archive 5.3). A part that no open query of this connection asked for is
// dropped. A faulty answer ends the query and not the connection; the error is Stale for a link that lost its generation,
// or one of the database.
func (i *Inventory) Chunk(ctx context.Context, link archive.Link, c *pb.InventoryChunk) error {
	id, err := uuid.Parse(c.GetQueryId())
	if err != nil {
		return nil
	}
	return i.store.Update(ctx, "inventory chunk", func(tx *store.Tx) error {
		if err := i.o.Fence(tx, link); err != nil {
			return err
		}
		q, ok, err := selectQuery(tx, id)
		if err != nil || !ok || q.State != Open || q.DaemonNo != link.Daemon.No || q.CommandID.String() != c.GetCommandId() ||
			q.Generation != 0 && q.Generation != link.Generation {
			return err
		}
		r, ok, err := selectRequest(tx, q.RequestNo)
		if err != nil || !ok || r.State != Open {
			return err
		}
		return i.take(tx, link, &r, &q, c)
	})
}

func (i *Inventory) take(tx *store.Tx, link archive.Link, r *Request, q *Query, c *pb.InventoryChunk) error {
	q.Generation = link.Generation
	s := accept(r, q, link.Daemon.ID, c)
	if q.Page > 0 && link.Epoch != r.Epoch {
		s = changed(step{}, r, c) // the same number of another database is another revision
	}
	if s.discard {
		if err := dropStaged(tx, q.RequestNo, q.No); err != nil {
			return err
		}
	}
	switch s.verdict {
	case faulty:
		return i.faulted(tx, r, s.error)
	case fail:
		return i.refused(tx, r, q, s.error)
	}
	if s.verdict == finish && usedAtOnce(r, c) {
		return i.finishPage(tx, link, r, q, c)
	}
	chunk, err := packChunk(c)
	if err != nil {
		return err
	}
	if err := stageChunk(tx, &Staged{RequestNo: r.No, QueryNo: q.No, ChunkIndex: q.Chunks - 1, DaemonNo: r.DaemonNo,
		Generation: link.Generation, Snapshot: q.Snapshot, Entries: s.entries, LastIndex: q.LastIndex, Chunk: chunk}); err != nil {
		return err
	}
	if s.verdict == finish {
		return i.finishPage(tx, link, r, q, c)
	}
	if err := updateQuery(tx, q); err != nil {
		return err
	}
	i.expectBy(tx, q.No, ChunkIdle)
	return nil
}

// usedAtOnce reports whether the last chunk of a page goes into rows of its own in the transaction that takes it. It is not
// staged then, and most answers have no other.
func usedAtOnce(r *Request, last *pb.InventoryChunk) bool {
	return r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES ||
		r.Scope == pb.InventoryScope_INVENTORY_SCOPE_STORAGE && last.GetNextPageToken() == ""
}

// useUp calls fn for the staged chunks of the request, which it deletes, and then for the last one, which was not staged.
// some is false when there can be no other.
func useUp(tx *store.Tx, requestNo int64, some bool, last *pb.InventoryChunk, fn func(*pb.InventoryChunk) error) error {
	if some {
		if err := staged(tx, requestNo, fn); err != nil {
			return err
		}
		if err := dropStaged(tx, requestNo, 0); err != nil {
			return err
		}
	}
	return fn(last)
}

// finishPage makes a complete page count and asks for the next one, or ends the request.
func (i *Inventory) finishPage(tx *store.Tx, link archive.Link, r *Request, q *Query, last *pb.InventoryChunk) error {
	next := last.GetNextPageToken()
	q.State = Complete
	if err := updateQuery(tx, q); err != nil {
		return err
	}
	if err := i.o.Commands.Close(tx, q.CommandNo); err != nil {
		return err
	}
	i.expectNothing(tx, q.No)
	r.Epoch, r.Revision, r.NextPage = link.Epoch, q.Revision, next
	r.Entries += q.Entries
	if r.Scope == pb.InventoryScope_INVENTORY_SCOPE_RESOURCES {
		if err := i.storeResources(tx, link.Daemon, r, q, last); err != nil {
			return err
		}
	}
	i.freeSlot(tx, r.DaemonNo)
	if next != "" {
		if err := updateRequest(tx, r); err != nil {
			return err
		}
		return i.send(tx, link.Daemon, r, Query{Page: q.Page + 1, AfterIndex: q.LastIndex, AfterRevision: q.ContentRevision})
	}
	return i.complete(tx, link, r, q, last)
}

// storeResources replaces the rows of a page's resources.
func (i *Inventory) storeResources(tx *store.Tx, d archive.DaemonRef, r *Request, q *Query, last *pb.InventoryChunk) error {
	return useUp(tx, r.No, q.Chunks > 1, last, func(c *pb.InventoryChunk) error {
		if i.o.Absences != nil {
			if err := i.o.Absences.BeforeListed(tx, d.No, r.FirstQuery, c.GetResources().GetEntries()); err != nil {
				return err
			}
		}
		for _, s := range c.GetResources().GetEntries() {
			if err := putResource(tx, &Resource{DaemonNo: r.DaemonNo, Summary: s, Revision: q.Revision, FirstQuery: r.FirstQuery,
				SeenAt: tx.Now()}); err != nil {
				return err
			}
		}
		if i.o.OnListed == nil {
			return nil
		}
		return i.o.OnListed(tx, d, r.CreatedAt, c.GetResources().GetEntries())
	})
}

// stagedAtOnce is how many staged chunks are held in memory.
const stagedAtOnce = 4

// staged calls fn for the staged chunks of the request in order.
func staged(tx store.Reader, requestNo int64, fn func(*pb.InventoryChunk) error) error {
	for n := 0; ; n += stagedAtOnce {
		list, err := selectStaged(tx, requestNo, n, stagedAtOnce)
		if err != nil {
			return err
		}
		for _, b := range list {
			c, err := unpackChunk(b)
			if err != nil {
				return err
			}
			if err := fn(c); err != nil {
				return err
			}
		}
		if len(list) < stagedAtOnce {
			return nil
		}
	}
}

// complete ends a request whose last page has come and puts its result in place of what was known.
func (i *Inventory) complete(tx *store.Tx, link archive.Link, r *Request, q *Query, last *pb.InventoryChunk) error {
	var err error
	switch r.Scope {
	case pb.InventoryScope_INVENTORY_SCOPE_RESOURCES:
		if err = i.markAbsent(tx, r, last); err == nil && i.o.Absences != nil && len(r.Query.GetFootprints()) > 0 {
			err = i.o.Absences.OnTraced(tx, r.DaemonNo, r.Query, last)
		}
	case pb.InventoryScope_INVENTORY_SCOPE_CONTENT_TREE:
		err = i.putTree(tx, r, q)
	case pb.InventoryScope_INVENTORY_SCOPE_STORAGE:
		var entries []*pb.StorageEntry
		err = useUp(tx, r.No, q.Chunks > 1 || q.Page > 0, last, func(c *pb.InventoryChunk) error {
			entries = append(entries, c.GetStorage().GetEntries()...)
			return nil
		})
		if err == nil {
			err = replaceStorage(tx, r.DaemonNo, entries)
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
		if err := putView(tx, View{DaemonNo: r.DaemonNo, Scope: r.Scope, Epoch: r.Epoch, Revision: r.Revision,
			RequestNo: r.No, Entries: r.Entries, CommittedAt: tx.Now()}, last.GetUnhashed()); err != nil {
			return err
		}
	}
	return i.end(tx, r, Complete, nil)
}

// markAbsent marks the resources that the view should have shown and did not.
func (i *Inventory) markAbsent(tx *store.Tx, r *Request, last *pb.InventoryChunk) (err error) {
	var absent, vanished []string
	if r.Full() {
		absent, vanished, err = markAbsent(tx, r.DaemonNo, r.FirstQuery)
	} else if ids := r.Query.GetResourceIds(); len(ids) > 0 && r.Query.GetFilter() == nil {
		absent, vanished, err = markAbsentOnes(tx, r.DaemonNo, r.FirstQuery, ids)
	}
	if err == nil && i.o.Absences != nil {
		err = i.o.Absences.OnVanished(tx, r.DaemonNo, vanished, last.GetUnhashed(), r.Full())
	}
	if err != nil || i.o.OnAbsent == nil {
		return err
	}
	return i.o.OnAbsent(tx, r.DaemonNo, r.CreatedAt, absent)
}

// putTree points the tree of the resource to the chunks that have just become complete.
func (i *Inventory) putTree(tx *store.Tx, r *Request, q *Query) error {
	first, err := selectStaged(tx, r.No, 0, 1)
	if err != nil {
		return err
	}
	c, err := unpackChunk(first[0])
	if err != nil {
		return err
	}
	former, err := putTree(tx, &Tree{DaemonNo: r.DaemonNo, ResourceID: r.Query.GetResourceIds()[0],
		ContentRevision: q.ContentRevision, Header: c.GetContentTree().GetHeader(), Files: r.Entries, Epoch: r.Epoch,
		Revision: r.Revision, RequestNo: r.No, FetchedAt: tx.Now()})
	if err != nil || former == 0 || former == r.No {
		return err
	}
	return dropStaged(tx, former, 0)
}
