package preflight

import (
	"context"
	"slices"

	"signalbox/appliance/archive"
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
		return archive.SharesPlace(r.Summary, t.Header, rootID, f.Destination.GetRelativeDir())
	})
	return d, err
}
