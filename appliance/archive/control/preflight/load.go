package preflight

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
)

// tree fetches a content tree afresh.
func (p *collector) tree(ctx context.Context, peer *Peer, resourceID string) (*Tree, *pb.ErrorDetail, error) {
	// A comparison that has the turn may be fetching this very tree.
	if listed, err := p.o.Inventory.Resource(ctx, peer.Ref.ID, resourceID); err == nil && listed.Summary.GetFileCount() >= inventory.LargeTree {
		if err := p.makeRoom(ctx); err != nil {
			return nil, nil, err
		}
	}
	_, d, err := p.ask(ctx, peer, inventory.TreeQuery(resourceID))
	if d != nil || err != nil {
		return nil, d, err
	}
	t, err := p.storedTree(ctx, peer.Ref.ID, resourceID)
	for tries := 0; tries < askTimes && fault.Is(err, fault.Stale); tries++ { // what has replaced it is newer still
		t, err = p.storedTree(ctx, peer.Ref.ID, resourceID)
	}
	if fault.Is(err, fault.Stale) {
		return nil, failure(pb.ErrorCode_ERROR_CODE_BUSY, "try again", fmt.Sprintf("the content tree of daemon %s was fetched again meanwhile",
			peer.Name)), nil
	}
	return t, nil, err
}

// storedTree reads the tree that a daemon told last.
func (p *collector) storedTree(ctx context.Context, daemon uuid.UUID, resourceID string) (*Tree, error) {
	stored, err := p.o.Inventory.Tree(ctx, daemon, resourceID)
	if err == nil && stored.Files >= inventory.LargeTree {
		err = p.makeRoom(ctx)
	}
	if err != nil {
		return nil, err
	}
	t := &Tree{Header: stored.Header, Revision: stored.ContentRevision, Files: make([]File, 0, stored.Files)}
	err = p.o.Inventory.EachFile(ctx, stored, func(e *pb.FileEntry) error {
		if same := p.first.get(e.GetPath()); same != nil {
			e.Path = same.Path
		}
		t.add(e)
		return nil
	})
	if err == nil && p.first == nil && stored.Files >= inventory.LargeTree {
		p.first = t.byPath()
	}
	return t, err
}

// makeRoom waits for the turn to load large trees. A preview gives up its slot meanwhile, which the one that has the turn may need.
func (p *collector) makeRoom(ctx context.Context) (err error) {
	if p.releaseLarge != nil {
		return nil
	}
	if p.patient {
		<-p.slots
		defer func() { p.slots <- struct{}{} }()
	}
	p.releaseLarge, err = p.o.Inventory.AwaitLarge(ctx)
	return err
}

// close must be called once the trees are no longer needed.
func (p *collector) close() {
	p.first = nil
	if p.releaseLarge != nil {
		p.releaseLarge()
		p.releaseLarge = nil
	}
}
