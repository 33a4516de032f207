package preflight

import (
	"context"
	"fmt"
	"path"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/term"
	"signalbox/store"
)

// recentList is how old another client's list may be for the preview of a move, of which a batch makes thousands. Its eviction
// asks again.
const recentList = time.Minute

// findOtherClient looks for a torrent of another client on the source's machine that would lose files by the eviction.
// The last report counts for a daemon that cannot respond.
func (p *collector) findOtherClient(ctx context.Context, f *Facts) error {
	if f.Operation != evict && !f.EvictAfter {
		return nil
	}
	at := f.sourcePlace()
	others, err := p.otherClients(ctx, f, at.GetRootId())
	if err != nil {
		return err
	}
	for _, m := range others {
		var torrents []*pb.ResourceSummary
		if err := p.store.View(ctx, func(tx store.Reader) (err error) {
			torrents, err = known.TorrentsAt(tx, f.Source.Ref.No, at, m.No)
			return err
		}); err != nil {
			return err
		}
		for _, r := range torrents {
			uses, err := p.usesSource(ctx, f, peerOf(m), r.GetResource().GetResourceId())
			if err != nil {
				return err
			}
			if uses {
				f.otherClient = fmt.Sprintf("torrent %s of daemon %s uses the same files", quote(inventory.NameOf(r)), m.Name)
				return nil
			}
		}
	}
	return nil
}

// otherClients finds the daemons whose clients can reach a root of the source, and brings their inventories up to date.
func (p *collector) otherClients(ctx context.Context, f *Facts, rootID string) ([]*known.Machine, error) {
	refresh := func(find func(store.Reader, int64, string) ([]*known.Machine, error), scope pb.InventoryScope) (list []*known.Machine, err error) {
		if err := p.store.View(ctx, func(tx store.Reader) (err error) {
			list, err = find(tx, f.Source.Ref.No, rootID)
			return err
		}); err != nil {
			return nil, err
		}
		for _, m := range list {
			isRecent := m.HasDescribedRoots() && p.o.Clock.Now().Sub(m.ListedAt).Abs() < recentList
			if !m.Online || isRecent && f.Operation != evict {
				continue
			}
			if _, _, err := p.ask(ctx, peerOf(m), &pb.InventoryQuery{Scope: scope}); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	if list, err := refresh(known.PossibleClients, pb.InventoryScope_INVENTORY_SCOPE_STORAGE); err != nil || len(list) == 0 {
		return nil, err
	}
	return refresh(known.OtherClients, pb.InventoryScope_INVENTORY_SCOPE_RESOURCES)
}

func peerOf(m *known.Machine) *Peer {
	return &Peer{Ref: archive.DaemonRef{No: m.No, ID: m.ID}, Name: m.Name, Online: m.Online}
}

// sourcePlace contains all of the source's files. The footprint of a torrent without a folder is only its largest file.
func (f *Facts) sourcePlace() *pb.Footprint {
	at := f.Resource.GetFootprint()
	if at == nil || at.GetBytes() < f.Resource.GetSelectedBytes() {
		return &pb.Footprint{RootId: f.Resource.GetContentRootId(), Path: path.Clean(f.Resource.GetRelativeDir())}
	}
	return at
}

// usesSource tells a torrent that has one of the source's files from one that only lies in the same folder. It goes by size and
// mtime, since either client may have renamed the files.
func (p *collector) usesSource(ctx context.Context, f *Facts, peer *Peer, resourceID string) (bool, error) {
	switch {
	case peer.Ref.No == f.Target.Ref.No && resourceID == f.TargetResource.GetResource().GetResourceId():
		return false, nil // the job itself proves that its copy is another
	case !peer.Online:
		return true, nil
	}
	tree, d, err := p.tree(ctx, peer, resourceID)
	if d != nil || err != nil {
		return d.GetCode() != pb.ErrorCode_ERROR_CODE_NOT_FOUND, err
	}
	type stamp struct {
		bytes uint64
		mtime int64
	}
	theirs := map[stamp]bool{}
	for i := range tree.Files {
		if t := &tree.Files[i]; t.Kind == kindRegular && t.Disk > 0 {
			theirs[stamp{t.Disk, t.Mtime}] = true
		}
	}
	for s := range f.requestedFiles {
		if theirs[stamp{s.Disk, s.Mtime}] {
			return true, nil
		}
	}
	return false, nil
}

// checkOtherClient refuses an eviction whose preview no user reads. A user may overrule it, because equal paths do not prove
// that two containers see one directory.
func checkOtherClient(f *Facts) *pb.ErrorDetail {
	if attended := !f.OfPolicy && !f.OfBatch && !f.EvictAfter && !f.Unattended; attended || f.otherClient == "" {
		return nil
	}
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, "remove that torrent from its client first, or evict by hand "+term.ByEviction, f.otherClient)
}

func (f *Facts) otherClientWarning() (out term.Sentences) {
	if f.otherClient != "" {
		out.Addf("other_client", "%s, and will lose them", f.otherClient)
	}
	return out
}
