package preflight

import (
	"context"
	"path"
	"slices"
	"strings"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
)

// sharers finds out whether another resource has its files in the copy that is to be refreshed. One that only has hard links
// to them, as a snapshot has, loses nothing.
func (p *collector) sharers(ctx context.Context, f *Facts) (*pb.ErrorDetail, error) {
	t := f.standing()
	if !f.Refresh || t == nil || len(t.Header.GetSharedWith()) == 0 {
		return nil, nil
	}
	rootID := f.Destination.GetContentRootId()
	found, d, err := p.seen(ctx, &f.Target, &pb.ResourceFilter{ContentRootIds: []string{rootID}}, inventory.Filter{})
	f.PlaceShared = slices.ContainsFunc(found, func(r inventory.Resource) bool {
		return sharesPlace(r.Summary, t.Header, rootID, f.Destination.GetRelativeDir())
	})
	return d, err
}

// sharesPlace reports whether r uses files of the tree that lies in dir of the root by their very names, and not by hard links
// elsewhere: an older daemon's shared_with lists both. A newer one refuses the job for whatever it lists.
func sharesPlace(r *pb.ResourceSummary, tree *pb.ContentTree, rootID, dir string) bool {
	a := path.Join(r.GetRelativeDir(), r.GetResource().GetIdentity().GetDisplayName()) + "/"
	b := path.Join(dir, tree.GetResource().GetIdentity().GetDisplayName()) + "/"
	return r.GetContentRootId() == rootID && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a)) &&
		slices.Contains(tree.GetSharedWith(), r.GetResource().GetResourceId())
}
