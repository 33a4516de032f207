package inventory

import (
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// Unhashed is content that a daemon has and does not list, because it has not hashed it yet (archive 5.1).
type Unhashed struct {
	// Named have a name, a place and a size, and no identity.
	Named []*pb.ResourceSummary
	// Others counts those for whose names the answer had no room.
	Others int
}

// Count is how many resources there are.
func (u Unhashed) Count() int { return len(u.Named) + u.Others }

// MayHave reports whether a resource may be one of them.
func (u Unhashed) MayHave(resourceID string) bool {
	return u.Others > 0 || slices.ContainsFunc(u.Named, func(r *pb.ResourceSummary) bool { return r.GetResource().GetResourceId() == resourceID })
}

// SelectUnhashed returns what the last full list of a daemon left out, but for what the daemon has listed since.
func SelectUnhashed(tx store.Reader, daemonNo int64) (u Unhashed, err error) {
	told, err := selectLeftOut(tx, daemonNo)
	u.Others = int(told.GetCount()) - len(told.GetResources())
	for _, r := range told.GetResources() {
		listed, ok, err := selectResource(tx, daemonNo, r.GetResourceId())
		if err != nil {
			return u, err
		}
		if !ok || listed.Absent {
			u.Named = append(u.Named, &pb.ResourceSummary{ContentRootId: r.GetContentRootId(), RelativeDir: r.GetRelativeDir(), LogicalBytes: r.GetLogicalBytes(),
				Resource: &pb.ResourceRef{ResourceId: r.GetResourceId(), Identity: &pb.ResourceIdentity{DisplayName: r.GetName()}}})
		}
	}
	return u, err
}
