package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/kit/date"
	"signalbox/store"
)

// WhatExpired is the notice of removed versions.
const WhatExpired = "old versions have expired"

// versions lists the old versions of a folder.
func (d *Daemon) versions(ctx context.Context, q *pb.InventoryQuery) (listing, error) {
	keeper, ok := d.o.Inventory.(backend.Versioner)
	if !ok {
		return listing{}, refuse(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "a daemon with a torrent client keeps no versions")
	}
	list, err := keeper.Versions(ctx, q.GetResourceIds()[0], q.GetPath())
	return listing{n: len(list), entry: func(i int) (proto.Message, error) { return list[i], nil }}, err
}

// origins records or lists where the copies came from.
func (d *Daemon) origins(ctx context.Context, q *pb.InventoryQuery) (listing, error) {
	keeper, ok := d.o.Inventory.(backend.Versioner)
	if !ok {
		return listing{}, refuse(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "a daemon with a torrent client keeps no origins")
	}
	if q.GetLinks() != nil {
		list, err := d.links(ctx, keeper, q.GetLinks())
		return listing{n: len(list), entry: func(i int) (proto.Message, error) { return list[i], nil }}, err
	}
	if q.GetRecord() != nil {
		return listing{}, errors.Join(d.guardCopies(keeper, q.GetRecord().GetRoots()), keeper.RecordOrigins(ctx, q.GetRecord(), d.o.Clock.Now()))
	}
	at := archive.Latest
	if q.GetAsOf() != nil {
		at = q.GetAsOf().AsTime()
	}
	list, err := keeper.Origins(ctx, at)
	return listing{n: len(list), entry: func(i int) (proto.Message, error) { return list[i], nil }}, err
}

// links lists, records or makes those of a root.
func (d *Daemon) links(ctx context.Context, keeper backend.Versioner, q *pb.LinkRequest) ([]*pb.RootLink, error) {
	switch q.GetAction() {
	case pb.LinkAction_LINK_ACTION_RECORD:
		return nil, keeper.RecordLinks(q)
	case pb.LinkAction_LINK_ACTION_RECALL:
		return keeper.RecallLinks(q)
	case pb.LinkAction_LINK_ACTION_MAKE:
		return nil, keeper.MakeLinks(ctx, q, d.o.Publishing)
	}
	return keeper.Links(ctx, q.GetRootId())
}

// guardCopies closes the roots of a destination to those whom their originals are closed to. One that was there before, as rsync
// has left it, may be more open.
func (d *Daemon) guardCopies(keeper backend.Versioner, originals []*pb.RootOrigin) error {
	if d.o.CreateRoot == nil || d.o.Publishing.GetDirectoryMode() != 0 {
		return nil
	}
	for _, original := range originals {
		i := slices.IndexFunc(d.o.Roots, func(r Root) bool { return r.ID == original.GetRootId() && r.ID == original.GetSourceRootId() })
		if i < 0 {
			continue
		}
		root, err := d.o.Roots[i].Open()
		if err != nil {
			return err
		}
		state := directoryOf(root)
		excess := state.GetOwnership().GetMode() &^ original.GetState().GetOwnership().GetMode() & 0o077
		if excess == 0 {
			continue
		}
		state.Ownership.Mode &^= excess
		if err := keeper.SetDirectory(original.GetRootId(), state); err != nil && !beneath.CannotKeep(err) {
			return err
		}
	}
	return nil
}

// trashFolder does what a query for the storage may ask for first.
func (d *Daemon) trashFolder(ctx context.Context, q *pb.TrashRequest) error {
	if q == nil {
		return nil
	}
	keeper, ok := d.o.Inventory.(backend.Versioner)
	if !ok {
		return refuse(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "a daemon with a torrent client keeps no versions")
	}
	var busy bool
	err := d.o.Store.View(ctx, func(tx store.Reader) error {
		jobs, err := activeJobs(tx)
		for _, j := range jobs {
			if j.Role == pb.ParticipantRole_PARTICIPANT_ROLE_SOURCE && j.Definition.GetTree().GetLive() { // it expects its source to change
				continue
			}
			used := []string{j.Definition.GetTree().GetRefresh().GetResourceId(), j.Definition.GetEviction().GetTargetCommit().GetResource().GetResourceId(),
				j.Definition.GetSource().GetResourceId()}
			busy = busy || slices.Contains(used, q.GetResourceId())
		}
		return err
	})
	if err != nil {
		return err
	}
	if busy {
		return refuse(pb.ErrorCode_ERROR_CODE_BUSY, "a job is working on it")
	}
	return keeper.TrashFolder(ctx, q.GetResourceId(), q.GetTrashId())
}

// setDirectory ends the restore of a whole directory, if a query for the storage asks for that.
func (d *Daemon) setDirectory(q *pb.DirectoryRequest) error {
	if q == nil {
		return nil
	}
	keeper, ok := d.o.Inventory.(backend.Versioner)
	if !ok {
		return refuse(pb.ErrorCode_ERROR_CODE_UNSUPPORTED, "a daemon with a torrent client keeps no versions")
	}
	return keeper.SetDirectory(q.GetRootId(), q.GetState())
}

// expireVersions starts on an accepted ExpireVersions. Nothing of it is stored: the server sends it again the next day.
func (d *Daemon) expireVersions(c *pb.Command) {
	keeper, ok := d.o.Inventory.(backend.Versioner)
	order := c.GetExpireVersions()
	if !ok || order == nil {
		return
	}
	// A version must be old enough by both clocks, so that one wrong date deletes nothing.
	limit := func(t *timestamppb.Timestamp) time.Time {
		if t == nil {
			return time.Time{}
		}
		own := date.Cutoff(d.o.Clock, c.GetIssuedAt().AsTime().Sub(t.AsTime()))
		if own.Before(t.AsTime()) {
			return own
		}
		return t.AsTime()
	}
	d.group.Go(func() {
		select {
		case d.hasher <- struct{}{}: // one folder at a time
		case <-d.ctx.Done():
			return
		}
		defer func() { <-d.hasher }()
		var refreshing []string
		err := d.o.Store.View(d.ctx, func(tx store.Reader) (err error) {
			refreshing, err = Refreshing(tx)
			return err
		})
		if err != nil || slices.Contains(refreshing, order.GetResourceId()) {
			return
		}
		files, bytes, err := keeper.ExpireVersions(d.ctx, order.GetResourceId(), order.GetTreeFingerprint(), limit(order.GetReplacedBefore()),
			limit(order.GetDeletedBefore()))
		if files > 0 {
			d.tell(Notice{What: fmt.Sprintf("%s: %d files with %d bytes of %s", WhatExpired, files, bytes, order.GetResourceId())})
		}
		if err != nil && d.ctx.Err() == nil {
			d.tell(Notice{What: WhatCleanup, Code: backend.CodeOf(err), Err: err})
		}
	})
}
