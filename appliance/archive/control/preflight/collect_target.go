package preflight

import (
	"context"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/pathrule"
)

// target finds the resource of the same identity at the target, or proves that there is none.
func (p *collector) target(ctx context.Context, f *Facts) (*pb.ErrorDetail, error) {
	id := proto.CloneOf(f.SourceTree.Header.GetResource().GetIdentity())
	id.DisplayName = ""
	if kept := f.Commit.GetResource().GetResourceId(); f.Operation == evict && kept != "" {
		var d *pb.ErrorDetail
		var err error
		f.TargetResource, f.TargetTree, d, err = p.resource(ctx, &f.Target, kept)
		if d != nil || err != nil || f.TargetTree != nil {
			return d, err
		}
	}
	found, d, err := p.seen(ctx, &f.Target, &pb.ResourceFilter{Identity: id}, inventory.Filter{Identity: id})
	if d != nil || err != nil || len(found) == 0 {
		return d, err
	}
	f.TargetResource = found[0].Summary
	for _, r := range found[1:] {
		if f.Operation == transfer && f.atDestination(r.Summary) {
			f.TargetResource = r.Summary
		}
	}
	f.TargetResource, f.TargetTree, d, err = p.withTree(ctx, &f.Target, f.TargetResource)
	return d, err
}

// withTree fetches the tree of a listed resource. It takes NOT_FOUND for proof that the resource has gone meanwhile: both are nil then.
func (p *collector) withTree(ctx context.Context, peer *Peer, s *pb.ResourceSummary) (*pb.ResourceSummary, *Tree, *pb.ErrorDetail, error) {
	tree, d, err := p.tree(ctx, peer, s.GetResource().GetResourceId())
	if d.GetCode() == pb.ErrorCode_ERROR_CODE_NOT_FOUND {
		return nil, nil, nil, err
	}
	return s, tree, d, err
}

// occupant finds other content at the name that the job would build.
func (p *collector) occupant(ctx context.Context, f *Facts) (*pb.ErrorDetail, error) {
	top := f.SourceTree.top()
	if top == "" || f.TargetTree != nil && f.atDestination(f.TargetResource) {
		return nil, nil
	}
	rootID := f.Destination.GetContentRootId()
	found, d, err := p.seen(ctx, &f.Target, &pb.ResourceFilter{Text: top, ContentRootIds: []string{rootID}}, inventory.Filter{})
	if d != nil || err != nil {
		return d, err
	}
	want := pathrule.Fold(f.destinationPath(top), f.profile())
	for _, r := range found {
		s := r.Summary
		at := s.GetResource().GetIdentity().GetDisplayName()
		if dir := s.GetRelativeDir(); dir != "" {
			at = dir + "/" + at
		}
		if s.GetContentRootId() != rootID || pathrule.Fold(at, f.profile()) != want {
			continue
		}
		// A copy that its daemon had still to read was not found by its identity. The start of the job will find it so.
		if f.atDestination(s) && archive.IdentityMatch(s.GetResource().GetIdentity(), f.SourceTree.Header.GetResource().GetIdentity()) {
			f.TargetResource, f.TargetTree, d, err = p.withTree(ctx, &f.Target, s)
		} else {
			f.Occupant, f.OccupantTree, d, err = p.withTree(ctx, &f.Target, s)
		}
		return d, err
	}
	return nil, nil
}

// seen asks a daemon for resources and returns those that this very answer showed.
func (p *collector) seen(ctx context.Context, peer *Peer, filter *pb.ResourceFilter, stored inventory.Filter) ([]inventory.Resource, *pb.ErrorDetail, error) {
	res, d, err := p.ask(ctx, peer, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, Filter: filter})
	if d != nil || err != nil || res.Entries == 0 {
		return nil, d, err
	}
	stored.DaemonNo, stored.Since = peer.Ref.No, res.FirstQuery
	var out []inventory.Resource
	for token := ""; ; {
		page, err := p.o.Inventory.Resources(ctx, stored, token, inventory.MaxPage)
		if err != nil {
			return nil, nil, err
		}
		out = append(out, page.Resources...)
		if token = page.Next; token == "" {
			return out, nil, nil
		}
	}
}
